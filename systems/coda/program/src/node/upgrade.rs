//! Moves the volume to format 7 once all members read it, so that they can be upgraded one by one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use coda::Volume;
use coda::interface::{Command, Query, Reply};
use coda::volume::FORMAT;
use commands::system::{MemberProcess, Ordered, ReplicatedState, all_members_answer};
use node::{Config, Handle};
use protocols_order::raft::Raft;
use replica::Operation;

/// The question for the newest format that a node reads. An older node answers with an error.
pub const QUESTION: &[u8] = b"format?";

/// The pause before a retry.
const INTERVAL: Duration = Duration::from_secs(1);

/// The process of a server.
pub type Process = MemberProcess<Volume, Raft<Ordered<Volume>>>;

/// A replica of the volume that knows whether it has the current format.
pub struct Upgrade {
    pub volume: ReplicatedState<Volume>,
    node: Handle<Process>,
    config: Config,
    is_done: AtomicBool,
}

impl Upgrade {
    /// Begins to try in the background.
    pub fn start(
        volume: ReplicatedState<Volume>,
        node: Handle<Process>,
        config: Config,
    ) -> Arc<Upgrade> {
        let upgrade = Arc::new(Upgrade { volume, node, config, is_done: false.into() });
        let own = upgrade.clone();
        tokio::spawn(node::housekeeping(async move {
            own.node.ready().await;
            while own.attempt().await != Ok(true) {
                tokio::time::sleep(INTERVAL).await;
            }
            tracing::info!(event = "format", "the volume has format {FORMAT}");
        }));
        upgrade
    }

    /// Raises the format if it can. Returns whether the volume has it.
    pub async fn attempt(&self) -> Result<bool, String> {
        if self.is_done.load(Relaxed) {
            return Ok(true);
        }
        let known = self.volume.execute(Operation::Read(Query::IsUpgraded)).await;
        if known.map_err(|it| it.to_string())? != Reply::Upgraded(true) {
            if !all_members_answer(&self.node, &self.config, QUESTION, is_upgraded).await {
                return Ok(false);
            }
            let raised = self.volume.execute(Operation::Update(Command::Upgrade)).await;
            raised.map_err(|it| it.to_string())?;
        }
        self.is_done.store(true, Relaxed);
        Ok(true)
    }
}

fn is_upgraded(answer: &[u8]) -> bool {
    serde_json::from_slice(answer).is_ok_and(|format: u64| format >= FORMAT)
}
