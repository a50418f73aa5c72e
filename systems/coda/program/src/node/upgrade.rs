//! Raises the format of a volume that is new, or that an earlier release has written.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use coda::Volume;
use coda::interface::{Command, Query, Reply};
use coda::volume::FORMAT;
use commands::system::{MemberProcess, Ordered, ReplicatedState, raise_format};
use node::Handle;
use protocols_order::raft::Raft;
use replica::Operation;

/// The process of a server.
pub type Process = MemberProcess<Volume, Raft<Ordered<Volume>>>;

/// A replica of the volume that knows whether it has the current format.
pub struct Upgrade {
    pub volume: ReplicatedState<Volume>,
    is_done: AtomicBool,
}

impl Upgrade {
    /// Begins to raise the format in the background.
    pub fn start(volume: ReplicatedState<Volume>, node: Handle<Process>) -> Arc<Upgrade> {
        let upgrade = Arc::new(Upgrade { volume, is_done: false.into() });
        let own = upgrade.clone();
        let raising = async move { raise_format(&node, FORMAT, || own.finish()).await };
        tokio::spawn(node::housekeeping(raising));
        upgrade
    }

    /// Makes sure that the volume has the current format.
    pub async fn finish(&self) -> Result<(), String> {
        if self.is_done.load(Relaxed) {
            return Ok(());
        }
        let known = self.volume.execute(Operation::Read(Query::HasFormat8)).await;
        if known.map_err(|it| it.to_string())? != Reply::Upgraded(true) {
            let raised = self.volume.execute(Operation::Update(Command::UpgradeToFormat8)).await;
            raised.map_err(|it| it.to_string())?;
        }
        self.is_done.store(true, Relaxed);
        Ok(())
    }
}
