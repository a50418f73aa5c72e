//! A connection to one node that is opened when it is first used, and calls with time limits.

use std::time::Duration;

use api::etcd::etcdserverpb as pb;
use prost::Message;
use tokio::sync::OnceCell;
use tokio::time::timeout;

use crate::access::Access;
use crate::connection::{Connection, Stream};
use crate::failure::Failure;

/// The request of a method.
pub trait Request: Message {
    /// The name of the method's service.
    const SERVICE: &str;
    /// The name of the method.
    const METHOD: &str;
    /// The response of the method.
    type Response: Message + Default;
}

macro_rules! methods {
    ($($service:ident.$method:ident($request:ident) -> $response:ident;)+) => {$(
        impl Request for pb::$request {
            const SERVICE: &str = stringify!($service);
            const METHOD: &str = stringify!($method);
            type Response = pb::$response;
        }
    )+};
}

methods! {
    Cluster.MemberList(MemberListRequest) -> MemberListResponse;
    KV.Range(RangeRequest) -> RangeResponse;
    KV.Txn(TxnRequest) -> TxnResponse;
    Lease.LeaseGrant(LeaseGrantRequest) -> LeaseGrantResponse;
    Lease.LeaseKeepAlive(LeaseKeepAliveRequest) -> LeaseKeepAliveResponse;
    Lease.LeaseRevoke(LeaseRevokeRequest) -> LeaseRevokeResponse;
    Maintenance.Status(StatusRequest) -> StatusResponse;
}

/// One connection to a node. If it cannot be opened, all calls fail for that reason.
pub struct Link {
    address: String,
    access: Access,
    login_timeout: Duration,
    connection: OnceCell<Result<Connection, Failure>>,
}

impl Link {
    /// Returns a link. `login_timeout` limits the time to connect and to log in.
    pub fn new(address: &str, access: &Access, login_timeout: Duration) -> Link {
        let connection = OnceCell::new();
        Link { address: address.into(), access: access.clone(), login_timeout, connection }
    }

    /// Returns the address of the node.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Calls a method, which has `time` once the connection is open.
    pub async fn call<R: Request>(
        &self,
        request: &R,
        time: Duration,
    ) -> Result<R::Response, Failure> {
        let connection = self.connect().await?;
        let message = request.encode_to_vec();
        self.limit(time, connection.request(R::SERVICE, R::METHOD, &message)).await
    }

    /// Opens a stream of watchers with its first request, which has `time`.
    pub async fn watch(&self, first: &pb::WatchRequest, time: Duration) -> Result<Stream, Failure> {
        self.limit(time, self.connect().await?.open_stream("Watch", "Watch", first)).await
    }

    /// Returns whether its connection was opened.
    pub(crate) fn has_connected(&self) -> bool {
        self.connection.get().is_some_and(Result::is_ok)
    }

    /// Returns an unused link to the same node.
    pub(crate) fn renewed(&self) -> Link {
        Link::new(&self.address, &self.access, self.login_timeout)
    }

    async fn connect(&self) -> Result<&Connection, Failure> {
        let open = || self.limit(self.login_timeout, Connection::open(&self.address, &self.access));
        self.connection.get_or_init(open).await.as_ref().map_err(Failure::clone)
    }

    async fn limit<T>(
        &self,
        time: Duration,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let silent = |_| Failure::Broken(format!("{} has not answered in {time:?}", self.address));
        timeout(time, work).await.map_err(silent)?
    }
}
