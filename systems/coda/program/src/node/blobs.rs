//! The calls of GFS that a server makes.

use std::time::Duration;

use bytes::Bytes;
use coda::layout::Layer;
use coda::server::{Failure, FailureKind, FileCall, Outcome, Paths};
use gfs_client::{Client, Config, CreateOptions, Error};

use crate::remote::in_parallel;

/// The time for which a request tries other nodes of GFS, and that for which one may be silent.
const PATIENCE: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(20);

/// A folder in GFS.
#[derive(Clone)]
pub struct Blobs {
    gfs: Client,
    paths: Paths,
}

impl Blobs {
    pub fn new(gfs: &Client, folder: &str) -> Result<Blobs, String> {
        let config = Config { patience: PATIENCE, timeout: TIMEOUT, ..gfs.config().clone() };
        Ok(Blobs {
            gfs: gfs.with_config(config).map_err(|it| it.to_string())?,
            paths: Paths::new(folder),
        })
    }

    pub fn gfs(&self) -> &Client {
        &self.gfs
    }

    pub fn paths(&self) -> &Paths {
        &self.paths
    }

    pub fn read(&self, volume: u64, layer: Layer) -> Result<Option<Bytes>, Error> {
        self.read_file(&self.paths.piece(volume, layer.piece), layer.size.into())
    }

    pub fn execute(&self, call: FileCall) -> Result<Outcome, Failure> {
        self.try_execute(call).map_err(|error| {
            let kind = match &error {
                _ if error.is_full() => FailureKind::Full,
                Error::Refused { .. } | Error::Unknown(_) => FailureKind::Other,
                _ => FailureKind::Unavailable,
            };
            Failure { kind, why: format!("GFS fails: {error}") }
        })
    }

    fn try_execute(&self, call: FileCall) -> Result<Outcome, Error> {
        match call {
            FileCall::Protect(path) => {
                self.gfs.mkdirs(&path)?;
                self.gfs.set_permission(&path, 0o700)?;
            }
            FileCall::Create(path, bytes) => {
                self.gfs.write(&path, &bytes, CreateOptions::default())?
            }
            FileCall::Length(path) => {
                let status = if_found(self.gfs.status(&path))?;
                return Ok(Outcome::Length(status.map(|it| it.length)));
            }
            FileCall::Read(path, length) => {
                return self.read_file(&path, length).map(Outcome::Bytes);
            }
            FileCall::Replace(from, to) => self.gfs.replace(&from, &to)?,
            FileCall::Purge(paths) => {
                in_parallel(&paths, |path| self.gfs.purge(path, true).map(drop))?
            }
        }
        Ok(Outcome::Done)
    }

    fn read_file(&self, path: &str, length: u64) -> Result<Option<Bytes>, Error> {
        Ok(if_found(self.gfs.read_at(path, 0..length))?.map(Bytes::from))
    }
}

fn if_found<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(error) if error.is_not_found() => Ok(None),
        result => result.map(Some),
    }
}
