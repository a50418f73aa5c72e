//! The sessions of a server.
//!
//! A session holds only its latest call, because a new call acknowledges the reply to the one
//! before (Birrell and Nelson §3.2). Any session may be evicted at any time: its number is never
//! given out again, so all its calls are refused from then on.

use alloc::collections::BTreeMap;

use model::Moment;

use super::{Admission, Limits, State};
use crate::Mutant;
use crate::message::Session;

/// Invariant: `by_use` lists each of `sessions`, and `bytes` is the size of all replies.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Sessions<R> {
    /// The latest session that was given out.
    latest: Session,
    sessions: BTreeMap<u64, Slot<R>>,
    /// The numbers of the sessions, in the order of their latest calls.
    by_use: BTreeMap<u64, u64>,
    bytes: usize,
    limits: Limits,
    mutant: Option<Mutant>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Slot<R> {
    sequence: u64,
    state: State<R>,
    /// The session's key in `by_use`.
    used: u64,
}

impl<R: Clone> Sessions<R> {
    pub(super) fn new(incarnation: u64, limits: Limits, mutant: Option<Mutant>) -> Sessions<R> {
        let (sessions, by_use) = (BTreeMap::new(), BTreeMap::new());
        let latest = Session { incarnation, number: 0 };
        Sessions { latest, sessions, by_use, bytes: 0, limits, mutant }
    }

    pub(super) fn open(&mut self, session: Session) -> Session {
        if self.slot(session).is_some() {
            self.touch(session.number);
            return session;
        }
        self.latest.number += 1;
        self.insert(self.latest.number);
        self.latest
    }

    pub(super) fn admit(
        &mut self,
        session: Session,
        sequence: u64,
        lease: Moment,
        has_room: bool,
    ) -> Admission<R> {
        let mutant = self.mutant;
        if mutant == Some(Mutant::AdoptEvicted)
            && session.incarnation == self.latest.incarnation
            && self.slot(session).is_none()
        {
            self.insert(session.number);
        }
        let Some(slot) = self.slot(session) else { return Admission::Forgotten };
        if sequence == slot.sequence {
            return slot.state.admit_duplicate(lease);
        }
        if !has_room || sequence < slot.sequence && mutant != Some(Mutant::ExecuteLateCopy) {
            return Admission::Drop;
        }
        slot.sequence = sequence;
        let acknowledged = core::mem::replace(&mut slot.state, State::Running(lease));
        self.bytes -= acknowledged.bytes();
        self.touch(session.number);
        Admission::Execute
    }

    pub(super) fn finish(&mut self, session: Session, sequence: u64, reply: R, bytes: usize) {
        let takes_any = self.mutant == Some(Mutant::CacheOrphanReply);
        let Some(slot) = self.slot(session).filter(|it| it.sequence == sequence || takes_any)
        else {
            return;
        };
        let before = core::mem::replace(&mut slot.state, State::Replied(reply, bytes));
        self.bytes = self.bytes - before.bytes() + bytes;
        self.touch(session.number);
        self.evict();
    }

    pub(super) fn state(&mut self, session: Session, sequence: u64) -> Option<&mut State<R>> {
        self.slot(session).filter(|slot| slot.sequence == sequence).map(|slot| &mut slot.state)
    }

    pub(super) fn usage(&self) -> (usize, usize) {
        (self.sessions.len(), self.bytes)
    }

    fn slot(&mut self, session: Session) -> Option<&mut Slot<R>> {
        let is_ours = session.incarnation == self.latest.incarnation
            || self.mutant == Some(Mutant::NoIncarnation);
        self.sessions.get_mut(&session.number).filter(|_| is_ours)
    }

    fn insert(&mut self, number: u64) {
        let used = self.by_use.last_key_value().map_or(0, |(used, _)| used + 1);
        self.by_use.insert(used, number);
        let earlier =
            self.sessions.insert(number, Slot { sequence: 0, state: State::Evicted, used });
        assert!(earlier.is_none(), "No two sessions have the same number.");
        self.evict();
    }

    /// Makes a session the most recently used one.
    fn touch(&mut self, number: u64) {
        if let Some((&last, _)) = self.by_use.last_key_value().filter(|(_, it)| **it != number)
            && let Some(slot) = self.sessions.get_mut(&number)
        {
            self.by_use.remove(&core::mem::replace(&mut slot.used, last + 1));
            self.by_use.insert(last + 1, number);
        }
    }

    fn evict(&mut self) {
        while (self.sessions.len() > self.limits.sessions || self.bytes > self.limits.reply_bytes)
            && let Some(number) = self.choose_victim().and_then(|used| self.by_use.remove(&used))
        {
            self.bytes -= self.sessions.remove(&number).map_or(0, |slot| slot.state.bytes());
        }
        assert!(self.by_use.len() == self.sessions.len(), "Every session can be evicted.");
        assert!(self.bytes <= self.limits.reply_bytes, "Only sessions hold the counted replies.");
    }

    /// Returns the key in `by_use` of the next session to evict. It prefers an idle session,
    /// because eviction turns a running call into an orphan. It spares the newest one unless the
    /// replies are too large, so that a new client can always make its call.
    fn choose_victim(&self) -> Option<u64> {
        let spared = usize::from(self.bytes <= self.limits.reply_bytes);
        let mut candidates = self.by_use.iter().take(self.by_use.len().saturating_sub(spared));
        let idle = candidates.find(|(_, number)| {
            self.sessions.get(*number).is_none_or(|slot| !matches!(slot.state, State::Running(_)))
        });
        idle.or(self.by_use.first_key_value()).map(|(used, _)| *used)
    }
}
