//! Compares the states of the members from time to time.
//!
//! All members execute the same commands, so their states are equal. If they are not, a disk or
//! memory has changed data without notice, or this program has a bug. The leader compares checksums
//! of the whole history. If one differs, it raises the alarm CORRUPT, and the cluster refuses
//! writes until a person has decided which member to replace.
//!
//! With a Byzantine order, one false checksum must not stop the writes. Every node compares, and
//! raises no alarm. A node refuses requests while more nodes than can lie differ from it.

use api::etcd::etcdserverpb::{HashKvRequest, HashKvResponse};
use model::NodeId;
use replica::{Member, MemberChange};
use store::etcd::{Command, Etcd};
use tonic::Status;
use tonic::metadata::MetadataValue;
use tracing::error;

use super::maintenance::COMPARES_MEMBERS;
use crate::clients::shared::EtcdService;

impl EtcdService {
    /// Compares the members at the configured interval, forever.
    pub async fn compare_members(&self) {
        loop {
            tokio::time::sleep(self.config.corrupt_check_interval).await;
            if !self.does_chores() {
                continue;
            }
            // A member that does not respond is compared the next time.
            let Ok((equal, different)) = self.compare_with_members().await else { continue };
            let nodes = self.config.place.members.len();
            if let Some(liars) = self.order().byzantine_quorum(nodes).map(|quorum| nodes - quorum) {
                self.judge_own_state(equal.len() - 1, &different, liars);
                continue;
            }
            // Without a majority, the members that differ from the leader are the corrupt ones.
            for node in if different.len() > equal.len() { equal } else { different } {
                error!(
                    event = "corrupt",
                    member = node.0,
                    "the state of {node} differs from that of most members: replace it"
                );
                // It is found again if the command fails.
                _ = self.update(Command::Member(MemberChange::MarkCorrupt(node))).await;
            }
        }
    }

    /// Draws the conclusions from the checksums of other nodes, of which some may lie.
    fn judge_own_state(&self, equal: usize, different: &[NodeId], liars: usize) {
        if different.len() > liars {
            self.status.set_diverged(true);
            return error!(
                event = "corrupt",
                member = self.config.me().0,
                "the state of this node differs from that of {} others, so it refuses requests: \
                 stop it, and begin a new cluster with a backup of another node",
                different.len()
            );
        }
        if equal > liars {
            self.status.set_diverged(false);
        }
        for node in different {
            error!(
                event = "corrupt",
                member = node.0,
                "the state of {node} differs from that of this node, or it lies: do not use it"
            );
        }
    }

    /// Returns the members whose state equals that of this one, which is among them, and those
    /// whose state differs.
    async fn compare_with_members(&self) -> Result<(Vec<NodeId>, Vec<NodeId>), Status> {
        let own = self.checksum(0, Etcd::checksum).await?;
        let (mut equal, mut different) = (vec![self.config.me()], Vec::new());
        for (node, member) in self.status.directory().members() {
            if node == self.config.me() {
                continue;
            }
            let other = match self.checksum_of(member, own.hash_revision).await {
                Ok(other) => other,
                // The member lags, or has compacted the revision.
                Err(status) if status.code() == tonic::Code::OutOfRange => continue,
                Err(status) => {
                    tracing::warn!(
                        event = "not-compared",
                        member = node.0,
                        "cannot compare the state of {node}: {}. If it runs, check that its URL \
                         for clients accepts this node's certificate, or --client-cert-file",
                        status.message()
                    );
                    continue;
                }
            };
            // The checksum depends on the compaction, which may happen in between.
            if other.compact_revision == own.compact_revision {
                let group = if other.hash == own.hash { &mut equal } else { &mut different };
                group.push(node);
            }
        }
        Ok((equal, different))
    }

    async fn checksum_of(&self, member: &Member, revision: i64) -> Result<HashKvResponse, Status> {
        let mut request = self.as_member(HashKvRequest { revision })?;
        request.metadata_mut().insert(COMPARES_MEMBERS, MetadataValue::from_static("true"));
        Ok(calls::hash_kv(self.channel_to(member)?, request).await?.into_inner())
    }
}
