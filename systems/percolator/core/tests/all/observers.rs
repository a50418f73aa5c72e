//! Registrations, and runs of observers.

use bytes::Bytes;
use percolator::collection::Collection;
use percolator::lab::Bigtable;
use percolator::observer::{Observer, Registration, Removal};
use percolator::worker::{Completion, Finding, Observation, Search};
use percolator::{Address, Error};

use crate::support::{bigtable, commit, read, run_until};

fn observer() -> Observer {
    Observer::new("copy", "t", "x").unwrap()
}

/// Runs the observer, which copies the cell, up to its commit.
fn observe(bigtable: &mut Bigtable, row: Bytes) -> Option<Completion> {
    let finding = bigtable.run(Observation::new(observer(), row)).unwrap();
    let Finding::Changed(change, mut transaction) = finding else { return None };
    transaction.write(Address::new("u", &change.row, "x"), change.value.clone()).unwrap();
    Some(Completion::new(&observer(), &change, transaction))
}

/// Handles all notifications, and returns the number of commits.
fn drain(bigtable: &mut Bigtable) -> usize {
    let mut commits = 0;
    while let Some(row) = bigtable.run(Search::new(&observer(), 40_000)).unwrap().pop() {
        commits += observe(bigtable, row).map(|task| bigtable.run(task).unwrap()).iter().count();
    }
    commits
}

#[test]
fn a_registration_that_dies_at_any_step_misses_no_cell() {
    for calls in 0..11 {
        let mut bigtable = bigtable();
        commit(&mut bigtable, "t/a/x=1 t/b/y=1");
        run_until(&mut bigtable, Registration::new(observer()), calls);
        commit(&mut bigtable, "t/c/x=2");
        bigtable.run(Registration::new(observer())).unwrap();
        commit(&mut bigtable, "t/d/x=3");
        assert_eq!(drain(&mut bigtable), 3, "{calls}");
        assert!(read(&mut bigtable).ends_with("t/d/x=3 u/a/x=1 u/c/x=2 u/d/x=3"), "{calls}");
        let other = Registration::new(Observer::new("copy", "t", "y").unwrap());
        assert!(matches!(bigtable.run(other), Err(Error::Invalid(_))));
    }
}

#[test]
fn a_slow_run_does_not_commit_after_another_worker_has_found_its_cell_deleted() {
    let mut bigtable = bigtable();
    bigtable.run(Registration::new(observer())).unwrap();
    commit(&mut bigtable, "t/a/x=1");
    let slow = observe(&mut bigtable, "a".into()).unwrap();
    commit(&mut bigtable, "t/a/x");
    assert_eq!(drain(&mut bigtable), 0);
    assert!(matches!(bigtable.run(slow), Err(Error::Conflict(_))));
    assert_eq!(read(&mut bigtable), "");
}

#[test]
fn a_change_during_a_run_and_a_collected_deletion_are_observed() {
    let mut bigtable = bigtable();
    bigtable.run(Registration::new(observer())).unwrap();
    commit(&mut bigtable, "t/a/x=1");
    let run = observe(&mut bigtable, "a".into()).unwrap();
    commit(&mut bigtable, "t/a/x");
    bigtable.run(run).unwrap();
    let now = bigtable.timestamp();
    bigtable.run(Collection::new(now)).unwrap();
    assert_eq!(read(&mut bigtable), "u/a/x=1");
    assert_eq!((drain(&mut bigtable), read(&mut bigtable)), (1, "".into()));
}

#[test]
fn workers_start_at_different_places_and_a_removed_observer_gets_nothing() {
    let mut bigtable = bigtable();
    bigtable.run(Registration::new(observer())).unwrap();
    commit(&mut bigtable, &String::from_iter((0..400).map(|row| format!("t/{row}/x=1 "))));
    let [low, high] =
        [0, 40_000].map(|place| bigtable.run(Search::new(&observer(), place)).unwrap());
    assert!(low.len() > 100 && high.len() > 100 && !low.iter().any(|row| high.contains(row)));
    bigtable.run(Removal::new("copy").unwrap()).unwrap();
    commit(&mut bigtable, "t/a/x=1");
    assert_eq!(drain(&mut bigtable), 0);
}
