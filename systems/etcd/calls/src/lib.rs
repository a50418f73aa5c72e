//! The calls that a node makes to the client ports of other members: to join them, to compare
//! their states, and to fetch a backup.
//!
//! These calls are rare, but a client of gRPC is much generic code. No function here is generic or
//! `async`, so all of that code is compiled in this crate, which a release build does not optimise.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use api::etcd::etcdserverpb as pb;
use api::etcd::etcdserverpb::auth_client::AuthClient;
use api::etcd::etcdserverpb::cluster_client::ClusterClient;
use api::etcd::etcdserverpb::kv_client::KvClient;
use api::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use hyper_util::rt::TokioIo;
use node::Url;
use node::tls::{Stream, Tls};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::{BoxFuture, Service};
use tonic::transport::{Channel, Endpoint, Error, Uri};
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;

/// A call in flight.
pub type Call<T> = BoxFuture<Response<T>, Status>;

/// The path of the method by which a continuous backup reads the log.
pub const JOURNAL_PATH: &str = "/synod.Journal/Read";

/// The size of the largest piece of a backup in bytes. One of format 1 can have a whole value of
/// 10 MiB, and all users.
const MAX_PIECE: usize = 64 << 20;

/// Returns a channel to a client port. It connects with its first request. `timeout` limits the
/// time for connecting and for each request.
///
/// # Errors
/// Fails if the address is not valid in a URL.
pub fn channel(tls: Tls, url: Url, timeout: Duration) -> Result<Channel, Error> {
    // tonic would refuse https, because it does not know that the connector has TLS.
    let origin = url.address().map_or("http://localhost".into(), |it| format!("http://{it}"));
    let endpoint = Endpoint::from_shared(origin)?.connect_timeout(timeout).timeout(timeout);
    Ok(endpoint.connect_with_connector_lazy(Connector(tls, url)))
}

macro_rules! unary {
    ($($client:ident.$method:ident($request:ident) -> $response:ident;)+) => {$(
        #[doc = concat!("Sends a [`pb::", stringify!($request), "`].")]
        pub fn $method(channel: Channel, request: Request<pb::$request>) -> Call<pb::$response> {
            Box::pin(async move { $client::new(channel).$method(request).await })
        }
    )+};
}

unary! {
    AuthClient.authenticate(AuthenticateRequest) -> AuthenticateResponse;
    ClusterClient.member_add(MemberAddRequest) -> MemberAddResponse;
    ClusterClient.member_list(MemberListRequest) -> MemberListResponse;
    ClusterClient.member_promote(MemberPromoteRequest) -> MemberPromoteResponse;
    ClusterClient.member_remove(MemberRemoveRequest) -> MemberRemoveResponse;
    KvClient.range(RangeRequest) -> RangeResponse;
    MaintenanceClient.hash_kv(HashKvRequest) -> HashKvResponse;
    MaintenanceClient.status(StatusRequest) -> StatusResponse;
}

/// Requests the pieces of a backup.
pub fn snapshot(
    channel: Channel,
    request: Request<pb::SnapshotRequest>,
) -> Call<Streaming<pb::SnapshotResponse>> {
    let mut client = MaintenanceClient::new(channel).max_decoding_message_size(MAX_PIECE);
    Box::pin(async move { client.snapshot(request).await })
}

/// Asks a member a question about its journal, and returns the pieces of the response.
pub fn journal(channel: Channel, request: Request<Vec<u8>>) -> Call<Streaming<Vec<u8>>> {
    let mut client = Grpc::new(channel).max_decoding_message_size(MAX_PIECE);
    Box::pin(async move {
        client.ready().await.map_err(|error| Status::from_error(error.into()))?;
        let path = PathAndQuery::from_static(JOURNAL_PATH);
        client.server_streaming(request, path, ProstCodec::default()).await
    })
}

/// Opens connections to one URL.
struct Connector(Tls, Url);

impl Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<TokioIo<Stream>>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let (tls, url) = (self.0.clone(), self.1.clone());
        Box::pin(async move { tls.connect(&url, "h2").await.map(TokioIo::new) })
    }
}
