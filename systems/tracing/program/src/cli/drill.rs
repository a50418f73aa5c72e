//! The collectors' runbook for `drill`. A record is a trace with the spans of one service.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use commands::drill::{
    Connector, Departure, Design, Machine, Procedure, RecordError, Records, Runbook, Shell, Start,
    path_flag,
};
use dapper::{TraceId, draft};
use model::Random;
use node::Address;

use super::flags::Keys;
use super::read::items;
use super::shop::{self, Order};
use crate::remote::Remote;
use crate::units::now;

/// The time limit of a request. A collector may wait twice for a silent peer.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The service of the shop whose spans are a record, and their number.
const FRONTEND: usize = 0;
const SPANS: usize = 2;

pub struct CollectorRunbook;

impl Runbook for CollectorRunbook {
    fn name(&self) -> &'static str {
        "tracing"
    }

    fn design(&self) -> Design {
        Design::Unreplicated
    }

    fn connector(&self) -> Connector {
        Connector::of::<Traces>()
    }

    fn exemption(&self, procedure: Procedure) -> Option<&'static str> {
        match procedure {
            Procedure::ReplaceVolumes | Procedure::WrongDirectory | Procedure::LostMajority => {
                Some("nothing makes a lost copy of a span again")
            }
            Procedure::WrongMembers => Some("its list of peers only says whom it asks"),
            Procedure::WrongClock => Some("spans bring their own times"),
            _ => None,
        }
    }

    fn prepare_start(&self, shell: &Shell, start: &Start) -> Result<Vec<String>, String> {
        let node = &start.node;
        introduce(shell, &[&start.others, std::slice::from_ref(node)].concat())?;
        Ok(vec![format!("--listen={}", node.clients()), path_flag("--peers-file", &list(node))])
    }

    fn remove(
        &self,
        shell: &Shell,
        node: &Machine,
        others: &[Machine],
    ) -> Result<Departure, String> {
        let file = node.data.with_added_extension("backup").display().to_string();
        shell.write(&list(node), "")?;
        self.back_up(shell, node, &file)?;
        self.restore(shell, &others[0], &file)?;
        introduce(shell, others).map(|()| Departure::IsStopped)
    }

    fn back_up(&self, shell: &Shell, node: &Machine, file: &str) -> Result<(), String> {
        shell.run(&["backup", file, &format!("--endpoints={}", node.clients())])
    }

    fn restore(&self, shell: &Shell, node: &Machine, file: &str) -> Result<(), String> {
        shell.run(&["restore", file, &format!("--endpoints={}", node.clients())])
    }
}

/// Gives each of these collectors the list of all of them.
fn introduce(shell: &Shell, nodes: &[Machine]) -> Result<(), String> {
    let text = String::from_iter(nodes.iter().map(|node| format!("{}\n", node.clients())));
    nodes.iter().try_for_each(|node| shell.write(&list(node), &text))
}

fn list(node: &Machine) -> PathBuf {
    node.data.with_added_extension("peers")
}

struct Traces(Remote);

impl Records for Traces {
    async fn open(node: SocketAddr) -> io::Result<Traces> {
        let remote = Keys::default().remote(Address::from(node).into(), TIMEOUT);
        remote.map(Traces).map_err(|failure| io::Error::other(failure.to_string()))
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        let export = shop::export(&[order(number)], FRONTEND, draft::export);
        self.0.export(export.into()).await.map_err(classify)
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        match self.0.json(&format!("/api/traces/{}", TraceId(order(number).id))).await {
            Ok(trace) if items(&trace["spans"]).count() == SPANS => Ok(true),
            Ok(trace) => Err(RecordError::Invalid(trace.to_string())),
            // A collector that has not answered may have it.
            Err(why) if why.contains("are missing:") => Err(RecordError::Refused(why)),
            Err(why) if why.contains("No collector has") => Ok(false),
            Err(why) => Err(classify(why)),
        }
    }
}

fn order(number: u64) -> Order {
    Order::draw(&mut Random::new(number), now(), 0)
}

fn classify(why: String) -> RecordError {
    if why.contains("responds with") {
        RecordError::Refused(why)
    } else {
        RecordError::Unanswered(why)
    }
}
