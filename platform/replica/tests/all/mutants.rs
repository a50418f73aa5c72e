//! The checker catches every mutant of the replica. The sound replica holds within the same bounds;
//! its `Pinned` results show that.

use checker::Verdict;
use exhibit::explored;
use model::Named;
use replica::ReplicaMutant;

use crate::find;

/// Returns the bounds that catch a mutant, and the length of its shortest counterexample.
fn budget(mutant: ReplicaMutant) -> (&'static str, u64) {
    match mutant {
        ReplicaMutant::None => unreachable!("The sound replica has no counterexample."),
        ReplicaMutant::OldState => ("", 21),
        ReplicaMutant::StateNotSaved => ("", 15),
        ReplicaMutant::LostSessions => ("", 14),
        // Commands wait for a flush while the state arrives.
        ReplicaMutant::AppliedTwice => ("backlog=0 appends=1 timeouts=1 free-flush", 24),
        // The leader restarts and offers a later state, twice.
        ReplicaMutant::MixedStates => ("appends=1 forwards=0 timeouts=3 fifo", 30),
        ReplicaMutant::OldMachine => ("", 30),
        ReplicaMutant::OnlyLeaderExecutes => ("", 12),
    }
}

#[test]
fn the_checker_catches_every_mutant_of_the_replica() {
    let entry = find("replica").expect("The registry contains the replica.");
    for &mutant in &ReplicaMutant::ALL[1..] {
        let (bounds, steps) = budget(mutant);
        let is_pinned = entry.pinned.states.iter().any(|pinned| pinned.1 == bounds);
        assert!(is_pinned, "The sound replica is not explored within {bounds:?}.");
        let report = explored(entry, 2, &format!("replica_mutant={mutant} {bounds}"), None);
        let found = (report.verdict, report.steps);
        assert_eq!(found, (Verdict::Violated, steps), "{mutant}: {report}");
    }
}

/// Without invariants, the exploration continues until a client sees the harm.
#[test]
fn a_replica_that_loses_its_sessions_executes_a_command_twice() {
    let entry = find("replica").expect("The registry contains the replica.");
    let report = explored(entry, 2, "replica_mutant=lost-sessions invariants=none", None);
    assert!(report.to_string().contains("n1 replies [9001 9002 1 1] to #1"), "{report}");
}
