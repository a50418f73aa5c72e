//! The impossibility result of Fischer, Lynch and Paterson, shown on the deterministic consensus.

use exhibit::Lab;
use protocols_consensus::deterministic::Deterministic;
use protocols_consensus::lab::flp::{Configuration, Valence, bivalent_run, initial_valences};
use simulator::story::replay;

/// FLP, lemma 2: equal proposals allow one decision only, so some combination in between allows
/// both. A coordinator takes the value of the lowest node that it hears from, so the proposals of
/// the first two nodes matter.
#[test]
fn an_initial_configuration_is_bivalent() {
    for (inputs, valence) in initial_valences() {
        let expected = match inputs[0] == inputs[1] {
            true => Valence::Univalent(inputs[0]),
            false => Valence::Bivalent,
        };
        assert_eq!(valence, expected, "{inputs:?}");
    }
}

/// All runs of two rounds: if the first two coordinators propose different values, both can be
/// decided.
#[test]
fn two_rounds_are_explored_completely() {
    let valence = |inputs: [bool; 3]| Configuration::initial(&inputs).valence(1);
    assert_eq!(valence([false, false, false]), (Valence::Univalent(false), 1_790));
    assert_eq!(valence([true, false, false]), (Valence::Bivalent, 1_918));
}

#[test]
fn the_adversary_prevents_every_decision() {
    let report = bivalent_run(500);
    assert!(report.bivalent && report.stuck.is_none(), "{report}");
    assert!(report.events.len() >= 500, "{report}");
    // The run is fair: no message is in flight for long, and every node goes on taking steps.
    assert!(report.longest_wait <= 10 && report.in_flight <= 10, "{report}");
    assert!(report.taken.iter().all(|&taken| taken > 100), "{:?}", report.taken);
    // As a story, the same run follows the rules of every driver.
    let story = report.story();
    let now = replay(&Lab::<Deterministic>::new(3).into(), &story).expect("The story is possible.");
    assert_eq!(now, story, "The story shows the effects of the current code.");
    assert!(!now.contains("decide ") && !now.contains("violation"), "{now}");
    assert!(now.matches("Proposal").count() > 100, "{now}");
}

/// The first events of the run, for people to read.
#[test]
fn the_run_is_saved_as_a_story() {
    let file = format!("{}/../../lab/stories/flp/undecided.story", env!("CARGO_MANIFEST_DIR"));
    let now = bivalent_run(24).story();
    if std::env::var_os("SYNOD_BLESS").is_some_and(|value| value == "1") {
        std::fs::write(&file, &now).expect("The story can be written.");
    }
    assert_eq!(std::fs::read_to_string(&file).expect("The story exists."), now);
}
