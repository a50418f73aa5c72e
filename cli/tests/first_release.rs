//! The flags, names, files and JSON fields of the first release, commit e9f4f4b, keep working.

use serde_json::Value;

use crate::lab_input::{sample, synod};

/// Runs a command whose words are separated by spaces, and returns its exit code and JSON.
fn json(words: &str, input: &str) -> (i32, Value) {
    let outcome = synod(&format!("{words} --json"), input.as_bytes());
    (outcome.code, serde_json::from_str(&outcome.out).unwrap_or_else(|_| panic!("{outcome:?}")))
}

#[test]
fn former_flags_are_hidden_aliases() {
    for (command, flags) in [
        ("chaos", &["--pause", "--patience"][..]),
        ("run raft", &["--pause", "--patience"]),
        ("check raft", &["--alarms"]),
    ] {
        for flag in flags {
            let help = synod(&format!("{command} {flag} 1 --help"), b"");
            assert!(help.code == 0 && !help.out.contains(flag), "{command} {flag}: {help:?}");
        }
    }
    // The violation ends each check early.
    let check = "check paxos --quick --mutant fewer-promises";
    let bounds = |flag| json(&format!("{check} {flag} 1"), "").1["bounds"].clone();
    assert_ne!(bounds("--alarms"), json(check, "").1["bounds"]);
    assert_eq!(bounds("--alarms"), bounds("--timeouts"));
}

#[test]
fn former_mutants_and_parameters_choose_the_same_variant() {
    let folder = tempfile::tempdir().unwrap();
    let saved = folder.path().join("failure.json").display().to_string();
    for (protocol, former, current) in [
        ("causal-link", "--set asked=1", "--set senders=1"),
        ("vector-clock", "--set asked=1", "--set active=1"),
        ("batched-broadcast", "--set asked=1", "--set broadcasters=1"),
        ("chandy-lamport", "--set beginners=1", "--set initiators=1"),
        ("ricart-agrawala", "--set inner=false", "--set invariants=none"),
        ("paxos", "--set inside=false", "--set invariants=none"),
        ("phase-king", "--set traitors=2", "--set byzantine=2"),
        ("abd", "--set writers=one --set reading=1", "--set single_writer=true --set readers=1"),
        ("abd", "--set writing=2", "--set writers=2"),
        ("raft", "--set judged=interface --set asked=2", "--set invariants=none --set clients=2"),
        ("raft", "--mutant take-stale-term", "--mutant accept-stale-term"),
        ("store", "--mutant read-unasked", "--mutant unconfirmed-read"),
        ("deterministic-consensus", "--mutant tell-nobody", "--mutant no-announcement"),
    ] {
        let variant = |flags| {
            let words = format!("sim {protocol} --runs 1 --no-shrink --save {saved} {flags}");
            json(&words, "").1["variant"].clone()
        };
        assert!(variant(former).is_object(), "{protocol} {former}");
        assert_eq!(variant(former), variant(current), "{protocol} {former}");
    }
    for (specification, mutant) in [
        ("termination-detection-spec", "overlook-messages"),
        ("echo-spec", "answer-early"),
        ("echo-spec", "last-asker"),
        ("two-phase-spec", "commit-unasked"),
        ("blocking-commit-spec", "abort-untold"),
        ("non-blocking-commit-spec", "forget-the-dead"),
    ] {
        let (code, report) = json(&format!("check {specification} --mutant {mutant}"), "");
        assert_eq!(code, 1, "{report}");
    }
}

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
fn renamed_fields_are_printed_under_both_names() {
    let failure = sample("first_release/paxos-failure.json");
    let folder = tempfile::tempdir().unwrap();
    let campaign = format!("sim paxos --mutant fewer-votes --save {}/f", folder.path().display());
    for (words, fields) in [
        ("list paxos", &[("/commands", "/verbs"), ("/parameters", "/knobs")][..]),
        ("check echo-spec --quick", &[("/queued", "/waiting"), ("/stats/expanded", "/stats/left")]),
        (
            "trace paxos",
            &[("/events/0/kind", "/events/0/what"), ("/events/0/timers", "/events/0/alarms")],
        ),
        ("sim paxos --replay -", &[("/marks", "/seen"), ("/fault_counts/blocked", "/tally/clogs")]),
        ("run central-mutex --requests 1", &[("/requests", "/asked"), ("/indications", "/told")]),
        ("impossible cap --runs 1 --nodes 3", &[("/rows/0/reads/max", "/rows/0/reads/most")]),
        (&campaign, &[("/first_failure/check_every", "/first_failure/judge_every")]),
    ] {
        let (_, report) = json(words, &failure);
        for (current, former) in fields {
            assert!(report.pointer(former).is_some(), "{words}: {former}");
            assert_eq!(report.pointer(former), report.pointer(current), "{words}");
        }
        // A failure with both names can be replayed, unless only one of them was edited.
        if let Some(mut failure) = report.get("first_failure").cloned() {
            assert_eq!(json("sim paxos --replay -", &failure.to_string()).0, 1);
            failure["plan"]["climate"]["loss_ppm"] = 123.into();
            assert_eq!(json("sim paxos --replay -", &failure.to_string()).0, 2);
        }
    }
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
