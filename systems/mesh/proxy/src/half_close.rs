//! Tells a client of HTTP/1.1 that has closed its half of the connection from one that has left.
//!
//! Both send the same FIN, but only the second answers data with a reset. So the proxy writes a
//! *probe*, one byte that changes no response: the first letter of the status line ahead of time,
//! or a leading zero in the size of the next chunk. Within a body without chunks there is no such
//! byte, so the next data or TCP's keepalive decides.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::body::{Body, Frame, SizeHint};
use hyper::header::CONTENT_LENGTH;
use hyper::{Response, Version};
use tokio::io::AsyncWrite;
use tokio::time::{Instant, Sleep, sleep};

use crate::lock;

/// The time from a FIN until the probe, and between two checks for a reset.
const INTERVAL: Duration = Duration::from_millis(200);

/// The link between the responses of one connection and its socket.
#[derive(Clone)]
pub struct HalfClose(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    owed: Owed,
    /// The end of the last response, or the beginning of the connection.
    finished: Option<Instant>,
    /// The timer that runs while the end of the input is kept from `hyper`.
    timer: Option<Pin<Box<Sleep>>>,
    /// Whether anything was written since that end.
    is_probed: bool,
    /// Whether the first byte of the next write has been sent as the probe.
    is_ahead: bool,
}

/// What the client gets next.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Owed {
    #[default]
    Nothing,
    Head,
    Chunk,
    /// More of a body without chunks.
    Data,
    /// The end of a response, from the buffer of `hyper`.
    Buffered,
}

/// The body of a response, which reports when `hyper` is done with it.
pub struct Tracked<B> {
    body: B,
    link: HalfClose,
}

impl Default for HalfClose {
    fn default() -> HalfClose {
        let state = State { finished: Some(Instant::now()), ..State::default() };
        HalfClose(Arc::new(Mutex::new(state)))
    }
}

impl HalfClose {
    /// Notes that a request has begun.
    pub fn note_request(&self) {
        lock(&self.0).owed = Owed::Head;
    }

    /// Returns since when the client is owed nothing, if that is so.
    pub fn idle_since(&self) -> Option<Instant> {
        let state = lock(&self.0);
        if state.owed == Owed::Nothing { state.finished } else { None }
    }

    /// Notes the response to a request of this version.
    pub fn track<B: Body>(&self, response: Response<B>, version: Version) -> Response<Tracked<B>> {
        let has_length = response.headers().contains_key(CONTENT_LENGTH)
            || response.body().size_hint().exact().is_some();
        let is_chunked = version == Version::HTTP_11 && !has_length;
        lock(&self.0).owed = if is_chunked { Owed::Chunk } else { Owed::Data };
        response.map(|body| Tracked { body, link: self.clone() })
    }

    /// Notes the end of the input. Returns whether it must be kept from `hyper`, which would cancel
    /// the request. The flush that follows every read arranges the wake-up.
    pub fn withholds_end(&self) -> bool {
        let mut state = lock(&self.0);
        if state.owed == Owed::Nothing {
            return false;
        }
        state.timer.get_or_insert_with(|| Box::pin(sleep(INTERVAL)));
        true
    }

    /// Notes a write, and returns whether its first byte has been sent already.
    pub fn note_write(&self) -> bool {
        let mut state = lock(&self.0);
        state.is_probed = state.timer.is_some();
        std::mem::take(&mut state.is_ahead)
    }

    /// Notes that `hyper` has written all that it has, and probes the client if that is due.
    /// Returns `Ready` whenever it is time to check for a reset.
    pub fn poll_probe(
        &self,
        cx: &mut Context<'_>,
        client: Pin<&mut impl AsyncWrite>,
    ) -> Poll<io::Result<()>> {
        let mut state = lock(&self.0);
        if state.owed == Owed::Buffered {
            state.owed = Owed::Nothing;
            state.finished = Some(Instant::now());
            if state.timer.take().is_some() {
                cx.waker().wake_by_ref();
            }
        }
        let Some(timer) = &mut state.timer else { return Poll::Pending };
        ready!(timer.as_mut().poll(cx));
        if !state.is_probed && matches!(state.owed, Owed::Head | Owed::Chunk) {
            let is_head = state.owed == Owed::Head;
            if ready!(client.poll_write(cx, if is_head { b"H" } else { b"0" }))? == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            state.is_probed = true;
            state.is_ahead = is_head;
        }
        state.timer = Some(Box::pin(sleep(INTERVAL)));
        // The next poll starts the new timer.
        cx.waker().wake_by_ref();
        Poll::Ready(Ok(()))
    }
}

impl<B: Body + Unpin> Body for Tracked<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl<B> Drop for Tracked<B> {
    fn drop(&mut self) {
        let mut state = lock(&self.link.0);
        if state.owed != Owed::Head {
            state.owed = Owed::Buffered;
        }
    }
}
