//! What a student types: names in any spelling, and questions about cuts.

use serde_json::{Value, json};

use crate::lab_input::synod;

#[test]
fn commands_take_names_in_any_spelling() {
    for (words, input, answer) in [
        ("list 2PC", "", "two-phase-commit: "),
        ("list Vector_Clocks", "", "send NODE NUMBER"),
        ("stories 3pc", "", "three-phase-commit/partition"),
        ("story RA/Older_First", "", "n2 outputs entered"),
        ("lessons vector clocks", "", "# Vector clocks"),
        ("trace RA --story ra/number_alone", "", "VIOLATION"),
        ("trace RA --nodes 2 --mutant Fewer_Replies --set Seen=40,40", "", "Request #41"),
        ("story -", "nodes Ricart Agrawala 2 Mutant=Number_Alone", "2 mutant=number-alone"),
    ] {
        let outcome = synod(words, input.as_bytes());
        assert!(outcome.code == 0 && outcome.out.contains(answer), "{words}: {outcome:?}");
    }
    for (words, hint) in [
        ("check RA --mutant numbr-alone", "did you mean number-alone?"),
        ("check RA --set stayz=2", "did you mean stays?"),
        ("learn maekava --no-browser", "did you mean maekawa?"),
    ] {
        let outcome = synod(words, b"");
        assert!(outcome.code == 2 && outcome.errors.contains(hint), "{words}: {outcome:?}");
    }
}

#[test]
fn cut_answers_for_a_story_and_for_its_trace() {
    let trace = synod("trace vector-clock --story three-processes --json", b"").out;
    for (run, input) in [("vector-clock/three-processes", ""), ("-", &trace)] {
        let ask = |question: &str| {
            let outcome = synod(&format!("cut {run} {question} --json"), input.as_bytes());
            (outcome.code, serde_json::from_str::<Value>(&outcome.out).unwrap_or_default())
        };
        let (code, cut) = ask("1 2 1");
        assert_eq!((code, &cut["backwards"][0]["sent"]), (1, &json!("n0:2")));
        assert_eq!([&cut["earlier"], &cut["later"]], [&json!([1, 0, 1]), &json!([2, 2, 1])]);
        let (code, cut) = ask("2,2,1");
        assert_eq!((code, &cut["in_flight"][0]["received"]), (0, &json!("n2:2")));
        assert_eq!(ask("--order n0:2 n2:1").1["relation"], "concurrent");
        let (_, order) = ask("--order n2:2 n0:1");
        assert_eq!(order["relation"], "after");
        assert_eq!(order["path"], json!(["n0:1", "n0:2", "n1:1", "n1:2", "n2:2"]));
        for wrong in ["1 2", "3 0 0", "--order n0:0 n1:1", "--order n0:1 n9:1"] {
            assert_eq!(ask(wrong).0, 2, "{wrong}");
        }
    }
}

/// Each example of the page is a story, then commands and the last lines of their output.
#[test]
fn the_worked_examples_have_their_answers() {
    let page = include_str!("../../docs/lab/exercises.md");
    let mut commands = 0;
    for example in page.split("```text\n").skip(1) {
        let (story, rest) = example.split_once("```").expect("The story ends.");
        for session in rest.split("\n    $ synod ").skip(1) {
            let (command, shown) = session.split_once('\n').expect("The command has output.");
            let input = |word| if str::ends_with(word, ".story") { "-" } else { word };
            let words = Vec::from_iter(command.split(' ').map(input)).join(" ");
            let shown = shown.lines().map_while(|line| line.strip_prefix("    "));
            let shown = Vec::from_iter(shown.filter(|line| *line != "...")).join("\n");
            let outcome = synod(&words, story.as_bytes());
            assert!(outcome.out.trim_end().ends_with(&shown), "{command}: {outcome:?}");
            commands += 1;
        }
    }
    assert_eq!(commands, 4);
}

#[test]
fn verify_names_the_strongest_model_of_a_textbook_history_with_its_order() {
    let outcome = synod("verify -", b"P1: W(x)1\nP2:        R(x)0\n");
    assert_eq!(outcome.code, 1, "{outcome:?}");
    for part in [
        "not linearizable",
        "in a cycle:\n  P1: W(x)1 → P2: R(x) returned 0 (real time)\n",
        "1. P2: R(x) returned 0\n  2. P1: W(x)1",
        "meets sequential, causal, pram.",
    ] {
        assert!(outcome.out.contains(part), "{part}: {outcome:?}");
    }
    assert!(synod("verify sample/stale-read", b"").errors.contains("--model"));
}
