//! What a caller may conclude from the outcome of its call.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

use model::{NodeId, NodeSet};
use monitors::Monitor;
use serde::{Deserialize, Serialize};

/// A call of a procedure that returns its argument.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Call {
    /// The argument, which no other call has.
    pub number: u64,
    /// Whether the procedure runs until it is an orphan.
    pub is_endless: bool,
}

/// What becomes of the call with this number.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Outcome {
    /// The server begins to execute it.
    Executed(u64),
    /// The server ends it, because nobody waits for it.
    OrphanEnded(u64),
    /// The client has this result.
    Returned(u64, u64),
    /// The client reports that it was not executed.
    NotExecuted(u64),
    /// The client reports that it may have been executed.
    Unknown(u64),
}

/// The monitor of calls.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Executions {
    is_at_most_once: bool,
    executed: BTreeSet<u64>,
    denied: BTreeSet<u64>,
    pending: BTreeMap<u64, NodeId>,
}

impl Executions {
    pub(super) fn new(is_at_most_once: bool) -> Executions {
        Executions { is_at_most_once, ..Executions::default() }
    }
}

impl Monitor<Call, Outcome> for Executions {
    fn requested(&mut self, node: NodeId, call: &Call) {
        self.pending.insert(call.number, node);
    }

    fn indicated(&mut self, _: NodeId, outcome: &Outcome) -> Result<(), String> {
        let call = match *outcome {
            Outcome::OrphanEnded(_) => return Ok(()),
            Outcome::Executed(call) => {
                if !self.executed.insert(call) && self.is_at_most_once {
                    return Err(format!("The server executes #{call} twice."));
                }
                call
            }
            Outcome::Returned(call, result) if result != call || !self.executed.contains(&call) => {
                return Err(format!(
                    "#{call} returns a result that its procedure has not computed."
                ));
            }
            Outcome::Returned(call, _) | Outcome::Unknown(call) | Outcome::NotExecuted(call) => {
                self.pending.remove(&call);
                self.denied.extend((*outcome == Outcome::NotExecuted(call)).then_some(call));
                call
            }
        };
        if self.denied.contains(&call) && self.executed.contains(&call) {
            return Err(format!(
                "The server executes #{call}, but its client reports that it did not."
            ));
        }
        Ok(())
    }

    fn crashed(&mut self, node: NodeId) {
        self.pending.retain(|_, client| *client != node);
    }

    fn check_liveness(&self, correct: NodeSet) -> Result<(), String> {
        let stuck = self.pending.iter().find(|(_, client)| correct.contains(**client));
        stuck.map_or(Ok(()), |(call, client)| Err(format!("#{call} of {client} never ends.")))
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} #{}", if self.is_endless { "endless" } else { "call" }, self.number)
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Executed(call) => write!(f, "executes #{call}"),
            Outcome::OrphanEnded(call) => write!(f, "ends the orphan #{call}"),
            Outcome::Returned(call, result) => write!(f, "#{call} returns {result}"),
            Outcome::NotExecuted(call) => write!(f, "#{call} was not executed"),
            Outcome::Unknown(call) => write!(f, "#{call} is unknown"),
        }
    }
}
