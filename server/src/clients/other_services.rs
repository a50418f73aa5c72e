//! Passes requests over HTTP/2 to the services that tonic implements, all but the KV service, and
//! to those that are not gRPC.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use api::etcd::etcdserverpb::auth_server::AuthServer;
use api::etcd::etcdserverpb::cluster_server::ClusterServer;
use api::etcd::etcdserverpb::lease_server::LeaseServer;
use api::etcd::etcdserverpb::maintenance_server::MaintenanceServer;
use api::etcd::health::health_server::HealthServer;
use api::etcd::v3electionpb::election_server::ElectionServer;
use api::etcd::v3lockpb::lock_server::LockServer;
use api::etcd::{DESCRIPTORS, Error, MESSAGE_HEADER, Method};
use bytes::{Buf, Bytes};
use h2::server::SendResponse;
use h2::{RecvStream, SendStream};
use http_body::{Body, Frame};
use http_body_util::{BodyExt, Full};
use tokio::sync::oneshot;
use tonic::Status;
use tonic::codegen::Service;
use tonic::codegen::http::{Request, Response};
use tonic::server::NamedService;

use super::call_metrics::CountedCall;
use super::kv::KvRequest;
use super::{EtcdService, http, range_stream, watch};

/// Executes a request and sends the response. The client may disconnect or give up at any time, so
/// errors end the response early.
pub async fn execute(
    request: Request<RecvStream>,
    mut send: SendResponse<Bytes>,
    counted: CountedCall,
    service: Arc<EtcdService>,
) {
    let kind = request.headers().get("content-type");
    let is_grpc = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
    let request = request.map(|body| tonic::body::Body::new(RequestBody(body)));
    if is_grpc && request.uri().path() == watch::PATH {
        return watch::serve(service, request, send, counted);
    }
    let respond = async {
        match is_grpc {
            true => call(request, service).await,
            false => Box::pin(http::respond(request, service)).await,
        }
    };
    let response = tokio::select! {
        response = respond => response,
        _ = poll_fn(|context| send.poll_reset(context)) => return,
    };
    let (head, body) = response.into_parts();
    let head = Response::from_parts(head, ());
    if body.is_end_stream() {
        counted.finish_with(head.headers());
        _ = send.send_response(head, true);
    } else if let Ok(stream) = send.send_response(head, false) {
        _ = send_body(body, stream, counted).await;
    }
}

/// Executes a request and returns its response, both in the form of gRPC.
pub async fn call(
    request: Request<tonic::body::Body>,
    service: Arc<EtcdService>,
) -> Response<tonic::body::Body> {
    if service.must_wait(request.uri().path())
        && let Err(error) = service.wait_until_ready(request.headers()).await
    {
        return Status::from(error).into_http();
    }
    if let Some(method) = Method::from_path(request.uri().path()) {
        return call_kv(method, request, service).await;
    }
    match request.uri().path() {
        watch::PATH => return watch::respond(service, request),
        range_stream::PATH => return Box::pin(range_stream::serve(service, request)).await,
        _ => {}
    }
    let name = request.uri().path().split('/').nth(1).unwrap_or_default();
    let response = match name {
        <ClusterServer<EtcdService> as NamedService>::NAME => {
            ClusterServer::from_arc(service).call(request).await
        }
        <AuthServer<EtcdService> as NamedService>::NAME => {
            AuthServer::from_arc(service).call(request).await
        }
        <ElectionServer<EtcdService> as NamedService>::NAME => {
            ElectionServer::from_arc(service).call(request).await
        }
        <LockServer<EtcdService> as NamedService>::NAME => {
            LockServer::from_arc(service).call(request).await
        }
        <LeaseServer<EtcdService> as NamedService>::NAME => {
            LeaseServer::from_arc(service).call(request).await
        }
        <MaintenanceServer<EtcdService> as NamedService>::NAME => {
            MaintenanceServer::from_arc(service).call(request).await
        }
        <HealthServer<EtcdService> as NamedService>::NAME => {
            HealthServer::from_arc(service).call(request).await
        }
        "grpc.reflection.v1.ServerReflection" => match reflection().build_v1() {
            Ok(mut reflection) => reflection.call(request).await,
            Err(error) => Ok(Status::internal(error.to_string()).into_http()),
        },
        "grpc.reflection.v1alpha.ServerReflection" => match reflection().build_v1alpha() {
            Ok(mut reflection) => reflection.call(request).await,
            Err(error) => Ok(Status::internal(error.to_string()).into_http()),
        },
        _ => Ok(Status::unimplemented("the server does not have this method").into_http()),
    };
    response.unwrap_or_else(|error| match error {})
}

