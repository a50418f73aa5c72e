//! Judges many mutants: for a short time each, then the survivors for longer.

use std::collections::{BTreeMap, VecDeque};
use std::io::{IsTerminal, Write, stderr};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::judge::{Answer, Catch, Job, Tool};
use crate::mutants::{Mutant, Name};
use crate::results::{Result, Results};

/// The time of each command in the first round, which catches most mutants.
const FIRST_TIME: Duration = Duration::from_millis(100);

/// The longest time of each command for the sound protocol.
const SOUND_TIME: Duration = Duration::from_secs(10);

/// The state that all jobs share.
pub struct Campaign<'a> {
    /// The program with all mutants.
    pub program: &'a Path,
    /// The protocol whose commands judge.
    pub protocol: &'a str,
    /// Whether the protocol can be explored by `check`.
    pub has_check: bool,
    /// The processor time for each mutant.
    pub time: Duration,
    /// The number of mutants that are judged at the same time.
    pub jobs: usize,
    /// Set by Ctrl-C.
    pub stop: &'a AtomicBool,
}

/// One pass over all mutants: each command may use this much time in total.
#[derive(Clone, Copy)]
struct Round {
    sim: Duration,
    check: Duration,
}

type Outcome<T> = std::result::Result<T, String>;

impl Campaign<'_> {
    /// Judges the sound protocol. A violation is a bug of the project.
    ///
    /// # Errors
    /// The sound protocol violates a property, or a command cannot run.
    pub fn check_sound(&self) -> Outcome<()> {
        let tools = [(true, Tool::Sim), (self.has_check, Tool::Check)];
        for (_, tool) in tools.into_iter().filter(|(exists, _)| *exists) {
            match self.job(0, tool, self.time.min(SOUND_TIME), 1).run(self.stop)? {
                Answer::Caught(catch) => {
                    let why = "the protocol itself violates a property";
                    return Err(format!("{why}: {}: {}", catch.property, catch.text));
                }
                Answer::Failed(why) => return Err(format!("{tool:?} on the sound protocol {why}")),
                Answer::Nothing { .. } | Answer::Interrupted => {}
            }
        }
        Ok(())
    }

    fn job(&self, mutant: u32, tool: Tool, time: Duration, seed: u64) -> Job<'_> {
        Job { program: self.program, protocol: self.protocol, mutant, tool, time, seed }
    }

    /// Returns rounds of growing length. The last one uses the whole time. `check` gets a quarter
    /// of it, because `sim` catches far more mutants in the same time.
    fn rounds(&self) -> [Round; 3] {
        let check = if self.has_check { self.time / 4 } else { Duration::ZERO };
        let sim = self.time - check;
        [FIRST_TIME, self.time / 10, self.time]
            .map(|limit| Round { sim: sim.min(limit), check: check.min(limit) })
    }

    /// Judges the mutants until each is caught or has had its time, and saves every result.
    ///
    /// # Errors
    /// A command cannot run, or the results cannot be written.
    pub fn run(
        &self,
        mutants: &[&Mutant],
        is_equivalent: &(dyn Fn(&Mutant) -> bool + Sync),
        results: &mut Results,
    ) -> Outcome<BTreeMap<Name, Result>> {
        let known = results.by_name();
        let state = Mutex::new((known, results, Ok(())));
        for (index, round) in self.rounds().into_iter().enumerate() {
            let is_open = |mutant: &&&Mutant| {
                let state = state.lock().expect("No job panics.");
                let is_open = state.0.get(&mutant.name).is_none_or(|r| self.needs(r, round));
                // A mutant that is listed as equivalent is only tried for a moment.
                is_open && (index == 0 || !is_equivalent(mutant))
            };
            let open: VecDeque<&Mutant> = mutants.iter().filter(is_open).copied().collect();
            let progress = Progress::new(index + 1, open.len());
            let queue = Mutex::new(open);
            thread::scope(|scope| {
                for _ in 0..self.jobs {
                    scope.spawn(|| {
                        let next = || queue.lock().expect("No job panics.").pop_front();
                        while let Some(mutant) = next() {
                            let known = {
                                let state = state.lock().expect("No job panics.");
                                state.0.get(&mutant.name).cloned().unwrap_or_default()
                            };
                            let judged = self.judge(mutant.number, known, round);
                            let mut state = state.lock().expect("No job panics.");
                            let (all, results, error) = &mut *state;
                            match judged {
                                Ok(Some(result)) => {
                                    progress.add(result.catch.is_some());
                                    all.insert(mutant.name.clone(), result);
                                    if error.is_ok() {
                                        *error = results.save(all);
                                    }
                                }
                                Ok(None) => return,
                                Err(why) => *error = Err(why),
                            }
                            if error.is_err() {
                                return;
                            }
                        }
                    });
                }
            });
            progress.clear();
            if self.stop.load(Ordering::Relaxed) || state.lock().expect("No job panics.").2.is_err()
            {
                break;
            }
        }
        let (all, _, error) = state.into_inner().expect("No job panics.");
        error.map(|()| all)
    }

    /// Returns whether a command may still use time for a mutant in this round.
    fn needs(&self, result: &Result, round: Round) -> bool {
        result.catch.is_none() && (self.needs_sim(result, round) || self.needs_check(result, round))
    }

    fn needs_sim(&self, result: &Result, round: Round) -> bool {
        result.sim < round.sim && !result.failure.as_ref().is_some_and(|why| why.starts_with("sim"))
    }

    fn needs_check(&self, result: &Result, round: Round) -> bool {
        let has_failed = result.failure.as_ref().is_some_and(|why| why.starts_with("check"));
        result.check < round.check && !result.is_explored && !has_failed
    }

    /// Runs both commands for one round. Returns `None` if they were interrupted.
    fn judge(&self, mutant: u32, mut known: Result, round: Round) -> Outcome<Option<Result>> {
        if self.needs_sim(&known, round) {
            // Further runs, not the same again.
            let job = self.job(mutant, Tool::Sim, round.sim - known.sim, known.runs + 1);
            match job.run(self.stop)? {
                Answer::Caught(catch) => known.catch = Some(catch),
                Answer::Nothing { runs, .. } => known.runs += runs,
                Answer::Failed(text) if !self.has_check => {
                    let property = String::from("the only command does not end");
                    known.catch = Some(Catch { tool: Tool::Sim, after: 0, property, text });
                }
                Answer::Failed(why) => known.failure = Some(format!("sim {why}")),
                Answer::Interrupted => return Ok(None),
            }
            known.sim = round.sim;
        }
        if known.catch.is_none() && self.needs_check(&known, round) {
            match self.job(mutant, Tool::Check, round.check, 1).run(self.stop)? {
                Answer::Caught(catch) => known.catch = Some(catch),
                Answer::Nothing { complete, .. } => known.is_explored = complete,
                // Neither command can report a handler that never returns, but nobody misses it.
                Answer::Failed(text) if known.failure.is_some() => {
                    let property = String::from("neither command ends");
                    known.catch = Some(Catch { tool: Tool::Check, after: 0, property, text });
                }
                Answer::Failed(why) => known.failure = Some(format!("check {why}")),
                Answer::Interrupted => return Ok(None),
            }
            known.check = round.check;
        }
        Ok(Some(known))
    }
}

