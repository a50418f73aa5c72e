//! The operations of a service: the names and the kinds of its joined spans.
//!
//! One question is enough unless a part has a name or a kind. The reader then asks for the
//! operations outside the traces of such parts, and joins those traces itself.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::fan_out::Answers;
use crate::id::TraceId;
use crate::limits::{MAX_OPERATION_BYTES, MAX_OPERATIONS, MAX_RESULTS};
use crate::otlp::{self, Span};
use crate::question::{Answer, Operation, Question};
use crate::trace::Trace;

/// The warning for a list that has reached a limit.
const CUT: &str = "Only the operations of the newest spans are listed.";

/// A list of operations that is being filled.
#[derive(Debug)]
pub struct Listing {
    service: String,
    phase: Phase,
    /// The operations that the collectors have listed.
    listed: BTreeSet<Operation>,
    /// The operations in the traces that have been joined.
    joined: BTreeSet<Operation>,
    /// The traces that wait for that.
    unjoined: Vec<TraceId>,
    /// The answers to the last question, with the failures and the damage of all earlier ones.
    latest: Option<Answers>,
    is_cut: bool,
}

#[derive(Debug)]
enum Phase {
    AllTraces,
    OtherTraces,
    Joining,
}

impl Listing {
    /// Begins the list of a service.
    pub fn new(service: &str) -> Listing {
        Listing {
            service: service.into(),
            phase: Phase::AllTraces,
            listed: BTreeSet::new(),
            joined: BTreeSet::new(),
            unjoined: Vec::new(),
            latest: None,
            is_cut: false,
        }
    }

    /// Returns the next question, unless the list is finished.
    pub fn question(&self) -> Option<Question> {
        let service = self.service.clone();
        match self.phase {
            Phase::AllTraces => Some(Question::Operations(service)),
            _ if self.unjoined.is_empty() => None,
            Phase::OtherTraces => Some(Question::OperationsOutside(service, self.unjoined.clone())),
            Phase::Joining => Some(Question::Traces(self.next_traces().to_vec())),
        }
    }

    /// Returns whether a collector gets that question. A silent one would delay each further one.
    pub fn asks(&self, name: &str) -> bool {
        self.latest.as_ref().is_none_or(|latest| latest.names.iter().any(|it| it == name))
    }

    /// Takes the answers to that question.
    ///
    /// # Panics
    /// A collector has answered that was not asked.
    pub fn receive(&mut self, mut all: Answers) {
        if let Some(earlier) = &self.latest {
            all.keep_warnings_of(earlier);
        }
        self.is_cut |= all.answers.iter().any(|answer| answer.is_cut);
        match self.phase {
            Phase::AllTraces => {
                self.listed = all.answers.iter().flat_map(Answer::operations).collect();
                let parts = all.answers.iter().flat_map(|answer| &answer.matches);
                self.unjoined.extend(BTreeSet::from_iter(parts.map(|part| part.trace)));
                self.phase = Phase::OtherTraces;
            }
            Phase::OtherTraces => {
                self.listed = all.answers.iter().flat_map(Answer::operations).collect();
                self.phase = Phase::Joining;
            }
            Phase::Joining => self.join(&all.answers),
        }
        self.latest = Some(all);
    }

    /// Returns the operations, and the reasons why they may be incomplete.
    pub fn finish(mut self) -> (BTreeSet<Operation>, Vec<String>) {
        let mut warnings = self.latest.unwrap_or_default().warnings(CUT);
        if self.is_cut && !warnings.iter().any(|warning| warning == CUT) {
            warnings.push(CUT.into());
        }
        self.listed.append(&mut self.joined);
        (self.listed, warnings)
    }

    fn next_traces(&self) -> &[TraceId] {
        &self.unjoined[..self.unjoined.len().min(MAX_RESULTS)]
    }

    fn join(&mut self, answers: &[Answer]) {
        let exports = otlp::split(self.next_traces(), answers.iter().map(|it| &it.bytes[..]));
        self.unjoined.drain(..exports.len());
        for (_, export) in exports {
            let Trace { nodes, resources } = Trace::assemble(&[&export], false, None);
            let is_own = |resource: usize| {
                String::from_utf8_lossy(resources[resource].service) == self.service
            };
            let spans = nodes.iter().filter(|node| is_own(node.resource)).map(|node| node.span);
            self.is_cut |= !add_all(spans, &mut self.joined);
        }
    }
}

/// Adds the operations of spans to a set, and returns whether all are within the limits. A part
/// without a name has no operation.
pub(crate) fn add_all<'a>(
    spans: impl Iterator<Item = Span<'a>>,
    found: &mut BTreeSet<Operation>,
) -> bool {
    let spans = spans.filter(|span| !span.marks.is_part || !span.name.is_empty());
    let mut is_complete = true;
    for (name, kind) in BTreeSet::from_iter(spans.map(|span| (span.name, span.kind))) {
        let operation = (String::from_utf8_lossy(name).into(), kind);
        if found.len() < MAX_OPERATIONS && name.len() <= MAX_OPERATION_BYTES {
            found.insert(operation);
        } else if !found.contains(&operation) {
            is_complete = false;
        }
    }
    is_complete
}
