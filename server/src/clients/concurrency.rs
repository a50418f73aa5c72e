//! etcd's Lock and Election services.
//!
//! Both use the same recipe. Each candidate creates a key with its lease below a common prefix. The
//! one whose key is the oldest has the lock, or leads; the others wait until all older keys are
//! gone. The create revision of a key grows from holder to holder, so it serves as a fencing token:
//! a resource that refuses lower tokens than it has seen is safe from a holder that was paused for
//! longer than its lease.

use std::pin::Pin;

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
use store::etcd::{
    Command, Compare, DeleteRange, KeyValue, Keys, LeaseCommand, Operand, Operation, Put, Query,
    Range, Relation, Reply, SortOrder, SortTarget, Txn,
};
use tokio::sync::mpsc;
use tonic::codegen::tokio_stream::Stream;
use tonic::codegen::tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::auth::Caller;
use super::service::EtcdService;
use crate::watches::Delivery;

/// The time of the lease for a lock or a leadership without one of its own, in seconds, as in etcd.
const DEFAULT_TTL: i64 = 60;

/// A key that a candidate has created.
struct Candidate {
    key: Bytes,
    create_revision: i64,
    lease: i64,
}

impl EtcdService {
    /// Creates a key below `name` for a lease, or finds the one that exists, and waits until it is
    /// the oldest.
    async fn acquire(
        &self,
        caller: &Caller,
        name: &Bytes,
        lease: i64,
        value: Bytes,
    ) -> Result<(Candidate, i64), Status> {
        let lease = match lease {
            0 => {
                let id = super::leases::next_lease_id();
                self.lease(caller, LeaseCommand::Grant { id, ttl: DEFAULT_TTL }).await?.id
            }
            lease => lease,
        };
        let key = Bytes::from([&name[..], format!("/{lease:x}").as_bytes()].concat());
        let get = Operation::Range(Range::new(Keys::One(key.clone())));
        let put = Put { lease, ..Put::new(key.clone(), value.clone()) };
        let is_new = Compare {
            keys: Keys::One(key.clone()),
            relation: Relation::Equal,
            operand: Operand::Create(0),
        };
        let txn = Txn {
            compare: vec![is_new],
            success: vec![Operation::Put(put.clone()), get.clone()],
            failure: vec![get],
        };
        let Reply::Txn(reply) = self.write(caller, Command::Txn(txn)).await? else {
            return Err(Error::UnexpectedReply.into());
        };
        let found = reply.responses.iter().find_map(|response| match response {
            store::etcd::OperationReply::Range(range) => range.kvs.first(),
            _ => None,
        });
        let found = found.ok_or(Error::UnexpectedReply)?.clone();
        if found.value != value {
            self.write(caller, Command::Put(put)).await?;
        }
        let create_revision = found.create_revision;
        let revision = self.wait_for_turn(caller, name, create_revision).await?;
        // The key is gone if its lease has expired while this candidate waited.
        match self.first_of(caller, Keys::One(key.clone()), 0).await? {
            (Some(kv), _) if kv.create_revision == create_revision => {
                Ok((Candidate { key, create_revision, lease }, revision))
            }
            _ => Err(Error::Refused(store::etcd::Error::LeaseNotFound).into()),
        }
    }

    /// Waits until no key below `name` is older than this revision. Returns the store's revision.
    async fn wait_for_turn(
        &self,
        caller: &Caller,
        name: &[u8],
        create_revision: i64,
    ) -> Result<i64, Status> {
        loop {
            let (older, revision) =
                self.first_of(caller, candidates(name), create_revision - 1).await?;
            match older {
                None => return Ok(revision),
                Some(older) => self.wait_for_deletion(older.key, revision + 1).await?,
            }
        }
    }

    /// Returns the key that was created last, but not after `max_create_revision` unless that is 0;
    /// and the store's revision.
    async fn first_of(
        &self,
        caller: &Caller,
        keys: Keys,
        max_create_revision: i64,
    ) -> Result<(Option<KeyValue>, i64), Status> {
        let (order, target) = (SortOrder::Descend, SortTarget::Create);
        self.one(caller, Range { order, target, max_create_revision, ..Range::new(keys) }).await
    }

