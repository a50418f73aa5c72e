//! What the execution of a write has done.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

/// The outcome of a write. Its fields are columns of both databases.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// One of `applied`, `merged`, `conflict` and `failed`.
    pub outcome: String,
    /// The alternative of the merge procedure that has run, counted from 1.
    pub alternative: Option<u32>,
    /// The reason for a failure.
    pub error: Option<String>,
}

impl Outcome {
    /// Returns the outcome of a write whose first passing check is this one, counted from 0.
    pub fn of(passed: Option<usize>) -> Outcome {
        let (outcome, alternative) = match passed {
            Some(0) => ("applied", None),
            Some(index) => ("merged", Some(index as u32)),
            None => ("conflict", None),
        };
        Outcome { outcome: outcome.into(), alternative, error: None }
    }

    /// Returns whether no alternative has taken effect.
    pub fn is_failure(&self) -> bool {
        self.error.is_some() || self.outcome == "conflict"
    }

    pub fn failed(why: &str) -> Outcome {
        Outcome { outcome: "failed".into(), alternative: None, error: Some(format!("{why:.300}")) }
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.alternative, &self.error) {
            (Some(number), _) => write!(f, "merged by alternative {number}"),
            (_, Some(why)) => write!(f, "failed, and changed nothing: {why}"),
            _ if self.outcome == "conflict" => f.write_str("conflict: no check has passed"),
            _ => f.write_str(&self.outcome),
        }
    }
}
