//! Passes the content of a response on: as whole messages, or to a stream of HTTP/2.

use std::future::{pending, poll_fn};
use std::pin::Pin;

use api::etcd::MESSAGE_HEADER;
use bytes::Bytes;
use grpc::prefix::announced_length;
use h2::SendStream;
use http_body_util::BodyExt;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Response};
use tonic::{Code, Status};

/// The messages of a response of gRPC.
pub struct Responses {
    body: Body,
    /// The rest of the last frame.
    rest: Bytes,
    /// The beginning of a message that has several frames.
    begun: Vec<u8>,
    /// Returns an error that ends the call early.
    abort: Pin<Box<dyn Future<Output = Status> + Send>>,
}

impl Responses {
    /// Begins to read a response.
    ///
    /// # Errors
    /// Returns the status of a call that has failed at once.
    pub fn new(response: Response<Body>) -> Result<Responses, Status> {
        check(response.headers())?;
        let (body, abort) = (response.into_body(), Box::pin(pending()));
        Ok(Responses { body, rest: Bytes::new(), begun: Vec::new(), abort })
    }

    /// Returns the same responses, which end when `abort` returns an error.
    pub fn until(self, abort: impl Future<Output = Status> + Send + 'static) -> Responses {
        Responses { abort: Box::pin(abort), ..self }
    }

    /// Returns the next message with its header, or `None` at the end. A caller may stop waiting,
    /// and call again.
    ///
    /// # Errors
    /// Returns the status that has ended the call.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        loop {
            let first = if self.begun.is_empty() { &self.rest[..] } else { &self.begun };
            // No sender divides a header.
            if let Some(length) = announced_length(first).map(|length| MESSAGE_HEADER + length) {
                if self.begun.is_empty() && length <= self.rest.len() {
                    return Ok(Some(self.rest.split_to(length)));
                }
                let missing = length - self.begun.len();
                self.begun.extend_from_slice(&self.rest.split_to(missing.min(self.rest.len())));
                if self.begun.len() == length {
                    return Ok(Some(std::mem::take(&mut self.begun).into()));
                }
            }
            self.rest = Bytes::new();
            let frame = tokio::select! {
                frame = self.body.frame() => frame,
                status = &mut self.abort => return Err(status),
            };
            let Some(frame) = frame else { return Ok(None) };
            match frame?.into_data() {
                Ok(data) => self.rest = data,
                Err(frame) => return frame.trailers_ref().map_or(Ok(()), check).map(|()| None),
            }
        }
    }
}

/// Returns the error in the last headers of a call, if there is one.
fn check(headers: &HeaderMap) -> Result<(), Status> {
    Status::from_header_map(headers).filter(|status| status.code() != Code::Ok).map_or(Ok(()), Err)
}

/// Waits for a result, unless the client gives the stream up.
pub async fn unless_reset<T>(
    stream: &mut SendStream<Bytes>,
    result: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    tokio::select! {
        biased;
        result = result => result,
        _ = poll_fn(|context| stream.poll_reset(context)) => Err(cancelled()),
    }
}

/// Returns the status of a call that its client has given up.
pub fn cancelled() -> Status {
    Status::cancelled("context canceled")
}
