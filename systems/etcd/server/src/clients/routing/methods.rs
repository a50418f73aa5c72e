//! Passes a request to its method, and encodes the responses.
//!
//! The generated servers would do the same, but they compile tonic's framing once for each method.
//! Here it is not needed: messages arrive whole, within their limits, and without compression.

use std::sync::Arc;

use api::etcd::etcdserverpb::auth_server::Auth;
use api::etcd::etcdserverpb::cluster_server::Cluster;
use api::etcd::etcdserverpb::lease_server::Lease;
use api::etcd::etcdserverpb::maintenance_server::Maintenance;
use api::etcd::health::health_server::Health;
use api::etcd::v3electionpb::election_server::Election;
use api::etcd::v3lockpb::lock_server::Lock;
use api::etcd::{DESCRIPTORS, MESSAGE_HEADER};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt};
use http_body::Frame;
use http_body_util::StreamBody;
use prost::Message;
use tonic::body::Body;
use tonic::codec::BufferSettings;
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{self, HeaderMap};
use tonic::codegen::{BoxFuture, Service};
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstDecoder;

use crate::clients::services::{range_stream, watch};
use crate::clients::shared::EtcdService;
use crate::clients::transport::outgoing::Responses;

/// The services that describe all others to tools such as grpcurl.
pub const REFLECTION: [&str; 2] =
    ["grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection"];

/// A method with one request and one response.
type Unary = for<'a> fn(&'a EtcdService, Request<Bytes>) -> Pending<'a>;

/// The encoded response of such a method.
type Pending<'a> = futures_util::future::BoxFuture<'a, Result<Response<Bytes>, Status>>;

macro_rules! methods {
    ($($package:literal $service:ident { $($name:ident: $method:ident),+ $(,)? })+) => {
        &[$($((
            concat!("/", $package, ".", stringify!($service), "/", stringify!($name)),
            |service, request| Box::pin(async move {
                let response = $service::$method(service, decode(request)?).await?;
                Ok(response.map(|message| encode(&message)))
            }),
        )),+),+]
    };
}

/// The methods with one request and one response, but for those of the KV service.
const UNARY: &[(&str, Unary)] = methods! {
    "etcdserverpb" Lease {
        LeaseGrant: lease_grant, LeaseRevoke: lease_revoke, LeaseTimeToLive: lease_time_to_live,
        LeaseLeases: lease_leases,
    }
    "etcdserverpb" Auth {
        AuthEnable: auth_enable, AuthDisable: auth_disable, AuthStatus: auth_status,
        Authenticate: authenticate, UserAdd: user_add, UserGet: user_get, UserList: user_list,
        UserDelete: user_delete, UserChangePassword: user_change_password,
        UserGrantRole: user_grant_role, UserRevokeRole: user_revoke_role, RoleAdd: role_add,
        RoleGet: role_get, RoleList: role_list, RoleDelete: role_delete,
        RoleGrantPermission: role_grant_permission, RoleRevokePermission: role_revoke_permission,
    }
    "etcdserverpb" Cluster {
        MemberAdd: member_add, MemberRemove: member_remove, MemberUpdate: member_update,
        MemberList: member_list, MemberPromote: member_promote,
    }
    "etcdserverpb" Maintenance {
        Status: status, Alarm: alarm, MoveLeader: move_leader, Defragment: defragment, Hash: hash,
        HashKV: hash_kv, Downgrade: downgrade,
    }
    "v3lockpb" Lock { Lock: lock, Unlock: unlock }
    "v3electionpb" Election {
        Campaign: campaign, Proclaim: proclaim, Leader: leader, Resign: resign,
    }
    "grpc.health.v1" Health { Check: check }
};

/// Executes a method with one request and one response. Returns the response and its metadata.
///
/// # Errors
/// Returns the status of a call that has failed.
pub async fn execute_unary(
    head: &Parts,
    message: Bytes,
    service: &EtcdService,
) -> Result<(Bytes, HeaderMap), Status> {
    let (_, method) =
        UNARY.iter().find(|(path, _)| *path == head.uri.path()).ok_or_else(|| unknown(head))?;
    let (metadata, response, _) =
        method(service, request(head.clone(), message)).await?.into_parts();
    Ok((response, metadata.into_headers()))
}

