//! One service as one proxy sees it, and the calls to it.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use model::Moment;

use crate::breaker::{Breaker, Permit};
use crate::budget::Budget;
use crate::interface::{Attempt, Counters, InstanceStatus, Mutant, Outcome, Refusal};
use crate::policy::{MAX_ATTEMPTS, MAX_IDLE, Policy, UNLIMITED};

/// The longest idle time of a connection for a request that cannot be repeated. Servers close idle
/// connections after 2 s or more, so such a request does not race with the close.
const SAFE_IDLE: Duration = Duration::from_secs(1);

/// The pause before an instance that has just failed gets the same request again. It grows by this
/// much with each retry.
const BACKOFF: Duration = Duration::from_millis(25);

/// The silence after which a client that leaves has probably timed out.
const LONG_SILENCE: Duration = Duration::from_secs(15);

/// The instances of a service with their breakers, its bulkhead and its budget for retries. `A` is
/// the address of an instance.
///
/// `in_flight` is the number of calls that were admitted and not released.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Upstream<A> {
    pub(crate) policy: Policy,
    /// Sorted by their numbers.
    pub(crate) instances: Vec<Instance<A>>,
    next_number: u64,
    /// The index at which the next choice begins.
    turn: usize,
    in_flight: u32,
    budget: Budget,
    counters: Counters,
    mutant: Option<Mutant>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Instance<A> {
    /// An address that leaves and returns gets a new number, so late outcomes do not count for it.
    pub number: u64,
    pub address: A,
    pub breaker: Breaker,
    pub in_flight: u32,
    /// Whether its last attempt has ended without a response.
    pub is_silent: bool,
}

/// A request that holds a place in a bulkhead, until it is [released](Upstream::release).
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Call {
    is_idempotent: bool,
    /// The moment from which the timeout counts.
    since: Moment,
    retries: u32,
    /// The limit at its admission. A new policy must not put it beyond that.
    max_retries: u32,
    /// The numbers of the instances of earlier attempts.
    tried: Vec<u64>,
    /// The number of the instance that serves it now.
    pub(crate) instance: Option<u64>,
    /// The permit of an attempt without an outcome.
    pub(crate) permit: Option<Permit>,
}

impl<A: Clone + Ord> Upstream<A> {
    /// Returns a service without instances.
    pub fn new(policy: Policy, mutant: Option<Mutant>) -> Upstream<A> {
        let (budget, counters) = (Budget::new(&policy), Counters::default());
        let instances = Vec::new();
        Upstream {
            policy,
            instances,
            next_number: 0,
            turn: 0,
            in_flight: 0,
            budget,
            counters,
            mutant,
        }
    }

    /// Replaces the healthy instances. Those that stay keep their breakers, and calls in flight to
    /// the others go on.
    pub fn set_instances(&mut self, addresses: impl IntoIterator<Item = A>) {
        let mut added = BTreeSet::from_iter(addresses);
        self.instances.retain(|instance| added.remove(&instance.address));
        for address in added {
            let (number, breaker) = (self.next_number, Breaker::new(self.mutant));
            self.instances.push(Instance {
                number,
                address,
                breaker,
                in_flight: 0,
                is_silent: false,
            });
            self.next_number += 1;
        }
    }

    /// Replaces the policy. Calls in flight keep their places, so a smaller bulkhead admits nobody
    /// until enough of them have ended. Breakers keep their state, unless the policy has none.
    pub fn set_policy(&mut self, policy: Policy) {
        if policy.breaker_failures == 0 {
            self.instances.iter_mut().for_each(|instance| instance.breaker.reset());
        }
        self.policy = policy;
    }

    /// Takes a place in the bulkhead.
    ///
    /// # Errors
    /// The bulkhead is full. Nothing waits for a place, because a waiting request would hold a
    /// worker of its caller just as a slow one does.
    pub fn admit(&mut self, is_idempotent: bool, now: Moment) -> Result<Call, Refusal> {
        if self.in_flight >= self.policy.max_requests && self.mutant != Some(Mutant::Unprotected) {
            return Err(Refusal::Full);
        }
        self.in_flight += 1;
        self.counters.admitted += 1;
        self.budget.deposit(&self.policy);
        let is_idempotent = is_idempotent || self.mutant == Some(Mutant::RetriesEverything);
        Ok(Call {
            is_idempotent,
            since: now,
            retries: 0,
            max_retries: self.policy.retries,
            tried: Vec::new(),
            instance: None,
            permit: None,
        })
    }

    /// Begins the first attempt of a call.
    ///
    /// # Errors
    /// There is no instance, or [`Policy::fail_fast`] is set and no breaker admits a request.
    pub fn attempt(&mut self, call: &mut Call, now: Moment) -> Result<Attempt<A>, Refusal> {
        self.attempt_preferring(call, &[], now)
    }

