//! Compares the built-in protocols of a family under the same clients and faults.

use std::sync::LazyLock;

pub use exhibit::compare::{Comparison, Figures, Growth, Served, families};

use crate::registry::REGISTRY;

/// Calls [`exhibit::compare::compare`] for the protocols of [`REGISTRY`].
///
/// # Errors
/// The family cannot be compared, or not at this size.
pub fn compare(family: &str, nodes: usize) -> Result<Comparison, String> {
    LazyLock::force(&REGISTRY);
    exhibit::compare::compare(family, nodes)
}

/// Calls [`exhibit::compare::growth`] for the protocols of [`REGISTRY`].
///
/// # Errors
/// The family cannot be compared.
pub fn growth(family: &str, sizes: &[usize]) -> Result<Vec<Growth>, String> {
    LazyLock::force(&REGISTRY);
    exhibit::compare::growth(family, sizes)
}
