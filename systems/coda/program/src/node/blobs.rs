//! The contents of files in GFS. Each piece is one file, which never changes once it is whole.

use std::time::Duration;

use bytes::Bytes;
use coda::object::{Blob, Piece};
use gfs_client::{Client, Config, CreateOptions, Error};

/// The time for which a request tries other nodes of GFS, and that for which one may be silent.
const PATIENCE: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(20);

/// A folder in GFS.
#[derive(Clone)]
pub struct Blobs {
    gfs: Client,
    folder: String,
}

impl Blobs {
    pub fn new(gfs: &Client, folder: &str) -> Result<Blobs, String> {
        let config = Config { patience: PATIENCE, timeout: TIMEOUT, ..gfs.config().clone() };
        Ok(Blobs {
            gfs: gfs.with_config(config).map_err(|it| it.to_string())?,
            folder: folder.trim_end_matches('/').into(),
        })
    }

    pub fn gfs(&self) -> &Client {
        &self.gfs
    }

    /// Returns whether GFS has a whole piece. It shows only lengths that are durable.
    pub fn has(&self, volume: u64, piece: Piece) -> Result<bool, Error> {
        match self.gfs.status(&self.path(volume, piece)) {
            Err(error) if error.is_not_found() => Ok(false),
            status => Ok(status?.length == piece.size() as u64),
        }
    }

    /// Writes a piece. It never empties a file, because a repeated request may arrive after the
    /// commit. The remains of an attempt that has failed are replaced by a rename.
    pub fn write(&self, volume: u64, piece: Piece, bytes: &[u8]) -> Result<(), Error> {
        let path = self.path(volume, piece);
        match self.gfs.write(&path, bytes, CreateOptions::default()) {
            Err(Error::Refused { .. } | Error::Unknown(_)) if !self.has(volume, piece)? => {}
            Err(Error::Refused { .. } | Error::Unknown(_)) => return Ok(()),
            written => return written,
        }
        let other = format!("{path}.{:016x}", u64::from_le_bytes(login::random()));
        let written = self.gfs.write(&other, bytes, CreateOptions::default());
        written
            .and_then(|()| self.gfs.replace(&other, &path))
            .inspect_err(|_| _ = self.gfs.purge(&other, false))
    }

    pub fn read(&self, volume: u64, piece: Piece) -> Result<Option<Bytes>, Error> {
        match self.gfs.read_at(&self.path(volume, piece), 0..piece.size() as u64) {
            Err(error) if error.is_not_found() => Ok(None),
            read => Ok(Some(read?.into())),
        }
    }

    pub fn delete(&self, volume: u64, blob: Blob) -> Result<(), Error> {
        blob.pieces().try_for_each(|it| self.gfs.purge(&self.path(volume, it), false).map(drop))
    }

    /// Creates the folder of a volume. Only the servers' user may enter it, because GFS does not
    /// know the permissions of the files.
    pub fn protect(&self, volume: u64) -> Result<(), Error> {
        let folder = format!("{}/{volume:016x}", self.folder);
        self.gfs.mkdirs(&folder).and_then(|()| self.gfs.set_permission(&folder, 0o700))
    }

    fn path(&self, volume: u64, Piece { blob, index }: Piece) -> String {
        let (client, write) = (blob.id.client(), blob.id.counter());
        format!("{}/{volume:016x}/{client}/{write}-{:08x}-{index}", self.folder, blob.checksum)
    }
}
