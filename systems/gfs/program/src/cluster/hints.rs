//! The chunks and the chunkservers of recent reads of NFS. They save two calls of the master.
//!
//! Each read first gets its file's time of change from the log, and no two states of a file share
//! one. So a hint that was noted under that time still names the right chunk.

use std::collections::HashMap;

use gfs::task::Source;
use gfs_names::FileId;

/// The number of files with a hint: about 100 KiB. Beyond it, all are forgotten.
const MAX_FILES: usize = 1024;

/// A file in one of its states.
#[derive(Clone, Copy)]
pub struct FileState {
    pub file: FileId,
    /// The time of change, which was read before the bytes.
    pub changed: u64,
}

/// The last hint of each file, with its time of change.
#[derive(Default)]
pub struct Hints(HashMap<FileId, (u64, Source)>);

impl Hints {
    pub fn get(&self, state: FileState) -> Option<Source> {
        let (changed, source) = self.0.get(&state.file)?;
        if *changed == state.changed { Some(source.clone()) } else { None }
    }

    pub fn note(&mut self, state: FileState, source: Source) {
        if self.0.len() == MAX_FILES {
            self.0.clear();
        }
        self.0.insert(state.file, (state.changed, source));
    }
}

#[cfg(test)]
mod tests {
    use gfs::Version;
    use gfs::task::Place;

    use super::*;

    #[test]
    fn a_hint_serves_only_the_state_in_which_it_was_noted() {
        let version = Version::NONE;
        let place = Place { start: 0, length: 1, written: 1, chunk: 7, version, replication: 3 };
        let source = Source { place, servers: Vec::new() };
        let state = FileState { file: 1, changed: 5 };
        let mut hints = Hints::default();
        hints.note(state, source.clone());
        assert_eq!(hints.get(state), Some(source));
        assert_eq!(hints.get(FileState { changed: 6, ..state }), None);
        assert_eq!(hints.get(FileState { file: 2, ..state }), None);
    }
}
