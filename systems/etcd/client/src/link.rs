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

/// One connection to a node. If the node refuses it, all calls fail for that reason.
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
        let response = connection.request(R::SERVICE, R::METHOD, &message);
        timeout(time, response).await.map_err(|_| self.silence(time))?
    }

    /// Opens a stream of watchers with its first request, which has `time`.
    pub async fn watch(&self, first: &pb::WatchRequest, time: Duration) -> Result<Stream, Failure> {
        let stream = self.connect().await?.open_stream("Watch", "Watch", first);
        timeout(time, stream).await.map_err(|_| self.silence(time))?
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
        // The wait for another caller's attempt counts, because that caller may give up.
        let opened = self.connection.get_or_init(|| Connection::open(&self.address, &self.access));
        let opened = timeout(self.login_timeout, opened).await;
        opened.map_err(|_| self.silence(self.login_timeout))?.as_ref().map_err(Failure::clone)
    }

    fn silence(&self, time: Duration) -> Failure {
        Failure::Broken(format!("{} has not answered in {time:?}", self.address))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn the_wait_for_a_caller_that_gives_up_counts_towards_the_login_timeout() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let access = Access::new(Some(("name".into(), "password".into())));
        let limit = Duration::from_millis(200);
        let link = Link::new(&silent.local_addr().unwrap().to_string(), &access, limit);
        let [mut first, mut second] = [(); 2].map(|()| Box::pin(link.connect()));
        assert!((&mut first).now_or_never().is_none() && (&mut second).now_or_never().is_none());
        tokio::time::sleep(2 * limit).await;
        drop(first);
        assert!(matches!(second.now_or_never(), Some(Err(Failure::Broken(_)))));
    }
}
