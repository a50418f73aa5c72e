//! Reads every record through every node.
//!
//! An eventually consistent system may take `--step-timeout` to converge.
//!
//! Nodes are compared by their answers to clients, not by their files.

use std::thread;
use std::time::{Duration, Instant};

use super::ledger::{Fault, Ledger};
use super::records::{Connector, RecordError, Session, block_on};
use super::runbook::Machine;

/// The pause before a read is retried.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The connections to each node. Concurrent reads share their round trips to a quorum.
const CONNECTIONS: usize = 6;

/// A comparison of the nodes with a ledger.
pub struct Audit {
    pub nodes: Vec<Machine>,
    pub connector: Connector,
    /// Whether the system promises only that a write reaches every node eventually.
    pub may_lag: bool,
    /// The time for which a read may fail, and for which the nodes may take to converge.
    pub timeout: Duration,
}

impl Audit {
    /// Fails with the worst fault, or if a node serves no reads.
    pub fn run(&self, ledger: &Ledger) -> Result<(), String> {
        let mut numbers = ledger.numbers();
        let mut first_fault = None;
        loop {
            let findings = ledger.judge(&numbers, &self.read_everywhere(&numbers)?);
            let Some((fault, description)) = findings.worst() else { return Ok(()) };
            let may_heal = match fault {
                Fault::Lost | Fault::Missing => self.may_lag,
                Fault::Foreign => false,
                // A write without a response can take effect between the reads of two nodes.
                Fault::Disputed => true,
            };
            if !may_heal || first_fault.get_or_insert_with(Instant::now).elapsed() > self.timeout {
                return Err(description);
            }
            numbers = findings.numbers();
            thread::park_timeout(RETRY_DELAY);
        }
    }

    fn read_everywhere(&self, numbers: &[u64]) -> Result<Vec<(&str, Vec<bool>)>, String> {
        let parts = numbers.chunks(numbers.len().div_ceil(CONNECTIONS));
        thread::scope(|scope| {
            let start = |node| {
                let start_part = |part| scope.spawn(move || block_on(self.read(node, part)));
                Vec::from_iter(parts.clone().map(start_part))
            };
            let readers = Vec::from_iter(self.nodes.iter().map(start));
            let mut answers = Vec::new();
            for (node, readers) in self.nodes.iter().zip(readers) {
                let parts =
                    readers.into_iter().map(|it| it.join().expect("A read does not panic."));
                answers.push((&*node.name, parts.collect::<Result<Vec<_>, _>>()?.concat()));
            }
            Ok(answers)
        })
    }

    async fn read(&self, node: &Machine, numbers: &[u64]) -> Result<Vec<bool>, String> {
        let mut session = Session::new(self.connector, node.clients());
        let mut answers = Vec::new();
        let mut last_answer = Instant::now();
        while let Some(&number) = numbers.get(answers.len()) {
            match session.has(number).await {
                Ok(exists) => {
                    answers.push(exists);
                    last_answer = Instant::now();
                }
                Err(RecordError::Refused(_) | RecordError::Unanswered(_))
                    if last_answer.elapsed() < self.timeout =>
                {
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                Err(why) => {
                    return Err(format!("{} cannot read record {number}: {why}", node.name));
                }
            }
        }
        Ok(answers)
    }
}
