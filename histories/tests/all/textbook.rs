//! Histories as courses write them.

use std::fs;

use histories::transactions::Workload;
use histories::{Constraint, Expectation, Judgement, Limits, ModelName, Reason, Verifier};

/// Returns whether a history meets a level. One whose rows begin with `T` has transactions.
fn meets(text: &str, level: &str) -> Result<bool, String> {
    let (verifier, limits) = (Verifier::new(text), &Limits::default());
    let code = if text.starts_with('T') {
        let workload = Workload::ALL.into_iter().find(|it| it.name() == "rw-register").unwrap();
        let report = verifier.check_transactions(workload, &[level.parse().unwrap()], limits);
        report.map(|it| it.exit_code())
    } else {
        let level = level.parse().unwrap();
        let expectation = Expectation { model: ModelName::Register, level, initial: None };
        verifier.check_object(expectation, limits).map(|it| it.exit_code())
    };
    assert_ne!(code, Ok(2), "{level} is undecided: {text}");
    code.map(|code| code == 0).map_err(|error| error.to_string())
}

#[test]
fn every_history_of_a_lesson_separates_the_levels_that_it_names() {
    let mut count = 0;
    for file in fs::read_dir("../docs/lessons").unwrap() {
        let page = fs::read_to_string(file.unwrap().path()).unwrap_or_default();
        for example in page.split("```history\n").skip(1) {
            let (history, rest) = example.split_once("```\n\nThis meets `").unwrap();
            let (weaker, rest) = rest.split_once("`, but not `").unwrap();
            let (stronger, _) = rest.split_once('`').unwrap();
            assert_eq!(meets(history, weaker), Ok(true), "{weaker}: {history}");
            assert_eq!(meets(history, stronger), Ok(false), "{stronger}: {history}");
            count += 1;
        }
    }
    assert!(count >= 12, "{count}");
}

#[test]
fn operations_that_share_a_column_are_concurrent_however_they_are_spelled() {
    for (text, is_linearizable) in [
        ("P1: W(x)1\nP2:     R(x)0", true),
        ("P1: W(x)1\nP2:      R(x)0", false),
        ("P1:\tW(x)a\nP2:\t\tR(x)NIL", false),
        ("\u{feff}# Two.\r\nAnn: w1(x, 1); r1(x)=1 # Own.\r\n\r\nBob: read(y)→⊥\r\n", true),
        ("P1: R(x)0 W(x)1 W(x)0 R(x)0", true),
        ("P1: R(x)nil W(x)1 W(x)0 R(x)0", true),
    ] {
        assert_eq!(meets(text, "linearizable"), Ok(is_linearizable), "{text}");
    }
}

#[test]
fn a_slip_is_named_with_its_line() {
    for (line, why) in [
        ("P2: R(x)", "expected an operation"),
        ("P2: R(x)1R(x)2", "expected an operation"),
        ("R(x)1", "expected a process"),
        ("P1: R(x)1", "P1 has a line already"),
    ] {
        let error = meets(&format!("P1: W(x)1\n{line}"), "causal").unwrap_err();
        assert!(error.starts_with(&format!("line 2: {why}")), "{error}");
    }
}

fn cycle(text: &str, level: &str) -> Vec<Constraint> {
    let level = level.parse().unwrap();
    Verifier::new(text).refuting_cycle(Expectation {
        model: ModelName::Register,
        level,
        initial: None,
    })
}

#[test]
fn dekkers_history_has_the_cycle_of_the_textbooks() {
    let cycle = cycle("P1: W(x)1 R(y)0\nP2: W(y)1 R(x)0", "sequential");
    let reasons = Vec::from_iter(cycle.iter().map(|it| it.reason));
    assert_eq!(reasons, [Reason::ProgramOrder, Reason::ReadsOlderValue].repeat(2));
}

#[test]
fn a_small_history_has_a_cycle_exactly_if_it_violates_the_level() {
    let random = &mut model::Random::new(1);
    let mut violations = 0;
    for _ in 0..300 {
        let mut steps = ["W(x)1", "W(x)2", "W(y)1"].map(String::from).to_vec();
        for _ in 0..4 {
            let (variable, values) = if random.chance(1, 2) { ("x", 3) } else { ("y", 2) };
            steps.push(format!("R({variable}){}", random.below(values)));
        }
        let mut rows = ["P1:", "P2:", "P3:"].map(String::from);
        while !steps.is_empty() {
            let step = steps.swap_remove(random.below(steps.len() as u64) as usize);
            rows[random.below(3) as usize] += &format!(" {step}");
        }
        let text = Vec::from_iter(rows.into_iter().filter(|row| row.len() > 3)).join("\n");
        for level in ["linearizable", "sequential", "causal", "pram"] {
            let cycle = cycle(&text, level);
            assert_eq!(meets(&text, level), Ok(cycle.is_empty()), "{level}: {text}");
            for (one, next) in cycle.iter().zip(cycle.iter().cycle().skip(1)) {
                assert_eq!(one.second, next.first, "{level}: {text}");
            }
            violations += usize::from(!cycle.is_empty());
        }
    }
    assert!((100..1100).contains(&violations), "{violations}");
}
