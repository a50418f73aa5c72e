//! Verifies a text for a person or a script that relies on the answer.

use crate::budget::Limits;
use crate::error::ReadError;
use crate::independent::Judged;
use crate::levels::{Constraint, refuting_cycle};
use crate::properties::{self, Property, PropertyOptions};
use crate::read::{Recording, Warnings};
use crate::report::{Answer, Report};
use crate::textbook;
use crate::transactions::{self, ExpectedIsolation, Verdict, Workload};
use crate::verify::{Expectation, judge_object, verify_textbook};

/// Verifies one recorded history, as `synod verify` does.
///
/// Unlike the functions named `verify`, it collects warnings. And if no operation succeeded, its
/// answer is unknown: such a history violates nothing, but says nothing about the system either.
#[derive(Debug)]
pub struct Verifier<'a> {
    text: &'a str,
    warnings: Warnings,
}

impl<'a> Verifier<'a> {
    /// Returns a verifier of a text in any known format.
    pub fn new(text: &'a str) -> Self {
        Verifier { text, warnings: Warnings::default() }
    }

    /// Returns whether the text has the notation of textbooks: `P1: W(x)1 R(y)0`.
    pub fn is_textbook(&self) -> bool {
        textbook::is_textbook(self.text)
    }

    /// Checks the history of an object, like [`crate::verify_each`].
    pub fn check_object(
        &self,
        expectation: Expectation<'_>,
        limits: &Limits,
    ) -> Result<Judged<Report>, ReadError> {
        if self.is_textbook() {
            return verify_textbook(self.text, expectation, limits).map(Judged::Whole);
        }
        let mut judged = judge_object(&self.recording(), expectation, limits)?;
        for report in if_all(&mut judged, |report| report.trivial_note.is_some()) {
            (report.verdict, report.witness, report.caution) = (Answer::Unknown, None, None);
        }
        Ok(judged)
    }

    /// Returns a cycle that refutes a level for an exercise: linearizability, or sequential, causal
    /// or PRAM consistency. The result is empty for other texts and levels, and if none is found.
    pub fn refuting_cycle(&self, expectation: Expectation<'_>) -> Vec<Constraint> {
        match textbook::operations(self.text, expectation.initial) {
            Ok((model, read)) => refuting_cycle(&model, &read.history, expectation.level),
            Err(_) => Vec::new(),
        }
    }

    /// Checks a history of transactions, like [`transactions::verify_each`].
    pub fn check_transactions(
        &self,
        workload: Workload,
        expected: &[ExpectedIsolation],
        limits: &Limits,
    ) -> Result<Judged<transactions::Report>, ReadError> {
        let recording = if self.is_textbook() {
            textbook::transactions(self.text, &self.warnings)?
        } else {
            self.recording()
        };
        let mut judged = transactions::judge_each(&recording, workload, expected, limits)?;
        for report in if_all(&mut judged, |report| report.trivial_note.is_some()) {
            report.verdict = Verdict::Unknown;
            report.levels.iter_mut().for_each(|level| level.verdict = Verdict::Unknown);
        }
        Ok(judged)
    }

    /// Checks a property, like [`properties::verify`].
    pub fn check_property(
        &self,
        property: Property,
        options: PropertyOptions,
    ) -> Result<Judged<properties::Report>, ReadError> {
        properties::judge_each(&self.recording(), property, options)
    }

    /// Returns the doubts that the checks so far have raised, such as times that go back.
    pub fn warnings(&self) -> Vec<String> {
        self.warnings.to_vec()
    }

    fn recording(&self) -> Recording<'_> {
        Recording::Text(self.text, &self.warnings)
    }
}

/// Returns all reports if all of them satisfy a condition, and otherwise none.
fn if_all<R>(judged: &mut Judged<R>, condition: impl Fn(&R) -> bool) -> Vec<&mut R> {
    let reports: Vec<&mut R> = match judged {
        Judged::Whole(report) => vec![report],
        Judged::ByKey(reports) => reports.iter_mut().map(|(_, report)| report).collect(),
    };
    if reports.iter().all(|report| condition(report)) { reports } else { Vec::new() }
}
