//! `top`: what a node sees of its cluster, in the terminal.

use std::fmt::Write as _;

use clap::Args;
use node::Address;
use node::admin::{MemberState, Snapshot};
use serde::Deserialize;
use serde_json::Value;
use table::{Column, Table};
use tokio::net::TcpStream;

use super::addresses::{ADMIN, address, loopback};
use super::definition::System;
use crate::cluster::request::{NoResponse, Request};
use crate::cluster::top;
use crate::failure::Failure;
use crate::service::endpoints::ask_any;

/// The arguments of `top`.
#[derive(Args)]
#[command(after_help = "A browser shows the same at that address, with charts and elections.")]
pub struct Top {
    /// The admin port of any member [default: the usual one on 127.0.0.1]
    #[arg(value_parser = address)]
    address: Option<Address>,
    /// The admin ports of some members. The first that answers is asked
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', value_parser = address,
        conflicts_with = "address")]
    endpoints: Vec<Address>,
    /// Print the state once, as JSON
    #[arg(long)]
    json: bool,
}

impl Top {
    /// Prints the state every two seconds, or once if the output is not a terminal.
    pub fn run<S: System>(self) -> Result<(), Failure> {
        self.show(S::PORT + ADMIN)
    }

    fn show(self, usual_port: u16) -> Result<(), Failure> {
        let mut hosts = self.endpoints;
        if hosts.is_empty() {
            hosts.push(self.address.unwrap_or_else(|| loopback(usual_port).into()));
        }
        let ask_one = async |host: &Address| ask(&host.to_string()).await;
        top::run(self.json, async || ask_any(&hosts, &ask_one).await, describe)
    }
}

async fn ask(host: &str) -> Result<Value, String> {
    let request = Request { host, path: "/status", token: None, body: None };
    match request.send(TcpStream::connect(host)).await {
        Ok((200, state)) if Snapshot::deserialize(&state).is_ok() => Ok(state),
        Err(NoResponse::Failed(error)) => Err(format!("cannot reach {host}: {error}")),
        Ok(_) | Err(NoResponse::Closed | NoResponse::Timeout) => Err(format!(
            "{host} gives no status: name a node's admin port, usually its client port plus \
             {ADMIN}"
        )),
    }
}

fn describe(state: &Value) -> String {
    let it = Snapshot::deserialize(state).unwrap_or_default();
    let condition = match (&it.problem, it.leader) {
        (Some(problem), _) => problem.clone(),
        (None, Some(leader)) => format!("{leader} leads term {}", it.term),
        (None, None) => "it serves".into(),
    };
    let mut members = Table::new([
        Column::left("member", 8),
        Column::left("role", 9),
        Column::right("last message", 14),
        Column::left("clients", 0),
    ]);
    for MemberState { number, role, clients, is_connected, silence, .. } in &it.members {
        let contact = match silence {
            _ if *number == it.node => "this node".into(),
            _ if !is_connected => "no connection".into(),
            Some(millis) => format!("{millis} ms ago"),
            None => "none yet".into(),
        };
        members.push([number, role, &contact, &clients.join(" ")]);
    }
    let mut gauges = Table::new([Column::left("gauge", 20), Column::right("value", 12)]);
    it.gauges.iter().for_each(|gauge| gauges.push([&gauge.name, &gauge.value]));
    let Snapshot { cluster, node, .. } = &it;
    let mut text =
        format!("Cluster {cluster}, as {node} sees it: {condition}\n\n{members}\n{gauges}");
    if let Some(last) = state["history"].as_array().and_then(|history| history.last()) {
        _ = write!(text, "\n{node}: {} requests/s", last[1]);
    }
    text
}
