//! A call of gRPC that has a task of its own: it reads the requests, executes the call, and sends
//! the responses. When the client gives up or the deadline passes, everything is dropped.

use std::future::poll_fn;
use std::sync::Arc;

use api::etcd::gateway::Route;
use bytes::Bytes;
use futures_util::stream::try_unfold;
use grpc::headers::ENCODING;
use grpc::server::wait_for_room;
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use http_body_util::Full;
use tonic::body::Body;
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{HeaderMap, HeaderValue, Request};
use tonic::{Code, Status};

use super::incoming::{Incoming, RequestBody};
use super::methods::{REFLECTION, body_of};
use super::other_services::{call_streaming, call_unary, wait_for_node};
use crate::clients::services::watch;
use crate::clients::shared::EtcdService;
use crate::clients::shared::call_metrics::CountedCall;
use crate::clients::transport::framing::deflate;
use crate::clients::transport::grpc::{CallOptions, until};
use crate::clients::transport::outgoing::{Responses, cancelled, unless_reset};
use crate::clients::transport::response_memory::Reserved;

/// A call whose request has arrived.
enum Begun {
    /// It has this response, which is ready to send, and this metadata.
    Unary(Bytes, HeaderMap),
    Streaming(Responses),
    /// It is a stream of watchers, which writes its responses itself.
    Watch(Box<Request<Body>>),
}

/// Executes a call. The client may be gone at any time, so errors of the connection are ignored.
pub async fn execute(
    request: Request<RecvStream>,
    mut send: SendResponse<Bytes>,
    options: CallOptions,
    counted: CountedCall,
    service: Arc<EtcdService>,
) {
    let (mut head, body) = request.into_parts();
    head.headers.remove(&ENCODING); // The services get messages without compression.
    let incoming = Incoming::new(RequestBody(body));
    let begun =
        spans::Scoped::new(counted.context(), Box::pin(begin(head, incoming, options, &service)));
    let begun = tokio::select! {
        begun = until(options.deadline, begun) => begun,
        _ = poll_fn(|context| send.poll_reset(context)) => return,
    };
    let begun = match begun {
        Ok(Begun::Watch(request)) => return watch::serve(service, *request, send, counted),
        Ok(begun) => begun,
        Err(status) => {
            counted.finish(status.code());
            _ = send.send_response(status.into_http(), true);
            return;
        }
    };
    let mut head = grpc::server::head();
    if let Begun::Unary(_, metadata) = &begun {
        head.headers_mut().extend(metadata.clone());
    }
    if options.has_gzip {
        head.headers_mut().insert(&ENCODING, HeaderValue::from_static("gzip"));
    }
    let Ok(mut stream) = send.send_response(head, false) else { return };
    let mut status = Status::new(Code::Ok, "");
    if let Begun::Unary(message, _) = begun {
        _ = stream.send_data(message, false);
    } else if let Begun::Streaming(responses) = begun {
        let sent = send_all(responses, &mut stream, options.has_gzip, &service);
        status = until(options.deadline, sent).await.err().unwrap_or(status);
        // Trailers would wait after the unread messages, and keep them in memory.
        if status.code() == Code::DeadlineExceeded && stream.capacity() == 0 {
            stream.send_reset(Reason::CANCEL);
        }
    }
    counted.finish(status.code());
    let mut trailers = HeaderMap::new();
    _ = status.add_header(&mut trailers); // Only the text can fail, after the code was added.
    _ = stream.send_trailers(trailers);
}

async fn begin(
    head: Parts,
    mut incoming: Incoming<RequestBody>,
    options: CallOptions,
    service: &Arc<EtcdService>,
) -> Result<Begun, Status> {
    let CallOptions { deadline, has_gzip } = options;
    let (has_request_stream, is_streaming) = streams_of(head.uri.path())?;
    if !has_request_stream {
        let message = poll_fn(|context| incoming.poll_only(context, service, has_gzip)).await?;
        if is_streaming {
            let _claim = service.requests.claim(message.len())?;
            let message = Body::new(Full::new(message));
            return call_streaming(head, message, service).await.map(Begun::Streaming);
        }
        let (response, metadata) = call_unary(head, message, service).await?;
        return Ok(Begun::Unary(encode(response, has_gzip, service).await?, metadata));
    }
    let messages = try_unfold((incoming, service.clone()), move |(mut incoming, service)| {
        Box::pin(async move {
            let message = incoming.next_message(&service, has_gzip).await?;
            Ok(message.map(|message| (message, (incoming, service))))
        })
    });
    if head.uri.path() == watch::PATH && deadline.is_none() && !has_gzip {
        wait_for_node(&head, service).await?;
        return Ok(Begun::Watch(Box::new(Request::from_parts(head, body_of(messages)))));
    }
    call_streaming(head, body_of(messages), service).await.map(Begun::Streaming)
}

/// Returns whether a method has a stream of requests, and one of responses.
fn streams_of(path: &str) -> Result<(bool, bool), Status> {
    if let Some(route) = Route::from_grpc_path(path) {
        return Ok((route.has_request_stream(), route.is_streaming()));
    }
    if path == calls::JOURNAL_PATH {
        return Ok((false, true));
    }
    let Some((service, method)) = path.strip_prefix('/').and_then(|path| path.rsplit_once('/'))
    else {
        return Err(Status::unimplemented(format!("malformed method name: {path:?}")));
    };
    if REFLECTION.contains(&service) {
        return Ok((true, true));
    }
    let is_known = Route::all().any(|route| route.grpc_path().split('/').nth(1) == Some(service));
    Err(Status::unimplemented(match is_known {
        true => format!("unknown method {method} for service {service}"),
        false => format!("unknown service {service}"),
    }))
}

/// Sends the responses of a stream. Each is made only when the client has taken the last one.
async fn send_all(
    mut responses: Responses,
    stream: &mut SendStream<Bytes>,
    has_gzip: bool,
    service: &EtcdService,
) -> Result<(), Status> {
    loop {
        wait_for_room(stream).await.map_err(|_| cancelled())?;
        let Some(message) = unless_reset(stream, responses.next()).await? else { return Ok(()) };
        let message = encode(Reserved(message, None), has_gzip, service).await?;
        _ = stream.send_data(message, false);
    }
}

/// Compresses a response if the client compresses.
async fn encode(
    response: Reserved,
    has_gzip: bool,
    service: &EtcdService,
) -> Result<Bytes, Status> {
    let Reserved(mut message, reservation) = response;
    if has_gzip {
        message = service.workers.convert(message.len(), move || deflate(&message)).await?;
    }
    Ok(Reserved(message, reservation).into_bytes())
}
