//! One request for the shared state, from its first read to its reply.
//!
//! A read that fails is sent again. A commit that fails is not, because it may have taken effect.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use model::named;
use serde::{Deserialize, Serialize};

use super::draft::{Draft, Snapshot};
use super::keys::{self, Entry, Failure, KeyOperation, Scope};
use super::nodes::{self, Deregistration, Registration};
use super::reaper::Chore;
use super::rows::{Answer, Call, Key, Row, Select, Value};
use super::sessions::{self, Session};

/// The failed calls after which a request fails. Their pauses add up to 3 s: a few elections.
const MAX_FAILURES: u32 = 6;

/// The pause after the first failure. It doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_millis(50);

/// The conflicts after which a request fails. Their pauses add up to 5 s.
const MAX_CONFLICTS: u32 = 100;

/// The growth of the pause with each conflict.
const CONFLICT_PAUSE: Duration = Duration::from_millis(1);

/// The longest lock delay that a request waits out. Clients that want none ask for 1 ms, which is
/// over before a chore could lift it.
const SHORT_DELAY: Duration = Duration::from_millis(50);

const WRONG_ANSWER: &str = "the store has sent an answer of the wrong kind";

/// A request for the shared state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Reads entries. The reply is [`Reply::Entries`].
    Read {
        /// The key or the prefix.
        key: String,
        /// The entries at that key.
        scope: Scope,
        /// Whether the result may be outdated, so that no quorum is needed.
        is_stale: bool,
        /// Whether it reads the marks of deletions, so that other directories do not count.
        has_marks: bool,
    },
    /// Applies all operations or none. The reply is [`Reply::Results`] or [`Reply::Failed`].
    Transact(Vec<KeyOperation>),
    /// Creates a session with a new ID. [`Agent::admit`](crate::Agent::admit) comes first.
    Create(String, Session),
    /// Starts the TTL of a session again. The reply is [`Reply::Session`].
    Renew(String),
    /// Ends a session, and releases its entries.
    Destroy(String),
    /// Changes an external node.
    Register(Box<Registration>),
    /// Removes a part of the external node with this name.
    Deregister(String, Deregistration),
    /// Does a chore.
    Chore(Chore),
}

/// The reply to a [`Request`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The request has taken effect.
    Done,
    /// The entries of a read, after an index that grows whenever they change.
    Entries(u64, Vec<Entry>),
    /// The results of a transaction.
    Results(Vec<Entry>),
    /// A transaction has had no effect.
    Failed(Vec<Failure>),
    /// A session with its revision, unless it has ended.
    Session(Option<(u64, Session)>),
    /// The request has had no effect, for this reason.
    Invalid(String),
}

/// The next step of an operation's driver.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    /// Pauses at least this long, and calls the store. After a failure it uses another node.
    Call(Duration, Call),
    /// Replies. The reply is true at this revision of the store.
    Reply(u64, Reply),
    /// Fails for this reason, which says whether the request may take effect.
    Fail(String),
}

named! {
    /// A deliberate bug. Each variant breaks one rule of locks.
    pub enum Mutant {
        /// A commit has no conditions, so two clients get the same lock.
        NoConditions,
        /// A lock does not depend on its session's mark, so it outlives the session.
        DeadSessionLocks,
        /// A commit without a response counts as a conflict, and is made again.
        RetriesCommit,
        /// The end of a session sets no lock delay.
        NoLockDelay,
        /// A session outlives its check.
        IgnoresChecks,
        /// A session outlives its agent.
        IgnoresFailures,
    }
}

/// A request in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Operation {
    request: Request,
    mutant: Option<Mutant>,
    /// The entries of a session that one commit releases.
    batch: usize,
    selects: BTreeSet<Select>,
    /// The revision of the last read or commit.
    revision: u64,
    /// The revisions of the lock delays that it has waited out.
    elapsed: BTreeSet<u64>,
    /// The decision whose call is in flight. A read has none.
    decision: Option<Decision>,
    failures: u32,
    conflicts: u32,
}

/// The consequence of a read. The writes of the draft come first.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Decision {
    Reply(Reply),
    /// Replies from this snapshot, with these trees as the commit has read them.
    ReplyWithTrees(Snapshot, Vec<Select>),
    /// Decides again after this pause.
    Repeat(Duration),
    /// Gets a lease for the new session, and decides again.
    Grant(Duration),
    /// Renews a lease, and replies with the session if that succeeds.
    Renew(u64, Reply),
    /// Ends the lease of a session that is gone. That only frees memory, so it may fail.
    Revoke(u64),
    /// Replies whatever the answer is.
    Finish,
}

impl Operation {
    /// Begins a request. Even a blind write reads first, and so finds a node that answers.
    pub fn begin(request: Request, mutant: Option<Mutant>) -> (Operation, Step) {
        Operation::begin_with(request, usize::MAX, mutant)
    }

