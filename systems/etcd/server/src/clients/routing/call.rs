//! A call of the KV service, which needs no task.

use std::sync::Arc;
use std::time::Instant;

use api::etcd::{MESSAGE_HEADER, Method};
use bytes::{Buf, Bytes};
use h2::server::SendResponse;
use tonic::codegen::http::HeaderMap;
use tonic::{Code, Status};

use crate::clients::services::kv::KvRequest;
use crate::clients::shared::EtcdService;
use crate::clients::shared::call_metrics::CountedCall;
use crate::clients::transport::response_memory::Reserved;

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
        deadline: Option<Instant>,
        response: SendResponse<Bytes>,
        counted: CountedCall,
        service: Arc<EtcdService>,
    ) -> Call {
        service.handled.add_client(headers);
        let request = KvRequest::new(service, method, headers, deadline);
        Call { request, responder: Responder { response, counted } }
    }

    /// Executes a message with its header, and responds as soon as its result is known.
    pub fn execute(self, message: Result<Bytes, Status>) {
        match message {
            Ok(mut message) => {
                message.advance(MESSAGE_HEADER);
                spans::inside(self.responder.counted.context(), || {
                    self.request.execute(message, |result| self.responder.respond(result));
                });
            }
            Err(status) => self.responder.respond(Err(status)),
        }
    }
}

impl Responder {
    /// Sends the response. The client may have disconnected or given up, so errors are ignored.
    fn respond(mut self, message: Result<Reserved, Status>) {
        let code = message.as_ref().err().map_or(Code::Ok, Status::code);
        self.counted.finish(code);
        let message = match message {
            Ok(message) => message.into_bytes(),
            Err(status) => {
                _ = self.response.send_response(status.into_http(), true);
                return;
            }
        };
        let Ok(mut body) = self.response.send_response(grpc::server::head(), false) else { return };
        let mut trailers = HeaderMap::with_capacity(1);
        grpc::headers::write_success(&mut trailers);
        _ = body.send_data(message, false).and_then(|()| body.send_trailers(trailers));
    }
}
