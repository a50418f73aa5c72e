//! Executes calls of every method but those that take a short path. They come over HTTP/2, or
//! from the gateway. Messages have their headers, and are not compressed.

use std::sync::Arc;

use api::etcd::etcdserverpb::auth_server::AuthServer;
use api::etcd::etcdserverpb::cluster_server::ClusterServer;
use api::etcd::etcdserverpb::lease_server::LeaseServer;
use api::etcd::etcdserverpb::maintenance_server::MaintenanceServer;
use api::etcd::health::health_server::HealthServer;
use api::etcd::v3electionpb::election_server::ElectionServer;
use api::etcd::v3lockpb::lock_server::LockServer;
use api::etcd::{DESCRIPTORS, Error, MESSAGE_HEADER, Method};
use bytes::Bytes;
use futures_util::{Stream, TryStreamExt};
use http_body::Frame;
use http_body_util::{Full, StreamBody};
use tokio::sync::oneshot;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tonic::server::NamedService;
use tonic::{Code, Status};

use crate::clients::auth::requires_leader;
use crate::clients::services::kv::KvRequest;
use crate::clients::services::range_stream;
use crate::clients::services::watch;
use crate::clients::shared::EtcdService;
use crate::clients::transport::outgoing::Responses;
use crate::clients::transport::response_memory::{Reserved, SMALL_RESPONSE};

/// The services that describe all others to tools such as grpcurl.
pub const REFLECTION: [&str; 2] =
    ["grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection"];

/// The methods that change nothing, and whose request or response can be large.
const READS: [&str; 9] = [
    "/etcdserverpb.Auth/RoleGet",
    "/etcdserverpb.Auth/RoleList",
    "/etcdserverpb.Auth/UserGet",
    "/etcdserverpb.Auth/UserList",
    "/etcdserverpb.Cluster/MemberList",
    "/etcdserverpb.Lease/LeaseLeases",
    "/etcdserverpb.Lease/LeaseTimeToLive",
    "/grpc.health.v1.Health/Check",
    "/v3electionpb.Election/Leader",
];

/// Waits until the node can serve a request.
///
/// # Errors
/// Fails if that takes too long.
pub async fn wait_for_node(head: &Parts, service: &EtcdService) -> Result<(), Status> {
    if service.must_wait(head.uri.path()) {
        service.wait_until_ready(&head.headers).await?;
    }
    Ok(())
}

/// Executes a call with one request and one response. Returns the response and its metadata.
///
/// # Errors
/// Returns the status of a call that has failed.
pub async fn call_unary(
    head: Parts,
    message: Bytes,
    service: &Arc<EtcdService>,
) -> Result<(Reserved, HeaderMap), Status> {
    let _claim = service.requests.claim(message.len())?;
    wait_for_node(&head, service).await?;
    let Some(method) = Method::from_path(head.uri.path()) else {
        let result = call_within_limits(&head, message, service).await;
        return result.map_err(|status| with_etcd_code(head.uri.path(), status));
    };
    let (sender, response) = oneshot::channel();
    let respond = |response| _ = sender.send(response); // The client may be gone.
    let request = KvRequest::new(service.clone(), method, &head.headers, None);
    request.execute(message.slice(MESSAGE_HEADER..), respond);
    Ok((response.await.map_err(|_| Error::Stopped)??, HeaderMap::new()))
}

/// Limits the size of the request and the memory of the response, as the KV service does.
async fn call_within_limits(
    head: &Parts,
    message: Bytes,
    service: &Arc<EtcdService>,
) -> Result<(Reserved, HeaderMap), Status> {
    let is_read = READS.contains(&head.uri.path());
    if !is_read && message.len() > MESSAGE_HEADER + service.config.limits.request_bytes {
        return Err(Error::RequestTooLarge.into());
    }
    let execute = async || {
        let request = Request::from_parts(head.clone(), Body::new(Full::new(message.clone())));
        let response = dispatch(request, service.clone()).await;
        let metadata = response.headers().clone();
        let response = Responses::new(response)?.next().await?;
        Ok::<_, Status>((response.ok_or(Error::UnexpectedReply)?, metadata))
    };
    let (response, metadata) = execute().await?;
    let bytes = response.len();
    if bytes <= SMALL_RESPONSE {
        return Ok((Reserved(response, None), metadata));
    }
    if let Some(reserved) = service.memory.try_reserve(bytes) {
        return Ok((Reserved(response, Some(reserved)), metadata));
    }
    // A read waits for memory without its response, and is executed again.
    let kept = (!is_read).then_some((response, metadata));
    let reserved = service.memory.reserve_in_time(bytes).await?;
    let (response, metadata) = match kept {
        Some(kept) => kept,
        None => execute().await?,
    };
    Ok((Reserved(response, Some(reserved)), metadata))
}

/// Returns a status with the code that etcd has for it. Its Lock and Election services keep only
/// the text of an error. Here the codes remain that make a client try again.
fn with_etcd_code(path: &str, status: Status) -> Status {
    let is_recipe = path.starts_with("/v3lockpb.") || path.starts_with("/v3electionpb.");
    let is_passing = matches!(status.code(), Code::Unavailable | Code::Internal)
        || status.message() == Error::TooManyRequests.to_string();
    if is_recipe && !is_passing { Status::unknown(status.message()) } else { status }
}

/// Executes a call with any number of responses.
///
/// # Errors
/// Returns the status of a call that has failed at once.
pub async fn call_streaming(
    head: Parts,
    messages: Body,
    service: &Arc<EtcdService>,
) -> Result<Responses, Status> {
    wait_for_node(&head, service).await?;
    let (requires_leader, service) = (requires_leader(&head.headers), service.clone());
    let responses =
        Responses::new(dispatch(Request::from_parts(head, messages), service.clone()).await)?;
    if !requires_leader {
        return Ok(responses);
    }
    Ok(responses.until(async move {
        watch::lose_leader(&service, || true).await.unwrap_or_else(|| Error::NoLeader.into())
    }))
}

/// Returns a stream of bytes as the content of a request or a response.
pub fn body_of(pieces: impl Stream<Item = Result<Bytes, Status>> + Send + 'static) -> Body {
    Body::new(StreamBody::new(pieces.map_ok(Frame::data)))
}

/// Passes a request to its service.
async fn dispatch(request: Request<Body>, service: Arc<EtcdService>) -> Response<Body> {
    match request.uri().path() {
        watch::PATH => return watch::respond(service, request),
        range_stream::PATH => return Box::pin(range_stream::serve(service, request)).await,
        _ => {}
    }
    let name = request.uri().path().split('/').nth(1).unwrap_or_default();
    macro_rules! generated {
        ($($server:ident),+) => {$(
            if name == <$server<EtcdService> as NamedService>::NAME {
                // The size of each message was checked when it arrived.
                let mut server = $server::from_arc(service).max_decoding_message_size(usize::MAX);
                let Ok(response) = server.call(request).await;
                return response;
            }
        )+};
    }
    generated!(LeaseServer, LockServer, ElectionServer, AuthServer, ClusterServer);
    generated!(MaintenanceServer, HealthServer);
    let reflection = tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(DESCRIPTORS);
    let response = match name == REFLECTION[0] {
        true => reflection.build_v1().map(|mut server| server.call(request)),
        false => reflection.build_v1alpha().map(|mut server| server.call(request)),
    };
    match response {
        Ok(response) => response.await.unwrap_or_else(|error| match error {}),
        Err(error) => Status::internal(error.to_string()).into_http(),
    }
}
