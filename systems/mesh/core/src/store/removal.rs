//! Removes all keys of a failed agent, unless it has returned.

use alloc::string::String;
use alloc::vec::Vec;

use super::{Answer, Operation, Transaction};

/// One removal. It tries each node of the store once.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Removal {
    agent: String,
    guard: u64,
    nodes: usize,
    node: usize,
}

impl Removal {
    /// Begins to remove an agent whose guard has this revision, from a store with this many nodes.
    pub fn new(agent: String, guard: u64, nodes: usize) -> Removal {
        Removal { agent, guard, nodes, node: 0 }
    }

    /// Returns the index of the node to ask, and the transaction.
    pub fn transaction(&self) -> (usize, Transaction) {
        let operations = Vec::from([Operation::RemoveAll]);
        (self.node, Transaction { agent: self.agent.clone(), guard: Some(self.guard), operations })
    }

    /// Takes the answer. Unless there is a further transaction, it returns whether the keys are
    /// gone, or why that is unknown.
    pub fn advance(&mut self, answer: Answer) -> Option<Result<bool, String>> {
        match answer {
            Answer::Committed(..) => Some(Ok(true)),
            Answer::Failed(why) => {
                self.node += 1;
                (self.node >= self.nodes).then_some(Err(why))
            }
            // The attempt at an earlier node may have taken effect, and then there is no guard.
            _ if self.node > 0 && self.guard != 0 => {
                self.guard = 0;
                None
            }
            _ => Some(Ok(false)),
        }
    }
}
