//! The consistent mode under real faults, and the stories that compare it with the leaderless one.

use crate::run;

#[test]
fn transactions_and_scripts_under_real_faults_are_linearizable() {
    let folder = tempfile::tempdir().unwrap();
    let history = folder.path().join("history.jsonl");
    let flag = format!("--history={}", history.display());
    let (code, text) = run(&["chaos", "--seed=2", "--think-time=30", &flag]);
    assert!(code == 0 && text.contains("no violation"), "{text}");
    let lines = std::fs::read_to_string(history).unwrap();
    assert!(!lines.contains("\"error\":\"ERR"), "A command was refused: {lines}");
}

#[test]
fn a_partition_gives_a_lock_two_holders_only_without_a_leader() {
    for (name, response) in [("lock-has-two-holders", "OK"), ("lock-has-one-holder", "nil")] {
        let file = format!("{}/../stories/{name}.story", env!("CARGO_MANIFEST_DIR"));
        let (code, text) = run(&["story", &file]);
        let outputs = [format!("n0 outputs #1 {response}"), "n1 outputs #101 OK".into()];
        assert!(code == 0 && outputs.iter().all(|it| text.contains(it)), "{text}");
    }
}
