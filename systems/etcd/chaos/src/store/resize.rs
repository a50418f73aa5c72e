//! A cluster that grows and shrinks while clients use it.

use std::net::SocketAddr;
use std::time::Duration;

use api::etcd::etcdserverpb::cluster_client::ClusterClient;
use api::etcd::etcdserverpb::{MemberListRequest, MemberRemoveRequest};
use model::{NodeId, NodeSet};
use tonic::transport::Endpoint;

use super::workload::runtime;

/// The first node founds the cluster alone. Then two more join, and another two. In the end, the
/// founder leaves, which usually leads, and one other node.
pub const NODES: usize = 5;
pub(super) const JOINING: [[NodeId; 2]; 2] = [[NodeId(1), NodeId(2)], [NodeId(3), NodeId(4)]];
pub(super) const LEAVING: [NodeId; 2] = [NodeId(0), NodeId(3)];

/// How long a node may take to join or to leave: several elections on a busy machine.
pub(super) const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the nodes that are members in the end.
pub fn remaining() -> NodeSet {
    NodeId::first(NODES).filter(|node| !LEAVING.contains(node)).collect()
}

/// Removes the member with this address for peers, as `etcdctl member remove` does. `contact` is
/// the address for clients of another member.
///
/// # Errors
/// The cluster has not removed it in time.
pub(super) fn remove(contact: SocketAddr, peers: SocketAddr) -> Result<(), String> {
    let runtime = runtime().map_err(|error| format!("cannot start a client: {error}"))?;
    let _context = runtime.enter();
    let endpoint = Endpoint::from_shared(format!("http://{contact}"));
    let endpoint = endpoint.expect("An address is a valid part of a URI.").timeout(TIMEOUT);
    let mut cluster = ClusterClient::new(endpoint.connect_lazy());
    let removed = runtime.block_on(async {
        let list = cluster.member_list(MemberListRequest { linearizable: true }).await?;
        let url = format!("http://{peers}");
        let members = list.into_inner().members;
        let member = members.iter().find(|member| member.peer_ur_ls.contains(&url));
        let id = member.map_or(0, |member| member.id);
        cluster.member_remove(MemberRemoveRequest { id }).await
    });
    removed.map(drop).map_err(|status| format!("cannot remove {peers}: {}", status.message()))
}
