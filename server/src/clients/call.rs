//! A call of a method with one request message and one response message.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use api::etcd::{MESSAGE_HEADER, Method};
use bytes::{Buf, Bytes};
use h2::RecvStream;
use h2::server::SendResponse;
use tonic::codegen::http::header::CONTENT_TYPE;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue, Response};
use tonic::{Code, Status};

use super::EtcdService;
use super::call_metrics::CountedCall;
use super::kv::KvRequest;

const GRPC_STATUS: HeaderName = HeaderName::from_static("grpc-status");

/// A call that has no response yet.
pub struct Call {
    request: KvRequest,
    responder: Responder,
}

/// The stream on which the response of a call is sent.
struct Responder {
    response: SendResponse<Bytes>,
    counted: CountedCall,
}

impl Call {
    /// Begins a call with these headers.
    pub fn new(
        method: Method,
        headers: &HeaderMap,
        response: SendResponse<Bytes>,
        counted: CountedCall,
        service: Arc<EtcdService>,
    ) -> Call {
        service.handled.add_client(headers);
        let request = KvRequest::new(service, method, headers);
        Call { request, responder: Responder { response, counted } }
    }

    /// Executes the request, and responds as soon as its result is known.
    pub fn execute(self, message: Result<Bytes, Status>) {
        match message {
            Ok(message) => self.request.execute(message, |result| self.responder.respond(result)),
            Err(status) => self.responder.respond(Err(status)),
        }
    }
}

impl Responder {
    /// Sends the response. The client may have disconnected or given up, so errors are ignored.
    fn respond(mut self, message: Result<Bytes, Status>) {
        let code = message.as_ref().err().map_or(Code::Ok, Status::code);
        self.counted.finish(code);
        let message = match message {
            Ok(message) => message,
            Err(status) => {
                _ = self.response.send_response(status.into_http(), true);
                return;
            }
        };
        let Ok(mut body) = self.response.send_response(grpc_head(), false) else { return };
        let mut trailers = HeaderMap::with_capacity(1);
        trailers.insert(GRPC_STATUS, HeaderValue::from_static("0"));
        _ = body.send_data(message, false).and_then(|()| body.send_trailers(trailers));
    }
}

/// Returns the head of a response whose status follows in the trailers.
pub fn grpc_head() -> Response<()> {
    let mut head = Response::new(());
    head.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    head
}

/// The message of a request while it arrives.
pub struct IncomingMessage {
    body: RecvStream,
    /// The bytes that have arrived, with the header. Their buffer grows with them, not with the
    /// length that the header announces.
    received: Vec<u8>,
    /// The maximum size of the message in bytes.
    limit: usize,
}

impl IncomingMessage {
    pub fn new(body: RecvStream, limit: usize) -> IncomingMessage {
        IncomingMessage { body, received: Vec::new(), limit }
    }

    /// Reads what has arrived, and returns the message once it is complete. The message has a
    /// buffer of its own, so that keeping it does not keep the buffer of the connection.
    pub fn poll(&mut self, context: &mut Context<'_>) -> Poll<Result<Bytes, Status>> {
        while !self.body.is_end_stream() {
            let Some(chunk) = ready!(self.body.poll_data(context)) else { break };
            let chunk = chunk.map_err(|error| Status::cancelled(error.to_string()))?;
            self.received.extend_from_slice(&chunk);
            // It fails only if the stream has ended, and then nobody needs the capacity.
            _ = self.body.flow_control().release_capacity(chunk.len());
            if let Some(length) = self.announced_length().filter(|&l| l > self.limit) {
                return Poll::Ready(Err(Status::resource_exhausted(format!(
                    "the message is too large: it has {length} bytes, and the limit is \
                     {}",
                    self.limit
                ))));
            }
            if self.received.len() > MESSAGE_HEADER + self.limit {
                break;
            }
        }
        Poll::Ready(self.take_message())
    }

    fn announced_length(&self) -> Option<usize> {
        let length = self.received.get(1..)?.first_chunk()?;
        Some(u32::from_be_bytes(*length) as usize)
    }

    /// Returns the message if the request consists of exactly one.
    fn take_message(&mut self) -> Result<Bytes, Status> {
        let length = self.received.len().checked_sub(MESSAGE_HEADER);
        if length.is_none() || length != self.announced_length() {
            return Err(Status::internal("the request does not consist of one complete message"));
        }
        if self.received[0] != 0 {
            return Err(Status::unimplemented("compressed messages are not supported"));
        }
        let mut message = Bytes::from(std::mem::take(&mut self.received));
        message.advance(MESSAGE_HEADER);
        Ok(message)
    }
}
