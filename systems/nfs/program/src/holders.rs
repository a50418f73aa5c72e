//! The command that lists the clients with state in GFS, and revokes one.

use std::net::{IpAddr, Ipv6Addr};

use commands::failure::Failure;
use commands::system::OwnCommand;
use gfs_beside::{GfsAccount, GfsFlags};
use gfs_names::Caller;
use gfs_names::inodes::sharing::{Answer, Request, Summary};
use gfs_names::inodes::{self, Change, Error, Operation, Outcome, RequestId, Scope};
use serde_json::json;

use crate::link::{self, Link};

/// The node of the GFS that `up` starts.
const USUAL_GFS: &str = "127.0.0.1:9870";

#[derive(clap::Subcommand)]
pub enum Command {
    /// List the clients that have sessions or locks, or take away those of one
    Clients {
        /// Release the locks and opens of the client with this ID. Make sure that it is down: a
        /// client of version 3 does not notice
        #[arg(long, value_name = "ID")]
        revoke: Option<u64>,
        /// Print each client as JSON, one object per line
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        gfs: GfsFlags,
    },
}

impl OwnCommand for Command {
    fn run(self) -> Result<(), Failure> {
        let Command::Clients { revoke, json, gfs } = self;
        let usual = GfsAccount { nodes: vec![USUAL_GFS.into()], user: None };
        let client = gfs.client(usual).map_err(Failure::new)?.expect("It has the usual node.");
        let link = Link::new(link::client(&client).map_err(Failure::new)?);
        if let Some(client) = revoke {
            return ask(&link, Request::Revoke(client)).map(drop);
        }
        if !json {
            println!(
                "{:<18} {:<7} {:>6} {:>8}  {:<15} NAME",
                "ID", "VERSION", "STATES", "SILENT", "ADDRESS"
            );
        }
        let mut after = 0;
        loop {
            let batch = list(&link, after)?;
            let Some(last) = batch.last() else { return Ok(()) };
            after = last.client;
            batch.iter().for_each(|summary| print(summary, json));
        }
    }
}

/// Returns the next clients after a number. It blocks.
pub fn list(link: &Link, after: u64) -> Result<Vec<Summary>, Failure> {
    match ask(link, Request::List(after))? {
        Answer::Clients(batch) => Ok(batch),
        _ => Ok(Vec::new()),
    }
}

/// Returns the address of a client, its version of NFS, and its name.
pub fn describe(Summary { host, silence, .. }: &Summary) -> (String, &'static str, String) {
    let address = IpAddr::from(Ipv6Addr::from(host.address)).to_canonical().to_string();
    let version = if silence.is_some() { "4.1" } else { "3" };
    (address, version, host.name.escape_ascii().to_string())
}

fn ask(link: &Link, request: Request) -> Result<Answer, Failure> {
    let digest = getrandom::u64().expect("The operating system has random numbers.");
    let operation =
        Operation::Change(RequestId { digest, ..RequestId::default() }, Change::Share(request));
    let scope = Scope { caller: Caller::superuser(), top: "/".into(), volume: 0 };
    let reply = link.ask_once(&inodes::Request { scope, file: 0, operation });
    match reply.map_err(|why| Failure::new(format!("GFS has not answered: {why}")))?.result {
        Ok(Outcome::Shared(answer)) => Ok(answer),
        Err(Error::UnknownClient) => Err(Failure::new("no client has this ID: list them again")),
        other => Err(Failure::new(format!("GFS has answered {other:?}"))),
    }
}

fn print(summary: &Summary, as_json: bool) {
    let Summary { client, states, silence, .. } = summary;
    let (address, version, name) = describe(summary);
    if as_json {
        // Many readers of JSON round a number above 2^53.
        let id = client.to_string();
        let object = json!({
            "id": id, "version": version, "states": states, "silent_ms": silence,
            "address": address, "name": name,
        });
        return println!("{object}");
    }
    let silence = silence.map_or("-".into(), |millis| format!("{} s", millis / 1000));
    println!("{client:<18} {version:<7} {states:>6} {silence:>8}  {address:<15} {name}");
}
