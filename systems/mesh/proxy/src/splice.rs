//! Writes what `hyper` leaves out of a message of HTTP/1.1: its trailers, and its original target.
//!
//! `hyper` drops a trailer unless the head has announced it and the client has asked for trailers.
//! So a body ends without them, and the socket replaces the last chunk. A replacement is ordered
//! only while `hyper` has nothing buffered. The next write then begins with framing, so data that
//! looks like framing is never replaced.

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use hyper::HeaderMap;
use hyper::body::{Body, Frame, SizeHint};

use crate::lock;

/// The end of a chunked body without trailers.
const LAST_CHUNK: &[u8] = b"0\r\n\r\n";

/// The fields that a recipient needs before the content, so they are no trailers (RFC 9110, 6.5.1).
const HEAD_ONLY: [&str; 12] = [
    "authorization",
    "cache-control",
    "content-encoding",
    "content-length",
    "content-range",
    "content-type",
    "host",
    "max-forwards",
    "set-cookie",
    "te",
    "trailer",
    "transfer-encoding",
];

/// The link between the messages of one connection and its socket.
#[derive(Clone, Default)]
pub struct Splice(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// Whether a body was polled since the last flush. `hyper` flushes only an empty buffer.
    is_buffered: bool,
    /// The body that waits for that flush.
    waiting: Option<Waker>,
    next: Option<Replacement>,
}

/// Bytes to write in place of those with which a write begins.
#[derive(Clone)]
pub struct Replacement {
    pub old: Bytes,
    pub new: Bytes,
}

/// A body whose trailers go through a splice. HTTP/2 needs none.
pub struct Spliced<B> {
    body: B,
    splice: Option<Splice>,
    /// The last chunk with the trailers, while it waits for a flush.
    end: Option<Bytes>,
}

impl Splice {
    /// Orders a replacement in the next head, unless an earlier body may still precede that.
    pub fn replace_in_head(&self, replacement: Replacement) {
        let mut state = lock(&self.0);
        if !state.is_buffered {
            state.next = Some(replacement);
        }
    }

    /// Returns the replacement for a write. One that does not fit is dropped: a body for a client
    /// of HTTP/1.0 has no last chunk.
    pub fn take(&self, written: &[u8]) -> Option<Replacement> {
        lock(&self.0).next.take().filter(|next| written.starts_with(&next.old))
    }

    /// Notes that `hyper` has written all that it has.
    pub fn note_flush(&self) {
        let mut state = lock(&self.0);
        state.is_buffered = false;
        if let Some(body) = state.waiting.take() {
            body.wake();
        }
    }
}

impl<B> Spliced<B> {
    pub fn new(body: B, splice: Option<Splice>) -> Spliced<B> {
        Spliced { body, splice, end: None }
    }
}

impl<B: Body<Data = Bytes> + Unpin> Body for Spliced<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let Spliced { body, splice, end } = self.get_mut();
        let Some(Splice(state)) = splice else { return Pin::new(body).poll_frame(cx) };
        if end.is_none() {
            let frame = ready!(Pin::new(body).poll_frame(cx)).transpose()?;
            lock(state).is_buffered = true;
            let Some(trailers) = frame.as_ref().and_then(Frame::trailers_ref) else {
                return Poll::Ready(frame.map(Ok));
            };
            *end = Some(last_chunk(trailers));
            // With an empty buffer, `hyper` may flush only when it is polled again.
            cx.waker().wake_by_ref();
        }
        let mut state = lock(state);
        if state.is_buffered {
            state.waiting = Some(cx.waker().clone());
            return Poll::Pending;
        }
        state.is_buffered = true;
        state.next = end.take().map(|new| Replacement { old: LAST_CHUNK.into(), new });
        Poll::Ready(None)
    }

    fn is_end_stream(&self) -> bool {
        self.end.is_none() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

fn last_chunk(trailers: &HeaderMap) -> Bytes {
    let mut chunk = b"0\r\n".to_vec();
    for (name, value) in trailers {
        if !HEAD_ONLY.contains(&name.as_str()) {
            chunk.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
        }
    }
    chunk.extend(b"\r\n");
    chunk.into()
}
