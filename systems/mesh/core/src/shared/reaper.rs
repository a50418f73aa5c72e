//! Decides when sessions end and lock delays are over. Consul's leader does that; here every agent
//! does, because each chore may be done twice.
//!
//! | a session ends when | decided by |
//! |---|---|
//! | its TTL has run out | the store |
//! | a check of its agent is critical or removed | that agent, whose view is never outdated |
//! | the same happens on its external node | any agent, whose copy has both in order |
//! | its agent has failed or left | any other agent, after an accusation |
//!
//! An agent that is cut off takes all others for failed. So gossip alone ends no session: the
//! accuser writes a mark, and the accused has some periods to remove it.

use alloc::collections::BTreeMap;
use alloc::string::String;
use core::time::Duration;

use model::Out;
use serde::{Deserialize, Serialize};

use super::operation::Mutant;
use super::rows::{Key, Row};
use super::sessions::{LIVENESS, Session};
use crate::agent::Agent;
use crate::gossip::State;
use crate::instance::Health;
use crate::interface::{Output, Timer};

/// The periods before an accusation. They limit the writes during a lasting partition.
const ACCUSE_PERIODS: u32 = 2;

/// The periods that an accused agent has to object: 4 s by default.
const GRACE_PERIODS: u32 = 10;

/// The periods after which a chore is repeated, unless the copy shows that it is done.
const RETRY_PERIODS: u32 = 5;

/// A change of the shared state that no client asks for. Numbers are revisions of rows.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Chore {
    /// Ends this session, and releases its entries.
    End(String),
    /// Removes the lock delay of this entry.
    Lift(String, u64),
    /// Marks this agent as suspect.
    Accuse(String),
    /// Removes that mark.
    Acquit(String, u64),
    /// Ends a session, if the mark of its agent still stands.
    Convict {
        /// The ID of the session.
        session: String,
        /// Its agent.
        node: String,
        /// The revision of the mark.
        revision: u64,
    },
}

/// The chores that wait for their timers.
///
/// Invariant: both maps have the same chores, and the timer of each is set.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Reaper {
    pub mutant: Option<Mutant>,
    numbers: BTreeMap<Chore, u64>,
    chores: BTreeMap<u64, Chore>,
    last_number: u64,
}

impl Reaper {
    /// Looks at the consequences of a row that the copy has applied.
    pub fn review_row(&mut self, agent: &Agent, row: &Row, out: &mut Out<Agent>) {
        match Key::parse(&row.key) {
            Some(Key::Session(id) | Key::Alive(id)) => self.review_session(agent, id, out),
            // Each change of an external node writes this row, and only its removal has several.
            Some(Key::External { node, id: "" }) => self.review_checks(agent, node, out),
            Some(Key::Delay(entry)) => {
                // The timer starts after the commit, so no agent lifts the delay early.
                if let Some(&(revision, length)) = agent.shared().delays.get(entry) {
                    self.schedule(Chore::Lift(entry.into(), revision), length + turn(agent), out);
                }
            }
            Some(Key::Suspect(node)) => {
                self.cancel(&Chore::Accuse(node.into()), out);
                self.review_agent(agent, node, out);
            }
            _ => {}
        }
    }

    /// Ends the sessions of a node whose checks have failed.
    pub fn review_checks(&mut self, agent: &Agent, node: &str, out: &mut Out<Agent>) {
        for id in agent.shared().by_node.get(node).into_iter().flatten() {
            self.review_session(agent, id, out);
        }
    }

    /// Compares the sessions with what gossip says. The agent calls it in every period.
    pub fn review_agents(&mut self, agent: &Agent, out: &mut Out<Agent>) {
        for node in agent.shared().by_node.keys().chain(agent.shared().suspects.keys()) {
            self.review_agent(agent, node, out);
        }
    }

    /// Begins the chore with this number, unless it is no longer needed.
    pub fn fire(&mut self, agent: &Agent, number: u64, out: &mut Out<Agent>) {
        let Some(chore) = self.chores.get(&number).cloned() else { return };
        if !is_needed(agent, &chore) {
            return self.cancel(&chore, out);
        }
        let pause = agent.gossip().period() * RETRY_PERIODS;
        out.set(Timer::Chore(number), pause..pause);
        out.indicate(Output::Chore(chore));
    }

