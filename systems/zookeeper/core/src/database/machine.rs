//! The database as a replicated state machine.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use replica::{Directory, Machine};
use serde::{Deserialize, Serialize};
use storage::tree::{NewEntry, RunWriter};

use super::intent::INTENT;
use super::{Applied, Command, Database, Limits, Totals, keys};
use crate::request::Transaction;

/// The approximate size of a command without its transactions, in bytes of memory.
const COMMAND_WEIGHT: usize = 128;

/// The zxids that a cluster skips after it has lost writes. They are one of ZooKeeper's epochs: ten
/// hours of 100,000 transactions a second.
pub const SKIPPED_ZXIDS: i64 = 1 << 32;

/// The only query. Its reply shows that the node has every transaction that was committed before.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Barrier;

/// Consecutive entries of a database.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Part {
    /// The totals, in the first part.
    totals: Option<Totals>,
    /// The key, the attributes and the value of each entry.
    entries: Vec<[Bytes; 3]>,
    #[serde(skip)]
    limits: Limits,
}

impl Machine for Database {
    type Command = Command;
    type Query = Barrier;
    type Reply = Applied;
    type Part = Part;

    fn apply(&mut self, command: Command, time: u64) -> Applied {
        if !self.has_journal {
            return self.dispatch(command, time);
        }
        let reply = self.dispatch(command.clone(), time);
        self.extend_journal(command, time, reply.clone());
        reply
    }

    fn skip_lost_history(&mut self, time: u64) -> Option<&'static str> {
        self.totals.zxid += SKIPPED_ZXIDS;
        self.remove(keys::INTENT);
        // A client that resumed its session would believe in a lock whose znode is lost.
        for session in Vec::from_iter(self.sessions()) {
            self.end_session(session, time);
        }
        let mut paths = alloc::vec![String::from("/")];
        while let Some(path) = paths.pop() {
            let [children, _] = keys::below(&path);
            paths.extend(self.entries(&children).map(|entry| keys::path(entry.name)));
            self.change_znode(&path, |znode| znode.skip_lost_numbers(&path));
        }
        Some(
            "all sessions have expired, with their ephemeral znodes. Zxids, versions and sequence \
             numbers have jumped, so none is used again",
        )
    }

    fn awaits_member_changes(&self, members: &Directory) -> bool {
        !self.missing_changes(members).is_empty()
    }

    fn query(&self, _: &Barrier) -> Applied {
        Applied::Done
    }

    fn part(&self, from: &Bytes) -> (Part, Option<Bytes>) {
        let totals = from.is_empty().then_some(self.totals);
        let mut part = Part { totals, entries: Vec::new(), limits: self.limits };
        let mut size = 0;
        for entry in self.tree.from(keys::position(from)) {
            if size >= self.limits.part_bytes {
                return (part, Some(Bytes::copy_from_slice(entry.name)));
            }
            size += entry.size();
            part.entries
                .push([entry.name, entry.attributes, entry.value].map(|it| entry.share(it)));
        }
        (part, None)
    }

    fn add_part(&mut self, part: Part) {
        if let Some(totals) = part.totals {
            *self = Database::without_entries(totals, part.limits);
        }
        let mut run = RunWriter::default();
        for [name, attributes, value] in &part.entries {
            run.push(NewEntry { name, revision: 0, attributes, value });
        }
        self.tree.extend(run.finish());
        self.has_journal = self.entry(keys::JOURNAL).is_some();
    }

    fn due(&self) -> Option<(u64, Command)> {
        if self.totals.is_importing {
            return None;
        }
        let reclaim = self.next_reclaim().map(|command| (0, command));
        reclaim.or_else(|| self.next_ending().map(|(time, _)| (time, Command::Sweep)))
    }

    fn weight(command: &Command) -> usize {
        let batch = match command {
            Command::Batch(batch) => batch,
            Command::Import(step) => return COMMAND_WEIGHT + step.weight(),
            Command::Release(owners) => return COMMAND_WEIGHT + size_of_val(&owners[..]),
            _ => return COMMAND_WEIGHT,
        };
        let logins = batch.identity.logins.iter().map(|login| login.parts().1.len());
        COMMAND_WEIGHT
            + batch.transactions.iter().map(Transaction::weight).chain(logins).sum::<usize>()
    }

    fn size(&self) -> u64 {
        self.tree.size()
    }

    fn gauges(&self) -> Vec<(&'static str, &'static str, i64)> {
        let Totals { zxid, znodes, ephemerals, sessions, .. } = self.totals;
        Vec::from([
            ("znodes", "The number of znodes.", znodes as i64),
            ("ephemeral_znodes", "The number of ephemeral znodes.", ephemerals as i64),
            ("sessions", "The number of sessions in the cluster.", sessions as i64),
            ("zxid", "The last transaction that this node has applied.", zxid),
        ])
    }
}

impl Database {
    fn dispatch(&mut self, command: Command, time: u64) -> Applied {
        match command {
            Command::Import(step) => {
                return self.import(&step, time).map_or_else(Applied::Refused, |()| Applied::Done);
            }
            Command::Upgrade => self.upgrade(),
            Command::SkipAnyVersion => self.skip_any_version(),
            _ if self.totals.is_importing => return Applied::Behind,
            Command::Connect(handshake) => return self.connect(&handshake, time),
            Command::Batch(batch) => return self.execute(&batch, time),
            Command::Sweep => self.sweep(time),
            Command::Hold(owner, node) => return self.hold(owner, node, time),
            Command::Release(owners) => {
                for (owner, silence) in owners {
                    self.release(owner, silence, time);
                }
            }
            Command::Revoke(node) => self.revoke(node),
            Command::Reclaim(node, revocation) => self.reclaim(node, revocation, time),
            Command::Configure(INTENT, changes) => self.store_intent(&changes),
            Command::Configure(changes, servers) => self.configure(changes, &servers),
        }
        Applied::Done
    }
}

impl Display for Barrier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("barrier")
    }
}

impl Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} entries", self.entries.len())
    }
}
