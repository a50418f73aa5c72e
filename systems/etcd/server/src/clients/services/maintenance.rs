//! etcd's Maintenance service, which reports the status of this node.

use std::pin::Pin;
use std::time::{Duration, Instant};

use api::etcd::Error;
use api::etcd::etcdserverpb::alarm_request::AlarmAction;
use api::etcd::etcdserverpb::downgrade_request::DowngradeAction;
use api::etcd::etcdserverpb::maintenance_server::Maintenance;
use api::etcd::etcdserverpb::{
    AlarmRequest, AlarmResponse, DefragmentRequest, DefragmentResponse, DowngradeRequest,
    DowngradeResponse, HashKvRequest, HashKvResponse, HashRequest, HashResponse, MoveLeaderRequest,
    MoveLeaderResponse, SnapshotRequest, SnapshotResponse, StatusRequest, StatusResponse,
};
use store::etcd::Etcd;
use tonic::codegen::tokio_stream::Stream;
use tonic::{Request, Response, Status};

use super::checksum::checksum;
use crate::backup;
use crate::clients::shared::EtcdService;

/// The version of etcd whose API the server implements. Client libraries can refuse servers that
/// are two minor versions older than they are.
pub const VERSION: &str = "3.7.0";

/// The metadata of a request for the checksum that members compare. Others get etcd's, which
/// covers less: it leaves out old versions that can still be read.
pub const COMPARES_MEMBERS: &str = "synod-compares-members";

/// The time that a new leader has to take over after a request of a client. It covers the transfer
/// of a batch of entries that the new leader lacks.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);

/// The interval at which the node checks whether the new leader has taken over.
const STATUS_INTERVAL: Duration = Duration::from_millis(5);

/// The memory in bytes that a piece of a backup takes with its message.
const PIECE_BYTES: usize = 1 << 20;

/// etcd's text for a new leader that is not a voter.
const BAD_TRANSFEREE: &str = "etcdserver: bad leader transferee";

#[tonic::async_trait]
impl Maintenance for EtcdService {
    async fn status(
        &self,
        request: Request<StatusRequest>,
    ) -> Result<Response<StatusResponse>, Status> {
        self.check_user(&request)?;
        let revision = self.local_revision();
        let status = &self.status;
        // etcdctl divides by the size, and that of etcd's file is never 0.
        let size = (status.size() as i64).max(1);
        let leader = status.leader().map_or(0, |node| self.config.member_id(node));
        let no_leader = (leader == 0).then(|| Error::NoLeader.to_string());
        let errors = no_leader.into_iter().chain(self.alarm_texts()).collect();
        Ok(Response::new(StatusResponse {
            header: Some(self.header().at(revision)),
            version: VERSION.to_string(),
            db_size: size,
            db_size_in_use: size,
            db_size_quota: self.config.quota as i64,
            leader,
            raft_index: status.last_slot(),
            raft_term: status.term(),
            raft_applied_index: status.applied_slot(),
            errors,
            storage_version: VERSION.to_string(),
            is_learner: status.directory().is_learner(self.config.me()),
            ..StatusResponse::default()
        }))
    }

    async fn alarm(
        &self,
        request: Request<AlarmRequest>,
    ) -> Result<Response<AlarmResponse>, Status> {
        let action = request.get_ref().action();
        match action {
            AlarmAction::Get => self.check_user(&request)?,
            _ => self.check_root(&request)?,
        }
        let alarms = self.execute_alarm(request.into_inner()).await?;
        let header = Some(self.header().at(self.local_revision()));
        Ok(Response::new(AlarmResponse { header, alarms }))
    }

    /// Does nothing: the store is in memory, and has no holes.
    async fn defragment(
        &self,
        request: Request<DefragmentRequest>,
    ) -> Result<Response<DefragmentResponse>, Status> {
        self.check_root(&request)?;
        let header = Some(self.header().at(self.local_revision()));
        Ok(Response::new(DefragmentResponse { header }))
    }

