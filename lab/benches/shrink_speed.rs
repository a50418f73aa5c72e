//! Measures how fast, and how far, failing runs are shrunk: `cargo bench -p lab --bench
//! shrink_speed`.
//!
//! For each mutant, the benchmark takes the first failing run in which at least [`EVENTS`] events
//! lead to the violation, or the longest failing run of [`SEEDS`] seeds. It shrinks the run, and
//! compares the story with the shortest known one: that of the checker if it finds one, otherwise
//! a story in the repository. Events are requests, deliveries, timers that fire, and faults.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use lab::{Entry, Settings};
use simulator::Violation;
use simulator::story::{self, StoryHeader};
use simulator::timed::SECONDS;
use simulator::{AnySubject, HistoryVerdict, Options, Scale, draw, run, shrink};

/// The fewest events of a run that is long enough for this benchmark. They include flushes and
/// messages of nodes to themselves, so about ten thousand are requests, deliveries, timers and
/// faults.
const EVENTS: u64 = 14_000;

/// The goal: the shrunk story has at most this many times the events of the shortest story.
const MAX_RATIO: f64 = 3.0;

/// The goal: shrinking takes at most this long.
const MAX_TIME: Duration = Duration::from_secs(60);

/// The number of seeds that are tried to find such a run.
const SEEDS: u64 = 3_000;

fn main() -> ExitCode {
    println!(
        "{:<8} {:<22} {:>6} {:>8} {:>8} {:>6} {:>8} {:>6} {:>7} {:>6}",
        "protocol",
        "mutant",
        "seed",
        "events",
        "by plan",
        "story",
        "shortest",
        "ratio",
        "runs",
        "s"
    );
    let stories = concat!(env!("CARGO_MANIFEST_DIR"), "/stories/shortest");
    let mut is_goal_reached = true;
    let mut files: Vec<_> = std::fs::read_dir(stories)
        .expect("The shortest stories are in the repository.")
        .map(|file| file.expect("A folder can be read.").path())
        .collect();
    files.sort();
    let only: Vec<String> =
        std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    for file in files {
        let name = file.file_stem().expect("A file has a name.").to_string_lossy().to_string();
        if !only.is_empty() && !only.contains(&name) {
            continue;
        }
        let text = std::fs::read_to_string(&file).expect("A story can be read.");
        let header = story::header(&text).expect("A story names its subject.");
        is_goal_reached &= measure(&header, &text);
    }
    if is_goal_reached { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Returns options for long runs with many requests and faults, so that failures happen late.
fn options() -> Options {
    let scale =
        Scale { faults: 60 * SECONDS, settle: 10 * SECONDS, operations: 2_000, max_faults: 400 };
    Options { scale, ..Options::default() }
}

/// Shrinks one failing run and prints a line. Returns whether the goal was reached.
fn measure(header: &StoryHeader, shortest: &str) -> bool {
    let (mutants, parameters): (Vec<_>, Vec<_>) =
        header.variant.iter().cloned().partition(|(name, _)| name == "mutant");
    let (_, mutant) = mutants.into_iter().next().expect("The story has a mutant.");
    let settings = Settings { mutant: Some(mutant.clone()), parameters, ..Settings::default() };
    let runs = lab::find(&header.subject).and_then(Entry::runs).expect("The protocol has runs.");
    let lab = runs.subject(&settings).unwrap_or_else(|why| panic!("{why}"));
    let name = &header.subject;
    let (least, expected) = shortest_story(&lab, shortest);
    let options = options();
    let mut longest: Option<(u64, u64, Violation)> = None;
    for seed in 1..=SEEDS {
        let outcome = run(&lab, seed, &options);
        let is_longer = longest.as_ref().is_none_or(|(events, ..)| outcome.events > *events);
        if let Some(violation) =
            outcome.violation.filter(|found| is_longer && found.is_like(&expected))
        {
            longest = Some((outcome.events, seed, violation));
        }
        if longest.as_ref().is_some_and(|(events, ..)| *events >= EVENTS) {
            break;
        }
    }
    let Some((_, seed, violation)) = longest else {
        println!("{:<8} {mutant:<22} no such violation in {SEEDS} runs", name);
        return false;
    };
    let plan = draw(&lab, seed, &options);
    let begin = Instant::now();
    let failure = shrink(&lab, &plan, &violation, &options);
    let took = begin.elapsed();
    let story = failure.events.story.unwrap_or(failure.events.plan);
    let ratio = story as f64 / least as f64;
    println!(
        "{:<8} {mutant:<22} {seed:>6} {:>8} {:>8} {story:>6} {least:>8} {ratio:>6.2} {:>7} {:>6.1}",
        name,
        failure.events.drawn,
        failure.events.plan,
        failure.shrink_runs,
        took.as_secs_f64()
    );
    if std::env::var_os("SHOW").is_some() {
        println!("{}\n{}", failure.violation, failure.story.as_deref().unwrap_or("no story"));
    }
    ratio <= MAX_RATIO && took <= MAX_TIME
}

/// Returns the number of events of the shortest story, and its violation.
fn shortest_story(lab: &AnySubject, text: &str) -> (u64, Violation) {
    let header = story::header(text).expect("A story names its subject.");
    let resized = lab.resized(header.nodes).filter(|_| header.nodes != lab.nodes());
    let lab = resized.as_ref().unwrap_or(lab);
    assert!(!text.contains("settle"), "The events of a `settle` command cannot be counted.");
    let (stage, _) = story::perform(lab, text).unwrap_or_else(|error| panic!("{error}"));
    let checked = || match lab.workload().check_history(stage.interface()) {
        HistoryVerdict::Violated(what) => Some(Violation::Safety(what)),
        HistoryVerdict::Holds | HistoryVerdict::Undecided(_) => None,
    };
    let violation = stage.violation().cloned().or_else(checked);
    let violation = violation.unwrap_or_else(|| panic!("The story has no violation:\n{text}"));
    let commands = ["request", "deliver", "drop", "duplicate", "fire", "crash", "restart"];
    let is_event =
        |line: &&str| commands.iter().any(|command| line.split(' ').next() == Some(command));
    (text.lines().filter(is_event).count() as u64, violation)
}
