//! Reads the content of a request, within the limits on its size, memory and time.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use api::etcd::MESSAGE_HEADER;
use bytes::Bytes;
use grpc::prefix::announced_length;
use h2::RecvStream;
use http_body::{Body, Frame};
use tonic::Status;

use crate::clients::shared::EtcdService;
use crate::clients::transport::framing::inflate;
use crate::clients::transport::grpc::too_large;
use crate::clients::transport::request_memory::Arrival;

/// The content of a request while it arrives.
pub struct Incoming<B> {
    body: B,
    /// The bytes that have arrived. Their buffer grows with them, not with the length that a header
    /// announces. The first `taken` were passed on.
    received: Vec<u8>,
    taken: usize,
    arrival: Arrival,
}

impl<B: Body<Data = Bytes, Error = Status> + Unpin> Incoming<B> {
    pub fn new(body: B) -> Incoming<B> {
        Incoming { body, received: Vec::new(), taken: 0, arrival: Arrival::default() }
    }

    /// Returns the bytes that have arrived and were not taken.
    pub fn bytes(&self) -> &[u8] {
        &self.received[self.taken..]
    }

    /// Removes and returns a request of this length. It has a buffer of its own, so that keeping it
    /// does not keep the buffer of the connection.
    pub fn take(&mut self, length: usize) -> Bytes {
        self.arrival = Arrival::default();
        if length == self.received.len() {
            return std::mem::take(&mut self.received).into();
        }
        let request = Bytes::copy_from_slice(&self.bytes()[..length]);
        self.taken += length;
        if self.taken > self.received.len() / 2 {
            (self.received, self.taken) = (self.bytes().to_vec(), 0);
        }
        request
    }

    /// Reads more bytes. Returns false at the end. A stream may pause between two requests.
    pub fn poll_more(
        &mut self,
        context: &mut Context<'_>,
        service: &EtcdService,
        is_stream: bool,
    ) -> Poll<Result<bool, Status>> {
        if self.body.is_end_stream() {
            return Poll::Ready(Ok(false));
        }
        let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) else {
            if is_stream && self.bytes().is_empty() {
                return Poll::Pending;
            }
            return self.arrival.poll(context, &service.requests, self.received.len()).map(Err);
        };
        let Some(frame) = frame.transpose()? else { return Poll::Ready(Ok(false)) };
        self.received.extend_from_slice(frame.data_ref().map_or(&[], |data| &data[..]));
        Poll::Ready(Ok(true))
    }

    /// Returns the message of a call that has exactly one, with its header.
    pub fn poll_only(
        &mut self,
        context: &mut Context<'_>,
        service: &EtcdService,
        has_gzip: bool,
    ) -> Poll<Result<Bytes, Status>> {
        let limit = service.config.limits.message_bytes();
        while self.message_length(limit)?.is_none_or(|length| self.received.len() <= length)
            && ready!(self.poll_more(context, service, false))?
        {}
        Poll::Ready(match self.message_length(limit)? {
            Some(length) if length == self.received.len() => {
                inflate(self.take(length), has_gzip, limit)
            }
            _ => Err(Status::internal("the request does not consist of one complete message")),
        })
    }

    /// Returns the next message of a stream with its header, or `None` at the end.
    pub async fn next_message(
        &mut self,
        service: &EtcdService,
        has_gzip: bool,
    ) -> Result<Option<Bytes>, Status> {
        let limit = service.config.limits.message_bytes();
        loop {
            if let Some(length) = self.message_length(limit)?.filter(|l| *l <= self.bytes().len()) {
                return inflate(self.take(length), has_gzip, limit).map(Some);
            }
            if !poll_fn(|context| self.poll_more(context, service, true)).await? {
                return match self.bytes() {
                    [] => Ok(None),
                    _ => Err(Status::internal("unexpected EOF")),
                };
            }
        }
    }

    /// Returns the length of the next message with its header, once that header has arrived.
    fn message_length(&self, limit: usize) -> Result<Option<usize>, Status> {
        match announced_length(self.bytes()) {
            Some(length) if length > limit => Err(too_large(length, limit)),
            length => Ok(length.map(|length| MESSAGE_HEADER + length)),
        }
    }

    /// Drops what has arrived, and returns the rest.
    pub fn into_body(self) -> B {
        self.body
    }
}

/// The content of a request over HTTP/2.
pub struct RequestBody(pub RecvStream);

impl Body for RequestBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let stream = &mut self.get_mut().0;
        Poll::Ready(ready!(stream.poll_data(context)).map(|data| {
            let data = data.map_err(|error| Status::cancelled(error.to_string()))?;
            // It fails only if the stream has ended, and then nobody needs the capacity.
            _ = stream.flow_control().release_capacity(data.len());
            Ok(Frame::data(data))
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_end_stream()
    }
}
