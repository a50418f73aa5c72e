//! Finds the place of a founder in its log, for a folder that has no file with it.
//!
//! The first command of every cluster names its founders. A checkpoint replaces that command, and
//! has the members of its own time. These serve as well, because the order takes its voters from
//! the same checkpoint.

use std::path::Path;

use model::NodeId;
use model::order::Order;
use node::log::{Identity, Log};
use protocols_order::multi_paxos::{self, MultiPaxos};
use protocols_order::raft::{self, Raft};
use protocols_order::zab::{self, Zab};
use replica::joiner::Place;
use replica::{Command, Machine, Member, MemberChange, Record};
use store::etcd::{self, Etcd};

use crate::log;
use crate::maps::map_of;
use crate::order::StoreOrder;

type Ordered = Command<etcd::Command>;

/// Returns the place of the founder whose log is in this folder. There is none if the cluster has
/// never begun, or if the beginning of the log cannot be read.
pub fn place_in_log(data: &Path) -> Option<Place> {
    let owner = log::store_owner(data)?;
    let members = match StoreOrder::of_engine(owner.engine)? {
        StoreOrder::Raft => first_members::<Raft<Ordered>>(data, owner, |record| {
            let raft::Record::Entries { entries, .. } = record else { return None };
            entries.iter().filter_map(|entry| entry.content.command()).find_map(founders)
        }),
        StoreOrder::MultiPaxos => first_members::<MultiPaxos<Ordered>>(data, owner, |record| {
            let multi_paxos::Record::Accepted { commands, .. } = record else { return None };
            commands.iter().flatten().find_map(founders)
        }),
        StoreOrder::Zab => first_members::<Zab<Ordered>>(data, owner, |record| {
            let zab::Record::Transactions { entries, .. } = record else { return None };
            entries.iter().filter_map(|entry| entry.content.command()).find_map(founders)
        }),
        // A folder of these protocols always has its place, and a liar's proposal in the log could
        // name any founders.
        StoreOrder::Viewstamped | StoreOrder::Pbft | StoreOrder::HotStuff => None,
    };
    let members = map_of(members?);
    Some(Place { cluster: owner.cluster, node: NodeId(owner.node), members, has_joined: false })
}

/// Reads the log up to the first record that names members, and returns them.
fn first_members<O: Order>(
    data: &Path,
    owner: Identity,
    founders_in: impl Fn(&O::Record) -> Option<Vec<(NodeId, Member)>>,
) -> Option<Vec<(NodeId, Member)>> {
    log::check_folder(data).ok()?;
    // A state that follows a record of the order comes from another node, and may be incomplete.
    let (mut members, mut is_checkpoint) = (None, true);
    let mut members_in = |record: Record<O::Record, O::Base, etcd::Part>| match record {
        Record::Order(record) => {
            is_checkpoint = false;
            founders_in(&record)
        }
        Record::State(part) if is_checkpoint => {
            let mut state = Etcd::default();
            state.add_part(part.content);
            let directory = state.directory().filter(|directory| !directory.is_empty())?;
            Some(directory.members().map(|(node, member)| (node, member.clone())).collect())
        }
        _ => None,
    };
    // An error ends the reading. Recovery reports one that this function has not caused.
    _ = Log::open(data, owner, |frame| {
        let records: Vec<_> = postcard::from_bytes(frame).map_err(|error| error.to_string())?;
        members = records.into_iter().find_map(&mut members_in);
        if members.is_some() { Err(String::new()) } else { Ok(()) }
    });
    members
}

fn founders(command: &Ordered) -> Option<Vec<(NodeId, Member)>> {
    let etcd::Command::Member(MemberChange::Found(founders)) = &command.body else { return None };
    Some(NodeId::first(founders.len()).zip(founders.iter().cloned()).collect())
}