    /// Begins a request whose commits each release at most `max_batch` entries of a session.
    pub(crate) fn begin_with(
        request: Request,
        max_batch: usize,
        mutant: Option<Mutant>,
    ) -> (Operation, Step) {
        let mut operation = Operation {
            request,
            mutant,
            batch: sessions::BATCH.min(max_batch),
            selects: BTreeSet::new(),
            revision: 0,
            elapsed: BTreeSet::new(),
            decision: None,
            failures: 0,
            conflicts: 0,
        };
        let step = operation.restart(Duration::ZERO);
        (operation, step)
    }

    /// Takes the answer to the last call.
    pub fn advance(&mut self, answer: Answer) -> Step {
        match (self.decision.take(), answer) {
            (Some(Decision::Finish), _) => Step::Reply(self.revision, Reply::Done),
            (None, Answer::Rows(revision, rows)) => self.evaluate(revision, rows),
            (None | Some(Decision::Grant(_) | Decision::Renew(..)), Answer::Failed(why)) => {
                self.failures += 1;
                if self.failures > MAX_FAILURES {
                    return Step::Fail(format!("the store does not answer: {why}"));
                }
                self.read(FIRST_PAUSE * (1 << (self.failures - 1)))
            }
            (Some(_), Answer::Failed(why)) if self.mutant != Some(Mutant::RetriesCommit) => {
                Step::Fail(format!("the change may or may not take effect: {why}"))
            }
            (Some(_), Answer::Conflict | Answer::Failed(_)) => {
                self.conflicts += 1;
                if self.conflicts > MAX_CONFLICTS {
                    return Step::Fail("others keep changing the same keys: try again".into());
                }
                self.read(CONFLICT_PAUSE * (self.conflicts - 1))
            }
            (Some(Decision::ReplyWithTrees(mut snapshot, trees)), Answer::Rows(revision, rows)) => {
                if let Some(why) = find_unreadable(&rows) {
                    return Step::Fail(format!("the change has taken effect, but {why}"));
                }
                // The conditions have held, so every operation but `get-tree` has the same result.
                snapshot.refresh(&trees, rows);
                let decision = self.decide(&mut Draft::new(&snapshot));
                self.revision = revision;
                self.follow(decision)
            }
            (Some(decision), Answer::Committed(revision)) => {
                self.revision = revision;
                self.follow(decision)
            }
            (Some(Decision::Grant(_)), Answer::Leased(lease)) => {
                if let Request::Create(_, session) = &mut self.request {
                    session.lease = Some(lease);
                }
                self.read(Duration::ZERO)
            }
            (Some(Decision::Renew(_, reply)), Answer::Leased(_)) => {
                Step::Reply(self.revision, reply)
            }
            (Some(Decision::Renew(..)), Answer::NoLease) => {
                Step::Reply(self.revision, Reply::Session(None))
            }
            _ => Step::Fail(WRONG_ANSWER.into()),
        }
    }

    /// Reads the rows that the request needs in any case.
    fn restart(&mut self, pause: Duration) -> Step {
        let empty = Snapshot::default();
        let mut draft = Draft::new(&empty);
        self.decide(&mut draft);
        self.selects = draft.missing;
        if self.selects.is_empty() {
            self.selects.insert(Select::all(Key::Deletion.alone()));
        }
        self.read(pause)
    }

    fn read(&self, pause: Duration) -> Step {
        let is_stale = matches!(self.request, Request::Read { is_stale: true, .. });
        Step::Call(pause, Call::Read { selects: self.selects.iter().cloned().collect(), is_stale })
    }

    fn evaluate(&mut self, revision: u64, rows: Vec<Row>) -> Step {
        if let Some(why) = find_unreadable(&rows) {
            return Step::Fail(why.into());
        }
        self.revision = revision;
        let snapshot = Snapshot::new(revision, self.selects.clone(), rows);
        let mut draft = Draft::new(&snapshot);
        let decision = self.decide(&mut draft);
        if !draft.missing.is_empty() {
            self.selects.append(&mut draft.missing);
            return self.read(Duration::ZERO);
        }
        let Some(mut commit) = draft.finish() else { return self.follow(decision) };
        if self.mutant == Some(Mutant::NoConditions)
            && let Call::Commit(conditions, _) | Call::ReadAndCommit(_, conditions, _) = &mut commit
        {
            conditions.clear();
        }
        self.decision = Some(match &commit {
            Call::ReadAndCommit(trees, ..) => Decision::ReplyWithTrees(snapshot, trees.clone()),
            _ => decision,
        });
        Step::Call(Duration::ZERO, commit)
    }

