//! Checks the responses of one node against its own state, in the step that makes them.

use std::collections::BTreeMap;

use dynamo_types::channels::{Counts, Notice, Topic};
use served::{Input, Output};

use super::node::Inner;
use crate::keyspace::{Name, Presence, Serial};
use crate::{Call, Outcome, Response};

/// The ticks within which a wait ends.
const WAIT_TICKS: u64 = 10;

/// The ticks without an announcement after which a node closes its subscribers, and a leader
/// dismisses them.
const SILENCE_TICKS: u64 = 100;

/// What the clients of a node have asked since its start.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Calls {
    /// The number of calls without a response, for each id. A story may repeat an id.
    open: BTreeMap<u64, usize>,
    /// The calls with lower numbers are forgotten.
    first_wanted: u64,
    waits: BTreeMap<u64, Wait>,
    /// For each call that shares its entry, a number of writes that precedes that entry.
    sharing: BTreeMap<u64, u64>,
    /// For each topic, the last call that has set its count, and that count.
    subscriptions: BTreeMap<Topic, (u64, u32)>,
    ticks: u64,
    /// The last announcement of this node in the log, and the tick of that or of a later gap.
    presence: Option<Presence>,
    heard_at: u64,
    /// The tick at which it has last applied an announcement of this start, if it has.
    announced_at: Option<u64>,
    /// While it leads: the last announcement of each listening node, and the ticks since then.
    silences: BTreeMap<u16, (Serial, u64)>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Wait {
    database: u8,
    name: Name,
    since: u64,
    tick: u64,
}

impl Calls {
    pub fn note_input(&mut self, input: &Input<Call>) {
        match input {
            Input::Forget { before } => self.first_wanted = self.first_wanted.max(*before),
            Input::Call { id, call } => {
                *self.open.entry(*id).or_default() += 1;
                if let Call::Wait { database, name, since } = call {
                    let name = Name::new(name.clone());
                    let wait = Wait { database: *database, name, since: *since, tick: self.ticks };
                    self.waits.insert(*id, wait);
                } else if let Call::Subscribe(counts) = call {
                    for (topic, count) in counts {
                        self.subscriptions.insert(topic.clone(), (*id, *count));
                    }
                }
            }
            _ => {}
        }
    }

    pub fn is_open(&self, id: u64) -> bool {
        self.open.contains_key(&id)
    }

    /// Counts the next tick of a server. Returns the number of nodes that it must dismiss.
    pub fn tick(&mut self, server: &Inner, leads: bool) -> usize {
        self.ticks += 1;
        let earlier = std::mem::take(&mut self.silences);
        if !leads {
            return 0;
        }
        let nodes = server.store().keyspace().channels.nodes.iter();
        for (node, Presence { serial, .. }) in nodes.filter(|(_, it)| it.is_listening) {
            let ticks = earlier.get(node).filter(|it| it.0 == *serial).map_or(0, |it| it.1);
            self.silences.insert(*node, (*serial, ticks + 1));
        }
        self.silences.values().filter(|(_, ticks)| ticks.is_multiple_of(SILENCE_TICKS)).count()
    }

    /// Checks an output. Only a step that receives a state may lose an outcome.
    pub fn check_output(
        &mut self,
        output: &Output<Response>,
        server: &Inner,
        has_new_state: bool,
    ) -> Result<(), String> {
        if let Output::Reply { id, .. } | Output::Unknown { id } = output {
            self.close(*id)?;
        }
        match output {
            Output::Unknown { id } if !has_new_state => {
                Err(format!("it loses the outcome of #{id}"))
            }
            Output::Reply { id, reply: Response::Subscribed } => {
                self.announced_at = Some(self.ticks);
                self.check_counts(*id, server)
            }
            // Its client would sleep through the writes of the other calls.
            Output::Reply { id, reply: Response::Outcome(Outcome::Done { writes, .. }) }
                if self.sharing.get(id).is_some_and(|before| writes > before) =>
            {
                Err(format!("it tells #{id} of writes that may follow it"))
            }
            Output::Reply { id, .. } => {
                self.waits.remove(id);
                Ok(())
            }
            Output::Exit(reason) => Err(format!("it exits: {reason:?}")),
            _ => Ok(()),
        }
    }

