//! Bigtable in the lab.

/// Returns the exhibits of Bigtable.
pub fn entries() -> &'static [exhibit::Entry] {
    &[]
}
