//! What a cluster owes its clients, and whether the answers of its nodes fit that. It has no I/O.
//!
//! Each write makes a new record, so none hides the loss of another.

use std::collections::BTreeMap;

/// The most records that a finding names.
const EXAMPLES: usize = 5;

/// What the nodes must say about a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Expectation {
    /// It was acknowledged.
    Present,
    /// It was never sent to this cluster.
    Absent,
    /// It may or may not exist, but alike at all nodes.
    Alike,
}

/// The expectation for each record, by its number.
#[derive(Clone)]
pub struct Ledger(Vec<Expectation>);

/// The way in which the answers about a record are wrong, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Fault {
    /// No node has an acknowledged record.
    Lost,
    /// A node has a record that was never sent to its cluster.
    Foreign,
    /// Some nodes lack an acknowledged record.
    Missing,
    /// Only some nodes have a record that was not acknowledged.
    Disputed,
}

/// The records with each fault.
#[derive(Default)]
pub struct Findings(BTreeMap<(Fault, Vec<String>), Vec<u64>>);

impl Ledger {
    /// Returns a ledger whose record 0 is never written. It exposes a client that finds everything.
    pub fn new() -> Ledger {
        Ledger(vec![Expectation::Absent])
    }

    /// Returns the number of a record that is about to be sent.
    pub fn begin(&mut self) -> u64 {
        self.0.push(Expectation::Alike);
        self.0.len() as u64 - 1
    }

    pub fn acknowledge(&mut self, number: u64) {
        let expectation = &mut self.0[number as usize];
        assert_eq!(*expectation, Expectation::Alike, "A record is written once.");
        *expectation = Expectation::Present;
    }

    pub fn numbers(&self) -> Vec<u64> {
        (0..self.0.len() as u64).collect()
    }

    pub fn count_acknowledged(&self) -> usize {
        self.0.iter().filter(|it| **it == Expectation::Present).count()
    }

    /// Demands only what an earlier ledger did, as of a backup that began then.
    pub fn go_back_to(&mut self, earlier: &Ledger) {
        self.0.fill(Expectation::Alike);
        self.0[..earlier.0.len()].copy_from_slice(&earlier.0);
    }

    /// Makes all records so far those of another cluster.
    pub fn disown(&mut self) {
        self.disown_from(0);
    }

    /// Makes the records from a number on those of another cluster.
    pub fn disown_from(&mut self, first: usize) {
        self.0[first..].fill(Expectation::Absent);
    }

    /// Judges the answers of named nodes. Each says for all `numbers` whether it has the record.
    pub fn judge(&self, numbers: &[u64], answers: &[(&str, Vec<bool>)]) -> Findings {
        assert!(!answers.is_empty(), "A check without nodes proves nothing.");
        let mut findings = Findings::default();
        for (index, &number) in numbers.iter().enumerate() {
            let nodes_that_say = |answer| {
                let nodes = answers.iter().filter(|(_, has)| has[index] == answer);
                Vec::from_iter(nodes.map(|(name, _)| name.to_string()))
            };
            let with = nodes_that_say(true);
            let without = nodes_that_say(false);
            let finding = match (self.0[number as usize], with.len(), without.len()) {
                (Expectation::Present, 0, _) => (Fault::Lost, without),
                (Expectation::Present, _, 1..) => (Fault::Missing, without),
                (Expectation::Absent, 1.., _) => (Fault::Foreign, with),
                (Expectation::Alike, 1.., 1..) => (Fault::Disputed, with),
                _ => continue,
            };
            findings.0.entry(finding).or_default().push(number);
        }
        findings
    }
}

impl Findings {
    /// Returns the worst fault with its description, if there is one.
    pub fn worst(&self) -> Option<(Fault, String)> {
        let ((fault, nodes), numbers) = self.0.first_key_value()?;
        let nodes = nodes.join(", ");
        let what = match fault {
            Fault::Lost => "acknowledged writes are lost".into(),
            Fault::Foreign => format!("records that this cluster never got are at {nodes}"),
            Fault::Missing => format!("the nodes disagree: acknowledged writes are not at {nodes}"),
            Fault::Disputed => format!("the nodes disagree: failed writes are only at {nodes}"),
        };
        let first = &numbers[..numbers.len().min(EXAMPLES)];
        Some((*fault, format!("{what} ({} in all, first {first:?})", numbers.len())))
    }

    pub fn numbers(&self) -> Vec<u64> {
        self.0.values().flatten().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Fault::{Disputed, Foreign, Lost, Missing};
    use super::*;

    /// Returns the faults of a record if no node, the first, the second and both have it.
    fn faults(ledger: &Ledger, number: u64) -> [Option<Fault>; 4] {
        [(false, false), (true, false), (false, true), (true, true)].map(|(a, b)| {
            let findings = ledger.judge(&[number], &[("a", vec![a]), ("b", vec![b])]);
            findings.worst().map(|(fault, _)| fault)
        })
    }

    #[test]
    fn every_answer_of_two_nodes_is_judged_through_the_life_of_a_record() {
        let absent = [None, Some(Foreign), Some(Foreign), Some(Foreign)];
        let alike = [None, Some(Disputed), Some(Disputed), None];
        let present = [Some(Lost), Some(Missing), Some(Missing), None];
        let mut ledger = Ledger::new();
        let [early, late] = [ledger.begin(), ledger.begin()];
        ledger.acknowledge(early);
        assert_eq!([0, early, late].map(|it| faults(&ledger, it)), [absent, present, alike]);

        let at_backup = ledger.clone();
        ledger.acknowledge(late);
        assert_eq!(faults(&ledger, late), present);
        ledger.go_back_to(&at_backup);
        assert_eq!([0, early, late].map(|it| faults(&ledger, it)), [absent, present, alike]);

        ledger.disown();
        assert_eq!(faults(&ledger, early), absent);
    }
}