    async fn hash(&self, request: Request<HashRequest>) -> Result<Response<HashResponse>, Status> {
        self.check_root(&request)?;
        let HashKvResponse { header, hash, .. } = self.checksum(0, Etcd::checksum).await?;
        Ok(Response::new(HashResponse { header, hash }))
    }

    async fn hash_kv(
        &self,
        request: Request<HashKvRequest>,
    ) -> Result<Response<HashKvResponse>, Status> {
        self.check_root(&request)?;
        let is_member = request.metadata().contains_key(COMPARES_MEMBERS);
        let checksum = if is_member { Etcd::checksum } else { checksum };
        Ok(Response::new(self.checksum(request.into_inner().revision, checksum).await?))
    }

    type SnapshotStream = Pin<Box<dyn Stream<Item = Result<SnapshotResponse, Status>> + Send>>;

    async fn snapshot(
        &self,
        request: Request<SnapshotRequest>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        self.check_root(&request)?;
        let state = self.state().await?;
        let header = Some(self.header().at(state.revision()));
        let pieces = backup::write(state).map(move |(blob, remaining_bytes)| {
            let (blob, version) = (blob.into(), VERSION.to_string());
            Ok(SnapshotResponse { header, remaining_bytes, blob, version })
        });
        Ok(Response::new(Box::pin(self.paced(PIECE_BYTES, pieces))))
    }

    /// Refuses every version: there is no earlier one whose files this version can write.
    async fn downgrade(
        &self,
        request: Request<DowngradeRequest>,
    ) -> Result<Response<DowngradeResponse>, Status> {
        self.check_root(&request)?;
        Err(match request.get_ref().action() {
            DowngradeAction::Cancel => Error::NoDowngrade.into(),
            _ => Error::InvalidDowngrade.into(),
        })
    }

    async fn move_leader(
        &self,
        request: Request<MoveLeaderRequest>,
    ) -> Result<Response<MoveLeaderResponse>, Status> {
        self.check_root(&request)?;
        let order = self.order();
        if order.is_byzantine() {
            return Err(Status::failed_precondition(format!(
                "etcdserver: a leader cannot hand over with --order {order}: the turns are fixed"
            )));
        }
        if self.status.leader() != Some(self.config.me()) {
            return Err(Error::NotLeader.into());
        }
        let target = self.config.node(request.into_inner().target_id);
        let directory = self.status.directory();
        let target = target.filter(|node| directory.get(*node).is_some_and(|it| !it.is_learner));
        let target = target.ok_or_else(|| Status::failed_precondition(BAD_TRANSFEREE))?;
        self.status.request_transfer(target);
        let deadline =
            Instant::now() + TRANSFER_TIMEOUT.max(2 * self.config.election_timeout().end);
        while self.status.leader() != Some(target) {
            if Instant::now() > deadline {
                return Err(Error::TimedOut.into());
            }
            self.queue.wake(); // The event loop then sees the request.
            tokio::time::sleep(STATUS_INTERVAL).await;
        }
        let header = Some(self.header().at(self.local_revision()));
        Ok(Response::new(MoveLeaderResponse { header }))
    }
}

impl EtcdService {
    /// Returns the checksum of this node's own state up to a revision, or to the current one.
    pub(crate) async fn checksum(
        &self,
        revision: i64,
        checksum: fn(&Etcd, i64) -> Result<u32, store::etcd::Error>,
    ) -> Result<HashKvResponse, Status> {
        let state = self.state().await?;
        let header = Some(self.header().at(state.revision()));
        let hash_revision = if revision > 0 { revision } else { state.revision() };
        let compact_revision = state.compacted();
        let work = move || checksum(&state, hash_revision);
        let hash = self.workers.run_long(work).await?.map_err(Error::from)?;
        Ok(HashKvResponse { header, hash, compact_revision, hash_revision })
    }
}
