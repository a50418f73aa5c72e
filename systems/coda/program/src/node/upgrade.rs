//! Moves the volume to a format once all members read it, so that they can be upgraded one by one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use coda::Volume;
use coda::interface::{Command, Query, Reply};
use coda::volume::FORMAT;
use commands::system::{FormatGate, MemberProcess, Ordered, ReplicatedState};
use node::{Config, Handle};
use protocols_order::raft::Raft;
use replica::Operation;

pub const GATE: FormatGate = FormatGate::new(FORMAT).with_previous(7);

/// The process of a server.
pub type Process = MemberProcess<Volume, Raft<Ordered<Volume>>>;

/// A replica of the volume that knows whether it has the current format.
pub struct Upgrade {
    pub volume: ReplicatedState<Volume>,
    node: Handle<Process>,
    config: Config,
    format_7: Stage,
    format_8: Stage,
}

/// The move to one format.
struct Stage {
    gate: FormatGate,
    question: Query,
    command: Command,
    is_done: AtomicBool,
}

impl Stage {
    fn new(format: u64, question: Query, command: Command) -> Stage {
        Stage { gate: FormatGate::new(format), question, command, is_done: false.into() }
    }
}

impl Upgrade {
    /// Begins to try in the background.
    pub fn start(
        volume: ReplicatedState<Volume>,
        node: Handle<Process>,
        config: Config,
    ) -> Arc<Upgrade> {
        let format_7 = Stage::new(7, Query::IsUpgraded, Command::Upgrade);
        let format_8 = Stage::new(8, Query::HasFormat8, Command::UpgradeToFormat8);
        let gate = GATE.of_node(&config);
        let upgrade = Arc::new(Upgrade { volume, node, config, format_7, format_8 });
        let own = upgrade.clone();
        let raising = async move { gate.repeat(&own.node, || own.attempt()).await };
        tokio::spawn(node::housekeeping(raising));
        upgrade
    }

    /// Returns whether this server has seen that the volume has the current format.
    pub fn is_done(&self) -> bool {
        self.format_8.is_done.load(Relaxed)
    }

    /// Raises the format as far as it can. Returns whether the volume has the current one, or the
    /// previous one while this server holds an upgrade.
    pub async fn attempt(&self) -> Result<bool, String> {
        let has_format_7 = self.attempt_format_7().await?;
        Ok(has_format_7 && (self.config.holds_upgrade || self.reach(&self.format_8).await?))
    }

    /// Raises the format to 7 if it can. Returns whether the volume has at least that.
    pub async fn attempt_format_7(&self) -> Result<bool, String> {
        self.reach(&self.format_7).await
    }

    async fn reach(&self, stage: &Stage) -> Result<bool, String> {
        if stage.is_done.load(Relaxed) {
            return Ok(true);
        }
        let is_raised = async {
            let known = self.volume.execute(Operation::Read(stage.question.clone())).await;
            known.map(|reply| reply == Reply::Upgraded(true))
        };
        let raise =
            async { self.volume.execute(Operation::Update(stage.command.clone())).await.map(drop) };
        let outcome = stage.gate.attempt(&self.node, &self.config, is_raised, raise).await;
        let is_done = outcome.map_err(|it| it.to_string())?;
        stage.is_done.fetch_or(is_done, Relaxed);
        Ok(is_done)
    }
}
