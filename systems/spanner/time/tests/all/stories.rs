//! Replays the stories of the lesson. `SYNOD_BLESS=1` updates their effects.

use std::fs;

use exhibit::{Entry, Settings};
use truetime::lab::{CLOCK, COMMIT};

/// Each story, with words that it must contain exactly once, even after an update.
const POINTS: &[(Entry, &str, &str)] = &[
    (COMMIT, "commit-wait", "outputs #3 done at 10 x=0 y=0"),
    (COMMIT, "no-commit-wait", "#1 ended before #2 began"),
    (COMMIT, "wrong-clock", "#1 ended before #3 began"),
    (COMMIT, "two-phases", "outputs #2 done at 12 x=1 y=1"),
    (COMMIT, "wound-wait", "outputs #2 aborted"),
    (CLOCK, "median", "n2 outputs"),
    (CLOCK, "no-ceiling", "violation: n0 returns"),
    (CLOCK, "out-of-bound", "n2 outputs"),
];

#[test]
fn every_story_has_its_written_effects() {
    for (entry, name, point) in POINTS {
        let path = format!("{}/../stories/{name}.story", env!("CARGO_MANIFEST_DIR"));
        let written = fs::read_to_string(&path).unwrap();
        let replayed = entry.runs().unwrap().story(&Settings::default(), &written).expect(name);
        match std::env::var_os("SYNOD_BLESS").is_some_and(|it| it == "1") {
            true => fs::write(&path, &replayed).unwrap(),
            false => assert_eq!(written, replayed, "{name}"),
        }
        assert_eq!(replayed.matches(point).count(), 1, "{name}:\n{replayed}");
    }
}

#[test]
fn a_commit_waits_for_twice_an_exercises_own_error() {
    let replay = |millis: u64| {
        let story = format!(
            "nodes spanner-commit 3 auto-flush epsilon=10\nrequest C #1 write x\n\
             deliver C A Prepare\nwait {millis}ms\nfire A commit wait\ndeliver A C\n"
        );
        COMMIT.runs().unwrap().story(&Settings::default(), &story)
    };
    assert!(replay(21).unwrap().contains("outputs #1 done"));
    assert!(replay(15).is_err());
}
