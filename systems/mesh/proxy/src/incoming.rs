//! A body that ends only if it is complete.
//!
//! `hyper` reports an HTTP/2 reset with the code NO_ERROR as the end of a body. Node.js sends that
//! code when an application destroys a stream, so the proxy would pass a part on as the whole.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use h2::RecvStream;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::CONTENT_LENGTH;
use hyper::{HeaderMap, StatusCode, Version};

use crate::responder::Responder;
use crate::{BoxError, headers};

type Piece = Option<Result<Frame<Bytes>, BoxError>>;

/// The body of a request or a response that the proxy receives.
pub struct CheckedBody(Source);

enum Source {
    Hyper(Incoming, Version),
    Stream(StreamBody),
}

/// The body of a request from a client of HTTP/2.
struct StreamBody {
    stream: RecvStream,
    /// The bytes that are still to come, if the client has announced a length. `h2` enforces it.
    left: Option<u64>,
    /// The client, while it waits for a 100 (Continue). The first read sends that.
    waiting: Option<Responder>,
}

impl CheckedBody {
    pub fn new(inner: Incoming, version: Version) -> CheckedBody {
        CheckedBody(Source::Hyper(inner, version))
    }

    /// Returns the body of an HTTP/2 request with this head.
    pub fn of_stream(stream: RecvStream, head: &HeaderMap, client: &Responder) -> CheckedBody {
        let left = head.get(CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse().ok());
        let waiting = headers::expects_continue(head).then(|| client.clone());
        CheckedBody(Source::Stream(StreamBody { stream, left, waiting }))
    }
}

impl Body for CheckedBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Piece> {
        let (inner, version) = match &mut self.0 {
            Source::Hyper(inner, version) => (inner, *version),
            Source::Stream(body) => return body.poll_frame(cx),
        };
        let frame = ready!(Pin::new(inner).poll_frame(cx)?);
        if frame.is_none()
            && version == Version::HTTP_2
            && !self.is_end_stream()
            && self.size_hint().exact() != Some(0)
        {
            return Poll::Ready(Some(Err("the stream was reset before its end".into())));
        }
        Poll::Ready(frame.map(Ok))
    }

    fn is_end_stream(&self) -> bool {
        match &self.0 {
            Source::Hyper(inner, _) => inner.is_end_stream(),
            Source::Stream(body) => body.stream.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.0 {
            Source::Hyper(inner, _) => inner.size_hint(),
            Source::Stream(body) => body.left.map_or_else(SizeHint::new, SizeHint::with_exact),
        }
    }
}

impl StreamBody {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Piece> {
        if let Some(client) = self.waiting.take() {
            client.send_interim(StatusCode::CONTINUE, HeaderMap::new());
        }
        let Some(data) = ready!(self.stream.poll_data(cx)?) else {
            let trailers = ready!(self.stream.poll_trailers(cx)?);
            return Poll::Ready(trailers.map(|it| Ok(Frame::trailers(it))));
        };
        // It fails only if the stream has been reset, which the next read reports.
        _ = self.stream.flow_control().release_capacity(data.len());
        self.left = self.left.map(|left| left.saturating_sub(data.len() as u64));
        Poll::Ready(Some(Ok(Frame::data(data))))
    }
}
