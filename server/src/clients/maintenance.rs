//! etcd's Maintenance service, which reports the status of this node.

use std::pin::Pin;
use std::time::{Duration, Instant};

use api::etcd::Error;
use api::etcd::etcdserverpb::alarm_request::AlarmAction;
use api::etcd::etcdserverpb::downgrade_request::DowngradeAction;
use api::etcd::etcdserverpb::maintenance_server::Maintenance;
use api::etcd::etcdserverpb::{
    AlarmMember, AlarmRequest, AlarmResponse, AlarmType, DefragmentRequest, DefragmentResponse,
    DowngradeRequest, DowngradeResponse, HashKvRequest, HashKvResponse, HashRequest, HashResponse,
    MoveLeaderRequest, MoveLeaderResponse, SnapshotRequest, SnapshotResponse, StatusRequest,
    StatusResponse,
};
use store::MemberChange;
use store::etcd::{Command, Etcd};
use tonic::codegen::tokio_stream::Stream;
use tonic::{Request, Response, Status};

use super::checksum::checksum;
use super::consistency::COMPARES_MEMBERS;
use super::service::EtcdService;
use crate::backup;

/// The version of etcd whose API the server implements. Client libraries can refuse servers that
/// are two minor versions older than they are.
pub const VERSION: &str = "3.7.0";

/// The time that a new leader has to take over after a request of a client. It covers the transfer
/// of a batch of entries that the new leader lacks.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);

/// The interval at which the node checks whether the new leader has taken over.
const STATUS_INTERVAL: Duration = Duration::from_millis(5);

/// The memory in bytes that a piece of a backup takes with its message.
const PIECE_BYTES: usize = 1 << 20;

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
        let problems = [
            (leader == 0, "etcdserver: no leader"),
            (self.status.has_no_space(), "memberID alarm:NOSPACE"),
            (status.is_corrupt(), "memberID alarm:CORRUPT"),
        ];
        let errors = problems.into_iter().filter(|(is_true, _)| *is_true);
        let errors = errors.map(|(_, text)| text.to_string()).collect();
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
            is_learner: status.directory().learners().contains(self.config.me),
            ..StatusResponse::default()
        }))
    }

    /// Lists, raises or ends alarms. NOSPACE ends by itself when there is space again. CORRUPT ends
    /// when somebody says so, or when the member is removed.
    async fn alarm(
        &self,
        request: Request<AlarmRequest>,
    ) -> Result<Response<AlarmResponse>, Status> {
        let action = request.get_ref().action();
        match action {
            AlarmAction::Get => self.check_user(&request)?,
            _ => self.check_root(&request)?,
        }
        let AlarmRequest { member_id, alarm, .. } = request.into_inner();
        let node = self.config.node(member_id);
        let is_meant = |kind: AlarmType| alarm == kind as i32 || alarm == AlarmType::None as i32;
        let before = self.alarms();
        let change = match (action, node) {
            (AlarmAction::Activate, Some(node)) if alarm == AlarmType::Corrupt as i32 => {
                Some(MemberChange::MarkCorrupt(node))
            }
            (AlarmAction::Deactivate, node)
                if is_meant(AlarmType::Corrupt) && (node.is_some() || member_id == 0) =>
            {
                Some(MemberChange::ClearCorrupt(node))
            }
            _ => None,
        };
        if let Some(change) = change {
            self.update(Command::Member(change)).await?;
        }
        if action == AlarmAction::Deactivate && is_meant(AlarmType::Nospace) {
            self.status.set_refused(false);
        }
        let header = Some(self.header().at(self.local_revision()));
        let alarms = match action {
            AlarmAction::Deactivate => {
                let is_ended = |alarm: &AlarmMember| is_meant(alarm.alarm());
                before.into_iter().filter(is_ended).collect()
            }
            _ => self.alarms(),
        };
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
        let target = self.node(request.into_inner().target_id)?;
        if self.status.leader() != Some(self.config.me) {
            return Err(Error::NotLeader.into());
        }
        self.status.request_transfer(target);
        let deadline = Instant::now() + TRANSFER_TIMEOUT;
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
    fn alarms(&self) -> Vec<AlarmMember> {
        let alarm = |node, alarm: AlarmType| AlarmMember {
            member_id: self.config.member_id(node),
            alarm: alarm as i32,
        };
        let no_space = self.status.has_no_space();
        let no_space = no_space.then(|| alarm(self.config.me, AlarmType::Nospace));
        let corrupt = self.status.directory().corrupt();
        let corrupt = corrupt.iter().map(|node| alarm(node, AlarmType::Corrupt));
        no_space.into_iter().chain(corrupt).collect()
    }

    /// Returns the checksum of this node's own state up to a revision, or to the current one.
    pub(super) async fn checksum(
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