/// Executes a method with a stream of responses.
///
/// # Errors
/// Returns the status of a call that has failed at once.
pub async fn execute_streaming(
    head: Parts,
    messages: Body,
    service: Arc<EtcdService>,
) -> Result<Responses, Status> {
    let responses = match head.uri.path() {
        watch::PATH => watch::respond(service, http::Request::from_parts(head, messages)),
        range_stream::PATH => {
            respond(service.range_stream(decode(only(head, messages).await?)?).await?)
        }
        "/etcdserverpb.Lease/LeaseKeepAlive" => {
            let decoder = ProstDecoder::new(BufferSettings::default());
            let requests = Streaming::new_request(decoder, messages, None, Some(usize::MAX));
            respond(service.lease_keep_alive(request(head, requests)).await?.into_inner())
        }
        "/etcdserverpb.Maintenance/Snapshot" => {
            respond(service.snapshot(decode(only(head, messages).await?)?).await?.into_inner())
        }
        calls::JOURNAL_PATH => {
            respond(service.read_journal(decode(only(head, messages).await?)?).await?)
        }
        "/v3electionpb.Election/Observe" => {
            respond(service.observe(decode(only(head, messages).await?)?).await?.into_inner())
        }
        "/grpc.health.v1.Health/Watch" => {
            respond(service.watch(decode(only(head, messages).await?)?).await?.into_inner())
        }
        _ => reflect(head, messages)?.await.unwrap_or_else(|error| match error {}),
    };
    Responses::new(responses)
}

/// Returns a stream of bytes as the content of a request or a response.
pub fn body_of(pieces: impl Stream<Item = Result<Bytes, Status>> + Send + 'static) -> Body {
    Body::new(StreamBody::new(pieces.map_ok(Frame::data).boxed()))
}

/// Calls a service of reflection.
fn reflect(
    head: Parts,
    messages: Body,
) -> Result<BoxFuture<http::Response<Body>, std::convert::Infallible>, Status> {
    let name = head.uri.path().split('/').nth(1);
    let version = REFLECTION.iter().position(|it| Some(*it) == name);
    let is_first = version.ok_or_else(|| unknown(&head))? == 0;
    let request = http::Request::from_parts(head, messages);
    let reflection = tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(DESCRIPTORS);
    let response = match is_first {
        true => reflection.build_v1().map(|mut server| server.call(request)),
        false => reflection.build_v1alpha().map(|mut server| server.call(request)),
    };
    response.map_err(|error| Status::internal(error.to_string()))
}

fn unknown(head: &Parts) -> Status {
    Status::unimplemented(format!("unknown method {}", head.uri.path()))
}

fn request<T>(head: Parts, message: T) -> Request<T> {
    Request::from_parts(MetadataMap::from_headers(head.headers), head.extensions, message)
}

/// Reads the request of a method that has one.
async fn only(head: Parts, messages: Body) -> Result<Request<Bytes>, Status> {
    let message = Responses::new(http::Response::new(messages))?.next().await?;
    Ok(request(head, message.ok_or_else(|| Status::internal("Missing request message."))?))
}

fn decode<M: Message + Default>(request: Request<Bytes>) -> Result<Request<M>, Status> {
    let message = M::decode(request.get_ref().slice(MESSAGE_HEADER..));
    let message = message.map_err(|error| Status::internal(error.to_string()))?;
    Ok(request.map(|_| message))
}

fn encode(message: &impl Message) -> Bytes {
    let mut bytes = Vec::with_capacity(MESSAGE_HEADER + message.encoded_len());
    bytes.resize(MESSAGE_HEADER, 0);
    message.encode(&mut bytes).expect("A vector grows.");
    grpc::prefix::with_length(bytes).into()
}

fn respond(
    messages: impl Stream<Item = Result<impl Message, Status>> + Send + 'static,
) -> http::Response<Body> {
    http::Response::new(body_of(messages.map_ok(|message| encode(&message))))
}

#[cfg(test)]
mod tests {
    use api::etcd::Method;
    use api::etcd::gateway::Route;

    use super::*;

    #[test]
    fn every_unary_method_of_the_api_is_served_once() {
        let unary = Route::all().filter(|route| !route.is_streaming()).map(|it| it.grpc_path());
        let mut all: Vec<_> = unary.filter(|path| Method::from_path(path).is_none()).collect();
        let mut served: Vec<_> = UNARY.iter().map(|(path, _)| *path).collect();
        all.sort();
        served.sort();
        assert_eq!(served, all);
    }
}
