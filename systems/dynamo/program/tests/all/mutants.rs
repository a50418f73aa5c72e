//! The mutants whose runs are too rare for the simulator. Each script leads to a wrong reply with
//! its mutant, and to none without.

use crate::run;

const START: &str = "fire n0 heartbeat\nfire n1 heartbeat\nfire n2 heartbeat\nsettle\n";

/// Checks that a script shows all these outputs only with the mutant.
fn assert_is_caught(mutant: &str, script: &str, outputs: &[&str]) {
    let folder = tempfile::tempdir().unwrap();
    let (file, script) = (folder.path().join("story"), script.replace("; ", "\n"));
    for variant in [format!(" mutant={mutant}"), String::new()] {
        let story = format!("nodes dynamo 3 auto-flush{variant}\n{START}{script}\n---\n");
        std::fs::write(&file, story).unwrap();
        let (code, text) = run(&["story", "--write", file.to_str().unwrap()]);
        assert_eq!(code, 0, "{text}");
        assert_eq!(outputs.iter().all(|it| text.contains(it)), !variant.is_empty(), "{text}");
    }
}

#[test]
fn a_later_read_is_older_if_a_linearizable_one_does_not_write_back() {
    let script = "request n0 #16 set; deliver n0 n1 Check; deliver n1 n0 Checked; sync n0; \
        drop n0 n1 Update; drop n0 n2 Update; request n0 #17 get; deliver n0 n1 Check; \
        deliver n1 n0 Checked; drop n0 n1 Repair; partition n0 | n1 n2; fire n1 n0 suspected; \
        request n1 #117 get; settle";
    assert_is_caught("no-write-back", script, &["outputs #17 n0", "outputs #117 nil"]);
}

#[test]
fn an_acknowledged_value_survives_a_later_set_that_stays_blind() {
    let script = "fire n1 n0 suspected; request n1 #118 set; settle; request n0 #18 set; settle; \
        request n0 #19 siblings; settle";
    assert_is_caught("stays-blind", script, &["outputs #18 OK", "outputs #19 n1"]);
}
