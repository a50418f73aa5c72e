//! Runs one entry, or one batch of reads.

use alloc::vec::Vec;

use bytes::Bytes;
use dynamo_types::commands::{error, grows};
use dynamo_types::{Reply, Tree};
use model::Fingerprint;

use super::entry::{Change, Effect, Entry};
use super::following;
use super::objects::Objects;
use crate::batch::{Action, Batch, Outcome};
use crate::keyspace::{self, DATABASE_COUNT, Keyspace, Reader};
use crate::limits::Limits;

const HAS_GROWN: &str = "TOOLARGE This command has not run, because its transaction or script has \
    added 1 GiB already.";

/// The milliseconds by which a stamp must be behind the time of the log to set it back. No request
/// waits that long, so a clock has been corrected.
pub(super) const MAX_LAG: u64 = 10_000;

const NOT_RUN: &str = "BUSY This script has not run, because an earlier one of its transaction was \
    stopped.";

/// All that entries change.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct State {
    pub keyspace: Keyspace,
    /// The source of each script, by its digest.
    pub scripts: Tree<Bytes, Bytes>,
    pub objects: Objects,
}

/// The circumstances of one script.
pub struct Invocation<'a> {
    pub words: &'a [Bytes],
    pub rights: &'a Bytes,
    pub database: u8,
    pub seed: u64,
    /// The error for a command that adds data, if there is no room.
    pub refusal: Option<Reply>,
    pub is_in_transaction: bool,
    /// The growth of the keys before its batch.
    pub grown: u64,
}

/// The replies of a batch so far.
struct Replies {
    all: Vec<Reply>,
    bytes: usize,
    is_transaction: bool,
    /// The size at which a pipeline ends.
    pipeline_bytes: usize,
    /// The size after which errors replace them.
    transaction_bytes: usize,
}