    /// Checks that a step closes the subscribers if they may have missed a message, and only then.
    pub fn check_gap(
        &mut self,
        outputs: &[Output<Response>],
        server: &Inner,
        has_new_state: bool,
    ) -> Result<(), String> {
        let presence =
            server.store().keyspace().channels.nodes.get(&server.member().id().0).copied();
        let before = std::mem::replace(&mut self.presence, presence);
        let has_subscribers = self.subscriptions.values().any(|(_, count)| *count > 0);
        let has_gap = outputs.contains(&Output::Notice(Response::Notice(Notice::Gap)));
        if has_gap || !has_subscribers || presence != before {
            self.heard_at = self.ticks;
        }
        let is_dismissed = before.is_some_and(|it| {
            it.is_listening && presence == Some(Presence { is_listening: false, ..it })
        });
        let is_cut_off = self.ticks > self.heard_at + SILENCE_TICKS;
        if has_subscribers && !has_gap && (has_new_state || is_dismissed || is_cut_off) {
            return Err("it keeps subscribers that may have missed a message".into());
        }
        let Some(announced_at) = &mut self.announced_at else { return Ok(()) };
        if presence != before && !is_dismissed && !has_new_state {
            *announced_at = self.ticks;
        } else if has_gap
            && !is_dismissed
            && !has_new_state
            && self.ticks < *announced_at + SILENCE_TICKS
        {
            return Err("it closes its subscribers without a reason".into());
        }
        Ok(())
    }

    /// Checks a server after a flush.
    pub fn check_server(&mut self, server: &Inner) -> Result<(), String> {
        let keyspace = server.store().keyspace();
        for (id, Wait { database, name, since, tick }) in &self.waits {
            if keyspace.get(*database, name).is_some_and(|slot| slot.version > *since)
                || keyspace.clock.swapped[usize::from(*database)] > *since
                || self.ticks > tick + WAIT_TICKS
            {
                return Err(format!("it lets #{id} wait for too long"));
            }
        }
        let before = |id| self.sharing.get(&id).copied().unwrap_or(keyspace.clock.writes);
        self.sharing = server.sharing_calls().map(|id| (id, before(id))).collect();
        let counts = self.subscriptions.iter().filter(|(_, (_, count))| *count > 0);
        let counts: Counts = counts.map(|(topic, (_, count))| (topic.clone(), *count)).collect();
        server.check_bookkeeping(self.first_wanted, &counts).map_err(String::from)
    }

    /// Counts a response. Fails if no call with its id is open.
    fn close(&mut self, id: u64) -> Result<(), String> {
        let count = self.open.remove(&id).ok_or_else(|| format!("it responds to #{id} twice"))?;
        if count > 1 {
            self.open.insert(id, count - 1);
            // The call that shares its entry may be another one with this id.
            self.sharing.remove(&id);
        }
        Ok(())
    }

    /// Checks that the log has the counts of a call, unless they have changed again.
    fn check_counts(&self, id: u64, server: &Inner) -> Result<(), String> {
        let channels = &server.store().keyspace().channels;
        let node = server.member().id().0;
        if channels.nodes.get(&node).is_some_and(|it| !it.is_listening) {
            return Ok(());
        }
        for (topic, (_, count)) in self.subscriptions.iter().filter(|(_, it)| it.0 == id) {
            let logged = channels.subscriptions.counts().get(&(topic.clone(), node));
            if logged.copied().unwrap_or(0) != *count {
                return Err(format!("it acknowledges #{id} before the log has its counts"));
            }
        }
        Ok(())
    }
}
