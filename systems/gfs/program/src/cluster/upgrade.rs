//! Moves a cluster to the newest format once all members read it.

use commands::system::FormatGate;
use gfs::metadata::{Applied, Command, FORMAT, Query};

use super::{Failure, FileSystem, unexpected};

pub const FORMAT_GATE: FormatGate = FormatGate::new(FORMAT).with_previous(10);

impl FileSystem {
    /// Returns once the cluster has the format of this node's gate. Workers apply no commands, so
    /// only the members with a seat must read it.
    pub async fn upgrade(self) {
        let gate = FORMAT_GATE.of_node(&self.0.config);
        let command =
            if gate.target() < FORMAT { Command::UpgradeTo10 } else { Command::UpgradeTo11 };
        let is_raised = || async { Ok::<_, Failure>(self.format().await? >= gate.target()) };
        let raise = || async { self.command(command.clone()).await.map(drop) };
        let attempt = || gate.attempt(&self.0.node, &self.0.config, is_raised(), raise());
        gate.repeat(&self.0.node, attempt).await;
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
