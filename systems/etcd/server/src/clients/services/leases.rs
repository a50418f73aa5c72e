//! etcd's Lease service.

use std::pin::Pin;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, LazyLock};

use api::etcd::Error;
use api::etcd::etcdserverpb::lease_server::Lease;
use api::etcd::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse,
    LeaseLeasesRequest, LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseStatus,
    LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
};
use futures_util::{Stream, StreamExt};
use replica::Operation;
use store::etcd::{Command, LeaseCommand, LeaseReply, Query, Reply};
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tonic::codegen::tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use crate::clients::auth::Caller;
use crate::clients::shared::EtcdService;
use crate::clients::shared::random::random;
use crate::clients::shared::tasks::spawn;

/// The number of keep-alives of one stream that are pending or whose responses are unread. At a
/// round trip of 10 ms, it allows 100,000 a second.
const MAX_KEEP_ALIVES: usize = 1024;

/// The response to a keep-alive, with its room among those of the connection.
type KeptAlive = (Result<LeaseKeepAliveResponse, Status>, Option<OwnedSemaphorePermit>);

/// The responses of a stream.
type Responses<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl Lease for EtcdService {
    async fn lease_grant(
        &self,
        request: Request<LeaseGrantRequest>,
    ) -> Result<Response<LeaseGrantResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let LeaseGrantRequest { ttl, id } = request.into_inner();
        let id = if id == 0 { next_lease_id() } else { id };
        let reply = self.lease(&caller, LeaseCommand::Grant { id, ttl }).await?;
        let header = Some(self.header().at(reply.revision));
        let (id, ttl, error) = (reply.id, reply.ttl, String::new());
        Ok(Response::new(LeaseGrantResponse { header, id, ttl, error }))
    }

    async fn lease_revoke(
        &self,
        request: Request<LeaseRevokeRequest>,
    ) -> Result<Response<LeaseRevokeResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let command = LeaseCommand::Revoke { id: request.into_inner().id };
        let reply = self.lease(&caller, command).await?;
        let header = Some(self.header().at(reply.revision));
        Ok(Response::new(LeaseRevokeResponse { header }))
    }

    type LeaseKeepAliveStream = Responses<LeaseKeepAliveResponse>;

    /// Prolongs leases. The requests of a stream do not wait for each other, because a client may
    /// keep thousands of leases through one stream.
    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let requests = request.into_inner();
        let (responses, stream) = mpsc::channel(MAX_KEEP_ALIVES);
        let service = Arc::new(self.clone());
        spawn(async move {
            tokio::select! {
                result = service.keep_alive(&caller, requests, &responses) => {
                    if let Err(status) = result {
                        _ = responses.send((Err(status), None)).await; // It ends the stream.
                    }
                }
                () = responses.closed() => {} // The client is gone.
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(stream).map(|(response, _)| response))))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<LeaseTimeToLiveRequest>,
    ) -> Result<Response<LeaseTimeToLiveResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let LeaseTimeToLiveRequest { id, keys } = request.into_inner();
        let reply = self.lease(&caller, LeaseCommand::TimeToLive { id, keys }).await?;
        let header = Some(self.header().at(reply.revision));
        let LeaseReply { id, ttl, granted_ttl, keys, .. } = reply;
        Ok(Response::new(LeaseTimeToLiveResponse { header, id, ttl, granted_ttl, keys }))
    }

    async fn lease_leases(
        &self,
        request: Request<LeaseLeasesRequest>,
    ) -> Result<Response<LeaseLeasesResponse>, Status> {
        let caller = self.caller(request.metadata().as_ref())?;
        let Reply::Leases { revision, ids } = self.query(Query::Leases).await? else {
            return Err(Error::UnexpectedReply.into());
        };
        self.check_all_leases(&caller).await?;
        let leases = ids.into_iter().map(|id| LeaseStatus { id }).collect();
        Ok(Response::new(LeaseLeasesResponse { header: Some(self.header().at(revision)), leases }))
    }
}

impl EtcdService {
    pub(crate) async fn lease(
        &self,
        caller: &Caller,
        command: LeaseCommand,
    ) -> Result<LeaseReply, Status> {
        Ok(lease_reply(self.update_as(caller, Command::Lease(command)).await?)?)
    }

    /// Submits the keep-alives of a stream until it ends.
    async fn keep_alive(
        self: &Arc<Self>,
        caller: &Caller,
        mut requests: Streaming<LeaseKeepAliveRequest>,
        responses: &mpsc::Sender<KeptAlive>,
    ) -> Result<(), Status> {
        while let Some(LeaseKeepAliveRequest { id }) = requests.message().await? {
            let Ok(responses) = responses.clone().reserve_owned().await else { break };
            let (room, service) = (self.memory.reserve_keep_alive().await, self.clone());
            let command = Command::Lease(LeaseCommand::KeepAlive { id });
            let operation = self.authorize(caller, Operation::Update(command))?;
            let caller = caller.clone();
            self.submit(operation, 0, None, move |reply| {
                let response = reply.and_then(lease_reply).map(|reply| {
                    let header = Some(service.header().at(reply.revision));
                    LeaseKeepAliveResponse { header, id: reply.id, ttl: reply.ttl }
                });
                let explain = |error| match (error, service.status.leader()) {
                    (Error::TimedOut, None) => Error::NoLeader.into(),
                    _ => Status::from(service.explain_refusal(&caller, error)),
                };
                _ = responses.send((response.map_err(explain), Some(room)));
            });
        }
        Ok(())
    }
}

fn lease_reply(reply: Reply) -> Result<LeaseReply, Error> {
    match reply {
        Reply::Lease(reply) => Ok(reply),
        Reply::Refused(error) => Err(error.into()),
        _ => Err(Error::UnexpectedReply),
    }
}

/// Returns a positive id for a new lease. As in etcd, ids count up, here from a random start:
/// recent leases are then neighbours in the store.
pub(crate) fn next_lease_id() -> i64 {
    static NEXT: LazyLock<AtomicI64> =
        LazyLock::new(|| AtomicI64::new((random()[0] >> 2) as i64 + 1));
    NEXT.fetch_add(1, Ordering::Relaxed)
}
