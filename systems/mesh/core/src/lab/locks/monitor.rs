//! Keys, locks and sessions as the manual describes them. It shares no code with the agent.
//!
//! A transaction takes effect at most once and in one step, and its reply is true at one of the
//! steps that the store makes for it. So a lock has one holder. A session ends only for a reason,
//! and its keys then stay free for its lock delay.

use std::collections::{BTreeMap, BTreeSet};
use std::format;
use std::prelude::rust_2024::*;
use std::time::Duration;

use model::{Moment, NodeId};
use monitors::Monitor;

use super::CHECK;
use super::interface::{Indication, Origin, Request, State, Version};
use crate::shared::{self, KeyOperation, LIVENESS, Reply, Session, Verb};

/// The keys and stamps that a transaction returns, unless it fails.
type Outcome = Option<Vec<(String, u64)>>;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Guarantees {
    calls: BTreeMap<u16, Progress>,
    sessions: BTreeMap<String, Session>,
    /// The sessions whose check has failed, or may have.
    excused: BTreeSet<String>,
    /// The time before which a key must not be locked, by the store's clock.
    closed: BTreeMap<String, Moment>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Progress {
    request: shared::Request,
    /// The replies that have been true so far.
    outcomes: BTreeSet<Outcome>,
    commits: u32,
    lease: Duration,
}

impl Monitor<Request, Indication> for Guarantees {
    fn requested(&mut self, node: NodeId, request: &Request) {
        if *request == (Request::Report { fails: true }) {
            let name = node.to_string();
            let is_bound = |it: &Session| it.node == name && it.checks().any(|it| it == CHECK);
            let bound = self.sessions.iter().filter(|(_, session)| is_bound(session));
            self.excused.extend(bound.map(|(id, _)| id.clone()));
        }
    }

    fn indicated(&mut self, _: NodeId, indication: &Indication) -> Result<(), String> {
        match indication {
            Indication::Began(call, request) => {
                if let shared::Request::Create(id, session) = request {
                    self.sessions.insert(id.clone(), session.clone());
                }
                let progress = Progress {
                    request: request.clone(),
                    outcomes: BTreeSet::new(),
                    commits: 0,
                    lease: Duration::ZERO,
                };
                self.calls.insert(*call, progress);
            }
            Indication::Read(call, state) => self.progress(*call).note_read(state),
            Indication::Leased(call, time) => self.progress(*call).lease = *time,
            Indication::Reply(call, reply) => return self.check_reply(*call, reply),
            Indication::Committed(origin, before, after, now) => {
                self.check_delays(before, after, *now)?;
                if let Origin::Client(call) = *origin
                    && matches!(self.progress(call).request, shared::Request::Transact(_))
                {
                    let checked = self.progress(call).check_commit(before, after);
                    return checked.map_err(|why| format!("#{call} {why}."));
                }
                self.check_endings(*origin, before, after)?;
                return self.check_releases(before, after, *now);
            }
        }
        Ok(())
    }
}

impl Guarantees {
    fn progress(&mut self, call: u16) -> &mut Progress {
        self.calls.get_mut(&call).expect("An agent indicates a call before it sends anything.")
    }

    fn check_reply(&self, call: u16, reply: &Reply) -> Result<(), String> {
        let Progress { request, outcomes, lease, .. } = &self.calls[&call];
        let is_right = match (request, reply) {
            (_, Reply::Results(entries)) => {
                let found = entries.iter().map(|it| (it.key.clone(), it.content.flags));
                outcomes.contains(&Some(found.collect()))
            }
            (_, Reply::Failed(_)) => outcomes.contains(&None),
            (shared::Request::Create(_, session), Reply::Done)
            | (_, Reply::Session(Some((_, session)))) => {
                session.ttl.as_ref().is_none_or(|(ttl, _)| *lease >= *ttl * 2)
            }
            _ => true,
        };
        if is_right { Ok(()) } else { Err(format!("The reply to #{call} has never been true.")) }
    }

    fn check_endings(&self, origin: Origin, before: &State, after: &State) -> Result<(), String> {
        for id in before.alive.difference(&after.alive) {
            let has_reason = match origin {
                Origin::Client(it) => {
                    self.calls[&it].request == shared::Request::Destroy(id.clone())
                }
                Origin::Conviction => self.sessions[id].checks().any(|check| check == LIVENESS),
                Origin::Chore => self.excused.contains(id),
                Origin::Expiry => self.sessions[id].ttl.is_some(),
            };
            if !has_reason {
                return Err(format!("The session {id} ends without a reason."));
            }
        }
        Ok(())
    }

    /// Checks a step that no transaction has made. It may only free the keys of ended sessions.
    fn check_releases(&mut self, before: &State, after: &State, now: Moment) -> Result<(), String> {
        for key in before.entries.keys().chain(after.entries.keys()) {
            let old = before.entries.get(key);
            let new = after.entries.get(key);
            if old == new {
                continue;
            }
            let holder = old.and_then(|old| old.holder.as_ref());
            let Some(holder) = holder.filter(|holder| !after.alive.contains(*holder)) else {
                return Err(format!("{key} changes, although no ended session holds it."));
            };
            let session = &self.sessions[holder];
            let expected = if session.deletes { None } else { old.map(|old| (old.stamp, &None)) };
            if new.map(|new| (new.stamp, &new.holder)) != expected {
                return Err(format!("The end of {holder} leaves {key} in a wrong state."));
            }
            // The clocks of an agent and of the store each differ from real time by up to a fifth.
            self.closed.insert(key.clone(), now + session.lock_delay / 2);
        }
        Ok(())
    }

    fn check_delays(&mut self, before: &State, after: &State, now: Moment) -> Result<(), String> {
        let is_held = |state: &State, key: &str| {
            state.entries.get(key).is_some_and(|version| version.holder.is_some())
        };
        // A crash of the store may have undone a release that nobody has seen.
        self.closed.retain(|key, _| !is_held(before, key));
        match self.closed.iter().find(|(key, end)| is_held(after, key) && now < **end) {
            Some((key, _)) => Err(format!("{key} is locked during its lock delay.")),
            None => Ok(()),
        }
    }
}

impl Progress {
    fn note_read(&mut self, state: &State) {
        let shared::Request::Transact(operations) = &self.request else { return };
        let mut after = state.clone();
        let outcome = execute(operations, &mut after);
        if outcome.is_none() || after == *state {
            self.outcomes.insert(outcome);
        }
        let is_delayed =
            |it: &KeyOperation| matches!(it.verb, Verb::Lock(_)) && state.delayed.contains(&it.key);
        if operations.iter().any(is_delayed) {
            self.outcomes.insert(None);
        }
    }

    fn check_commit(&mut self, before: &State, after: &State) -> Result<(), String> {
        let shared::Request::Transact(operations) = &self.request else { return Ok(()) };
        self.commits += 1;
        if self.commits > 1 {
            return Err("takes effect twice".into());
        }
        let mut expected = before.clone();
        let Some(results) = execute(operations, &mut expected) else {
            return Err(format!("commits, although it must fail in the state {before}"));
        };
        if expected.to_string() != after.to_string() {
            return Err(format!("leaves {after}, instead of {expected}"));
        }
        self.outcomes = [Some(results)].into();
        Ok(())
    }
}

/// Applies a transaction. After a failure, the state means nothing.
fn execute(operations: &[KeyOperation], state: &mut State) -> Outcome {
    let mut results = Vec::new();
    for KeyOperation { verb, key, flags, .. } in operations {
        let revision = state.entries.get(key).map_or(0, |old| old.revision);
        let holder = state.entries.get(key).and_then(|old| old.holder.clone());
        let is_free_for = |it: &String| holder.as_ref().is_none_or(|holder| holder == it);
        let holder = match verb {
            Verb::Set => holder,
            Verb::Cas(index) if *index == revision => holder,
            Verb::Lock(it) if state.alive.contains(it) && is_free_for(it) => Some(it.clone()),
            Verb::Unlock(it) if holder.as_ref() == Some(it) => None,
            Verb::GetTree => {
                let tree = state.entries.iter().filter(|(own, _)| own.starts_with(key));
                results.extend(tree.map(|(key, version)| (key.clone(), version.stamp)));
                continue;
            }
            Verb::Delete => {
                state.entries.remove(key);
                continue;
            }
            Verb::DeleteTree => {
                state.entries.retain(|own, _| !own.starts_with(key));
                continue;
            }
            _ => return None,
        };
        state.entries.insert(key.clone(), Version { stamp: *flags, holder, revision: u64::MAX });
        results.push((key.clone(), *flags));
    }
    Some(results)
}
