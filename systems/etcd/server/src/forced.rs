//! `--force-new-cluster`: makes the survivor of a cluster without a majority its only member.
//!
//! [`replica::joiner::Survivor`] decides. A checkpoint replaces the log in one step, so the
//! revision can jump without a command for that.

use std::sync::mpsc::Sender;

use model::order::Order;
use node::forced::{self, LastUse, refusal};
use replica::joiner::{Roster, Takeover};
use replica::{Command, Directory, SoleLeader};
use store::etcd::{self, Etcd};

use crate::config::Config;
use crate::error::Error;
use crate::event::NodeEvent;
use crate::recovery::recover;
use crate::roster;

/// Makes this node the only member, if its configuration asks for that. `order` must be new.
///
/// # Errors
/// Fails if the node lacks the data for it, or if the disk fails.
pub fn prepare<O: Order<Command = Command<etcd::Command>>>(
    order: O,
    leader: &SoleLeader<O>,
    config: &Config,
    events: &Sender<NodeEvent>,
) -> Result<(), Error> {
    if !config.forces_new_cluster {
        return Ok(LastUse::note_usual_start(&config.data)?);
    }
    if let Some(why) = config.order.why_fixed() {
        return Err(refusal(&format!("{why}. Restore a backup")).into());
    }
    // The flags may already list this node alone.
    let (mut replica, log) =
        recover::<Etcd, O>(order, |new| new, None, config, events).map_err(Error::Log)?;
    let mut founders = Vec::new();
    if !config.has_joined {
        founders.extend(config.members.iter().map(|(node, it)| config.as_member(*node, it)));
    }
    let is_repeated = LastUse::load(&config.data).is_flag_left_on();
    let survivor = replica.survivor(leader, config.me, founders, is_repeated);
    let former = survivor.directory.clone();
    let last_slot = survivor.last_slot;
    let (decision, directory) = survivor.decide();
    if let Some(why) = decision.obstacle() {
        return Err(refusal(why).into());
    }
    match decision {
        Takeover::Alone => {}
        Takeover::Commit(changes) => {
            if let Some(Roster { node, applied, .. }) = find_running(&former, config) {
                let why = format!(
                    "{node} still runs, and has raft index {applied}; this node has {last_slot}. \
                     If a majority is lost for good, stop all members, and use the flag only on \
                     the one with the highest index"
                );
                return Err(refusal(&why).into());
            }
            let loss = replica.go_on_alone(leader, changes);
            let frames = node::one_per_frame(replica.checkpoint().records());
            log.begin_checkpoint().write(frames).map_err(Error::Log)?;
            forced::warn_of_takeover(last_slot);
            if let Some(loss) = loss {
                tracing::warn!(event = "forced", "{loss}");
            }
        }
        Takeover::IgnoreIfOthersRun if find_running(&directory, config).is_none() => {
            let why = format!(
                "it was used at an earlier start, and members have joined since. Remove the flag. \
                 If these members are lost too, delete {} and start again",
                config.data.join(forced::FILE).display()
            );
            return Err(refusal(&why).into());
        }
        _ => {
            forced::warn_of_ignored_flag();
            return Ok(());
        }
    }
    Ok(LastUse::note_takeover(&config.data, directory.removed_members())?)
}

/// Returns the answer of another member that runs.
fn find_running(directory: &Directory, config: &Config) -> Option<Roster> {
    let mut others = directory.members().filter(|(node, _)| *node != config.me);
    others.find_map(|(node, member)| roster::of_member(node, member, config))
}