/// Returns the service that describes all others to tools such as grpcurl.
fn reflection() -> tonic_reflection::server::Builder<'static> {
    tonic_reflection::server::Builder::configure().register_encoded_file_descriptor_set(DESCRIPTORS)
}

/// Executes a request to the KV service that has not come over HTTP/2.
async fn call_kv<B: Body>(
    method: Method,
    request: Request<B>,
    service: Arc<EtcdService>,
) -> Response<tonic::body::Body> {
    let kv = KvRequest::new(service, method, request.headers());
    let Ok(body) = request.into_body().collect().await else {
        return Status::internal("the request is incomplete").into_http();
    };
    let (sender, response) = oneshot::channel();
    let mut message = body.to_bytes();
    message.advance(MESSAGE_HEADER.min(message.len()));
    kv.execute(message, |response| _ = sender.send(response)); // The client may be gone.
    match response.await {
        Ok(Ok(message)) => Response::new(tonic::body::Body::new(Full::new(message))),
        Ok(Err(status)) => status.into_http(),
        Err(_) => Status::from(Error::Stopped).into_http(),
    }
}

/// Sends the content of a response as fast as the client reads it.
async fn send_body(
    body: tonic::body::Body,
    mut stream: SendStream<Bytes>,
    counted: CountedCall,
) -> Result<(), h2::Error> {
    let mut body = pin!(body);
    loop {
        let frame = tokio::select! {
            biased;
            frame = poll_fn(|context| body.as_mut().poll_frame(context)) => frame,
            _ = poll_fn(|context| stream.poll_reset(context)) => return Ok(()),
        };
        let Some(frame) = frame else {
            return stream.send_data(Bytes::new(), true);
        };
        let Ok(frame) = frame else {
            stream.send_reset(h2::Reason::INTERNAL_ERROR);
            return Ok(());
        };
        match frame.into_data() {
            Ok(data) => {
                stream.reserve_capacity(1);
                while stream.capacity() == 0 {
                    match poll_fn(|context| stream.poll_capacity(context)).await {
                        Some(capacity) => _ = capacity?,
                        None => return Ok(()),
                    }
                }
                stream.send_data(data, false)?;
            }
            Err(frame) => {
                let trailers = frame.into_trailers().unwrap_or_default();
                counted.finish_with(&trailers);
                return stream.send_trailers(trailers);
            }
        }
    }
}

/// The content of a request, for tonic.
struct RequestBody(RecvStream);

impl Body for RequestBody {
    type Data = Bytes;
    type Error = h2::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, h2::Error>>> {
        let stream = &mut self.get_mut().0;
        Poll::Ready(match ready!(stream.poll_data(context)) {
            Some(Ok(data)) => {
                // It fails only if the stream has ended, and then nobody needs the capacity.
                _ = stream.flow_control().release_capacity(data.len());
                Some(Ok(Frame::data(data)))
            }
            Some(Err(error)) => Some(Err(error)),
            None => {
                ready!(stream.poll_trailers(context)).transpose().map(|t| t.map(Frame::trailers))
            }
        })
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_end_stream()
    }
}
