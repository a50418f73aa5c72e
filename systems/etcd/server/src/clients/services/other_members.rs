//! Sends requests to the other members.

use std::time::Duration;

use api::etcd::Error;
use api::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use model::NodeId;
use node::Address;
use store::Member;
use tonic::Status;
use tonic::transport::Channel;

use crate::clients::shared::EtcdService;
use crate::roster;

/// The time limit of a request to another member, which may read a few gigabytes.
const TIMEOUT: Duration = Duration::from_secs(30);

impl EtcdService {
    /// Asks a member, on its port for peers, for the last slot that it has applied.
    pub(crate) async fn applied_slot_of(&self, node: NodeId) -> Option<u64> {
        let (member, config) = (self.status.directory().get(node)?.clone(), self.config.clone());
        let ask = move || roster::of_member(node, &member, &config);
        Some(tokio::task::spawn_blocking(ask).await.ok()??.applied)
    }

    /// Returns a client for the Maintenance service of another member.
    pub(crate) fn maintenance_of(
        &self,
        member: &Member,
    ) -> Result<MaintenanceClient<Channel>, Status> {
        // A Unix socket would lead to this machine.
        let url = member.clients.iter().find(|url| Address::from_url(url).is_some());
        let url = url.ok_or(Error::Unhealthy)?;
        let channel = self.config.tls.channel(url, TIMEOUT);
        let channel = channel.map_err(|error| Status::internal(error.to_string()))?;
        Ok(MaintenanceClient::new(channel))
    }
}
