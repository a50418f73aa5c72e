//! Finds the statements that read a sequence which they also advance.
//!
//! Operators work on batches, so `currval` would return the value of a batch's last row. Such a
//! statement therefore computes one row at a time, as PostgreSQL does.
//!
//! An upsert of several rows refuses `currval` and `lastval` of a sequence that it advances in `ON
//! CONFLICT` and `RETURNING`.

use std::collections::BTreeSet;

use spanner_values::{Expr, Value};

/// The OIDs of the sequences in a statement's calls. `None` may be any sequence.
#[derive(Default)]
pub struct SequenceCalls {
    read: BTreeSet<Option<i64>>,
    advanced: BTreeSet<Option<i64>>,
    /// The number of calls that read.
    pub reads: usize,
    /// Whether it calls a function of advisory locks, which must not reach a row too many.
    pub takes_advisory_locks: bool,
}

impl SequenceCalls {
    /// Notes a call of any function.
    pub fn note(&mut self, name: &str, arguments: &[Expr]) {
        let sequence = match arguments.first() {
            Some(Expr::Constant(Value::Int(oid), _)) => Some(*oid),
            _ => None,
        };
        match name {
            "currval" | "lastval" => {
                self.read.insert(sequence);
                self.reads += 1;
            }
            "nextval" | "setval" => _ = self.advanced.insert(sequence),
            _ => self.takes_advisory_locks |= name.contains("advisory"),
        }
    }

    pub fn advances(&self) -> bool {
        !self.advanced.is_empty()
    }

    /// Returns whether a result may depend on the order of the calls.
    pub fn is_ordered(&self) -> bool {
        if self.read.contains(&None) || self.advanced.contains(&None) {
            return !self.read.is_empty() && !self.advanced.is_empty();
        }
        !self.read.is_disjoint(&self.advanced)
    }
}
