//! What the exhibit does not check: shares of load, and exact times.

use std::time::Duration;

use mesh_policy::{Attempt, Call, Failures, Outcome, Policy, Refusal, UNLIMITED, Upstream};
use model::Moment;

fn upstream(policy: Policy, instances: u8) -> Upstream<u8> {
    let mut upstream = Upstream::new(policy, None);
    upstream.set_instances(0..instances);
    upstream
}

fn second(number: u64) -> Moment {
    Moment::ZERO + Duration::from_secs(number)
}

fn begin(upstream: &mut Upstream<u8>, is_idempotent: bool, now: Moment) -> (Call, Attempt<u8>) {
    let mut call = upstream.admit(is_idempotent, now).unwrap();
    let attempt = upstream.attempt(&mut call, now).unwrap();
    (call, attempt)
}

/// Makes a whole call, and returns the instances that it went to.
fn call(upstream: &mut Upstream<u8>, is_idempotent: bool, of: impl Fn(u8) -> Outcome) -> Vec<u8> {
    let (mut call, first) = begin(upstream, is_idempotent, second(0));
    let next = |&last: &u8| Some(upstream.conclude(&mut call, of(last), true, second(0))?.to);
    let path = std::iter::successors(Some(first.to), next).collect();
    upstream.release(call);
    path
}

#[test]
fn idle_instances_take_turns_and_a_busy_one_is_passed_over() {
    let mut upstream = upstream(Policy::default(), 3);
    let six = |upstream: &mut _| {
        Vec::from_iter((0..6).flat_map(|_| call(upstream, true, |_| Outcome::Success)))
    };
    assert_eq!(six(&mut upstream), [0, 1, 2, 0, 1, 2]);
    let (_held, attempt) = begin(&mut upstream, true, second(0));
    assert!(!six(&mut upstream).contains(&attempt.to));
}

#[test]
fn the_default_budget_covers_the_death_of_an_instance_under_a_full_bulkhead() {
    let mut upstream = upstream(Policy::default(), 3);
    let calls = Vec::from_iter((0..1024).map(|_| begin(&mut upstream, true, second(0))));
    assert_eq!(upstream.admit(true, second(0)), Err(Refusal::Full));
    for (mut call, _) in calls.into_iter().filter(|(_, attempt)| attempt.to == 1) {
        let retry = upstream.conclude(&mut call, Outcome::Broken, true, second(0));
        assert_ne!(retry.unwrap().to, 1);
    }
}

#[test]
fn an_outage_raises_the_load_only_by_the_budget() {
    let policy = Policy { breaker_failures: 0, retry_reserve: 10, ..Policy::default() };
    let mut upstream = upstream(policy, 3);
    let sent = (0..1000).flat_map(|_| call(&mut upstream, true, |_| Outcome::Unavailable)).count();
    assert_eq!(sent, 1000 + 10 + 199);
}

#[test]
fn an_unsent_request_tries_each_instance_once_without_a_budget() {
    let mut upstream = upstream(Policy { retry_reserve: 0, ..Policy::default() }, 5);
    assert_eq!(call(&mut upstream, false, |_| Outcome::Unsent), [0, 1, 2, 3, 4]);
}

#[test]
fn only_an_attempt_that_can_be_repeated_ends_early() {
    let attempt_timeout = Duration::from_secs(1);
    let timeout = Duration::from_secs(15);
    let policy = Policy { timeout, attempt_timeout, retries: 1, ..Policy::default() };
    let mut upstream = upstream(policy, 2);
    assert_eq!(begin(&mut upstream, false, second(0)).1.deadline, second(15));
    let (mut call, first) = begin(&mut upstream, true, second(0));
    assert_eq!(first.deadline, second(1));
    let last = upstream.conclude(&mut call, Outcome::TimedOut, true, second(1)).unwrap();
    assert_eq!(last.deadline, second(15));
    assert!(last.max_idle < first.max_idle);
    let (mut upload, _) = begin(&mut upstream, true, second(0));
    assert_eq!(upstream.extend(&mut upload, second(20), true), second(21));
    assert_eq!(upstream.extend(&mut upload, second(30), false), second(45));
}

