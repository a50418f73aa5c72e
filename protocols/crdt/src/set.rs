//! Sets without names for additions: the grow-only set, or G-set, and the two-phase set, or 2P-set,
//! of SPBZ.
//!
//! A G-set only has additions. Its merge is the union, so nothing can be lost, and nothing removed.
//!
//! A 2P-set consists of two G-sets: the elements that were added, and those that were removed. An
//! element is in the set if it is in the first one and not in the second. So a removal wins over
//! every addition, even over a later one: an element that was removed never comes back. An
//! [OR-set](super::or_set) can do that, because it names each addition.

use alloc::collections::BTreeSet;
use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::DataType;
use super::or_set::{Elements, Operation};

/// Adds an element.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Add(pub u64);

/// A G-set.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct GrowOnlySet(BTreeSet<u64>);

/// A 2P-set.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct TwoPhaseSet {
    added: GrowOnlySet,
    removed: GrowOnlySet,
}

impl DataType for GrowOnlySet {
    type Operation = Add;
    type Content = Elements;

    fn change(&self, _: NodeId, Add(element): Add) -> GrowOnlySet {
        GrowOnlySet([element].into_iter().collect())
    }

    fn merge(&mut self, other: &GrowOnlySet) {
        self.0.extend(&other.0);
    }

    fn content(&self) -> Elements {
        Elements(self.0.clone())
    }
}

impl DataType for TwoPhaseSet {
    type Operation = Operation;
    type Content = Elements;

    fn change(&self, node: NodeId, operation: Operation) -> TwoPhaseSet {
        let mut change = TwoPhaseSet::default();
        match operation {
            Operation::Add(element) => change.added = self.added.change(node, Add(element)),
            // An element that is not in the set cannot be removed, or it could never be added.
            Operation::Remove(element) if self.added.0.contains(&element) => {
                change.removed = self.removed.change(node, Add(element));
            }
            Operation::Remove(_) => {}
        }
        change
    }

    fn merge(&mut self, other: &TwoPhaseSet) {
        self.added.merge(&other.added);
        self.removed.merge(&other.removed);
    }

    fn content(&self) -> Elements {
        Elements(self.added.0.difference(&self.removed.0).copied().collect())
    }

    fn has_effect(&self, operation: &Operation, result: &TwoPhaseSet) -> bool {
        let has = |element| result.content().0.contains(element);
        match operation {
            Operation::Add(element) => has(element) != self.removed.0.contains(element),
            Operation::Remove(element) => {
                !has(element) && (self.added.0.contains(element) || result == self)
            }
        }
    }
}

impl Display for Add {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "add {}", self.0)
    }
}

impl Display for GrowOnlySet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        super::write_set(f, &self.0)
    }
}

impl Display for TwoPhaseSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} without {}", self.added, self.removed)
    }
}