    /// Does the same, at one of these instances if its breaker admits a request.
    ///
    /// # Errors
    /// Fails as [`Upstream::attempt`] does.
    pub fn attempt_preferring(
        &mut self,
        call: &mut Call,
        preferred: &[A],
        now: Moment,
    ) -> Result<Attempt<A>, Refusal> {
        let find = |address: &A| {
            self.instances
                .iter()
                .position(|it| it.address == *address && it.breaker.admits_from() <= now)
        };
        let found = preferred.iter().find_map(find);
        let Some(index) = found.or_else(|| self.choose_or_bypass(&[], now)) else {
            let next = self.instances.iter().map(|it| it.breaker.admits_from()).min();
            return Err(next.map_or(Refusal::NoInstance, |next| Refusal::Open(next - now)));
        };
        Ok(self.begin(call, index, Duration::ZERO, now))
    }

    /// Records that more of the request's body has left at this moment, and returns the new
    /// deadline of the attempt. `can_replay` says whether the proxy still has the whole body.
    pub fn extend(&self, call: &mut Call, sent: Moment, can_replay: bool) -> Moment {
        call.since = call.since.max(sent);
        call.is_idempotent &= can_replay;
        self.deadline(call, call.since)
    }

    /// Records the outcome of an attempt, and returns the next one. Without one, the client gets
    /// this outcome. `can_replay` says whether the proxy has all of the body that it has read.
    pub fn conclude(
        &mut self,
        call: &mut Call,
        outcome: Outcome,
        can_replay: bool,
        now: Moment,
    ) -> Option<Attempt<A>> {
        let number = call.instance?;
        self.record(number, call.permit.take()?, outcome, call.retries > 0, now);
        let is_final = matches!(outcome, Outcome::Success | Outcome::Error);
        if is_final || !can_replay || call.tried.len() + 1 >= MAX_ATTEMPTS {
            return None;
        }
        call.tried.push(number);
        let is_unsent = outcome == Outcome::Unsent
            || outcome == Outcome::Stale && self.mutant == Some(Mutant::TrustsStale);
        let (index, delay) = match is_unsent {
            true => self.fail_over(call, now)?,
            false => self.retry(call, outcome, now)?,
        };
        self.leave(call);
        let mut attempt = self.begin(call, index, delay, now);
        if outcome == Outcome::Stale {
            attempt.max_idle = Duration::ZERO;
        }
        Some(attempt)
    }

    /// Ends a call, with or without an outcome.
    pub fn release(&mut self, mut call: Call) {
        let is_cancelled = call.permit.is_some();
        self.leave(&mut call);
        self.in_flight -= u32::from(!is_cancelled || self.mutant != Some(Mutant::LeaksPlace));
    }

    /// Ends a call at this moment. Without a timeout, only clients that give up reveal a frozen
    /// instance, so they count for its breaker. They may have left long polls, so they never count
    /// where breakers can close the service.
    pub fn release_at(&mut self, mut call: Call, now: Moment) {
        if self.policy.timeout == UNLIMITED
            && !self.policy.fail_fast
            && call.tried.is_empty()
            && now >= call.since + LONG_SILENCE
        {
            self.conclude(&mut call, Outcome::TimedOut, false, now);
        }
        self.release(call);
    }

    /// Returns the number of places that are taken in the bulkhead.
    pub fn in_flight(&self) -> u32 {
        self.in_flight
    }

    /// Returns the totals since the start.
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// Returns the instances.
    pub fn instances(&self) -> impl Iterator<Item = InstanceStatus<A>> {
        self.instances.iter().map(|it| InstanceStatus {
            address: it.address.clone(),
            breaker: it.breaker.state,
            in_flight: it.in_flight,
        })
    }

    /// Chooses an instance whose breaker admits a request.
    fn choose(&mut self, avoided: &[u64], now: Moment) -> Option<usize> {
        self.balance(avoided, |instance| instance.breaker.admits_from() <= now)
    }

    /// Chooses an instance, and bypasses a breaker if the request would otherwise fail untried.
    fn choose_or_bypass(&mut self, avoided: &[u64], now: Moment) -> Option<usize> {
        let admitted = self.choose(avoided, now);
        let fails_fast = self.policy.fail_fast || self.mutant == Some(Mutant::ClosesService);
        if admitted.is_some() || fails_fast {
            return admitted;
        }
        let responsive = self.balance(avoided, |instance| !instance.is_silent);
        responsive.or_else(|| self.balance(avoided, |_| true))
    }