#[test]
fn a_probe_without_an_end_is_replaced_and_its_success_still_counts() {
    let policy =
        Policy { timeout: UNLIMITED, breaker_failures: 1, fail_fast: true, ..Policy::default() };
    let mut upstream = upstream(policy, 1);
    call(&mut upstream, false, |_| Outcome::Broken);
    let (mut probe, _) = begin(&mut upstream, true, second(2));
    let mut next = upstream.admit(true, second(31)).unwrap();
    let refusal = Refusal::Open(Duration::from_secs(1));
    assert_eq!(upstream.attempt(&mut next, second(31)), Err(refusal));
    assert!(upstream.attempt(&mut next, second(32)).is_ok());
    upstream.conclude(&mut probe, Outcome::Success, true, second(40));
    assert_eq!(upstream.instances().next().unwrap().breaker.name(), "closed");
}

#[test]
fn requests_that_fail_everywhere_never_take_the_service_from_the_others() {
    use Outcome::{Broken, Error, Success, TimedOut, Unavailable, Unsent};
    for failure in [Error, Unavailable, Broken, TimedOut, Unsent] {
        for (count, is_idempotent) in [(1, true), (1, false), (3, true), (3, false)] {
            let mut upstream = upstream(Policy::default(), count);
            for _ in 0..30 {
                call(&mut upstream, is_idempotent, |_| failure);
            }
            assert_eq!(call(&mut upstream, is_idempotent, |_| Success).len(), 1, "{failure}");
        }
    }
}

#[test]
fn instances_that_respond_share_the_load_while_all_breakers_are_open() {
    let mut upstream = upstream(Policy::default(), 3);
    for _ in 0..15 {
        call(&mut upstream, false, |to| if to == 0 { Outcome::TimedOut } else { Outcome::Error });
    }
    let chosen = (0..4).flat_map(|_| call(&mut upstream, false, |_| Outcome::Success));
    assert_eq!(Vec::from_iter(chosen), [1, 2, 1, 2]);
}

#[test]
fn a_request_that_every_instance_rejects_counts_once() {
    let mut upstream = upstream(Policy::default(), 2);
    for _ in 0..4 {
        call(&mut upstream, true, |_| Outcome::Unavailable);
    }
    assert_eq!(upstream.counters().trips, 0);
}

#[test]
fn a_call_ends_only_after_its_instance_has_been_both_failed_and_silent() {
    let mut failures = Failures::default();
    failures.report(&[0], &[1, 2, 3], second(10));
    // Instance 0 leaves in good health, 1 recovers, and 2 leaves as failed.
    failures.report(&[1], &[3], second(12));
    let deadline = |instance, moved| {
        failures.deadline(&instance, second(moved), Duration::from_secs(15), second(20))
    };
    assert_eq!([0, 1, 2, 3].map(|it| deadline(it, 0)), [35, 35, 25, 25].map(second));
    assert_eq!(deadline(3, 18), second(33));
}

#[test]
fn clients_that_give_up_after_a_long_silence_open_the_breaker() {
    for (timeout, waited, trips) in
        [(UNLIMITED, 15, 1), (UNLIMITED, 14, 0), (Duration::from_secs(60), 15, 0)]
    {
        let mut upstream = upstream(Policy { timeout, ..Policy::default() }, 1);
        for _ in 0..5 {
            let (call, _) = begin(&mut upstream, true, second(0));
            upstream.release_at(call, second(waited));
        }
        assert_eq!(upstream.counters().trips, trips);
        assert_eq!(upstream.in_flight(), 0);
    }
}

#[test]
fn a_new_policy_keeps_the_places_and_the_attempts_of_calls_in_flight() {
    let mut upstream = upstream(Policy { breaker_failures: 1, ..Policy::default() }, 3);
    let (mut call, _) = begin(&mut upstream, true, second(0));
    upstream.conclude(&mut call, Outcome::Broken, true, second(0)).unwrap();
    let strict = Policy { retries: 0, max_requests: 1, ..Policy::default() };
    upstream.set_policy(strict.clone());
    assert_eq!(upstream.admit(true, second(0)), Err(Refusal::Full));
    assert!(upstream.conclude(&mut call, Outcome::Unsent, true, second(0)).is_some());
    let open = |it: &Upstream<u8>| it.instances().filter(|it| it.breaker.name() == "open").count();
    assert_eq!(open(&upstream), 1);
    upstream.set_policy(Policy { breaker_failures: 0, ..strict });
    assert_eq!(open(&upstream), 0);
    upstream.release(call);
    assert!(!begin(&mut upstream, true, second(0)).1.can_retry);
}
