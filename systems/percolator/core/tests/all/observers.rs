//! Registrations, and runs of observers.

use bigtable_rows::Response;
use bytes::Bytes;
use percolator::commit::Commit;
use percolator::lab::Bigtable;
use percolator::observer::{Observer, Registration, Removal};
use percolator::worker::{Completion, Finding, Observation, Search};
use percolator::{Address, Answer, Call, Context, Error, Purpose, Replies, Step, Task};

use crate::support::{CONTEXT, begin, bigtable, collect, commit, read, run_until};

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
    for calls in 0..14 {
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
    collect(&mut bigtable);
    assert_eq!(read(&mut bigtable), "u/a/x=1");
    assert_eq!((drain(&mut bigtable), read(&mut bigtable)), (1, "".into()));
}

#[test]
fn an_observer_with_the_name_of_a_removed_one_sees_all_cells() {
    for calls in 0..18 {
        let mut bigtable = bigtable();
        commit(&mut bigtable, "t/a/x=1 t/b/x=1");
        bigtable.run(Registration::new(observer())).unwrap();
        assert_eq!(drain(&mut bigtable), 2);
        bigtable.run(Removal::new("copy").unwrap()).unwrap();
        run_until(&mut bigtable, Registration::new(observer()), calls);
        bigtable.run(Registration::new(observer())).unwrap();
        assert_eq!(drain(&mut bigtable), 2, "{calls}");
    }
}

#[test]
fn late_requests_of_a_removal_spare_the_next_observer_with_its_name() {
    let mut bigtable = bigtable();
    commit(&mut bigtable, "t/a/x=1");
    bigtable.run(Registration::new(observer())).unwrap();
    let (late, _) = run_until(&mut bigtable, Removal::new("copy").unwrap(), 100);
    bigtable.run(Registration::new(observer())).unwrap();
    late.iter().for_each(|it| _ = bigtable.execute(it).unwrap());
    commit(&mut bigtable, "t/b/x=2");
    assert_eq!(drain(&mut bigtable), 2);
}

#[test]
fn late_requests_of_a_registration_do_not_undo_a_removal() {
    for calls in 0..14 {
        let mut bigtable = bigtable();
        commit(&mut bigtable, "t/a/x=1");
        let (late, _) = run_until(&mut bigtable, Registration::new(observer()), 100);
        assert_eq!(drain(&mut bigtable), 1);
        bigtable.run(Removal::new("copy").unwrap()).unwrap();
        run_until(&mut bigtable, Registration::new(observer()), calls);
        assert!(late.iter().any(|it| it.purpose == Purpose::Register));
        for operation in late.iter().filter(|it| it.purpose == Purpose::Register) {
            bigtable.execute(operation).unwrap();
        }
        bigtable.run(Registration::new(observer())).unwrap();
        assert_eq!(drain(&mut bigtable), 1, "{calls}");
    }
}

#[test]
fn a_slow_registration_deletes_no_acknowledgement_of_a_faster_one() {
    for steps in 0..8 {
        let mut bigtable = bigtable();
        commit(&mut bigtable, "t/a/x=1");
        let (mut slow, mut replies) = (Registration::new(observer()), Replies::default());
        for step in 0.. {
            if step == steps {
                bigtable.run(Registration::new(observer())).unwrap();
                assert_eq!(drain(&mut bigtable), 1);
            }
            let Step::Calls(calls) = slow.step(replies, CONTEXT).unwrap() else { break };
            replies = Vec::from_iter(calls.iter().map(|call| bigtable.call(call))).into();
        }
        // A commit that dies after its notification makes a worker look at the cell again.
        let transaction = begin(&mut bigtable, "t/a/x=2");
        run_until(&mut bigtable, Commit::new(transaction), 3);
        assert_eq!(drain(&mut bigtable), 0, "{steps}");
    }
}

/// Apache Fluo 456 and 642: the notification of a secondary came only with its commit.
#[test]
fn a_change_is_observed_if_and_only_if_its_dead_client_has_committed() {
    for calls in 0..7 {
        let mut bigtable = bigtable();
        bigtable.run(Registration::new(observer())).unwrap();
        let transaction = begin(&mut bigtable, "t/a/y=1 t/b/x=1");
        let (sent, _) = run_until(&mut bigtable, Commit::new(transaction), calls);
        let has_committed = sent.iter().any(|it| it.purpose == Purpose::CommitPrimary);
        assert_eq!(drain(&mut bigtable), usize::from(has_committed), "{calls}");
    }
}

#[test]
fn a_run_that_writes_another_row_waits_for_five_syncs_and_keeps_other_workers_away() {
    /// Returns the result of a task, and the number of its steps that write.
    fn count<T: Task>(bigtable: &mut Bigtable, mut task: T) -> (T::Output, usize) {
        let (mut replies, mut syncs) = (Replies::default(), 0);
        let writes = |call: &Call| match call {
            Call::Bigtable(operation) => !operation.request.is_read_only(),
            call => *call == Call::Timestamp,
        };
        loop {
            let calls = match task.step(replies, Context { lease: 1_000, ..CONTEXT }).unwrap() {
                Step::Calls(calls) => calls,
                Step::Done(output) => return (output, syncs),
            };
            syncs += usize::from(calls.iter().any(writes));
            replies = Vec::from_iter(calls.iter().map(|call| bigtable.call(call))).into();
        }
    }
    let mut bigtable = bigtable();
    bigtable.run(Registration::new(observer())).unwrap();
    commit(&mut bigtable, "t/a/x=1");
    let observation = Observation::new(observer(), "a".into());
    let (finding, before) = count(&mut bigtable, observation.clone());
    let Finding::Changed(change, mut transaction) = finding else { panic!("{finding:?}") };
    assert_eq!(count(&mut bigtable, observation).0, Finding::Taken);
    transaction.write(Address::new("u", "a", "x"), None).unwrap();
    let (_, after) = count(&mut bigtable, Completion::new(&observer(), &change, transaction));
    assert_eq!(before + after, 5);
    assert!(bigtable.run(Search::new(&observer(), 0)).unwrap().is_empty());
}

#[test]
fn a_lease_holds_until_its_end_unless_that_is_too_far_ahead() {
    let mut bigtable = bigtable();
    bigtable.run(Registration::new(observer())).unwrap();
    commit(&mut bigtable, "t/a/x=1");
    let claims = |bigtable: &mut Bigtable, now| {
        let mut task = Observation::new(observer(), "a".into());
        let step = task.step(Replies::default(), Context { now, lease: 1_000, ..CONTEXT });
        let Ok(Step::Calls(calls)) = step else { panic!("{step:?}") };
        bigtable.call(&calls[0]) == Ok(Answer::Response(Response::Matched(true)))
    };
    let results = [50_000, 50_999, 51_001, 7_000].map(|now| claims(&mut bigtable, now));
    assert_eq!(results, [true, false, true, true]);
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