    /// Returns the index of the less busy of the next two instances that are eligible. Idle
    /// instances thus take turns, and a slow one gets less. An instance that waits for a probe gets
    /// the request when it is its turn.
    fn balance(
        &mut self,
        avoided: &[u64],
        is_eligible: impl Fn(&Instance<A>) -> bool,
    ) -> Option<usize> {
        let (instances, count) = (&self.instances, self.instances.len());
        let mut candidates = (0..count).map(|step| (self.turn + step) % count).filter(|&index| {
            let instance = &instances[index];
            is_eligible(instance) && !avoided.contains(&instance.number)
        });
        let (first, second) = (candidates.next()?, candidates.next());
        self.turn = (first + 1) % count;
        let is_better = |&second: &usize| {
            let (first, second) = (&instances[first], &instances[second]);
            first.breaker.is_closed() && second.in_flight < first.in_flight
        };
        Some(second.filter(is_better).unwrap_or(first))
    }

    /// Chooses another instance for a request that none has received. That adds no load to the
    /// service, so it costs nothing.
    fn fail_over(&mut self, call: &Call, now: Moment) -> Option<(usize, Duration)> {
        if now >= call.since + self.policy.timeout {
            return None;
        }
        let index = self.choose_or_bypass(&call.tried, now)?;
        self.counters.failovers += 1;
        Some((index, Duration::ZERO))
    }

    /// Chooses the instance and the delay for a request that may have been executed.
    fn retry(&mut self, call: &mut Call, last: Outcome, now: Moment) -> Option<(usize, Duration)> {
        let deadline = call.since + self.policy.timeout;
        if !self.has_retries(call) || now >= deadline {
            return None;
        }
        if !self.has_budget() {
            self.counters.retries_denied += 1;
            return None;
        }
        let pause = BACKOFF * (call.retries + 1) * u32::from(last != Outcome::Stale);
        let choice = match self.choose(&call.tried, now) {
            Some(index) => (index, Duration::ZERO),
            None if now + pause < deadline => (self.choose_or_bypass(&[], now)?, pause),
            None => return None,
        };
        self.budget.withdraw();
        self.counters.retries += 1;
        call.retries += 1;
        Some(choice)
    }

    fn begin(&mut self, call: &mut Call, index: usize, delay: Duration, now: Moment) -> Attempt<A> {
        assert!(call.tried.len() < MAX_ATTEMPTS, "A request has a bounded number of attempts.");
        assert!(call.retries <= call.max_retries, "A request has a bounded number of retries.");
        let instance = &mut self.instances[index];
        instance.in_flight += 1;
        call.instance = Some(instance.number);
        call.permit = Some(instance.breaker.admit(&self.policy, now));
        let to = instance.address.clone();
        let can_retry = self.has_retries(call) && self.has_budget();
        let max_idle = if can_retry { MAX_IDLE } else { SAFE_IDLE };
        Attempt { to, delay, deadline: self.deadline(call, now + delay), max_idle, can_retry }
    }

    /// Returns the deadline of an attempt. The last one gets all the time that is left, since
    /// ending it early helps nobody.
    fn deadline(&self, call: &Call, began: Moment) -> Moment {
        let total = call.since + self.policy.timeout;
        match self.has_retries(call) && self.has_budget() {
            true => total.min(began + self.policy.attempt_timeout),
            false => total,
        }
    }

    fn has_retries(&self, call: &Call) -> bool {
        call.is_idempotent && call.retries < call.max_retries
    }

    fn has_budget(&self) -> bool {
        self.budget.has_retry() || self.mutant == Some(Mutant::NoBudget)
    }

    fn record(
        &mut self,
        number: u64,
        permit: Permit,
        outcome: Outcome,
        is_retry: bool,
        now: Moment,
    ) {
        let Some(index) = self.index_of(number) else { return };
        let Instance { breaker, is_silent, .. } = &mut self.instances[index];
        *is_silent = matches!(outcome, Outcome::Unsent | Outcome::Broken | Outcome::TimedOut);
        match outcome {
            Outcome::Success => breaker.succeed(permit),
            Outcome::Stale => breaker.abandon(permit),
            // A request that is rejected a second time is itself the likely cause.
            Outcome::Error | Outcome::Unavailable if is_retry => breaker.abandon(permit),
            _ => self.counters.trips += u64::from(breaker.fail(permit, &self.policy, now)),
        }
    }

    /// Takes a call off its instance.
    fn leave(&mut self, call: &mut Call) {
        let (number, permit) = (call.instance.take(), call.permit.take());
        let Some(index) = number.and_then(|number| self.index_of(number)) else { return };
        let instance = &mut self.instances[index];
        assert!(instance.in_flight > 0, "An instance counts each call that it serves.");
        instance.in_flight -= 1;
        if let Some(permit) = permit {
            instance.breaker.abandon(permit);
        }
    }

    fn index_of(&self, number: u64) -> Option<usize> {
        self.instances.binary_search_by_key(&number, |instance| instance.number).ok()
    }
}
