//! Searches that reach a limit end undecided and name the limit.

use std::fmt::Write;
use std::time::{Duration, Instant};

use histories::models::{Register, RegisterInput, RegisterOutput};
use histories::{
    Answer, History, Level, Limits, ModelName, Recorder, Report, Stop, check_level, verify,
};
use rustix::time::{ClockId, clock_gettime};

/// Returns concurrent appends, and a get that returns one of them twice and another not at all.
/// There are twenty factorial orders, and all of them are legal up to the get.
fn hard_history() -> String {
    let mut text = String::new();
    let letters: Vec<char> = ('a'..='t').collect();
    for kind in ["invoke", "ok"] {
        for (process, letter) in letters.iter().enumerate() {
            let event = format!(r#""process":{process},"type":"{kind}","f":"append""#);
            writeln!(text, r#"{{{event},"key":"k","value":"{letter}"}}"#)
                .expect("Writing to a string succeeds.");
        }
    }
    let seen: String =
        letters.iter().map(|&letter| if letter == 'b' { 'a' } else { letter }).collect();
    text.push_str(r#"{"process":0,"type":"invoke","f":"get","key":"k"}"#);
    writeln!(text, "\n{{\"process\":0,\"type\":\"ok\",\"f\":\"get\",\"value\":\"{seen}\"}}")
        .expect("Writing to a string succeeds.");
    text
}

fn undecided(memory: usize, time: Option<Duration>, split_by_key: bool) -> Report {
    let limits = Limits { memory, time, split_by_key, ..Limits::default() };
    let report = verify(&hard_history(), ModelName::Kv, Level::Linearizable, &limits)
        .expect("The history is well formed.");
    assert_eq!(report.verdict, Answer::Unknown);
    assert_eq!(report.exit_code(), 2);
    assert_eq!(report.operations, 21);
    assert!(report.bytes <= memory, "{} bytes held of {memory}", report.bytes);
    assert!(report.covered.is_some(), "The report says what was decided.");
    report
}

#[test]
fn memory_limits_are_kept() {
    for memory in [0, 1000, 100_000, 4 << 20] {
        for split_by_key in [true, false] {
            let report = undecided(memory, None, split_by_key);
            assert_eq!(report.limit, Some(Stop::Memory));
            assert!(report.to_string().starts_with("unknown (memory limit"), "{report}");
        }
    }
}

#[test]
fn searches_use_the_memory_they_are_allowed() {
    let held = undecided(4 << 20, None, true);
    assert!(held.bytes > 1 << 20, "Only {} bytes were used.", held.bytes);
    assert!(held.explored > 10_000, "Only {} configurations were visited.", held.explored);
}

#[test]
fn deadlines_are_kept() {
    for milliseconds in [0, 1, 30] {
        let report = undecided(usize::MAX, Some(Duration::from_millis(milliseconds)), true);
        assert_eq!(report.limit, Some(Stop::Deadline));
        assert!(report.to_string().starts_with("unknown (time limit"), "{report}");
    }
}

/// Without a time limit, the work limit stops a search at the same point on every machine.
#[test]
fn work_limits_are_reproducible() {
    let mut explored = Vec::new();
    for work in [0, 1_000, 1_000_000] {
        let limits = Limits { work: Some(work), time: None, ..Limits::default() };
        let run = || verify(&hard_history(), ModelName::Kv, Level::Linearizable, &limits);
        let [first, second] =
            [run(), run()].map(|report| report.expect("The history is well formed."));
        assert_eq!(first.verdict, Answer::Unknown);
        assert_eq!(first.limit, Some(Stop::Work));
        assert!(first.to_string().starts_with("unknown (work limit"), "{first}");
        assert_eq!((first.explored, first.bytes), (second.explored, second.bytes));
        assert_eq!(first.covered, second.covered);
        assert!(first.explored <= work, "{} configurations for {work}", first.explored);
        explored.push(first.explored);
    }
    assert!(explored.is_sorted() && explored[2] > 50_000, "{explored:?}");
}

#[test]
fn a_hard_key_does_not_hide_an_easy_one() {
    let mut text = hard_history();
    text.push_str("{\"process\":0,\"type\":\"invoke\",\"f\":\"get\",\"key\":\"other\"}\n");
    text.push_str("{\"process\":0,\"type\":\"ok\",\"f\":\"get\",\"value\":\"never written\"}\n");
    let limits = Limits { memory: 1 << 20, time: None, ..Limits::default() };
    let report = verify(&text, ModelName::Kv, Level::Linearizable, &limits)
        .expect("The history is well formed.");
    assert_eq!(report.verdict, Answer::Violated(Level::Linearizable));
    assert_eq!(report.exit_code(), 1);
}

/// Returns a history of one client that writes values and reads them back.
fn single_client(operations: u64) -> History<RegisterInput, RegisterOutput> {
    let mut recorder = Recorder::new();
    for number in 0..operations {
        let value = Some((number / 2) as i64);
        let (input, output) = match number % 2 {
            0 => (RegisterInput::Write(value), RegisterOutput::Written),
            _ => (RegisterInput::Read, RegisterOutput::Value(value)),
        };
        recorder.invoke(2 * number + 1, 0, input).expect("The client is idle.");
        recorder.ok(2 * number + 2, 0, output).expect("The client has called.");
    }
    recorder.finish()
}

#[test]
fn deadlines_are_kept_in_long_sessions() {
    let history = single_client(500_000);
    for level in [Level::Pram, Level::MonotonicReads, Level::ReadYourWrites] {
        let start = Instant::now();
        let before = clock_gettime(ClockId::ThreadCPUTime);
        let limits = Limits { time: Some(Duration::from_millis(500)), ..Limits::default() };
        check_level(&Register::default(), &history, level, &limits, start)
            .expect("Every value is written once.");
        // An algorithm that is quadratic in the length of a session would take twenty seconds.
        let seconds = clock_gettime(ClockId::ThreadCPUTime).tv_sec - before.tv_sec;
        assert!(seconds <= 5, "{level} has computed for {seconds} s.");
    }
}
