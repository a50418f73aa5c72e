//! `servers` and `drain`: the chunkservers, and how one leaves.

use std::io;
use std::time::{Duration, Instant};

use commands::print::{print_line, print_notice};
use commands::report::Format;
use commands::watch::ProgressLine;
use gfs_client::{Client, Server};
use serde_json::json;
use table::{Column, Table};

use super::flags::refuse;
use crate::units::{count, size};

/// The time between two looks at a server that is draining.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The time without progress after which `drain` says what it may be waiting for.
const STALL: Duration = Duration::from_secs(30);

/// The replicas that a file has by default.
const USUAL_REPLICATION: u64 = 3;

/// The arguments of `servers`.
#[derive(clap::Args)]
pub struct Servers {
    /// Print one line of JSON for each server
    #[arg(long)]
    json: bool,
}

/// The arguments of `drain`.
#[derive(clap::Args)]
#[command(after_help = "\
The server gets no new chunks, and its replicas are copied to others before it deletes them. It goes
on serving meanwhile. The drain continues if you stop this command. Only the superuser may drain.

  synod gfs drain n3
  synod gfs members PEER --remove n3          afterwards; PEER is a node's peer address
  synod gfs drain n3 --cancel                 or let it take chunks again")]
pub struct Drain {
    /// The server: its number, such as n3, or its name
    server: String,
    /// Let the server take chunks again
    #[arg(long)]
    cancel: bool,
    /// Start the drain, and do not wait for its end
    #[arg(long, conflicts_with = "cancel")]
    no_wait: bool,
    /// Go ahead although fewer than three servers remain, so that chunks have fewer replicas
    #[arg(long, conflicts_with = "cancel")]
    accept_fewer_replicas: bool,
    #[command(flatten)]
    format: Format,
}

impl Servers {
    /// Prints the servers.
    pub fn run(self, client: &Client) -> io::Result<()> {
        let servers = client.servers()?;
        if self.json {
            servers.iter().for_each(|server| print_line(json!(server)));
            return Ok(());
        }
        let mut table = Table::new([
            Column::left("server", 6),
            Column::left("name", 4),
            Column::left("address", 14),
            Column::left("rack", 4),
            Column::left("state", 8),
            Column::right("chunks", 8),
            Column::right("free", 10),
            Column::right("disk", 10),
        ]);
        for it in &servers {
            let state = match (it.is_alive, it.is_draining, it.chunks) {
                (false, ..) => "down",
                (true, true, 0) => "drained",
                (true, true, _) => "draining",
                (true, false, _) => "up",
            };
            let (node, free, disk) = (format!("n{}", it.node), size(it.free), size(it.capacity));
            table.push([&node, &it.name, &it.address, &it.rack, &state, &it.chunks, &free, &disk]);
        }
        print_line(table.to_string().trim_end());
        Ok(())
    }
}

impl Drain {
    /// Starts or cancels the drain, and waits for its end.
    pub fn run(self, client: &Client) -> io::Result<()> {
        let servers = client.servers()?;
        let by_number = servers.iter().find(|it| self.server == format!("n{}", it.node));
        let found = by_number.or_else(|| servers.iter().find(|it| it.name == self.server));
        let Some(&Server { node, chunks, .. }) = found else {
            return refuse(format!("{} is no server. `synod gfs servers` lists them", self.server));
        };
        let others = servers.iter().filter(|it| it.node != node && it.is_alive && !it.is_draining);
        let others = others.count() as u64;
        if others == 0 && !self.cancel {
            return refuse("no other server could take its chunks. Let a node join first");
        }
        if others < USUAL_REPLICATION && !self.cancel && !self.accept_fewer_replicas {
            return refuse(format!(
                "a chunk could keep only {}, because so few servers would remain. Let a node \
                 join first, or add --accept-fewer-replicas",
                count(others, "replica")
            ));
        }
        client.drain(node, !self.cancel)?;
        let (state, text) = if self.cancel {
            ("serving", format!("n{node} takes chunks again."))
        } else if self.no_wait {
            ("draining", format!("n{node} is draining. `synod gfs servers` shows its chunks."))
        } else {
            wait(client, node, chunks, others)?;
            let text = format!(
                "n{node} holds no chunks. Run `synod gfs members PEER --remove n{node}`, \
                 where PEER is another node's peer address. Then delete its directory."
            );
            ("drained", text)
        };
        self.format.print(json!({ "node": node, "state": state }), text);
        Ok(())
    }
}

fn wait(client: &Client, node: u64, total: u64, others: u64) -> io::Result<()> {
    let mut progress = ProgressLine::new();
    let (mut fewest, mut since) = (total, Some(Instant::now()));
    loop {
        let left = match client.servers()?.into_iter().find(|it| it.node == node) {
            Some(Server { is_draining: true, is_alive: true, chunks: 0, .. }) => return Ok(()),
            Some(Server { is_draining: true, is_alive: true, chunks, .. }) => chunks,
            Some(Server { is_draining: true, .. }) => {
                return refuse(format!(
                    "n{node} is down, so its chunks are copied from other replicas. Start it \
                     again, or remove it once `synod gfs fsck` finds all chunks healthy"
                ));
            }
            _ => return refuse(format!("somebody has removed n{node}, or cancelled its drain")),
        };
        progress.show(format_args!("n{node} still holds {left} of {}", count(total, "chunk")));
        if left < fewest {
            (fewest, since) = (left, Some(Instant::now()));
        } else if since.take_if(|since| since.elapsed() > STALL).is_some() {
            print_notice(format_args!(
                "no chunk has moved for {} s. Each replica needs a server of its own with room, \
                 and there are {}. Let a node join, or lower the replication of the files",
                STALL.as_secs(),
                count(others, "other server")
            ));
        }
        std::thread::park_timeout(POLL_INTERVAL);
    }
}
