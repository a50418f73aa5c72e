//! The hosts of chunkservers. The loss of a machine must cost a chunk only one replica.
//!
//! Replicas are *separated* if the cluster has a host for each of them. Hosts that are down count,
//! so that an outage never gathers a chunk on one machine. With fewer hosts, the master only
//! spreads the replicas as evenly as it can.

use alloc::collections::BTreeSet;

use replica::Member;

/// Returns the host in the first peer URL of a member.
pub(crate) fn host(member: &Member) -> &str {
    let url = member.peers.first().map_or("", |url| url);
    let address = url.split_once("://").map_or(url, |(_, address)| address);
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// Returns whether this many replicas are separated, given the host of each chunkserver that stays.
pub(crate) fn separates<'a>(replicas: usize, mut hosts: impl Iterator<Item = &'a str>) -> bool {
    let mut seen = BTreeSet::new();
    hosts.any(|host| seen.insert(host) && seen.len() >= replicas.max(2))
}