impl State {
    /// Runs the entry with a ticket. `perform` makes the changes of a script and returns its reply,
    /// or `None` if that script does not run.
    pub fn execute(
        &mut self,
        ticket: u64,
        entry: &Entry,
        perform: impl FnMut(&mut State, Invocation<'_>) -> Option<Reply>,
    ) -> Option<Outcome> {
        self.objects = Objects::default();
        let followed_time = following::time(&self.keyspace);
        self.set_time(followed_time.unwrap_or(entry.stamp.now));
        let is_following = followed_time.is_some();
        // Redis can renew a field after its time, until it has sent the deletion.
        if !is_following {
            self.keyspace.expire_fields();
        }
        let batch = match &entry.change {
            Change::Batch(batch) => batch,
            Change::Upgrade(batch) => {
                self.keyspace.is_upgraded = true;
                batch
            }
            Change::Announce(announcement) => {
                self.keyspace.channels.announce(announcement, &mut self.keyspace.events);
                return None;
            }
            Change::Dismiss(node, serial) => {
                self.keyspace.channels.dismiss(*node, *serial, &mut self.keyspace.events);
                return None;
            }
            Change::Sweep => {
                self.keyspace.sweep(self.keyspace.limits.swept_keys);
                return None;
            }
            Change::Evict(_) if is_following => return None,
            Change::Evict(victims) => {
                self.keyspace.evict(victims);
                return None;
            }
            Change::Use(uses) => {
                self.keyspace.note_uses(uses);
                return None;
            }
        };
        let refusal = refusal(entry.stamp.is_full, batch.lacks_room);
        if is_following && let Err(reply) = following::admit(&self.keyspace, batch) {
            return Some(Outcome::Aborted(reply));
        }
        self.keyspace.is_repeating = is_following;
        let outcome = match self.admit(batch, refusal.as_ref()) {
            Ok(()) => self.run_batch(ticket, batch, refusal, perform),
            Err(reply) => Outcome::Aborted(reply),
        };
        self.keyspace.is_repeating = false;
        if is_following {
            following::review(&mut self.keyspace, batch, &outcome);
        }
        Some(outcome)
    }

    /// Runs a batch that only reads. Returns `None` if only the log can tell its replies.
    pub fn read(&self, batch: &Batch, now: u64, seed: u64) -> Option<Outcome> {
        let admission = following::admit(&self.keyspace, batch);
        if let Err(reply) = admission.and_then(|()| self.admit(batch, None)) {
            return Some(Outcome::Aborted(reply));
        }
        let mut reader = Reader::new(&self.keyspace, now, seed);
        let mut database = batch.database;
        let mut replies = Replies::new(batch, &self.keyspace.limits);
        // A watched key must not have expired either.
        batch.watches.iter().for_each(|watch| _ = reader.version(watch.database, &watch.name));
        let reports_misses = self.keyspace.reports_misses();
        for action in &batch.actions {
            let reply = match action {
                Action::Command(words)
                    if reports_misses && !self.keyspace.misses(database, words).is_empty() =>
                {
                    return None;
                }
                Action::Command(words) => reader.read(&mut database, words),
                Action::Version(name) => reader.version(database, name),
                Action::Script(..) => return None,
            };
            if !replies.push(reply) {
                break;
            }
        }
        let writes = self.keyspace.clock.writes;
        (!reader.is_in_doubt).then_some(Outcome::Done { replies: replies.all, writes })
    }

    /// Makes one write of a script, and returns its reply.
    pub fn apply(&mut self, effect: &Effect) -> Reply {
        match effect {
            Effect::Command(database, words) => {
                return keyspace::write(&mut self.keyspace, &mut database.clone(), words, 0);
            }
            Effect::Keep(digest, source) => _ = self.scripts.insert(digest.clone(), source.clone()),
            Effect::Forget(digest) => _ = self.scripts.remove(digest),
            Effect::ForgetAll => self.scripts = Tree::default(),
        }
        Reply::ok()
    }

    /// Fails if a command adds data to a batch that has added too much, given the growth before it.
    pub fn check_growth(&self, grown: u64, words: &[Bytes]) -> Result<(), Reply> {
        let growth = self.keyspace.clock.grown - grown;
        if growth >= self.keyspace.limits.atomic_growth_bytes && grows(words) {
            return Err(Reply::Error(HAS_GROWN.into()));
        }
        Ok(())
    }

    /// Runs a batch that is admitted, given the error for commands that add data, if there is one.
    fn run_batch(
        &mut self,
        ticket: u64,
        batch: &Batch,
        refusal: Option<Reply>,
        mut perform: impl FnMut(&mut State, Invocation<'_>) -> Option<Reply>,
    ) -> Outcome {
        let mut database = batch.database;
        let mut replies = Replies::new(batch, &self.keyspace.limits);
        let grown = self.keyspace.clock.grown;
        if batch.actions.len() > 1 {
            self.keyspace.prefetch(database, keyspace::hashes_of(batch));
        }
        for (index, action) in batch.actions.iter().enumerate() {
            let seed = Fingerprint::of(&(ticket, index as u64));
            let reply = match action {
                Action::Command(words) => match &refusal {
                    Some(refusal) if grows(words) => refusal.clone(),
                    _ => self.check_growth(grown, words).err().unwrap_or_else(|| {
                        keyspace::write(&mut self.keyspace, &mut database, words, seed)
                    }),
                },
                Action::Version(name) => Reader::new(&self.keyspace, 0, 0).version(database, name),
                Action::Script(words, rights) => {
                    let is_in_transaction = batch.is_transaction;
                    let refusal = refusal.clone();
                    let invocation = Invocation {
                        words,
                        rights,
                        database,
                        seed,
                        refusal,
                        is_in_transaction,
                        grown,
                    };
                    match perform(self, invocation) {
                        Some(reply) => reply,
                        None if batch.is_transaction || index == 0 => Reply::Error(NOT_RUN.into()),
                        None => break,
                    }
                }
            };
            let growth = self.keyspace.clock.grown - grown;
            let has_room =
                batch.is_transaction || growth < self.keyspace.limits.pipeline_growth_bytes;
            if !replies.push(reply) || !has_room {
                break;
            }
        }
        Outcome::Done { replies: replies.all, writes: self.keyspace.clock.writes }
    }

    /// Checks that a batch may run, or returns the reply to its `EXEC`.
    fn admit(&self, batch: &Batch, refusal: Option<&Reply>) -> Result<(), Reply> {
        let mut databases = batch.watches.iter().map(|it| it.database).chain([batch.database]);
        if databases.any(|database| usize::from(database) >= DATABASE_COUNT) {
            return Err(error("DB index is out of range"));
        }
        if batch.watches.iter().any(|watch| self.keyspace.has_changed(watch)) {
            return Err(Reply::NullArray);
        }
        match refusal {
            Some(why) if batch.is_transaction && batch.commands().any(|words| grows(words)) => Err(
                Reply::Error(alloc::format!("EXECABORT Transaction discarded because of: {why}")),
            ),
            _ => Ok(()),
        }
    }

    fn set_time(&mut self, now: u64) {
        let logged = self.keyspace.clock.now;
        if now.saturating_add(MAX_LAG) < logged {
            // A key that has expired must not return.
            self.keyspace.sweep(usize::MAX);
            self.keyspace.clock.now = now;
        } else {
            self.keyspace.clock.now = logged.max(now);
        }
    }
}

impl Replies {
    fn new(batch: &Batch, limits: &Limits) -> Replies {
        let all = Vec::with_capacity(batch.actions.len());
        Replies {
            all,
            bytes: 0,
            is_transaction: batch.is_transaction,
            pipeline_bytes: limits.pipeline_reply_bytes,
            transaction_bytes: limits.transaction_reply_bytes,
        }
    }

    /// Adds a reply, and returns whether the batch goes on.
    fn push(&mut self, mut reply: Reply) -> bool {
        if self.bytes > self.transaction_bytes {
            let why = "TOOLARGE The command has run, but the earlier replies exceed 256 MiB.";
            reply = Reply::Error(why.into());
        }
        self.bytes += reply.bytes();
        self.all.push(reply);
        self.is_transaction || self.bytes < self.pipeline_bytes
    }
}

/// Returns the error for commands that add data, if they are refused.
fn refusal(is_full: bool, lacks_room: bool) -> Option<Reply> {
    let why = if is_full {
        "OOM command not allowed when used memory > 'maxmemory'. Delete keys, or raise \
         --max-data-bytes."
    } else if lacks_room {
        "OOM Nothing has changed, because a disk is nearly full. Delete keys, or free some space."
    } else {
        return None;
    };
    Some(Reply::Error(why.into()))
}
