//! The flags that say where jobs run, and where their files are.

use commands::failure::Failure;
use gfs_beside::GfsFlags;

use super::cluster::ClusterFlags;
use crate::net::wire::GfsAccount;
use crate::storage::{DefaultFs, Storage};

#[derive(clap::Args)]
pub struct Site {
    #[command(flatten)]
    pub cluster: ClusterFlags,
    #[command(flatten)]
    pub gfs: GfsFlags,
}

/// The default file system of a command, before it knows whether the cluster has a GFS.
pub struct Choice {
    /// Whether a path may be in GFS.
    pub uses_gfs: bool,
    default_fs: DefaultFs,
    is_named: bool,
}

impl Choice {
    pub fn settle(self, storage: &Storage) -> DefaultFs {
        if self.is_named || storage.gfs.is_some() { self.default_fs } else { DefaultFs::default() }
    }
}

impl Site {
    /// Chooses the default file system. Unless a URI names it, that is the local one. With
    /// `prefers_gfs`, it is the GFS that the flags or their cluster name.
    pub fn choose_fs<'a>(
        &self,
        uri: Option<&str>,
        prefers_gfs: bool,
        mut paths: impl Iterator<Item = &'a str>,
    ) -> Result<Choice, Failure> {
        let has_flags = !self.cluster.cluster.is_empty() || !self.gfs.gfs.is_empty();
        let default_fs = match uri {
            Some(uri) => DefaultFs::parse(uri).map_err(Failure::new)?,
            None if prefers_gfs && has_flags => DefaultFs::gfs(),
            None => DefaultFs::default(),
        };
        let uses_gfs = default_fs.is_gfs || paths.any(|path| default_fs.is_in_gfs(path));
        Ok(Choice { uses_gfs, default_fs, is_named: uri.is_some() })
    }

    /// Returns whether a command uses a cluster. Without `--endpoints`, that is the one of `up`.
    pub fn has_cluster(&self, uses_gfs: bool) -> bool {
        !self.cluster.cluster.is_empty() || (uses_gfs && self.gfs.gfs.is_empty())
    }

    /// Returns the file systems. It asks the cluster only if a path may be in GFS.
    pub fn storage(&self, uses_gfs: bool) -> Result<Storage, Failure> {
        let usual = match uses_gfs && self.has_cluster(uses_gfs) {
            true => self.cluster.connect()?.gfs,
            false => GfsAccount::default(),
        };
        Storage::from_flags(&self.gfs, usual).map_err(Failure::new)
    }
}
