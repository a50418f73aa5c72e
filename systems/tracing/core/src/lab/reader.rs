//! The I/O of a simulated read. The served [`Answers`] and [`Search`] decide what it returns.

use std::collections::{BTreeMap, BTreeSet};

use model::{NodeId, Out};

use super::interface::{Caveats, Indication, Message, Row};
use super::node::Node;
use crate::fan_out::{Answers, Presence, Search};
use crate::filter::Filter;
use crate::overview::summarize;
use crate::question::{Answer, Question, Rank};
use crate::trace::{self, Trace};
use crate::{Mutant, TraceId};

/// A read that waits for collectors.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Read {
    number: u64,
    goal: Goal,
    collectors: u16,
    mutant: Option<Mutant>,
    /// The number of its present question. A real answer comes over that question's connection.
    round: u8,
    awaited: BTreeSet<NodeId>,
    answers: Answers,
    /// The bytes before which each collector may have deleted.
    horizons: BTreeMap<NodeId, u64>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Goal {
    Trace(u64),
    Search(Box<Search>),
}

impl Goal {
    /// Returns the first page of all traces.
    pub fn search(limit: usize, mutant: Option<Mutant>) -> Goal {
        Goal::Search(Search::new(Filter::ANY, Rank::TOP, limit, mutant).into())
    }
}

impl Read {
    pub fn begin(
        number: u64,
        goal: Goal,
        collectors: u16,
        mutant: Option<Mutant>,
        out: &mut Out<Node>,
    ) -> Read {
        let (awaited, answers, horizons) = Default::default();
        let mut read =
            Read { number, goal, collectors, mutant, round: 0, awaited, answers, horizons };
        read.ask(out);
        read
    }

    pub fn is_finished(&self) -> bool {
        self.awaited.is_empty()
    }

    pub fn receive(
        &mut self,
        from: NodeId,
        round: u8,
        answer: Answer,
        horizon: u64,
        out: &mut Out<Node>,
    ) {
        if round == self.round && self.awaited.remove(&from) {
            // A crash can undo a deletion of the lab that an earlier answer has seen.
            let known = self.horizons.entry(from).or_default();
            *known = horizon.max(*known);
            self.answers.record(from.to_string(), Ok(answer));
            self.proceed(out);
        }
    }

    /// Gives up on the collectors that have not answered.
    pub fn time_out(&mut self, out: &mut Out<Node>) {
        for silent in std::mem::take(&mut self.awaited) {
            self.answers.record(silent.to_string(), Err("it does not respond in time".into()));
        }
        self.proceed(out);
    }

    /// Sends the next question. Returns false if there is none.
    fn ask(&mut self, out: &mut Out<Node>) -> bool {
        let mut all = Vec::from_iter(NodeId::first(self.collectors.into()));
        let question = match &self.goal {
            Goal::Trace(trace) => Question::Spans(TraceId((*trace).into())),
            Goal::Search(search) => {
                let Some(question) = search.question() else { return false };
                all.retain(|it| search.asks(&it.to_string()));
                question
            }
        };
        self.round += 1;
        for to in all {
            self.awaited.insert(to);
            out.send(to, Message::Ask(self.number, self.round, question.clone()));
        }
        true
    }

    fn proceed(&mut self, out: &mut Out<Node>) {
        while self.awaited.is_empty() {
            let answers = std::mem::take(&mut self.answers);
            let Goal::Search(search) = &mut self.goal else {
                return out.indicate(self.show(&answers));
            };
            search.receive(answers);
            let search = search.clone();
            if !self.ask(out) {
                return out.indicate(self.list(*search));
            }
        }
    }

    fn show(&self, all: &Answers) -> Indication {
        if let Presence::Unknown(_) = all.presence(false, self.mutant) {
            return Indication::Unknown(self.number);
        }
        let exports = Vec::from_iter(all.answers.iter().map(|answer| &answer.bytes[..]));
        let Trace { nodes, .. } = Trace::assemble(&exports, true, self.mutant);
        let service = |node: &trace::Node| NodeId(node.span.id.0 as u16);
        let rows = nodes.iter().map(|node| Row {
            service: service(node),
            parent: node.parent.map(|parent| service(&nodes[parent])),
            times: (node.start(), node.end()),
        });
        Indication::Shown(self.number, rows.collect(), self.caveats(&all.warnings("")))
    }

    fn list(&self, search: Search) -> Indication {
        let results = search.finish();
        let found = summarize(results.answers.into_iter().flat_map(|it| it.outlines).collect());
        let traces = found.iter().map(|it| it.root.trace.0 as u64).collect();
        let is_last = results.next.is_none();
        Indication::Listed(self.number, traces, is_last, self.caveats(&results.warnings))
    }

    /// Returns what a user learns from the text of warnings.
    fn caveats(&self, warnings: &[String]) -> Caveats {
        let named = |subject: &str| {
            let is_named = |node: &NodeId| {
                warnings.iter().any(|it| it.starts_with(&format!("The {subject} of {node} ")))
            };
            NodeId::first(self.collectors.into()).filter(is_named).collect()
        };
        Caveats { silent: named("spans"), damaged: named("disk"), horizons: self.horizons.clone() }
    }
}
