//! Compares every answer with the reference.

use std::collections::{BTreeMap, BTreeSet};

use model::{NodeId, NodeSet};
use monitors::Monitor;

use super::interface::{Action, Indication, Request, Ticket, time};
use super::reference::Accounts;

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
    /// The ticket of each request, and the Alices who may have fetched it. A login that overlaps
    /// a removal has several.
    tickets: BTreeMap<u64, (Ticket, BTreeSet<u64>)>,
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
        presented: Option<u64>,
        issued: Option<Ticket>,
    ) -> Result<(), String> {
        let (action, states) = self.open.remove(&id).ok_or("no second response")?;
        let candidates = match presented.and_then(|earlier| self.tickets.get(&earlier)) {
            Some((ticket, holders)) => holders.iter().map(|&it| Some((*ticket, it))).collect(),
            None => vec![None],
        };
        let mut holders = BTreeSet::new();
        let mut is_explained = false;
        let mut expected = None;
        for accounts in &states {
            for &candidate in &candidates {
                expected = accounts.answer(action, candidate, time(id));
                if expected == issued {
                    is_explained = true;
                    holders.extend(accounts.alice());
                }
            }
        }
        if !is_explained {
            return Err(expected.map_or("a refusal".into(), |ticket| ticket.to_string()));
        }
        if let Some(ticket) = issued {
            self.tickets.insert(id, (ticket, holders));
        }
        Ok(())
    }
}
