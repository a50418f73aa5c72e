//! Executes calls of every method but those that take a short path. They come over HTTP/2, or
//! from the gateway. Messages have their headers, and are not compressed.

use std::sync::Arc;

use api::etcd::{Error, MESSAGE_HEADER, Method};
use bytes::Bytes;
use tokio::sync::oneshot;
use tonic::body::Body;
use tonic::codegen::http::HeaderMap;
use tonic::codegen::http::request::Parts;
use tonic::{Code, Status};

use super::methods::{execute_streaming, execute_unary};
use crate::clients::auth::requires_leader;
use crate::clients::services::kv::KvRequest;
use crate::clients::services::watch;
use crate::clients::shared::EtcdService;
use crate::clients::transport::outgoing::Responses;
use crate::clients::transport::response_memory::{Reserved, SMALL_RESPONSE};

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
    let execute = || execute_unary(head, message.clone(), service);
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
    let responses = Box::pin(execute_streaming(head, messages, service.clone())).await?;
    if !requires_leader {
        return Ok(responses);
    }
    Ok(responses.until(async move {
        watch::lose_leader(&service, || true).await.unwrap_or_else(|| Error::NoLeader.into())
    }))
}
