//! The lines `server.ID` of `zoo.cfg`, as wishes about the members.
//!
//! Apache ZooKeeper takes its quorums from these lines, so servers with different files can form
//! two ensembles. Here quorums come from the log alone, and a changed list only causes a change of
//! the members, which needs a majority like any other command.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use model::NodeId;
use replica::Member;
use serde::{Deserialize, Serialize};

/// The servers that one node's file lists.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ServerList {
    /// The peer address of each server, by id.
    pub servers: BTreeMap<u64, String>,
    /// The ids that an operator has ever deleted from the file. It may list them again.
    pub dropped: BTreeSet<u64>,
}

impl ServerList {
    /// Returns the list of a node that has had this one, and now starts with these servers.
    #[must_use]
    pub fn followed_by(mut self, servers: BTreeMap<u64, String>) -> ServerList {
        self.dropped.extend(self.servers.keys().filter(|id| !servers.contains_key(id)));
        ServerList { servers, dropped: self.dropped }
    }

    /// Returns whether two lists differ at most in their hosts, as when one has `0.0.0.0`.
    pub fn has_same_ports(&self, other: &ServerList) -> bool {
        self.ports().eq(other.ports())
    }

    fn ports(&self) -> impl Iterator<Item = (u64, Option<&str>)> {
        self.servers.iter().map(|(id, address)| (*id, address.rsplit(':').next()))
    }
}

/// Returns the id in the name of a member that has started from `zoo.cfg`.
pub fn server_id(name: &str) -> Option<u64> {
    name.strip_prefix("server.")?.parse().ok()
}

/// Returns a member that has stopped for good, given the lists of the members that answer.
///
/// Either a later member has its id, or a majority of the voters omit it and no list has it. Some
/// list must have had it once: a server that has joined may be in no file but its own.
pub fn obsolete_member(
    members: &BTreeMap<NodeId, Member>,
    lists: &BTreeMap<NodeId, ServerList>,
) -> Option<NodeId> {
    let voters = || members.iter().filter(|(_, member)| !member.is_learner);
    let answering = voters().filter(|(number, _)| lists.contains_key(number));
    let has_majority = 2 * answering.count() > voters().count();
    let mut silent = members.iter().filter(|(number, _)| !lists.contains_key(number));
    let obsolete = silent.find(|&(number, member)| {
        let Some(id) = server_id(&member.name) else { return false };
        let mut later = members.range(number..).filter(|(other, _)| lists.contains_key(other));
        let is_replaced = later.any(|(_, other)| other.name == member.name);
        let is_dropped = lists.values().any(|list| list.dropped.contains(&id))
            && lists.values().all(|list| !list.servers.contains_key(&id));
        is_replaced || (is_dropped && has_majority)
    });
    obsolete.map(|(number, _)| *number)
}
