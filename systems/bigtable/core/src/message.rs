//! The messages between nodes. Any of them may be lost or late, and none arrives twice.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bigtable_rows::{
    ByteRange, Cell, Instance, Mutation, Name, Request, Response, Row, RowMutation, Rule,
};
use bytes::Bytes;
use model::NodeId;
use serde::{Deserialize, Serialize};

use crate::descriptor::{Descriptor, LogPosition, Place, Session, Table, TableId, TabletId};
use crate::interface::{Call, Reply};
use crate::overview::{Compacted, CompactionKind, Counters};

/// The number that matches an answer to its question.
pub type Ticket = u64;

/// A message between the roles of two nodes, or of one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A client asks the holder of a session.
    Ask(Ticket, Session, Question),
    /// The answer. `Unavailable` means that the client should look for the tablet again.
    Answer(Ticket, Reply),
    /// The answer to [`Question::Locate`]: tablets near the place, with their servers.
    Located(Ticket, TableId, Vec<(ByteRange, Session)>),
    Heartbeat(Box<Heartbeat>),
    Change(Proposal),
    /// The master tells the holder of a session something that is durable in METADATA.
    Order(Session, Order),
    /// The answer to a heartbeat: the servers with which the master exchanges messages.
    Reached(Vec<NodeId>),
    Relay(Box<Relay>),
    Flushed(Flushed),
    /// The holder of this session is about to stop.
    Stopping(Session),
    /// The answer: the sender has no question at that session, and sends it no further one.
    Released(Session),
}

/// The answer to [`Order::Flush`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Flushed {
    pub id: (Session, u64),
    pub session: Session,
    pub before: u64,
    /// The tablets whose runs have all writes before that offset of the log, with their versions.
    pub tablets: Vec<(TabletId, u64)>,
}

/// A question or an answer that the master passes on between servers without a connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Relay {
    pub from: NodeId,
    pub to: NodeId,
    pub ticket: Ticket,
    pub errand: Errand,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Errand {
    Ask(Session, Question),
    Answer(Reply),
    /// These two need no ticket.
    Stopping(Session),
    Released(Session),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Question {
    /// A request for a tablet server. `DropRowRange` goes on at this row.
    Tablet(TableId, Request, Bytes),
    Locate(Name, Place),
    /// A call for the master.
    Master(Call),
}

/// An order of the master. Each is harmless if it is late.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Order {
    /// A version of all schemas: the tables that exist, each with its schema unless the server has
    /// reported that one.
    Schemas(u64, Vec<(TableId, Option<Table>)>),
    Load(Vec<Descriptor>),
    /// Says whether the change with this number has taken effect. If not, the tablet is gone.
    Changed(TabletId, u64, bool),
    Release(TabletId),
    Split(TabletId, Bytes),
    Compact(TableId),
    Drain,
    /// Asks the server to flush a table's writes before an offset of its log, or all so far.
    Flush {
        id: (Session, u64),
        table: TableId,
        before: Option<u64>,
    },
}

/// A server asks the master to replace a version of its tablet.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Proposal {
    pub session: Session,
    /// The number that the answer carries. The version would not do: a late order can make a server
    /// load a version again, and a late answer would then let it serve.
    pub number: u64,
    pub id: TabletId,
    pub version: u64,
    pub new: Vec<Descriptor>,
}

/// What a server reports to the master.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The log before this position has no write that is not also in an SSTable.
    pub log_start: LogPosition,
    /// No later change names a new file with a lower number.
    pub first_open_file: u64,
    pub schemas_version: u64,
    pub is_draining: bool,
    pub tablets: Vec<(TabletId, Usage)>,
    pub counters: Counters,
    pub compactions: Vec<Compacted>,
}

/// What only a tablet's server knows.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Usage {
    pub memtable_bytes: u64,
    /// The requests a second, once they have been counted for a whole interval.
    pub load: Option<u64>,
    pub compaction: Option<CompactionKind>,
}

impl Message {
    /// Returns the cells of the last row of a page. Only that row can be larger than a page.
    pub fn last_cells(&mut self) -> Option<&mut Vec<Cell>> {
        let reply = match self {
            Message::Answer(_, reply) => reply,
            Message::Relay(relay) => match &mut relay.errand {
                Errand::Answer(reply) => reply,
                Errand::Ask(..) | Errand::Stopping(_) | Errand::Released(_) => return None,
            },
            _ => return None,
        };
        let Reply::Response(Ok(Response::Page(page))) = reply else { return None };
        page.rows.last_mut().map(|row| &mut row.cells)
    }

