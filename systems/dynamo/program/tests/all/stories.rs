//! A line of a story means what it says, or is refused.

use crate::run;

/// Runs requests at one node, each to its end. Returns the exit code and the output.
fn tell(requests: &[&str]) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("story");
    let mut story = String::from("nodes dynamo 3 auto-flush\n");
    story.extend((0..3).map(|node| format!("fire n{node} heartbeat\n")));
    story.extend(requests.iter().map(|line| format!("settle\nrequest n0 {line}\n")));
    std::fs::write(&file, story + "settle\n").unwrap();
    run(&["story", file.to_str().unwrap()])
}

#[test]
fn each_key_has_its_own_value() {
    let (code, text) = tell(&[
        "#1 set apples 5 linearizable",
        "#2 set pears 8 linearizable",
        "#3 get apples linearizable",
        "#4 incr pears sloppy R=2 W=2",
        "#5 siblings pears sloppy R=2 W=2",
    ]);
    let outputs = ["outputs #3 5 ", "outputs #4 9 ", "outputs #5 9 "];
    assert!(code == 0 && outputs.iter().all(|it| text.contains(it)), "{text}");
}

#[test]
fn a_request_that_a_node_would_not_obey_is_refused() {
    for line in ["#1 del a b sloppy R=2 W=2", "#1 get a sloppy R=7 W=2"] {
        let (code, text) = tell(&[line]);
        assert!(code != 0 && text.contains("is not a request"), "{text}");
    }
}