    /// Returns the oldest key below `name`, whose owner leads, and the store's revision.
    async fn leader_of(
        &self,
        caller: &Caller,
        name: &[u8],
    ) -> Result<(Option<KeyValue>, i64), Status> {
        let (order, target) = (SortOrder::Ascend, SortTarget::Create);
        self.one(caller, Range { order, target, ..Range::new(candidates(name)) }).await
    }

    async fn one(&self, caller: &Caller, range: Range) -> Result<(Option<KeyValue>, i64), Status> {
        match self.query_as(caller, Query::Range(Range { limit: 1, ..range })).await? {
            Reply::Range(mut reply) => Ok((reply.kvs.pop(), reply.revision)),
            Reply::Refused(error) => Err(Error::from(error).into()),
            _ => Err(Error::UnexpectedReply.into()),
        }
    }

    /// Executes a command, and refuses what the store refuses.
    async fn write(&self, caller: &Caller, command: Command) -> Result<Reply, Status> {
        match self.update_as(caller, command).await? {
            Reply::Refused(error) => Err(Error::from(error).into()),
            reply => Ok(reply),
        }
    }

    /// Waits until a key is deleted at this revision or later.
    async fn wait_for_deletion(&self, key: Bytes, start: i64) -> Result<(), Status> {
        let watch = Watch { puts: false, ..Watch::new(Keys::One(key), start) };
        let (stream, mut responses) = self.watches.open();
        self.queue.wake();
        stream.create(watch);
        while let Some(Delivery { response, .. }) = responses.recv().await {
            if response.has_events() || response.is_canceled() {
                return Ok(());
            }
        }
        Err(Error::Stopped.into())
    }

    async fn delete(&self, caller: &Caller, key: Bytes) -> Result<Option<ResponseHeader>, Status> {
        let delete = DeleteRange { keys: Keys::One(key), prev_kv: false };
        match self.write(caller, Command::DeleteRange(delete)).await? {
            Reply::DeleteRange(reply) => Ok(Some(self.header().at(reply.revision))),
            _ => Err(Error::UnexpectedReply.into()),
        }
    }
}

/// Returns the keys of all candidates.
fn candidates(name: &[u8]) -> Keys {
    // `0` is the byte after `/`.
    Keys::Between([name, b"/"].concat().into(), [name, b"0"].concat().into())
}

#[tonic::async_trait]
impl Lock for EtcdService {
    async fn lock(&self, request: Request<LockRequest>) -> Result<Response<LockResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let LockRequest { name, lease } = request.into_inner();
        let (Candidate { key, .. }, revision) =
            self.acquire(&caller, &name, lease, Bytes::new()).await?;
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
        let (candidate, revision) = self.acquire(&caller, &name, lease, value).await?;
        let Candidate { key, create_revision: rev, lease } = candidate;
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
            success: vec![Operation::Put(Put { lease, ..Put::new(key, value) })],
            failure: Vec::new(),
        };
        match self.write(&caller, Command::Txn(txn)).await? {
            Reply::Txn(reply) if reply.succeeded => {
                let header = Some(self.header().at(reply.revision));
                Ok(Response::new(ProclaimResponse { header }))
            }
            _ => Err(Status::failed_precondition("election: not leader")),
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
        let name = request.into_inner().name;
        let (responses, stream) = mpsc::channel(1);
        let service = self.clone();
        tokio::spawn(async move {
            let error = tokio::select! {
                error = service.observe_leaders(&caller, &name, &responses) => error,
                () = responses.closed() => return, // The client is gone.
            };
            _ = responses.send(Err(error)).await;
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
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

    /// Sends every leader with every value, until an error ends it.
    async fn observe_leaders(
        &self,
        caller: &Caller,
        name: &[u8],
        responses: &mpsc::Sender<Result<LeaderResponse, Status>>,
    ) -> Status {
        let mut last = None;
        let (stream, mut changes) = self.watches.open();
        self.queue.wake();
        stream.create(Watch::new(candidates(name), 0));
        // The first response says that the watcher exists, so no later change is missed.
        while changes.recv().await.is_some() {
            match self.leader_of(caller, name).await {
                Ok((Some(kv), revision)) if last != Some(kv.mod_revision) => {
                    last = Some(kv.mod_revision);
                    _ = responses.send(Ok(self.leader_response(kv, revision))).await;
                }
                Ok(_) => {}
                Err(error) => return error,
            }
        }
        Error::Stopped.into()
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
    Status::invalid_argument("\"leader\" field must be provided")
}
