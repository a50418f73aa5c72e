//! The places of contents in GFS. Each piece is one file, which never changes once it is whole.

use alloc::format;
use alloc::string::String;

use crate::object::Piece;

/// A folder in GFS, with one folder for each volume.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Paths(String);

impl Paths {
    /// Returns the paths below a folder.
    pub fn new(folder: &str) -> Paths {
        Paths(folder.trim_end_matches('/').into())
    }

    /// Returns the path of a piece.
    pub fn piece(&self, volume: u64, Piece { blob, index }: Piece) -> String {
        let (client, write) = (blob.id.client(), blob.id.counter());
        format!("{}/{client}/{write}-{:08x}-{index}", self.volume(volume), blob.checksum)
    }

    /// Returns the folder in which further attempts write a piece. The piece alone determines it,
    /// so a collection finds what a server has left there.
    pub(crate) fn retries(&self, volume: u64, piece: Piece) -> String {
        format!("{}.retries", self.piece(volume, piece))
    }

    pub(crate) fn volume(&self, volume: u64) -> String {
        format!("{}/{volume:016x}", self.0)
    }
}
