//! The records of logs of format 1, and their conversion.
//!
//! That format has only Raft, with fixed members, and only the first four commands of the store.
//! Its commands have no time, which only leases need.
//!
//! A node converts its log as it repairs one: it writes the converted records as a checkpoint, and
//! then begins a segment of format 2. After a crash before that segment exists, it converts the log
//! again. The conversion adds a record that makes the founders know each other, and refuses a log
//! without frames.

use std::path::Path;

use model::{NodeId, NodeSet};
use node::log::{self, LogError};
use protocols_order::raft::{self, Base, Content};
use replica::{Command, Introductions, Origin};
use serde::Deserialize;
use store::etcd::{self, Part};

/// A record of the current format.
type Current = replica::Record<raft::Record<Command<etcd::Command>>, Base, Part>;

#[derive(Deserialize)]
enum Record {
    Order(OrderRecord),
    Incarnation(u64),
}

#[derive(Deserialize)]
enum OrderRecord {
    Term { term: u64, vote: Option<NodeId> },
    Entries { after: u64, entries: Vec<Entry> },
}

#[derive(Deserialize)]
struct Entry {
    term: u64,
    command: Option<(Origin, etcd::Command)>,
}

/// Converts the log in a data folder, if it has format 1. Every record keeps its meaning, so each
/// node converts its own log, and Raft settles their differences as after any restart.
pub fn convert(data: &Path, identity: log::Identity, founders: NodeSet) -> Result<(), LogError> {
    let first = encode(&[Current::Introductions(Introductions::of_running_cluster(founders))]);
    let convert = |frame: &[u8]| {
        let records: Vec<Record> = postcard::from_bytes(frame)
            .map_err(|error| format!("it does not contain records of format 1: {error}"))?;
        Ok(encode(&Vec::from_iter(records.into_iter().map(Current::from))))
    };
    if log::convert_format_1(data, identity, first, convert)? {
        tracing::info!(event = "converted", "has converted its log from format 1");
    }
    Ok(())
}

fn encode(records: &[Current]) -> Vec<u8> {
    postcard::to_vec(records).expect("Every sequence has a known length.")
}

impl From<Record> for Current {
    fn from(record: Record) -> Current {
        match record {
            Record::Incarnation(incarnation) => Current::Incarnation(incarnation),
            Record::Order(OrderRecord::Term { term, vote }) => {
                Current::Order(raft::Record::Term { term, vote })
            }
            Record::Order(OrderRecord::Entries { after, entries }) => {
                let entries = entries.into_iter().map(|Entry { term, command }| {
                    let command = command.map(|(origin, body)| Command { origin, time: 0, body });
                    raft::Entry { term, content: command.map_or(Content::NoOp, Content::Command) }
                });
                Current::Order(raft::Record::Entries { after, entries: entries.collect() })
            }
        }
    }
}
