//! Raises the format of a cluster that is new, or that an earlier release has written.

use std::sync::atomic::Ordering::Relaxed;

use commands::system::raise_format;
use gfs::metadata::{Applied, Command, FORMAT, Query};

use super::{Failure, FileSystem, unexpected};

impl FileSystem {
    /// Returns once the cluster has the current format.
    pub async fn upgrade(self) {
        raise_format(&self.0.node, FORMAT, || self.require_format()).await;
    }

    /// Makes sure that the cluster has the current format.
    pub async fn require_format(&self) -> Result<(), Failure> {
        if self.0.has_format.load(Relaxed) {
            return Ok(());
        }
        if self.format().await? < FORMAT {
            self.command(Command::UpgradeTo11).await?;
        }
        self.0.has_format.store(true, Relaxed);
        Ok(())
    }

    pub(super) async fn format(&self) -> Result<u64, Failure> {
        match self.ask(Query::Format).await? {
            Applied::Format(format) => Ok(format),
            other => Err(unexpected(&other)),
        }
    }

    pub(super) async fn can_purge(&self) -> bool {
        self.ask(Query::CanPurge).await == Ok(Applied::CanPurge(true))
    }
}