    /// Returns about as many bytes as the message takes.
    pub fn size(&self) -> usize {
        let files = |list: &[Descriptor]| list.iter().map(|it| it.files().count() + 1).sum();
        match self {
            Message::Ask(_, _, question) => question_size(question),
            Message::Answer(_, reply) => reply_size(reply),
            Message::Relay(relay) => match &relay.errand {
                Errand::Ask(_, question) => question_size(question),
                Errand::Answer(reply) => reply_size(reply),
                Errand::Stopping(_) | Errand::Released(_) => 0,
            },
            Message::Flushed(report) => 64 * report.tablets.len(),
            Message::Located(_, _, tablets) => 64 * tablets.len(),
            Message::Change(Proposal { new: list, .. }) | Message::Order(_, Order::Load(list)) => {
                usize::saturating_mul(files(list), 64)
            }
            _ => 0,
        }
    }
}

fn question_size(question: &Question) -> usize {
    match question {
        Question::Tablet(_, request, _) => request_size(request),
        Question::Master(Call::Request(Request::CreateTable { splits, .. })) => {
            splits.iter().map(Bytes::len).sum()
        }
        _ => 0,
    }
}

fn reply_size(reply: &Reply) -> usize {
    match reply {
        Reply::Response(Ok(Response::Page(page))) => page.rows.iter().map(Row::size).sum(),
        Reply::Response(Ok(Response::Row(row))) => row.size(),
        Reply::Response(Ok(Response::Mutated(results))) => {
            results.iter().map(|it| it.as_ref().err().map_or(1, |it| it.message.len())).sum()
        }
        Reply::Response(Ok(Response::Samples(samples))) => {
            samples.iter().map(|sample| sample.key.len() + 8).sum()
        }
        Reply::Response(Ok(Response::Instances(list))) => list.iter().map(Instance::size).sum(),
        Reply::Response(Ok(Response::Backups(list))) => 256 * list.len(),
        _ => 0,
    }
}

/// Returns about as many bytes as the entry takes in a message.
pub fn entry_size(entry: &RowMutation) -> usize {
    entry.key.len() + entry.mutations.iter().map(Mutation::size).sum::<usize>()
}

/// Returns about as many bytes as a request for a tablet server takes in a message.
pub fn request_size(request: &Request) -> usize {
    let rule_size = |rule: &Rule| match rule {
        Rule::Append { family, qualifier, suffix } => family.len() + qualifier.len() + suffix.len(),
        Rule::Increment { family, qualifier, .. } => family.len() + qualifier.len(),
    };
    let range_size = |it: &ByteRange| 4 + it.start.len() + it.end.as_ref().map_or(0, Bytes::len);
    match request {
        Request::ReadRows(read) => read.rows.ranges().iter().map(range_size).sum(),
        Request::MutateRows { entries, .. } => entries.iter().map(entry_size).sum(),
        Request::CheckAndMutateRow { if_matched, otherwise, .. } => {
            if_matched.iter().chain(otherwise).map(Mutation::size).sum()
        }
        Request::ReadModifyWriteRow { rules, .. } => rules.iter().map(rule_size).sum(),
        _ => 0,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |(table, start): &TabletId| alloc::format!("{table}/{}", start.escape_ascii());
        match self {
            Message::Ask(_, _, Question::Tablet(_, request, _)) => request.fmt(f),
            Message::Ask(_, _, Question::Locate(table, _)) => write!(f, "Locate {table}"),
            Message::Ask(_, _, Question::Master(call)) => call.fmt(f),
            Message::Answer(_, reply) => reply.fmt(f),
            Message::Located(_, _, tablets) => write!(f, "Located {} tablets", tablets.len()),
            Message::Heartbeat(_) => f.write_str("Heartbeat"),
            Message::Stopping(_) => f.write_str("Stopping"),
            Message::Released(_) => f.write_str("Released"),
            Message::Reached(nodes) => write!(f, "Reached {} servers", nodes.len()),
            Message::Relay(relay) => write!(f, "Relay from {} to {}", relay.from, relay.to),
            Message::Flushed(report) => write!(f, "Flushed {} tablets", report.tablets.len()),
            Message::Change(it) => write!(f, "Change {} v{}", name(&it.id), it.version),
            Message::Order(_, order) => match order {
                Order::Schemas(version, _) => write!(f, "Schemas v{version}"),
                Order::Load(tablets) => {
                    f.write_str("Load")?;
                    tablets.iter().try_for_each(|it| write!(f, " {}", name(&it.id())))
                }
                Order::Changed(id, _, true) => write!(f, "Changed {}", name(id)),
                Order::Changed(id, _, false) => write!(f, "Refused {}", name(id)),
                Order::Release(id) => write!(f, "Release {}", name(id)),
                Order::Split(id, row) => write!(f, "Split {} at {}", name(id), row.escape_ascii()),
                Order::Compact(table) => write!(f, "Compact {table}"),
                Order::Drain => f.write_str("Drain"),
                Order::Flush { table, .. } => write!(f, "Flush {table}"),
            },
        }
    }
}
