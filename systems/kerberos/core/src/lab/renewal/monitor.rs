//! Compares every answer with the reference.

use std::collections::{BTreeMap, BTreeSet};

use model::{NodeId, NodeSet};
use monitors::Monitor;

use super::interface::{Action, Indication, Presented, Request, Ticket, time};
use super::reference::{Accounts, Issued};

/// Checks that the reference gives each answer at some moment between the request and the answer.
/// Only tasks change the accounts, and each does so at once, so that is linearizability.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Answers {
    accounts: Accounts,
    backup: Option<Accounts>,
    /// Whether each open task must succeed.
    tasks: BTreeMap<u64, bool>,
    /// Each open request, with every state of the accounts since it began.
    open: BTreeMap<u64, (Action, Vec<Accounts>)>,
    /// The ticket of each request, in each way in which it may have been issued. A login that
    /// overlaps a removal has several.
    tickets: BTreeMap<u64, BTreeSet<Issued>>,
}

impl Monitor<Request, Indication> for Answers {
    fn requested(&mut self, _: NodeId, request: &Request) {
        match *request {
            Request::Administer(id, task) => {
                self.tasks.insert(id, self.accounts.perform(id, task, &mut self.backup));
                for (_, states) in self.open.values_mut() {
                    states.push(self.accounts.clone());
                }
            }
            Request::Fetch(id, action) => {
                self.open.insert(id, (action, vec![self.accounts.clone()]));
            }
        }
    }

    fn indicated(&mut self, node: NodeId, indication: &Indication) -> Result<(), String> {
        match *indication {
            Indication::Administered { id, is_done } => {
                if self.tasks.remove(&id) != Some(is_done) {
                    return Err(format!("The administrator gets a wrong answer: {indication}."));
                }
            }
            Indication::Answered { id, presented, issued } => {
                if let Err(expected) = self.compare(id, presented, issued) {
                    return Err(format!("{node} answers {indication}, instead of {expected}."));
                }
            }
            Indication::Skipped { id } => _ = self.open.remove(&id),
        }
        Ok(())
    }

    fn check_liveness(&self, _: NodeSet) -> Result<(), String> {
        self.open.keys().next().map_or(Ok(()), |id| Err(format!("#{id} never gets a response.")))
    }
}

impl Answers {
    /// Notes an answer. If no state explains it, returns what the reference answers last.
    fn compare(
        &mut self,
        id: u64,
        presented: Presented,
        issued: Option<Ticket>,
    ) -> Result<(), String> {
        let (action, states) = self.open.remove(&id).ok_or("no second response")?;
        let mut answers = self.possible_answers(action, &states, presented, time(id));
        let last = answers.last().copied().flatten();
        answers.retain(|answer| answer.map(|it| it.ticket) == issued);
        if answers.is_empty() {
            return Err(last.map_or("a refusal".into(), |it| it.ticket.to_string()));
        }
        if issued.is_some() {
            self.tickets.insert(id, answers.into_iter().flatten().collect());
        }
        Ok(())
    }

    fn possible_answers(
        &self,
        action: Action,
        states: &[Accounts],
        presented: Presented,
        now: i64,
    ) -> Vec<Option<Issued>> {
        let ways = |id: Option<u64>| id.into_iter().flat_map(|id| &self.tickets[&id]);
        let mut answers = Vec::new();
        for (index, accounts) in states.iter().enumerate() {
            if presented.own.is_none() {
                answers.push(accounts.answer(action, None, now));
            }
            for &own in ways(presented.own) {
                if presented.evidence.is_none() {
                    answers.push(accounts.answer(action, Some(own), now));
                }
                for &evidence in ways(presented.evidence) {
                    let later = states[index..].iter();
                    answers.extend(later.map(|it| accounts.delegate(it, own, evidence, now)));
                }
            }
        }
        answers
    }
}
