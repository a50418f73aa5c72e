//! etcd's Lock and Election services.

use std::pin::Pin;
use std::sync::Arc;

use api::etcd::Error;
use api::etcd::etcdserverpb::ResponseHeader;
use api::etcd::mvccpb::KeyValue as ProtoKeyValue;
use api::etcd::v3electionpb::election_server::Election;
use api::etcd::v3electionpb::{
    CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse, ProclaimRequest,
    ProclaimResponse, ResignRequest, ResignResponse,
};
use api::etcd::v3lockpb::lock_server::Lock;
use api::etcd::v3lockpb::{LockRequest, LockResponse, UnlockRequest, UnlockResponse};
use api::etcd::watch::Watch;
use bytes::Bytes;
use futures_util::Stream;
use futures_util::stream::try_unfold;
use store::etcd::{
    Command, Compare, DeleteRange, KeyValue, Keys, Operand, Operation, Put, Range, Relation, Reply,
    SortOrder, SortTarget, Txn,
};
use tokio::sync::Notify;
use tonic::{Request, Response, Status};

use super::candidacy::{Candidacy, candidates};
use crate::clients::auth::{Caller, depends_on_users};
use crate::clients::shared::EtcdService;
use crate::clients::transport::response_memory::{Reservation, SMALL_RESPONSE};
use crate::watches;

#[tonic::async_trait]
impl Lock for EtcdService {
    async fn lock(&self, request: Request<LockRequest>) -> Result<Response<LockResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let LockRequest { name, lease } = request.into_inner();
        let candidacy = Candidacy { service: self.clone(), caller, name, lease };
        let (KeyValue { key, .. }, revision) = candidacy.win(Bytes::new()).await?;
        Ok(Response::new(LockResponse { header: Some(self.header().at(revision)), key }))
    }

    async fn unlock(
        &self,
        request: Request<UnlockRequest>,
    ) -> Result<Response<UnlockResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let header = self.delete(&caller, request.into_inner().key).await?;
        Ok(Response::new(UnlockResponse { header }))
    }
}

#[tonic::async_trait]
impl Election for EtcdService {
    async fn campaign(
        &self,
        request: Request<CampaignRequest>,
    ) -> Result<Response<CampaignResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let CampaignRequest { name, lease, value } = request.into_inner();
        let candidacy = Candidacy { service: self.clone(), caller, name: name.clone(), lease };
        let (KeyValue { key, create_revision: rev, lease, .. }, revision) =
            candidacy.win(value).await?;
        let leader = Some(LeaderKey { name, key, rev, lease });
        let header = Some(self.header().at(revision));
        Ok(Response::new(CampaignResponse { header, leader }))
    }

    async fn proclaim(
        &self,
        request: Request<ProclaimRequest>,
    ) -> Result<Response<ProclaimResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let ProclaimRequest { leader, value } = request.into_inner();
        let LeaderKey { key, rev, lease, .. } = leader.ok_or_else(missing_leader)?;
        let txn = Txn {
            compare: vec![created_at(&key, rev)],
            // A key without a lease would lead forever.
            success: vec![Operation::Put(Put {
                lease,
                ignore_lease: lease == 0,
                ..Put::new(key, value)
            })],
            failure: Vec::new(),
        };
        match self.write(&caller, Command::Txn(txn)).await? {
            Reply::Txn(reply) if reply.succeeded => {
                let header = Some(self.header().at(reply.revision));
                Ok(Response::new(ProclaimResponse { header }))
            }
            _ => Err(Status::unknown("election: not leader")),
        }
    }

    async fn leader(
        &self,
        request: Request<LeaderRequest>,
    ) -> Result<Response<LeaderResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let (leader, revision) = self.leader_of(&caller, &request.into_inner().name).await?;
        let kv = leader.ok_or_else(|| Status::unknown("election: no leader"))?;
        Ok(Response::new(self.leader_response(kv, revision)))
    }

    type ObserveStream = Pin<Box<dyn Stream<Item = Result<LeaderResponse, Status>> + Send>>;

    async fn observe(
        &self,
        request: Request<LeaderRequest>,
    ) -> Result<Response<Self::ObserveStream>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let observer = Observer::new(self.clone(), caller, request.into_inner().name);
        Ok(Response::new(Box::pin(try_unfold(observer, |mut observer| async move {
            match observer.next().await {
                // As in etcd, the stream of a client that may not read ends without an error.
                Err(status) if depends_on_users(&status) => Ok(None),
                leader => Ok(Some((leader?, observer))),
            }
        }))))
    }

    async fn resign(
        &self,
        request: Request<ResignRequest>,
    ) -> Result<Response<ResignResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let LeaderKey { key, rev, .. } = request.into_inner().leader.ok_or_else(missing_leader)?;
        let txn = Txn {
            compare: vec![created_at(&key, rev)],
            success: vec![Operation::DeleteRange(DeleteRange {
                keys: Keys::One(key),
                prev_kv: false,
            })],
            failure: Vec::new(),
        };
        match self.write(&caller, Command::Txn(txn)).await? {
            Reply::Txn(reply) => {
                let header = Some(self.header().at(reply.revision));
                Ok(Response::new(ResignResponse { header }))
            }
            _ => Err(Error::UnexpectedReply.into()),
        }
    }
}

