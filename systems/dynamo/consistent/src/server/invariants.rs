//! What a server keeps about its calls must agree with those calls. Simulations check that.

use alloc::collections::BTreeSet;

use dynamo_types::channels::Counts;
use model::order::Order;

use super::audience::RENEWAL_TICKS;
use super::state::{Ordered, Purpose, RehearsalPhase, Server};
use crate::keyspace::Place;

impl<O: Order<Command = Ordered>> Server<O> {
    /// Checks a server after a flush, given the first call that a client still waits for, and the
    /// counts of its subscribers.
    pub(crate) fn check_bookkeeping(
        &self,
        first_wanted: u64,
        counts: &Counts,
    ) -> Result<(), &'static str> {
        let is_proposed = self.rehearsal == RehearsalPhase::Proposed;
        if self.count_calls(Purpose::Sweep) != usize::from(self.is_sweeping)
            || self.count_calls(Purpose::Rehearsal) != usize::from(is_proposed)
            || self.count_calls(Purpose::Uses) != self.reads.entries_in_flight
        {
            return Err("it has lost track of a call of its own");
        }
        let pending = self.pending.values().filter_map(|purpose| purpose.call());
        let calls = BTreeSet::from_iter(pending.chain(self.queued.values().copied()));
        if calls.first().is_some_and(|call| *call < first_wanted) {
            return Err("it pursues a call that its client has given up");
        }
        let store = self.store();
        let tickets = store.next_ticket()..store.next_ticket() + store.queue().len() as u64;
        if !self.shared.keys().all(|call| calls.contains(call))
            || !self.queued.keys().all(|ticket| tickets.contains(ticket))
        {
            return Err("it awaits an outcome that cannot come");
        }
        self.check_evictions()?;
        self.check_audience(counts)
    }

    /// Returns the number of its announcements and dismissals in flight.
    pub(crate) fn count_channel_calls(&self) -> usize {
        self.count_calls(Purpose::Channels)
    }

    /// Returns whether it will log a read of a key.
    pub(crate) fn has_noted_read(&self, place: Place) -> bool {
        self.reads.counts.contains_key(&place)
    }

    /// Iterates over the calls that share their entries with others.
    pub(crate) fn sharing_calls(&self) -> impl Iterator<Item = u64> {
        self.shared.values().flat_map(|entry| entry.calls())
    }

    /// Returns the number of its last round of evictions, and the bytes that the earlier rounds in
    /// flight will free.
    pub(crate) fn last_eviction(&self) -> (u64, u64) {
        let earlier = self.evictions.rounds.range(..self.evictions.last_round);
        let bytes = earlier.flat_map(|(_, round)| &round.victims).map(|victim| victim.bytes as u64);
        (self.evictions.last_round, bytes.sum())
    }

    /// Returns whether it takes a round of evictions with a lower ticket for queued.
    pub(crate) fn awaits_eviction_before(&self, ticket: u64) -> bool {
        self.evictions.rounds.values().any(|round| round.ticket.is_some_and(|it| it < ticket))
    }

    /// Returns whether it has nothing left to do for any call.
    pub(crate) fn is_idle(&self) -> bool {
        self.pending.is_empty()
            && self.queued.is_empty()
            && self.gathering.is_none()
            && self.reads.counts.is_empty()
            && self.rehearsal == RehearsalPhase::Idle
    }

    fn count_calls(&self, purpose: Purpose) -> usize {
        self.pending.values().filter(|it| **it == purpose).count()
    }

    fn check_evictions(&self) -> Result<(), &'static str> {
        let rounds = &self.evictions.rounds;
        for (number, round) in rounds {
            if round.ticket.is_none() && self.count_calls(Purpose::Eviction(*number)) == 0 {
                return Err("a round of evictions never ends");
            }
        }
        let is_known = |purpose: &Purpose| match purpose {
            Purpose::Eviction(number) => rounds.contains_key(number),
            _ => true,
        };
        let victims = rounds.values().flat_map(|round| &round.victims);
        let bytes: usize = victims.clone().map(|victim| victim.bytes).sum();
        if !self.pending.values().all(is_known)
            || self.evictions.bytes != bytes as u64
            || self.evictions.doomed.len() != victims.count()
        {
            return Err("it miscounts the evictions in flight");
        }
        Ok(())
    }

    fn check_audience(&self, counts: &Counts) -> Result<(), &'static str> {
        let audience = &self.audience;
        if !counts.is_empty() && audience.since_sent > RENEWAL_TICKS {
            return Err("it does not renew its subscriptions");
        }
        let is_settled =
            audience.sent.is_none() && audience.unsent.calls.is_empty() && !audience.is_unsure;
        let subscriptions = &self.store().keyspace().channels.subscriptions;
        if is_settled && subscriptions.of_node(self.member.id().0) != *counts {
            return Err("it takes the counts of its subscribers for logged");
        }
        Ok(())
    }
}
