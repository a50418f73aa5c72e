//! Reads the store from the log of one member, for a backup without a cluster.

use std::path::Path;

use model::order::Order;
use model::{NodeId, NodeSet, Process};
use node::Protocol;
use node::log::{self, Identity, Log};
use protocols_order::raft::{self, Raft};
use protocols_order::zab::{self, Zab};
use replica::{Command, Record, Replica, seat};
use store::etcd::{self, Etcd};

use crate::earlier_formats::log_1;
use crate::replay::admits;

/// Returns the state after all entries of a log. That includes those which the member did not know
/// to be committed, because a lost leader may have acknowledged them.
pub fn read(data: &Path) -> Result<Etcd, String> {
    let owner = log::owner(data).ok_or("the directory has no log")?;
    // A backup has no members, so the founders do not matter.
    log_1::convert(data, owner, NodeSet::EMPTY).map_err(|why| why.to_string())?;
    let me = seat(NodeId(owner.node));
    match owner.engine.protocol {
        Protocol::Raft => {
            let setup = raft::Setup { saves_commit: true, ..raft::Setup::new(me, 0) };
            replay(data, owner, Raft::new(setup), raft::Record::Commit)
        }
        Protocol::Zab => {
            let mut setup = zab::Setup::new(me, NodeSet::EMPTY);
            setup.saves_commit = true;
            replay(data, owner, Zab::new(setup), zab::Record::Commit)
        }
        other => Err(format!(
            "one log of {other} is not read alone. Start the node, and save it with --endpoints"
        )),
    }
}

fn replay<O: Order<Command = Command<etcd::Command>>>(
    data: &Path,
    owner: Identity,
    order: O,
    commit: fn(u64) -> O::Record,
) -> Result<Etcd, String> {
    let mut replica = Replica::<O, Etcd>::new(seat(NodeId(owner.node)), NodeSet::EMPTY, order);
    let opened = Log::open(data, owner, |frame| {
        let records: Vec<_> = postcard::from_bytes(frame).map_err(|why| why.to_string())?;
        for record in records {
            if admits(&replica, &record)? {
                replica.recover(record);
            }
        }
        Ok(())
    });
    opened.map_err(|why| why.to_string())?;
    let last_slot = replica.order().last_slot();
    replica.recover(Record::Order(commit(last_slot)));
    if replica.is_repairing() || replica.applied() < last_slot.max(1) {
        return Err("that node lacks a part of its log. Use another member's directory".into());
    }
    Ok(replica.machine().clone())
}
