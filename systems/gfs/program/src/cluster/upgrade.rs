//! Moves a cluster to the newest format once all members read it.

use std::time::Duration;

use commands::system::all_members_answer;
use gfs::metadata::{Applied, Command, FORMAT, Query};
use tokio::time::sleep;

use super::{Failure, FileSystem, unexpected};

/// The question for the newest format that a node reads. An older node answers with an error.
pub const FORMAT_QUESTION: &[u8] = b"format?";

/// The pause before a retry.
const INTERVAL: Duration = Duration::from_secs(1);

impl FileSystem {
    /// Returns once the cluster has the newest format. Workers apply no commands, so only the
    /// members with a seat must read it.
    pub async fn upgrade(self) {
        let is_new =
            |answer: &[u8]| serde_json::from_slice(answer).is_ok_and(|it: u64| it >= FORMAT);
        self.0.node.ready().await;
        while !self.format().await.is_ok_and(|format| format >= FORMAT) {
            if all_members_answer(&self.0.node, &self.0.config, FORMAT_QUESTION, is_new).await {
                _ = self.command(Command::UpgradeTo11).await; // The next round checks it.
            }
            sleep(INTERVAL).await;
        }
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
