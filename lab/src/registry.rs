//! The registry of the built-in protocols and abstract specifications.

use std::sync::LazyLock;

use exhibit::Entry;

/// All protocols, then all abstract specifications. Its first use registers them, unless another
/// crate has registered its own.
pub static REGISTRY: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    let specifications = specifications::ALL.iter().map(Entry::specification);
    exhibit::register(FAMILIES.iter().copied().flatten().copied().chain(specifications));
    exhibit::registry().to_vec()
});

/// The protocols of each family, in teaching order.
const FAMILIES: &[&[Entry]] = &[
    protocols::link::lab::PROTOCOLS,
    protocols::time::lab::PROTOCOLS,
    protocols::clock::lab::PROTOCOLS,
    protocols::detector::lab::PROTOCOLS,
    protocols::broadcast::lab::PROTOCOLS,
    protocols::gossip::lab::PROTOCOLS,
    protocols::snapshot::lab::PROTOCOLS,
    protocols::termination::lab::PROTOCOLS,
    protocols::mutex::lab::PROTOCOLS,
    protocols::deadlock::lab::PROTOCOLS,
    protocols::election::lab::PROTOCOLS,
    protocols::consensus::lab::PROTOCOLS,
    protocols::commit::lab::PROTOCOLS,
    protocols::byzantine::lab::PROTOCOLS,
    protocols::register::lab::PROTOCOLS,
    protocols::crdt::lab::PROTOCOLS,
    protocols::partition::lab::PROTOCOLS,
    protocols::order::lab::PROTOCOLS,
    replica::lab::PROTOCOLS,
    store::lab::PROTOCOLS,
];

/// Returns the entry with this name.
///
/// # Errors
/// There is no such entry. The error lists all names.
pub fn find(name: &str) -> Result<&'static Entry, String> {
    LazyLock::force(&REGISTRY);
    exhibit::find(name)
}

/// Returns the text of CANON.md: a table with one row per entry of the registry.
pub fn canon_table() -> String {
    LazyLock::force(&REGISTRY);
    exhibit::canon_table()
}
