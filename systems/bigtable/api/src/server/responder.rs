//! The side of a call on which the server sends.

use std::future::poll_fn;
use std::sync::Arc;

use bigtable_rows::{Code, Error};
use bytes::Bytes;
use grpc::headers::{ACCEPT_ENCODING, write_failure, write_success};
use grpc::server::wait_for_room;
use grpc::{Budget, Claim};
use h2::SendStream;
use h2::server::SendResponse;
use http::header::SERVER;
use http::{HeaderMap, HeaderValue, Response, StatusCode};

use crate::transport::{SYNOD, api_error};

/// Sends the headers, messages and status of one call.
pub struct Responder {
    respond: SendResponse<Bytes>,
    /// The stream, once the headers have been sent.
    stream: Option<SendStream<Bytes>>,
    /// The memory of the connection's messages that have not left yet.
    pub unsent: Arc<Budget>,
}

/// A message that counts as unsent until `h2` drops it.
struct Unsent {
    message: Vec<u8>,
    _claim: Claim,
}

impl AsRef<[u8]> for Unsent {
    fn as_ref(&self) -> &[u8] {
        &self.message
    }
}

impl Responder {
    pub fn new(respond: SendResponse<Bytes>, unsent: Arc<Budget>) -> Responder {
        Responder { respond, stream: None, unsent }
    }

    /// Queues messages as soon as the client has taken most of the earlier ones.
    pub async fn send(&mut self, messages: Vec<Vec<u8>>) -> Result<(), Error> {
        if messages.is_empty() {
            return Ok(());
        }
        let messages = Vec::from_iter(messages.into_iter().map(|message| {
            Bytes::from_owner(Unsent { _claim: self.unsent.claim(message.capacity()), message })
        }));
        let stream = match &mut self.stream {
            Some(stream) => {
                wait_for_room(stream).await.map_err(api_error)?;
                stream
            }
            none => none.insert(self.respond.send_response(head(), false).map_err(|_| gone())?),
        };
        messages.into_iter().try_for_each(|it| stream.send_data(it, false)).map_err(|_| gone())
    }

    /// Waits for a result, unless the client gives the call up first.
    pub async fn unless_cancelled<T>(&mut self, work: impl Future<Output = T>) -> Result<T, Error> {
        let reset = poll_fn(|context| match &mut self.stream {
            Some(stream) => stream.poll_reset(context),
            None => self.respond.poll_reset(context),
        });
        tokio::select! {
            biased;
            result = work => Ok(result),
            _ = reset => Err(gone()),
        }
    }

    /// Ends the call. The client may be gone, so errors are ignored.
    pub fn finish(mut self, status: &Result<(), Error>) {
        let write_status = |headers: &mut HeaderMap| match status {
            Ok(()) => write_success(headers),
            Err(error) => write_failure(headers, error.code, &error.message),
        };
        if let Some(mut stream) = self.stream {
            let mut trailers = HeaderMap::new();
            write_status(&mut trailers);
            _ = stream.send_trailers(trailers);
            return;
        }
        let mut head = head();
        head.headers_mut().insert(&ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
        write_status(head.headers_mut());
        _ = self.respond.send_response(head, true);
    }

    /// Answers a request that is not gRPC, so that no other client of HTTP takes it for a success.
    pub fn refuse_content(mut self) {
        let mut head = head();
        *head.status_mut() = StatusCode::UNSUPPORTED_MEDIA_TYPE;
        write_failure(head.headers_mut(), Code::InvalidArgument, "This port serves only gRPC.");
        _ = self.respond.send_response(head, true);
    }
}

fn head() -> Response<()> {
    let mut head = grpc::server::head();
    head.headers_mut().insert(SERVER, SYNOD);
    head
}

fn gone() -> Error {
    api_error(grpc::Error::Cancelled)
}