/// A progress line on a terminal, with an estimate of the remaining time.
struct Progress {
    round: usize,
    total: usize,
    begin: Instant,
    /// The numbers of judged and of caught mutants.
    counts: Mutex<(usize, usize)>,
}

impl Progress {
    fn new(round: usize, total: usize) -> Progress {
        Progress { round, total, begin: Instant::now(), counts: Mutex::new((0, 0)) }
    }

    fn add(&self, is_caught: bool) {
        let mut counts = self.counts.lock().expect("No job panics.");
        counts.0 += 1;
        counts.1 += usize::from(is_caught);
        if !stderr().is_terminal() {
            return;
        }
        let (judged, caught) = *counts;
        let left = self.begin.elapsed() * (self.total - judged) as u32 / judged as u32;
        let _ = write!(
            stderr(),
            "\r\x1b[Kround {} of 3: {judged} of {} mutants, {caught} caught, {} left (Ctrl-C \
             stops and reports)",
            self.round,
            self.total,
            minutes(left)
        );
    }

    fn clear(&self) {
        if stderr().is_terminal() {
            let _ = write!(stderr(), "\r\x1b[K");
        }
    }
}

/// Returns a duration as minutes and seconds.
fn minutes(time: Duration) -> String {
    let seconds = time.as_secs();
    format!("{}:{:02}", seconds / 60, seconds % 60)
}
