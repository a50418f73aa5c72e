//! `--force-new-cluster`: makes the survivor of a cluster without a majority its only member.
//!
//! The survivor acts as the leader of a new term. It commits its whole log, because the lost
//! members may have acknowledged any entry to a client. Then it appends the entries that remove all
//! other members. They form one frame, so a crash leaves all of them or none. The cluster and the
//! survivor keep their ids. Old members that return are refused like all removed ones.
//!
//! The flag is easily left in a service's file. A second use would remove the members that have
//! joined since, with the writes that only they have. So it takes effect only once, until the node
//! has started without it.

use std::fs;
use std::path::Path;
use std::sync::mpsc::Sender;

use model::order::Order;
use model::{NodeId, NodeSet, Process};
use protocols_order::raft::{self, Content, Entry, Members, Raft};
use serde::{Deserialize, Serialize};
use store::etcd::{self, Etcd};
use store::{Command, Directory, Machine, MemberChange, Origin, Record, Replica};
use tracing::warn;

use crate::config::Config;
use crate::error::Error;
use crate::event::NodeEvent;
use crate::event_loop::encode;
use crate::log::{self, Log};
use crate::options::Options;
use crate::place::write_json;
use crate::recovery::recover;
use crate::roster;

/// The file in the data folder that remembers the last use of the flag.
const FILE: &str = "forced.json";

type Ordered = Command<etcd::Command>;
type Survivor = Replica<Raft<Ordered>, Etcd>;

#[derive(Default, Serialize, Deserialize)]
struct LastUse {
    /// Whether every start since then has had the flag.
    is_flag_left_on: bool,
    /// The nodes that counted as removed afterwards.
    removed: NodeSet,
}

/// Returns the nodes that the flag has removed. The survivor never needs them for a quorum.
pub fn removed_members(data: &Path) -> NodeSet {
    LastUse::load(data).removed
}

/// Makes this node the only member, if its options ask for that. `order` must be new.
///
/// # Errors
/// Fails if the node lacks the data for it, or if the disk fails.
pub fn prepare(
    order: Raft<Ordered>,
    config: &Config,
    options: &Options,
    events: &Sender<NodeEvent>,
) -> Result<(), Error> {
    let last_use = LastUse::load(&config.data);
    if !options.forces_new_cluster {
        if !last_use.is_flag_left_on {
            return Ok(());
        }
        let _lock = log::lock(&config.data).map_err(Error::Log)?;
        return LastUse { is_flag_left_on: false, ..last_use }.save(&config.data);
    }
    if !config.order.changes_members() {
        return Err(refusal("the members are fixed with --order multi-paxos. Restore a backup"));
    }
    let (mut replica, mut log) = recover(order, config, events).map_err(Error::Log)?;
    let directory = commit_whole_log(&mut replica, config)?;
    let me = NodeSet::from_iter([config.me]);
    let is_alone = replica.order().settled_voters() == Some(me)
        && directory.members().all(|(node, _)| node == config.me);
    let mut removed = directory.removed();
    if !is_alone && last_use.is_flag_left_on {
        return ignore_second_use(&directory, config);
    } else if !is_alone {
        removed = remove_others(&replica, directory, config, &mut log)?;
        warn!(
            event = "forced",
            "this node is the only member of its cluster. Empty the folders of the other members \
             before they join again, and remove --force-new-cluster"
        );
    }
    LastUse { is_flag_left_on: true, removed }.save(&config.data)
}

/// Applies all entries to the replica in memory, and returns the members after them.
fn commit_whole_log(replica: &mut Survivor, config: &Config) -> Result<Directory, Error> {
    let last = replica.order().last_slot();
    replica.recover(Record::Order(raft::Record::Commit(last)));
    if replica.is_repairing() {
        return Err(refusal(
            "this node has lost a part of its log. Choose another member, or restore a backup",
        ));
    }
    if last == 0 && config.founders().len() != 1 {
        return Err(refusal(&format!(
            "{} has no data of the cluster. Check --data-dir, or remove the flag",
            config.data.display()
        )));
    }
    Ok(replica.machine().directory().cloned().unwrap_or_default())
}