impl EtcdService {
    fn leader_response(&self, kv: KeyValue, revision: i64) -> LeaderResponse {
        let kv: ProtoKeyValue = api::etcd::key_value(kv);
        LeaderResponse { header: Some(self.header().at(revision)), kv: Some(kv) }
    }

    /// Returns the oldest key below `name`, whose owner leads, and the store's revision.
    async fn leader_of(
        &self,
        caller: &Caller,
        name: &[u8],
    ) -> Result<(Option<KeyValue>, i64), Status> {
        let (order, target) = (SortOrder::Ascend, SortTarget::Create);
        self.first_of(caller, Range { order, target, ..Range::new(candidates(name)) }).await
    }

    async fn delete(&self, caller: &Caller, key: Bytes) -> Result<Option<ResponseHeader>, Status> {
        let delete = DeleteRange { keys: Keys::One(key), prev_kv: false };
        match self.write(caller, Command::DeleteRange(delete)).await? {
            Reply::DeleteRange(reply) => Ok(Some(self.header().at(reply.revision))),
            _ => Err(Error::UnexpectedReply.into()),
        }
    }
}

/// A client that follows the leader of an election. It keeps no changes while it does not read.
struct Observer {
    service: EtcdService,
    caller: Caller,
    name: Bytes,
    _watcher: watches::Stream,
    has_changed: Arc<Notify>,
    /// The revision at which the last reported key was written.
    last: Option<i64>,
    unread: Option<Reservation>,
}

impl Observer {
    fn new(service: EtcdService, caller: Caller, name: Bytes) -> Observer {
        let has_changed = Arc::new(Notify::new());
        let changes = has_changed.clone();
        let watcher = service.watches.open_with(move |_| changes.notify_one());
        service.queue.wake();
        // The first response says that the watcher exists, so no later change is missed.
        watcher.create(Watch::new(candidates(&name), 0));
        Observer { service, caller, name, _watcher: watcher, has_changed, last: None, unread: None }
    }

    /// Waits for another leader, or another value.
    async fn next(&mut self) -> Result<LeaderResponse, Status> {
        loop {
            self.unread = None;
            self.has_changed.notified().await;
            let (leader, revision) = self.service.leader_of(&self.caller, &self.name).await?;
            let Some(kv) = leader.filter(|kv| self.last != Some(kv.mod_revision)) else { continue };
            self.last = Some(kv.mod_revision);
            // The pair shares its bytes with the store until it is encoded.
            let bytes = kv.key.len() + kv.value.len();
            if bytes > SMALL_RESPONSE {
                self.unread = Some(self.service.memory.reserve(bytes).await);
            }
            return Ok(self.service.leader_response(kv, revision));
        }
    }
}

/// Returns the condition that a key was created at this revision and still exists.
fn created_at(key: &Bytes, revision: i64) -> Compare {
    Compare {
        keys: Keys::One(key.clone()),
        relation: Relation::Equal,
        operand: Operand::Create(revision),
    }
}

fn missing_leader() -> Status {
    Status::unknown("\"leader\" field must be provided")
}
