//! The limit of the size of a whole namespace.

use crate::command::Change;
use crate::limits::MAX_SIZE;
use crate::refusal::{Refusal, Result, refusal};
use crate::store::Namespace;

impl Namespace {
    /// Executes a change that does not touch the contents of files. Undoes it if the namespace had
    /// reached `limit` bytes and has grown.
    pub(crate) fn within<T>(
        &mut self,
        limit: u64,
        change: impl FnOnce(&mut Namespace) -> Result<T>,
    ) -> Result<T> {
        let before = (self.tree.size() >= limit).then(|| self.clone());
        let reply = change(self)?;
        match before.filter(|before| self.tree.size() > before.tree.size()) {
            Some(before) => {
                *self = before;
                Err(full())
            }
            None => Ok(reply),
        }
    }
}

/// Returns the limit for [`Namespace::within`]. Copies check their size before they begin, and
/// deletions are never refused.
pub fn limit(change: &Change) -> u64 {
    match change {
        Change::MakeDirectories(_)
        | Change::Create { .. }
        | Change::MakeSpecial(_)
        | Change::LinkTo(_)
        | Change::Rename(..)
        | Change::Undelete { .. }
        | Change::SetOwner(..)
        | Change::Acl(_)
        | Change::SetXattr { .. }
        | Change::RenameSnapshot(..) => MAX_SIZE,
        _ => u64::MAX,
    }
}

pub fn full() -> Refusal {
    refusal!(
        Io,
        "The names and attributes of all files may take {} GiB. Purge deleted files, or delete \
         snapshots.",
        MAX_SIZE >> 30
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_namespace_only_shrinks() {
        let mut names = Namespace::default();
        let limit = names.size() + 1;
        let mut set = |text: &str| {
            let result = names.within(limit, |names| {
                names.put(b"key", &text);
                Ok(())
            });
            (result, names.get::<alloc::string::String>(b"key").unwrap())
        };
        assert_eq!(set("first"), (Ok(()), "first".into()));
        assert_eq!(set("longer"), (Err(full()), "first".into()));
        assert_eq!(set("less"), (Ok(()), "less".into()));
    }
}
