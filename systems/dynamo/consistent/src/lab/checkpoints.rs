//! The checkpoints of a running node.
//!
//! The simulator compacts a log only at a crash, so no record of the same start follows its
//! checkpoint. A served node goes on. So a simulated one keeps a second log, as the server that
//! recovers from it, and compares that with itself. No crash is needed to notice a loss.

use model::{Choices, Effect, Out, Process, Random};
use replica::Record;
use served::{Output, Served};

use super::node::Inner;

/// The number of records after which a checkpoint is due.
const RECORDS_PER_CHECKPOINT: usize = 13;

/// A log that checkpoints replace while its node runs.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct CheckpointedLog {
    /// The server of an empty log.
    empty: Inner,
    /// The server that recovers from the last checkpoint and the later records, if there is one.
    recovered: Option<Inner>,
    records: usize,
    /// Whether an older copy of this log was tried.
    has_tried_copy: bool,
    /// The first thing that the log has lost, as a phrase.
    pub(super) loss: Option<String>,
}

impl CheckpointedLog {
    pub(super) fn new(empty: Inner) -> CheckpointedLog {
        CheckpointedLog { empty, recovered: None, records: 0, has_tried_copy: false, loss: None }
    }

    pub(super) fn append(&mut self, record: <Inner as Process>::Record) {
        self.records += 1;
        let Some(recovered) = &mut self.recovered else { return };
        let completed = match &record {
            Record::State(part) if part.next.is_none() => part.slot,
            _ => 0,
        };
        recovered.recover(record);
        if applied(recovered) < completed {
            self.loss = Some(format!("no state of slot {completed}"));
        }
    }

    /// Checks the log and replaces it, if a checkpoint is due and the server allows one.
    pub(super) fn checkpoint(&mut self, server: &Inner) {
        if self.records < RECORDS_PER_CHECKPOINT || self.loss.is_some() {
            return;
        }
        let Some(records) = server.checkpoint() else { return };
        if let Some(recovered) = &self.recovered {
            self.loss = server.check_disk(recovered).err();
        }
        let mut recovered = self.empty.clone();
        records.for_each(|record| recovered.recover(record));
        if applied(&recovered) == applied(server) && recovered.store() != server.store() {
            self.loss = Some("another store".into());
        }
        self.recovered = Some(recovered);
        self.records = 0;
        if !self.has_tried_copy {
            self.try_older_copy(server);
        }
    }

    /// Checks that a server exits if its state has commands of a start that it has forgotten.
    fn try_older_copy(&mut self, server: &Inner) {
        let me = server.member().id();
        let mut copy = self.empty.clone();
        let mut incarnation = 0;
        for mut record in server.checkpoint().into_iter().flatten() {
            match &mut record {
                Record::Incarnation(number) => {
                    incarnation = *number;
                    *number -= 1;
                }
                Record::State(part) => {
                    let has_own_command =
                        part.sessions.get(&me).is_some_and(|it| it.0 == incarnation);
                    // A node that has never restarted may be alone, and then notices nothing.
                    if !has_own_command || incarnation == 1 {
                        return;
                    }
                }
                _ => {}
            }
            copy.recover(record);
        }
        self.has_tried_copy = true;
        let mut out = Out::new(Choices::Seeded(Random::new(0)));
        copy.start(&mut out);
        if !out.drain().any(|effect| matches!(effect, Effect::Indicate(Output::Exit(_)))) {
            self.loss = Some("from an older copy without an error".into());
        }
    }
}

fn applied(server: &Inner) -> u64 {
    server.member().replica().applied()
}
