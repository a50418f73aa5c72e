//! How the survivor of a lost majority reads its files before it starts.

use alloc::string::String;

use bytes::Bytes;
use lsm::tree::Tree;

/// Returns the versions of a tree in one memtable, or says why it cannot. It waits for the disk.
pub type Load = fn(&[u8], &Tree) -> Result<Tree, String>;

/// A function, and the place of the files that it reads.
#[derive(Clone)]
pub struct Loader {
    pub place: Bytes,
    pub load: Load,
}

impl Loader {
    /// Returns the loader of a node without a directory.
    pub fn none() -> Loader {
        Loader { place: Bytes::new(), load: |_, _| Err("this node has no directory".into()) }
    }

    pub(super) fn load(&self, tree: Tree) -> Result<Tree, String> {
        if tree.is_only_memtable() { Ok(tree) } else { (self.load)(&self.place, &tree) }
    }
}
