//! Builds small maps.

use std::collections::BTreeMap;

/// Returns the map of these pairs. `collect` would compile a whole sort for each type of iterator.
pub fn map_of<K: Ord, V>(pairs: impl IntoIterator<Item = (K, V)>) -> BTreeMap<K, V> {
    let mut map = BTreeMap::new();
    map.extend(pairs);
    map
}
