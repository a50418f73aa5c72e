//! Moves a cluster to the newest format once all members read it.

use commands::system::FormatGate;
use gfs::metadata::{Applied, Command, FORMAT, Query};

use super::{Failure, FileSystem, unexpected};

pub const FORMAT_GATE: FormatGate = FormatGate::new(FORMAT);

impl FileSystem {
    /// Returns once the cluster has the newest format. Workers apply no commands, so only the
    /// members with a seat must read it.
    pub async fn upgrade(self) {
        let is_raised = || async { Ok::<_, Failure>(self.format().await? >= FORMAT) };
        let raise = || async { self.command(Command::UpgradeTo11).await.map(drop) };
        let attempt = || FORMAT_GATE.attempt(&self.0.node, &self.0.config, is_raised(), raise());
        FORMAT_GATE.repeat(&self.0.node, attempt).await;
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
