//! The tests of SQL on simulated nodes.

use std::future::ready;
use std::pin::pin;
use std::sync::Mutex;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use spanner_bridge::{call_node, lab};
use spanner_keys::{Refusal, Request, Response, Timestamp, Transaction, Write};
use spanner_sql::{Map, Task};

/// A node that takes only aborts, and keeps their numbers.
#[derive(Default)]
struct FullQueue(Mutex<Vec<u64>>);

impl Map for FullQueue {
    fn call(&self, request: Request) -> Task<'_, Result<Response, Refusal>> {
        Box::pin(call_node(self, request, |_| ready(Err("full".into()))))
    }

    fn abort(&self, number: u64) {
        self.0.lock().unwrap().push(number);
    }

    fn now(&self) -> Timestamp {
        Timestamp(0)
    }

    fn random(&self) -> u64 {
        0
    }

    fn sleep(&self, _: Duration) -> Task<'_, ()> {
        Box::pin(ready(()))
    }
}

#[test]
fn a_commit_that_the_queue_refuses_releases_its_locks() {
    for (writes, refusal) in [
        (vec![Write::Delete("key".into())], Refusal::Unknown("full".into())),
        (Vec::new(), Refusal::Aborted("full".into())),
    ] {
        let map = FullQueue::default();
        let transaction = Transaction { number: 7, age: Timestamp(0), session: 0 };
        let call = pin!(map.call(Request::Commit { transaction, known: Timestamp(0), writes }));
        assert_eq!(call.poll(&mut Context::from_waker(Waker::noop())), Poll::Ready(Err(refusal)));
        assert_eq!(*map.0.lock().unwrap(), [7]);
    }
}

#[test]
fn sessions_agree_with_the_reference_model() {
    pinned::simulate(&[lab::entry()]);
}

/// Returns the hash of a run, which must have no violation. `levels` chooses its clients.
fn simulate(levels: &str, seed: u64) -> u64 {
    let runs = lab::entry().runs.unwrap();
    let parameters = vec![("levels".into(), levels.into())];
    let settings = exhibit::Settings { nodes: Some(3), parameters, ..Default::default() };
    let mut plan = runs.plan(&settings, seed).unwrap();
    // Each operation costs some short histories.
    plan.operations.truncate(5);
    let outcome = runs.replay(&settings, &plan, 1000, 0).unwrap();
    assert_eq!(outcome.violation, None, "seed {seed}");
    outcome.hash
}

#[test]
fn each_level_keeps_its_promises() {
    for seed in 1..=4 {
        simulate("100", seed);
    }
}

#[test]
fn a_seed_decides_a_run() {
    for levels in ["0", "100"] {
        assert_eq!(simulate(levels, 2), simulate(levels, 2));
    }
}

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(&[lab::entry()]);
}

#[test]
fn a_connected_majority_serves_while_a_fault_lasts() {
    pinned::outlast(&lab::entry(), "cut-link", &[1]);
}

/// A short history of this run tries a lock whose holder waits for the same session.
#[test]
fn the_model_of_the_map_skips_a_tried_read() {
    let runs = lab::entry().runs.unwrap();
    let settings = exhibit::Settings { nodes: Some(3), ..Default::default() };
    let plan = runs.plan(&settings, 4).unwrap();
    assert_eq!(runs.replay(&settings, &plan, 1000, 0).unwrap().violation, None);
}
