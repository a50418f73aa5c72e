//! A result that the checks compute once for many events.

use std::hash::{Hash, Hasher};
use std::sync::OnceLock;

/// A value that follows from the rest of its owner, and so is no part of its identity.
#[derive(Clone, Debug)]
pub(super) struct Memo<T>(pub OnceLock<T>);

impl<T> Default for Memo<T> {
    fn default() -> Self {
        Memo(OnceLock::new())
    }
}

impl<T> PartialEq for Memo<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Memo<T> {}

impl<T> Hash for Memo<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
