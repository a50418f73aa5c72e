//! The side of a worker: it finds the leader, renews its lease, and repeats its calls.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use core::mem;

use model::NodeId;
use served::Output;

use super::relay::WINDOW;
use super::{
    Effect, Effects, HasWorkers, OperationOf, Seated, SessionId, Ticks, WorkerMessage,
    WorkerMessageOf,
};
use crate::{Member, Operation};

/// The renewals without an answer after which a worker gives its contact up.
const PATIENCE: Ticks = 3;

/// The lease and the calls of a worker. It stores nothing.
///
/// Invariant: `sent` has only calls of `session`, and no number is used twice.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Uplink<M: HasWorkers> {
    pub own: Member,
    pub seated: Seated,
    /// The number that it has drawn at its start.
    boot: u32,
    /// The member that it takes for the leader, with its term.
    contact: NodeId,
    term: u64,
    /// The renewals since the last answer.
    unanswered: Ticks,
    /// Whether it has followed a referral in this tick. Members can refer to each other.
    was_referred: bool,
    has_lease: bool,
    /// The last session that it has got.
    session: Option<SessionId>,
    /// The calls without a reply, by their numbers in the session.
    sent: BTreeMap<u64, Sent<OperationOf<M>>>,
    next_number: u64,
    /// The calls that wait for a lease or for room in the window, each with its id.
    waiting: VecDeque<(u64, OperationOf<M>)>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Sent<O> {
    id: u64,
    operation: O,
    /// Whether it has seen a tick.
    is_old: bool,
}

impl<M: HasWorkers> Uplink<M> {
    pub fn new(own: Member, members: BTreeMap<NodeId, Member>) -> Self {
        Uplink {
            own,
            contact: members.keys().next().copied().unwrap_or_default(),
            seated: Seated { changes: 0, members },
            boot: 0,
            term: 0,
            unanswered: 0,
            was_referred: false,
            has_lease: false,
            session: None,
            sent: BTreeMap::new(),
            next_number: 0,
            waiting: VecDeque::new(),
        }
    }

    pub fn is_ready(&self) -> bool {
        self.session.is_some()
    }

    pub fn contact(&self) -> NodeId {
        self.contact
    }

    /// Returns the leader while this worker has its lease.
    pub fn leader(&self) -> Option<NodeId> {
        self.has_lease.then_some(self.contact)
    }

    pub fn calls_in_flight(&self) -> usize {
        self.sent.len() + self.waiting.len()
    }

    pub fn start(&mut self, boot: u32, effects: &mut Effects<M>) {
        self.boot = boot;
        self.renew(effects);
    }

    pub fn tick(&mut self, effects: &mut Effects<M>) {
        self.was_referred = false;
        self.unanswered += 1;
        if self.unanswered > PATIENCE {
            self.lose_lease(effects);
            let (contact, members) = (self.contact, self.seated.members.keys().copied());
            let next = members.min_by_key(|member| (*member <= contact, *member));
            self.contact = next.unwrap_or(contact);
            // A member that runs answers the first renewal.
            self.unanswered = PATIENCE - 1;
        }
        self.renew(effects);
        let (Some(session), true) = (self.session, self.has_lease) else { return };
        let oldest = self.oldest();
        for (&number, sent) in &mut self.sent {
            if mem::replace(&mut sent.is_old, true) {
                let operation = sent.operation.clone();
                let call = WorkerMessage::Call { session, number, oldest, operation };
                effects.push(Effect::Send(self.contact, call));
            }
        }
    }

    pub fn call(&mut self, id: u64, operation: OperationOf<M>, effects: &mut Effects<M>) {
        self.waiting.push_back((id, operation));
        self.send_waiting(effects);
    }

    /// Drops the calls below an id. They are the oldest, so the session has no gap.
    pub fn forget(&mut self, before: u64, effects: &mut Effects<M>) {
        self.sent.retain(|_, sent| sent.id >= before);
        self.waiting.retain(|(id, _)| *id >= before);
        self.send_waiting(effects);
    }

    /// Holds new calls back. They would go to a leader that may be gone, and end as unknown.
    pub fn lose_lease(&mut self, effects: &mut Effects<M>) {
        if mem::take(&mut self.has_lease) {
            effects.push(Effect::Output(Output::Leader { term: self.term, leader: None }));
        }
    }

    pub fn message(&mut self, from: NodeId, message: WorkerMessageOf<M>, effects: &mut Effects<M>) {
        match message {
            WorkerMessage::Granted { boot, session, seated }
                if (from, boot) == (self.contact, self.boot)
                    && (Some(session) >= self.session || !self.has_lease) =>
            {
                if let Some(seated) = seated {
                    self.seated = seated;
                }
                self.take_lease(session, effects);
            }
            // The term of a survivor can be lower than one that the worker has seen.
            WorkerMessage::Referral { term, leader, seated }
                if term > self.term || !(self.has_lease || self.was_referred) =>
            {
                self.lose_lease(effects);
                if seated.changes >= self.seated.changes {
                    self.seated = seated;
                }
                self.contact = leader;
                self.term = term;
                self.unanswered = PATIENCE - 1;
                self.was_referred = true;
                self.renew(effects);
            }
            WorkerMessage::Reply { session, number, reply } if Some(session) == self.session => {
                let Some(Sent { id, .. }) = self.sent.remove(&number) else { return };
                let output =
                    reply.map_or(Output::Unknown { id }, |reply| Output::Reply { id, reply });
                effects.push(Effect::Output(output));
                self.send_waiting(effects);
            }
            _ => {}
        }
    }

    fn take_lease(&mut self, session: SessionId, effects: &mut Effects<M>) {
        self.unanswered = 0;
        self.term = session.term;
        if !mem::replace(&mut self.has_lease, true) {
            let leader = Some(self.contact);
            effects.push(Effect::Output(Output::Leader { term: self.term, leader }));
        }
        match self.session.replace(session) {
            None => effects.push(Effect::Output(Output::Ready)),
            Some(old) if old != session => self.end_session(effects),
            Some(_) => {}
        }
        self.send_waiting(effects);
    }

    /// Gives up the updates of a session that has ended, and queues its reads again.
    fn end_session(&mut self, effects: &mut Effects<M>) {
        for Sent { id, operation, .. } in mem::take(&mut self.sent).into_values().rev() {
            if matches!(operation, Operation::Update(_)) {
                effects.push(Effect::Output(Output::Unknown { id }));
            } else {
                self.waiting.push_front((id, operation));
            }
        }
    }

    fn send_waiting(&mut self, effects: &mut Effects<M>) {
        let (Some(session), true) = (self.session, self.has_lease) else { return };
        while self.next_number - self.oldest() < WINDOW
            && let Some((id, operation)) = self.waiting.pop_front()
        {
            let (number, oldest) = (self.next_number, self.oldest());
            self.next_number += 1;
            self.sent.insert(number, Sent { id, operation: operation.clone(), is_old: false });
            let call = WorkerMessage::Call { session, number, oldest, operation };
            effects.push(Effect::Send(self.contact, call));
        }
    }

    fn renew(&self, effects: &mut Effects<M>) {
        let (own, changes) = (Box::new(self.own.clone()), self.seated.changes);
        let renewal = WorkerMessage::Renew { boot: self.boot, own, changes, oldest: self.oldest() };
        effects.push(Effect::Send(self.contact, renewal));
    }

    fn oldest(&self) -> u64 {
        self.sent.keys().next().copied().unwrap_or(self.next_number)
    }
}
