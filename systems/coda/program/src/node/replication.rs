//! The volume over Raft.

use std::sync::Arc;

use coda::Volume;
use coda::interface::{Command, Query, Refusal, Reply};
use commands::system::{OverRaft, Replication};
use node::health::Problem;
use node::{Config, Handle, Protocol};
use replica::joiner::Place;
use replica::{Member, Operation, TakeoverReport};

use super::flags::Settings;
use super::port::{Port, VolumeCall};
use super::upgrade::{Process, Upgrade};

/// The replicas of the volume.
pub struct Volumes(pub Settings);

impl Replication for Volumes {
    const PROTOCOL: Protocol = Protocol::Raft;
    const NEEDS_LEADER: bool = true;
    const LIMITS_VOTERS: bool = true;

    type Process = Process;
    type State = Arc<Port>;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> Process {
        OverRaft::<Volume>::member(place, own, config)
    }

    fn take_over(process: &mut Process, is_repeated: bool) -> Result<TakeoverReport, String> {
        OverRaft::<Volume>::take_over(process, is_repeated)
    }

    fn state(&self, node: Handle<Process>, own: &Member, config: &Config) -> Arc<Port> {
        node.queue().leave_sampling_to_front();
        let health = node.status().health().clone();
        let volume = OverRaft::<Volume>::default().state(node.clone(), own, config);
        let upgrade = Upgrade::start(volume, node);
        let runtime = tokio::runtime::Handle::current();
        let call: VolumeCall = Box::new(move |operation| {
            let volume = &upgrade.volume;
            if volume.check_room().is_err() && adds_data(&operation) {
                return Ok(Reply::Refused(Refusal::Full));
            }
            if let Operation::Update(command) = &operation {
                runtime.block_on(upgrade.finish())?;
                // The client then uploads them to GFS.
                if matches!(command, Command::Attach(..)) && volume.check_room().is_err() {
                    return Ok(Reply::Attached(Vec::new()));
                }
            }
            runtime.block_on(volume.execute(operation)).map_err(|it| it.to_string())
        });
        let Settings { login, blobs } = self.0.clone();
        let (login, blobs) = login.zip(blobs).expect("`serve` demands a token and a GFS.");
        gfs_beside::watch(blobs.gfs(), &health, Problem::Impaired, |room| room.free == 0);
        Port::start(login, blobs, call)
    }

    async fn answer(question: &[u8], config: &Config, node: &Handle<Process>) -> Vec<u8> {
        OverRaft::<Volume>::answer(question, config, node).await
    }
}

/// Returns whether an operation brings new objects or contents.
fn adds_data(operation: &Operation<Command, Query>) -> bool {
    let Operation::Update(Command::Stage { changes, .. }) = operation else { return false };
    changes.iter().any(|change| change.before.is_none() || change.new_blob().is_some())
}
