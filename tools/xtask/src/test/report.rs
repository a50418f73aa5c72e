//! Prints the results of test programs as they end.

use std::time::Instant;

use anyhow::{Result, ensure};
use regex_lite::Regex;

use super::program::Outcome;
use crate::workspace::{target, write};

/// The results so far.
pub struct Report {
    began: Instant,
    expected: usize,
    outcomes: Vec<Outcome>,
}

impl Report {
    pub fn new(expected: usize) -> Report {
        Report { began: Instant::now(), expected, outcomes: Vec::new() }
    }

    /// Prints one line, and the output of a program that has failed.
    pub fn add(&mut self, outcome: Outcome) {
        println!(
            "[{:3}/{}] {:44}{:4} tests {:6.1} s {:6.1} s of CPU  {}",
            self.outcomes.len() + 1,
            self.expected,
            outcome.name,
            count(&outcome, "passed") + count(&outcome, "failed"),
            outcome.time.as_secs_f64(),
            outcome.cpu_seconds,
            if outcome.is_ok { "ok" } else { "FAILED" },
        );
        if !outcome.is_ok {
            for line in outcome.output.lines().filter(|line| !line.contains(" ... ok")) {
                println!("{line}");
            }
        }
        self.outcomes.push(outcome);
    }

    /// Writes the seconds, the program and the name of each test, slowest first.
    pub fn write_times(&self) -> Result<()> {
        let timed = Regex::new(r"(?m)^test (.+) \.\.\. \w+ <([\d.]+)s>$")?;
        let mut rows = Vec::new();
        for outcome in &self.outcomes {
            for test in timed.captures_iter(&outcome.output) {
                rows.push(format!("{:>9}\t{}\t{}\n", &test[2], outcome.name, &test[1]));
            }
        }
        rows.sort();
        rows.reverse();
        let file = target()?.join("test-times.tsv");
        println!("The time of each test is in {}.", file.display());
        write(file, &rows.concat())
    }

    /// Prints the totals. Fails if a program has failed.
    pub fn finish(self) -> Result<()> {
        assert_eq!(self.outcomes.len(), self.expected, "Every program has run.");
        let total = |word| self.outcomes.iter().map(|it| count(it, word)).sum::<usize>();
        let cpu: f64 = self.outcomes.iter().map(|outcome| outcome.cpu_seconds).sum();
        println!("The tests took {} s, and {cpu:.0} s of CPU.", self.began.elapsed().as_secs());
        println!("{} passed, {} failed", total("passed"), total("failed"));
        let failed = self.outcomes.iter().filter(|outcome| !outcome.is_ok);
        let failed: Vec<&str> = failed.map(|outcome| outcome.name.as_str()).collect();
        ensure!(failed.is_empty(), "these test programs failed: {}", failed.join(", "));
        Ok(())
    }
}

/// Adds the numbers before a word in lines such as `test result: ok. 7 passed; 0 failed; …`.
fn count(outcome: &Outcome, word: &str) -> usize {
    let summaries = outcome.output.lines().filter(|line| line.starts_with("test result: "));
    let parts = summaries.flat_map(|line| line.split(['.', ';']));
    parts.filter_map(|part| part.strip_suffix(word)?.trim().parse::<usize>().ok()).sum()
}
