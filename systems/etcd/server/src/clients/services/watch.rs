//! etcd's Watch service.
//!
//! An event goes straight into the stream of HTTP/2, so a thousand watchers do not wake a thousand
//! tasks. The task of a stream only reads requests and waits for the end.

use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api::etcd::Error;
use api::etcd::etcdserverpb::WatchRequest;
use api::etcd::etcdserverpb::watch_request::RequestUnion;
use api::etcd::watch::Watch;
use bytes::Bytes;
use h2::server::SendResponse;
use http_body::Frame;
use http_body_util::StreamBody;
use node::request_queue::lock;
use tokio::sync::mpsc;
use tonic::body::Body;
use tonic::codec::BufferSettings;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tonic::codegen::tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Status, Streaming};
use tonic_prost::ProstDecoder;

use crate::clients::auth::grant::Grant;
use crate::clients::auth::{Caller, requires_leader};
use crate::clients::shared::EtcdService;
use crate::clients::shared::call_metrics::CountedCall;
use crate::clients::shared::tasks::spawn;
use crate::watches::{Delivery, Stream};

/// The path of the service's only method.
pub const PATH: &str = "/etcdserverpb.Watch/Watch";

/// The number of election timeouts without a leader after which the streams of clients that require
/// one end, as in etcd.
const MAX_TIMEOUTS_WITHOUT_LEADER: u32 = 3;

/// The interval at which the leader is checked for them.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The initial size of the buffer for requests in bytes. A node can have tens of thousands of
/// streams, and most of them wait.
const BUFFER: usize = 256;

/// Serves a stream of watchers over HTTP/2. The client may be gone at any time, so errors of the
/// connection are ignored.
pub fn serve(
    service: Arc<EtcdService>,
    request: Request<Body>,
    mut send: SendResponse<Bytes>,
    counted: CountedCall,
) {
    let session = match Session::new(service, request) {
        Ok(session) => session,
        Err(error) => {
            _ = send.send_response(Status::from(error).into_http(), true);
            return counted.finish(error.code());
        }
    };
    let Ok(body) = send.send_response(grpc::server::head(), false) else { return };
    let body = Arc::new(Mutex::new(body));
    let events = body.clone();
    spawn(async move {
        tokio::select! {
            trailers = session.run(move |chunk| _ = lock(&events).send_data(chunk, false)) => {
                counted.finish_with(&trailers);
                _ = lock(&body).send_trailers(trailers);
            }
            _ = poll_fn(|context| lock(&body).poll_reset(context)) => {}
        }
    });
}

/// Serves a stream of watchers for the JSON gateway.
pub fn respond(service: Arc<EtcdService>, request: Request<Body>) -> Response<Body> {
    let session = match Session::new(service, request) {
        Ok(session) => session,
        Err(error) => return Status::from(error).into_http(),
    };
    let (frames, body) = mpsc::unbounded_channel::<Result<_, Status>>();
    let events = frames.clone();
    spawn(async move {
        tokio::select! {
            trailers = session.run(move |chunk| _ = events.send(Ok(Frame::data(chunk)))) => {
                _ = frames.send(Ok(Frame::trailers(trailers)));
            }
            () = frames.closed() => {}
        }
    });
    Response::new(Body::new(StreamBody::new(UnboundedReceiverStream::new(body))))
}

/// A call of the method.
struct Session {
    service: Arc<EtcdService>,
    caller: Caller,
    requires_leader: bool,
    requests: Body,
}

impl Session {
    fn new(service: Arc<EtcdService>, request: Request<Body>) -> Result<Session, Error> {
        let caller = service.caller(request.headers())?;
        let requires_leader = requires_leader(request.headers());
        Ok(Session { service, caller, requires_leader, requests: request.into_body() })
    }

    /// Passes the bytes of responses to `send`. Returns the trailers if an error ends the stream.
    async fn run(self, send: impl Fn(Bytes) + Send + Sync + 'static) -> HeaderMap {
        let Session { service, caller, requires_leader, requests } = self;
        let grant = Arc::new(Grant::new(service.status.clone()));
        let checked = grant.clone();
        let deliver = move |delivery: Delivery| {
            if checked.holds() {
                delivery.into_chunks().for_each(&send);
            }
        };
        let stream = service.watches.open_within(service.memory.events.clone(), deliver);
        service.queue.wake(); // The event loop publishes its state.
        let decoder = ProstDecoder::new(BufferSettings::new(BUFFER, BUFFER));
        let requests = Streaming::new_request(decoder, requests, None, None);
        let error = tokio::select! {
            // As in etcd, watchers go on when their client makes no further requests.
            Err(error) = process_requests(requests, &stream, &service, &caller, &grant) => error,
            Some(error) = lose_leader(&service, || true), if requires_leader => error,
            error = grant.wait_for_revocation() => error,
        };
        let mut trailers = HeaderMap::new();
        _ = error.add_header(&mut trailers); // Only the text can fail, after the code was added.
        trailers
    }
}

/// Passes the requests of a client on.
async fn process_requests(
    mut requests: Streaming<WatchRequest>,
    stream: &Stream,
    service: &EtcdService,
    caller: &Caller,
    grant: &Grant,
) -> Result<(), Status> {
    while let Some(request) = requests.message().await? {
        service.memory.events.wait_for_room().await;
        match request.request_union {
            Some(RequestUnion::CreateRequest(request)) if request.start_revision < 0 => {
                stream.refuse(Error::Refused(store::etcd::Error::Compacted).to_string());
            }
            Some(RequestUnion::CreateRequest(request)) => {
                let watch = Watch::from(request);
                match service.check_twice(|| grant.admit(service, caller, &watch.keys)).await {
                    Ok(()) => stream.create(watch),
                    // The text is that of a client library of Go.
                    Err(error) => stream
                        .refuse(format!("rpc error: code = {:?} desc = {error}", error.code())),
                }
            }
            Some(RequestUnion::CancelRequest(request)) => stream.cancel(request.watch_id),
            Some(RequestUnion::ProgressRequest(_)) => stream.request_progress(),
            None => {} // A kind of request that this version does not know.
        }
    }
    Ok(())
}

/// Returns an error once there was no leader for a while, or nothing if the stream ends before.
pub(crate) async fn lose_leader(
    service: &EtcdService,
    is_open: impl Fn() -> bool,
) -> Option<Status> {
    let limit = service.election_patience() * MAX_TIMEOUTS_WITHOUT_LEADER;
    while is_open() {
        tokio::time::sleep(LEADER_CHECK_INTERVAL).await;
        if service.status.time_without_leader().is_some_and(|time| time >= limit) {
            return Some(Error::NoLeader.into());
        }
    }
    None
}