    /// Carries out a decision whose writes are committed.
    fn follow(&mut self, decision: Decision) -> Step {
        let (call, decision) = match decision {
            Decision::Reply(mut reply) => {
                if let Reply::Results(entries) = &mut reply {
                    entries.iter_mut().for_each(|entry| entry.settle(self.revision));
                }
                return Step::Reply(self.revision, reply);
            }
            Decision::ReplyWithTrees(..) => return Step::Fail(WRONG_ANSWER.into()),
            Decision::Finish => return Step::Reply(self.revision, Reply::Done),
            Decision::Repeat(pause) => return self.restart(pause),
            Decision::Grant(time) => (Call::Grant(time), decision),
            Decision::Renew(lease, _) => (Call::Renew(lease), decision),
            Decision::Revoke(lease) => (Call::Revoke(lease), Decision::Finish),
        };
        self.decision = Some(decision);
        Step::Call(Duration::ZERO, call)
    }

    fn decide(&mut self, draft: &mut Draft) -> Decision {
        let result = match &self.request {
            Request::Read { key, scope, has_marks, .. } => {
                let (index, entries) = keys::read(draft, key, *scope, *has_marks);
                return Decision::Reply(Reply::Entries(index, entries));
            }
            Request::Transact(operations) => {
                return transact(draft, operations, &mut self.elapsed, self.mutant);
            }
            Request::Create(id, session) => return create(draft, id, session),
            Request::Renew(id) => {
                let is_alive = draft.get(Key::Alive(id)).is_some();
                let found = sessions::get(draft, id);
                return match found.as_ref().and_then(|(_, session)| session.lease) {
                    _ if !is_alive => Decision::Reply(Reply::Session(None)),
                    Some(lease) => Decision::Renew(lease, Reply::Session(found)),
                    None => Decision::Reply(Reply::Session(found)),
                };
            }
            Request::Destroy(id) | Request::Chore(Chore::End(id)) => return self.end(draft, id),
            Request::Register(registration) => nodes::register(draft, registration),
            Request::Deregister(name, part) => nodes::deregister(draft, name, part),
            Request::Chore(chore) => {
                do_chore(draft, chore);
                Ok(())
            }
        };
        conclude(draft, result)
    }

    fn end(&self, draft: &mut Draft, id: &str) -> Decision {
        let lease = sessions::get(draft, id).and_then(|(_, session)| session.lease);
        if !sessions::end(draft, id, self.mutant != Some(Mutant::NoLockDelay), self.batch) {
            return Decision::Repeat(Duration::ZERO);
        }
        lease.map_or(Decision::Reply(Reply::Done), Decision::Revoke)
    }
}

/// Returns why one of the rows cannot be read.
fn find_unreadable(rows: &[Row]) -> Option<&str> {
    rows.iter().find_map(|row| match &row.value {
        Value::Unreadable(why) => Some(why.as_str()),
        _ => None,
    })
}

fn transact(
    draft: &mut Draft,
    operations: &[KeyOperation],
    elapsed: &mut BTreeSet<u64>,
    mutant: Option<Mutant>,
) -> Decision {
    let delays = keys::delays(draft, operations, elapsed);
    if let Some(longest) = delays.iter().map(|(_, _, length)| *length).max()
        && longest <= SHORT_DELAY
        && draft.missing.is_empty()
    {
        elapsed.extend(delays.iter().map(|(_, revision, _)| revision));
        return Decision::Repeat(longest);
    }
    let failures = keys::screen(operations, &Vec::from_iter(delays.iter().map(|(at, ..)| *at)));
    if !failures.is_empty() {
        return Decision::Reply(Reply::Failed(failures));
    }
    Decision::Reply(
        keys::transact(draft, operations, mutant).map_or_else(Reply::Failed, Reply::Results),
    )
}

fn create(draft: &mut Draft, id: &str, session: &Session) -> Decision {
    sessions::create(draft, id, session.clone());
    let mut result = Ok(());
    if session.is_external {
        result = match nodes::results(draft, &session.node) {
            Some(results) => session.check(|id| results.get(id).copied()),
            None => Err("Missing node registration".into()),
        };
    }
    match session.lifetime() {
        Some(time) if result.is_ok() && session.lease.is_none() => {
            draft.roll_back();
            Decision::Grant(time)
        }
        _ => conclude(draft, result),
    }
}

fn do_chore(draft: &mut Draft, chore: &Chore) {
    let mut has =
        |key: Key, revision: u64| draft.get(key).map_or(0, |row| row.revision) == revision;
    match chore {
        Chore::Lift(entry, revision) if has(Key::Delay(entry), *revision) => {
            draft.delete(Key::Delay(entry).alone());
        }
        Chore::Accuse(node) if has(Key::Suspect(node), 0) => {
            draft.put(Key::Suspect(node), Value::Mark);
        }
        Chore::Acquit(node, revision) if has(Key::Suspect(node), *revision) => {
            draft.delete(Key::Suspect(node).alone());
        }
        Chore::Convict { session, node, revision } if has(Key::Suspect(node), *revision) => {
            draft.delete(Key::Alive(session).alone());
        }
        _ => {}
    }
}

fn conclude(draft: &mut Draft, result: Result<(), String>) -> Decision {
    let Err(why) = result else { return Decision::Reply(Reply::Done) };
    draft.roll_back();
    Decision::Reply(Reply::Invalid(why))
}
