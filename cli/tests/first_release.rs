//! The plans, failures and stories of the first release, commit e9f4f4b, are still read.

use serde_json::Value;

use crate::lab_input::{sample, synod};

#[test]
fn former_plans_inject_their_faults() {
    let plan = sample("first_release/paxos-plan.json");
    for (former, fault) in [
        (r#"{"Cut": {"from": 1, "to": 2, "both": true, "span": 5}}"#, "partition {n0} <-> {n1}"),
        (r#"{"Clog": {"from": 1, "to": 2, "span": 5}}"#, "block {n0} -> {n1}"),
        (r#"{"Stall": {"node": 1, "span": 5}}"#, "stall the disk of n1"),
        (r#"{"Skew": {"node": 1, "ppm": -5}}"#, "drifts by -5 ppm"),
        (r#"{"Leap": {"node": 1, "by": 5}}"#, "jumps forward by 5ns"),
        (r#"{"Back": {"node": 1, "by": 5}}"#, "set back by 5ns"),
        (r#"{"Rot": {"node": 2, "down": 5, "frame": 0}}"#, "damages frame 0"),
        (r#"{"Forget": {"node": 1, "down": 5, "frames": 2}}"#, "loses the last 2 frames"),
        (r#"{"Storm": {"loss_ppm": 7, "duplicate_ppm": 0, "span": 5}}"#, "loss +7 ppm"),
        (r#"{"Omit": {"node": 1, "sent_ppm": 7, "received_ppm": 0, "span": 5}}"#, "7 ppm sent"),
        (
            r#"{"Crash": {"node": 1, "down": 5, "fuse": "Now", "keep": 0, "compacted": false}}"#,
            "crash n1 now",
        ),
    ] {
        let mut plan: Value = serde_json::from_str(&plan).unwrap();
        plan["faults"] =
            serde_json::from_str(&format!(r#"[{{"at": 9, "fault": {former}}}]"#)).unwrap();
        plan["core"] = 3.into();
        let run = synod("sim paxos --plan -", plan.to_string().as_bytes());
        assert!(run.out.contains(fault), "{former}: {run:?}");
    }
    let run = synod("sim paxos --plan -", plan.as_bytes());
    assert!(run.code == 0 && run.out.contains("FAULT partition"), "{run:?}");
}

#[test]
fn former_failures_fail_again() {
    for (protocol, code) in [("paxos", 1), ("eager-broadcast", 4)] {
        let failure = sample(&format!("first_release/{protocol}-failure.json"));
        let run = synod(&format!("sim {protocol} --replay -"), failure.as_bytes());
        assert!(run.code == code && !run.errors.contains("When it was saved"), "{run:?}");
    }
}

#[test]
fn former_stories_are_replayed_and_compared() {
    for name in ["paxos-failure", "abd", "store"] {
        let story = sample(&format!("first_release/{name}.story"));
        let replay = synod("story -", story.as_bytes());
        assert!(replay.code == 0 && replay.out.contains("\nviolation: "), "{replay:?}");
    }
    let chord = synod("story -", sample("first_release/chord.story").as_bytes());
    assert_eq!(chord.code, 0, "{chord:?}");
    let wrong = sample("first_release/store.story").replace("tells n1 leads", "tells n2 leads");
    let replay = synod("story -", wrong.as_bytes());
    assert!(replay.code == 1 && replay.errors.contains("n2 leads term 1"), "{replay:?}");
}

#[test]
fn a_failure_with_both_names_of_a_field_replays_unless_they_differ() {
    let failure = sample("first_release/paxos-failure.json");
    let mut failure: Value = serde_json::from_str(&failure).unwrap();
    let replay = |failure: &Value| synod("sim paxos --replay -", failure.to_string().as_bytes());
    failure["plan"]["byzantine"] = failure["plan"]["traitors"].clone();
    assert_eq!(replay(&failure).code, 1);
    failure["plan"]["traitors"] = 1.into();
    let run = replay(&failure);
    assert!(run.code == 2 && run.errors.contains("is a former name"), "{run:?}");
}

#[test]
fn former_counterexamples_replay() {
    for name in [
        "ricart-agrawala.reply-inside",
        "ricart-agrawala.defer-always",
        "increasing-timeout.never-grow",
    ] {
        let replay = synod("story -", sample(&format!("first_release/{name}.story")).as_bytes());
        assert!(replay.code == 0 && replay.out.contains("violation: "), "{name}: {replay:?}");
    }
}
