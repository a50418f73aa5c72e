//! A read asks all collectors, and says what it could not learn. It never takes silence for "none".

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::filter::Filter;
use crate::question::{Answer, Question, Rank};
use crate::search::Page;
use crate::{Mutant, TraceId};

/// The answers to one question.
///
/// Invariant: each collector that was asked has one answer or one failure.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Answers {
    /// The name of each collector that has answered.
    pub names: Vec<String>,
    /// Their answers, in the same order.
    pub answers: Vec<Answer>,
    /// Why the others have not.
    pub failures: Vec<String>,
}

/// What the answers to [`Question::Spans`] say about a trace.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Presence<'a> {
    /// There are spans to show.
    Found,
    /// All collectors have answered, and none has a span.
    Absent,
    /// The read must be refused, for this reason.
    Unknown(&'a str),
}

/// One page of a search: the rounds of a [`Page`], and then the outlines of its traces.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Search {
    phase: Phase,
    /// The answers to the last question, with the failures and the damage of all earlier ones.
    latest: Option<Answers>,
    /// The limits that the choice of the traces has reached.
    warnings: Vec<String>,
    mutant: Option<Mutant>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Choosing(Box<Page>),
    Outlining { traces: Vec<TraceId>, next: Option<Rank> },
    Finished { next: Option<Rank> },
}

/// The result of a search.
#[derive(Debug)]
pub struct Results {
    /// The outlines of its traces, from each collector.
    pub answers: Vec<Answer>,
    /// The rank below which it continues, if it has not ended.
    pub next: Option<Rank>,
    /// The reasons why it may be incomplete.
    pub warnings: Vec<String>,
}

impl Answers {
    /// Records the answer of a collector, or why it has none.
    ///
    /// # Panics
    /// That collector has answered before.
    pub fn record(&mut self, name: String, answer: Result<Answer, String>) {
        assert!(!self.names.contains(&name), "A collector is asked once.");
        match answer {
            Ok(mut answer) => {
                answer.unpack_marks();
                self.names.push(name);
                self.answers.push(answer);
            }
            Err(why) => self.failures.push(format!("The spans of {name} are missing: {why}")),
        }
    }

    /// Returns the reasons why the answers may be incomplete. `cut` describes their limit.
    pub fn warnings(&self, cut: &str) -> Vec<String> {
        let mut warnings = self.failures.clone();
        for (name, Answer { damaged, .. }) in self.names.iter().zip(&self.answers) {
            if *damaged > 0 {
                warnings.push(format!("The disk of {name} has {damaged} damaged bytes of spans."));
            }
        }
        if self.answers.iter().any(|it| it.is_cut) {
            warnings.push(cut.into());
        }
        warnings
    }

    /// Returns whether the trace exists. A reader that `needs_all` takes no part of it.
    pub fn presence(&self, needs_all: bool, mutant: Option<Mutant>) -> Presence<'_> {
        let is_missing = self.answers.iter().all(|answer| answer.bytes.is_empty());
        match self.failures.first() {
            Some(why) if (is_missing || needs_all) && mutant != Some(Mutant::SilenceMeansNone) => {
                Presence::Unknown(why)
            }
            _ if is_missing => Presence::Absent,
            _ => Presence::Found,
        }
    }

    /// Adds the failures and the damage that an earlier question of the same read has met.
    pub(crate) fn keep_warnings_of(&mut self, earlier: &Answers) {
        self.failures.extend_from_slice(&earlier.failures);
        for (name, own) in self.names.iter().zip(&mut self.answers) {
            let other = earlier.names.iter().position(|it| it == name);
            let other = other.expect("Only collectors that have answered are asked again.");
            own.damaged = own.damaged.max(earlier.answers[other].damaged);
        }
    }
}

impl Search {
    /// Begins a page of at most `limit` traces below a rank.
    pub fn new(filter: Filter, below: Rank, limit: usize, mutant: Option<Mutant>) -> Search {
        let phase = Phase::Choosing(Page::new(filter, below, limit).with_mutant(mutant).into());
        Search { phase, latest: None, warnings: Vec::new(), mutant }
    }

    /// Returns the next question, unless the search is finished.
    pub fn question(&self) -> Option<Question> {
        match &self.phase {
            Phase::Choosing(page) => page.question(),
            Phase::Outlining { traces, .. } => Some(Question::Outlines(traces.clone())),
            Phase::Finished { .. } => None,
        }
    }

    /// Returns whether a collector gets that question. A silent one would delay each further one.
    pub fn asks(&self, name: &str) -> bool {
        self.latest.as_ref().is_none_or(|latest| latest.names.iter().any(|it| it == name))
    }

    /// Takes the answers to that question.
    ///
    /// # Panics
    /// There is no question, or a collector has answered that was not asked.
    pub fn receive(&mut self, mut all: Answers) {
        if let Some(earlier) = &self.latest
            && self.mutant != Some(Mutant::ForgetsSilence)
        {
            all.keep_warnings_of(earlier);
        }
        match &mut self.phase {
            Phase::Choosing(page) => {
                page.receive(&all.answers);
                if page.question().is_none() {
                    self.warnings = page.warnings();
                    let (traces, next) = page.clone().finish();
                    self.phase = Phase::Outlining { traces, next };
                }
            }
            Phase::Outlining { next, .. } => self.phase = Phase::Finished { next: *next },
            Phase::Finished { .. } => panic!("Answers follow a question."),
        }
        self.latest = Some(all);
    }

    /// Returns the result.
    ///
    /// # Panics
    /// It has a further question.
    pub fn finish(self) -> Results {
        let (Phase::Finished { next }, Some(all)) = (self.phase, self.latest) else {
            panic!("A search ends with its outlines.");
        };
        let mut warnings = all.warnings("Some traces have more spans than are counted here.");
        warnings.extend(self.warnings);
        Results { answers: all.answers, next, warnings }
    }
}
