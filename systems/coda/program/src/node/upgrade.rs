//! Moves the volume to format 7 once all members read it, so that they can be upgraded one by one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use coda::Volume;
use coda::interface::{Command, Query, Reply};
use coda::volume::FORMAT;
use commands::system::{FormatGate, MemberProcess, Ordered, ReplicatedState};
use node::{Config, Handle};
use protocols_order::raft::Raft;
use replica::Operation;

pub const GATE: FormatGate = FormatGate::new(FORMAT);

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
        let raising = async move { GATE.repeat(&own.node, || own.attempt()).await };
        tokio::spawn(node::housekeeping(raising));
        upgrade
    }

    /// Raises the format if it can. Returns whether the volume has it.
    pub async fn attempt(&self) -> Result<bool, String> {
        if self.is_done.load(Relaxed) {
            return Ok(true);
        }
        let is_raised = async {
            let known = self.volume.execute(Operation::Read(Query::IsUpgraded)).await;
            known.map(|reply| reply == Reply::Upgraded(true))
        };
        let raise =
            async { self.volume.execute(Operation::Update(Command::Upgrade)).await.map(drop) };
        let outcome = GATE.attempt(&self.node, &self.config, is_raised, raise).await;
        let is_done = outcome.map_err(|it| it.to_string())?;
        self.is_done.fetch_or(is_done, Relaxed);
        Ok(is_done)
    }
}