/// Lets the node start as it is if another member runs. Otherwise only the operator knows whether
/// the others are lost again.
fn ignore_second_use(directory: &Directory, config: &Config) -> Result<(), Error> {
    let mut others = directory.members().filter(|(node, _)| *node != config.me);
    let is_needed = directory
        .voters()
        .iter()
        .any(|node| node != config.me && !directory.unstarted().contains(node));
    if is_needed && !others.any(|(node, it)| roster::of_member(node, it, config).is_some()) {
        return Err(refusal(&format!(
            "it was used at an earlier start, and members have joined since. Remove the flag. If \
             these members are lost too, delete {} and start again",
            config.data.join(FILE).display()
        )));
    }
    warn!(
        event = "forced",
        "--force-new-cluster is ignored: it was used at an earlier start, and members have been \
         added since. Remove the flag"
    );
    Ok(())
}

/// Makes the removal of all other members durable. Returns the nodes that count as removed then.
fn remove_others(
    replica: &Survivor,
    mut directory: Directory,
    config: &Config,
    log: &mut Log,
) -> Result<NodeSet, Error> {
    // A cluster that was restored and has never run has no members yet.
    let founders = config.members.iter().map(|(node, it)| config.as_member(*node, it));
    let found = MemberChange::Found(founders.collect());
    let mut changes = Vec::from_iter((directory.is_empty() && !config.has_joined).then_some(found));
    changes.iter().for_each(|found| _ = directory.apply(found.clone()));
    let removals = directory.changes_to_keep_only(config.me).ok_or_else(|| {
        refusal("this node was removed, or has not caught up since it joined. Choose another one")
    })?;
    removals.iter().for_each(|change| _ = directory.apply(change.clone()));
    changes.extend(removals);
    let records = takeover(replica, changes);
    let appended = log.append(|buffer| encode(&records, buffer));
    appended.and_then(|_| log.write()).and_then(|()| log.sync()).map_err(Error::Log)?;
    Ok(directory.removed())
}

/// Returns the records with which a replica commits these changes as the only voter of a new term.
fn takeover(replica: &Survivor, changes: Vec<MemberChange>) -> Vec<<Survivor as Process>::Record> {
    let (me, order): (NodeId, _) = (replica.id(), replica.order());
    let (term, after) = (order.term() + 1, order.last_slot());
    // The number 0 marks a command for which no client waits.
    let origin = Origin { node: me, incarnation: 0, number: 0 };
    let command = |change| Command { origin, time: 0, body: etcd::Command::Member(change) };
    let commands = changes.into_iter().map(command).map(Content::Command);
    let contents = commands.chain([Content::Members(Members::voting(NodeSet::from_iter([me])))]);
    let entries: Vec<_> = contents.map(|content| Entry { term, content }).collect();
    let commit = after + entries.len() as u64;
    vec![
        Record::Introductions(replica.forced_introductions()),
        Record::Order(raft::Record::Term { term, vote: Some(me) }),
        Record::Order(raft::Record::Entries { after, entries }),
        Record::Order(raft::Record::Commit(commit)),
    ]
}

fn refusal(reason: &str) -> Error {
    Error::Config(format!("cannot obey --force-new-cluster: {reason}"))
}

impl LastUse {
    fn load(data: &Path) -> LastUse {
        let text = fs::read(data.join(FILE)).unwrap_or_default();
        serde_json::from_slice(&text).unwrap_or_default()
    }

    fn save(&self, data: &Path) -> Result<(), Error> {
        let fail = |error| Error::Config(format!("cannot write to {}: {error}", data.display()));
        write_json(data, FILE, self).map_err(fail)
    }
}