    fn review_session(&mut self, agent: &Agent, id: &str, out: &mut Out<Agent>) {
        let replica = agent.shared();
        let Some((_, session)) = replica.sessions.get(id) else { return };
        let has_lost_node = || {
            !replica.nodes().contains_key(&session.node)
                || session.check(|check| replica.result(&session.node, check)).is_err()
        };
        if !replica.alive.contains(id) || session.is_external && has_lost_node() {
            self.schedule(Chore::End(id.into()), turn(agent), out);
        } else if self.has_failed_here(agent, session) {
            // The chore stays even if the check passes again before the store answers.
            self.schedule(Chore::End(id.into()), Duration::ZERO, out);
        }
    }

    fn has_failed_here(&self, agent: &Agent, session: &Session) -> bool {
        let is_own = !session.is_external && session.node == agent.name();
        let result = |check: &str| match check {
            LIVENESS => Some(Health::Passing),
            _ => agent.own_result(check),
        };
        is_own
            && agent.has_recovered()
            && self.mutant != Some(Mutant::IgnoresChecks)
            && session.check(result).is_err()
    }

    fn review_agent(&mut self, agent: &Agent, node: &str, out: &mut Out<Agent>) {
        let period = agent.gossip().period();
        let Some(&revision) = agent.shared().suspects.get(node) else {
            let accusation = Chore::Accuse(node.into());
            if is_needed(agent, &accusation) && self.mutant != Some(Mutant::IgnoresFailures) {
                self.schedule(accusation, period * ACCUSE_PERIODS + turn(agent), out);
            }
            return;
        };
        let acquittal = Chore::Acquit(node.into(), revision);
        if is_needed(agent, &acquittal) {
            let pause = if node == agent.name() { Duration::ZERO } else { turn(agent) };
            self.schedule(acquittal, pause, out);
        }
        for session in orphans(agent, node) {
            let chore = Chore::Convict { session: session.into(), node: node.into(), revision };
            self.schedule(chore, period * GRACE_PERIODS + turn(agent), out);
        }
    }

    fn schedule(&mut self, chore: Chore, pause: Duration, out: &mut Out<Agent>) {
        if self.numbers.contains_key(&chore) {
            return;
        }
        self.last_number += 1;
        self.numbers.insert(chore.clone(), self.last_number);
        self.chores.insert(self.last_number, chore);
        out.set(Timer::Chore(self.last_number), pause..pause);
    }

    fn cancel(&mut self, chore: &Chore, out: &mut Out<Agent>) {
        if let Some(number) = self.numbers.remove(chore) {
            self.chores.remove(&number);
            out.cancel(Timer::Chore(number));
        }
    }
}

fn is_needed(agent: &Agent, chore: &Chore) -> bool {
    let replica = agent.shared();
    match chore {
        Chore::End(id) => replica.sessions.contains_key(id),
        Chore::Lift(entry, revision) => {
            replica.delays.get(entry).is_some_and(|it| it.0 == *revision)
        }
        Chore::Accuse(node) => {
            !replica.suspects.contains_key(node) && orphans(agent, node).next().is_some()
        }
        Chore::Acquit(node, revision) => {
            replica.suspects.get(node) == Some(revision)
                && (node == agent.name() || !replica.by_node.contains_key(node))
        }
        Chore::Convict { session, node, revision } => {
            replica.suspects.get(node) == Some(revision)
                && is_gone(agent, node)
                && is_orphan(agent, session)
        }
    }
}

/// Iterates over the live sessions that end because this agent is gone.
fn orphans<'a>(agent: &'a Agent, node: &str) -> impl Iterator<Item = &'a str> {
    let ids = if is_gone(agent, node) { agent.shared().by_node.get(node) } else { None };
    ids.into_iter().flatten().map(String::as_str).filter(|id| is_orphan(agent, id))
}

fn is_gone(agent: &Agent, node: &str) -> bool {
    node != agent.name() && !agent.gossip().last_state(node).is_some_and(State::is_live)
}

/// Returns whether a session ends once its agent is gone. As in Consul, a failure ends only those
/// that have asked for it, and a departure all.
fn is_orphan(agent: &Agent, id: &str) -> bool {
    let Some((_, session)) = agent.shared().session(id) else { return false };
    !session.is_external
        && (agent.has_left(&session.node) || session.checks().any(|check| check == LIVENESS))
}

/// Returns the time for which this agent leaves a chore to others. The first live member begins at
/// once, the next two after a period, the next four after two, and so on.
fn turn(agent: &Agent) -> Duration {
    let gossip = agent.gossip();
    let before = gossip.members().filter(|(it, state)| state.is_live() && *it.name < *agent.name());
    gossip.period() * (before.count() + 1).ilog2()
}
