//! Mutual exclusion. Of two sections that overlap with locks that exclude each other, one has lost
//! its lease and learns so. Even then no increment of a counter is lost.

use std::collections::{BTreeMap, BTreeSet};

use model::{NodeId, NodeSet};
use monitors::Monitor;

use super::interface::{Indication, Request, Style};

/// Checks the sections of all clients.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Exclusion {
    sections: BTreeMap<NodeId, Section>,
    /// The greatest acknowledged value of the counter in each cell.
    counters: BTreeMap<u64, u64>,
    /// The acknowledged values, with their cells.
    written: BTreeSet<(u64, u64)>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Section {
    request: Request,
    is_inside: bool,
    /// The least value that it may read.
    floor: u64,
    /// The sections that were inside together with it, although their locks exclude its lock.
    rivals: BTreeSet<(NodeId, u64)>,
    /// One of them that has had its lock throughout.
    winner: Option<u64>,
}

impl Exclusion {
    fn enter(&mut self, node: NodeId, request: Request) -> Result<(), String> {
        let mut rivals = BTreeSet::new();
        for (client, other) in &mut self.sections {
            if other.is_inside && other.request.lock.excludes(request.lock) {
                if [other.request.style, request.style] == [Style::Monitored; 2] {
                    return Err(both(request.id, other.request.id));
                }
                other.rivals.insert((node, request.id));
                rivals.insert((*client, other.request.id));
            }
        }
        let floor = self.counters.get(&request.lock.span.first).copied().unwrap_or(0);
        self.sections
            .insert(node, Section { request, is_inside: true, floor, rivals, winner: None });
        Ok(())
    }

    fn keep(&mut self, node: NodeId, section: &Section) -> Result<(), String> {
        self.sections.remove(&node);
        for other in self.sections.values_mut() {
            if other.rivals.contains(&(node, section.request.id)) {
                other.winner = Some(section.request.id);
            }
        }
        section.winner.map_or(Ok(()), |winner| Err(both(section.request.id, winner)))
    }
}

impl Monitor<Request, Indication> for Exclusion {
    fn indicated(&mut self, node: NodeId, indication: &Indication) -> Result<(), String> {
        if let Indication::Begun(request) = *indication {
            let (rivals, winner) = Default::default();
            let section = Section { request, is_inside: false, floor: 0, rivals, winner };
            self.sections.insert(node, section);
        }
        if let Indication::Failed(why) = indication {
            return Err(format!("A call of {node} has failed: {why}."));
        }
        let Some(section) = self.sections.get(&node).cloned() else { return Ok(()) };
        let id = section.request.id;
        let cell = section.request.lock.span.first;
        let floor = section.floor;
        match *indication {
            Indication::Entered => return self.enter(node, section.request),
            Indication::Read(value) if value < floor => {
                return Err(format!(
                    "#{id} has read {value}, but the counter has reached {floor}."
                ));
            }
            Indication::Wrote(value) => {
                if !self.written.insert((cell, value)) {
                    return Err(format!("#{id} is the second to raise a counter to {value}."));
                }
                let counter = self.counters.entry(cell).or_default();
                *counter = value.max(*counter);
            }
            Indication::Leaving => {
                self.sections.insert(node, Section { is_inside: false, ..section });
            }
            Indication::Kept => return self.keep(node, &section),
            Indication::Lost => self.crashed(node),
            Indication::Begun(_) | Indication::Read(_) | Indication::Failed(_) => {}
        }
        Ok(())
    }

    fn crashed(&mut self, node: NodeId) {
        self.sections.remove(&node);
    }

    fn check_liveness(&self, _: NodeSet) -> Result<(), String> {
        let is_old = |section: &&Section| section.request.id < simulator::Probes::FIRST;
        match self.sections.values().find(is_old) {
            Some(section) => Err(format!("`{}` never ends.", section.request)),
            None => Ok(()),
        }
    }
}

fn both(first: u64, second: u64) -> String {
    format!("#{first} and #{second} hold locks that exclude each other.")
}
