//! Sends requests to the other members.

use std::time::Duration;

use api::etcd::Error;
use model::NodeId;
use node::Address;
use replica::Member;
use startup::PeerClient;
use tonic::Status;
use tonic::transport::Channel;

use crate::channel::open_channel;
use crate::clients::shared::EtcdService;
use crate::clients::shared::tasks::spawn_blocking;

/// The time limit of a request to another member, which may read a few gigabytes.
const TIMEOUT: Duration = Duration::from_secs(30);

impl EtcdService {
    /// Asks a member, on its port for peers, for the last slot that it has applied.
    pub(crate) async fn applied_slot_of(&self, node: NodeId) -> Option<u64> {
        let member = self.status.directory().get(node)?.clone();
        let (client, cluster) = (PeerClient::of(&self.config.of_node()), self.config.cluster());
        spawn_blocking(move || client.progress_of(cluster, node, &member)).await?
    }

    /// Returns a channel to the client port of another member.
    pub(crate) fn channel_to(&self, member: &Member) -> Result<Channel, Status> {
        // A Unix socket would lead to this machine.
        let url = member.clients.iter().find(|url| Address::from_url(url).is_some());
        let url = url.ok_or(Error::Unhealthy)?;
        open_channel(&self.config.tls, url, TIMEOUT)
            .map_err(|error| Status::internal(error.to_string()))
    }
}
