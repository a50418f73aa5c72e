//! Reads registrations from the log of one node, for a backup without a cluster.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;

use commands::backup::DataCopy;
use commands::system::OverRaft;
use protocols_order::raft::Record;
use replica::Machine;
use rpc::binder::{Binder, Query, Reply};
use rpc_runtime::binder::wire::BindingItem;

use super::procedures::binding;

/// Returns the registrations of each machine that has some.
pub fn salvage(copy: &DataCopy) -> io::Result<BTreeMap<IpAddr, Vec<BindingItem>>> {
    let binder = OverRaft::<Binder>::salvage(copy, Record::Commit)?;
    let Reply::Found(all) = binder.query(&Query::All) else {
        unreachable!("A query for all registrations returns them.")
    };
    let mut machines = BTreeMap::<_, Vec<_>>::new();
    for registration in all {
        machines.entry(registration.key.host).or_default().push(binding(registration));
    }
    Ok(machines)
}
