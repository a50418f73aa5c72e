//! Sends the interim responses of an HTTP/2 stream until its final response.

use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use h2::server::SendResponse;
use hyper::{HeaderMap, Response, StatusCode};

use crate::{MAX_HEAD, lock};

/// The bytes that a field counts beside its name and its value (RFC 9113, 6.5.2).
const FIELD_OVERHEAD: usize = 32;

/// The sender of one stream's response heads. It closes before the final one.
#[derive(Clone)]
pub struct Responder(Arc<Mutex<Option<Unanswered>>>);

struct Unanswered {
    stream: SendResponse<Bytes>,
    /// The bytes of its interim responses. `h2` queues them without a limit while the client does
    /// not read, so those beyond [`MAX_HEAD`] are dropped.
    interim_bytes: usize,
    /// The task of the stream, which a reset must wake.
    task: Waker,
}

impl Responder {
    pub fn new(stream: SendResponse<Bytes>) -> Responder {
        let unanswered = Unanswered { stream, interim_bytes: 0, task: Waker::noop().clone() };
        Responder(Arc::new(Mutex::new(Some(unanswered))))
    }

    /// Sends an interim response, unless the final one has left or the stream has been reset.
    pub fn send_interim(&self, status: StatusCode, headers: HeaderMap) {
        let Some(unanswered) = &mut *lock(&self.0) else { return };
        // `h2` would write the head even after its own reset.
        if unanswered.stream.poll_reset(&mut Context::from_waker(&unanswered.task)).is_ready() {
            return;
        }
        let sizes = headers.iter().map(|(name, value)| name.as_str().len() + value.len());
        unanswered.interim_bytes += sizes.sum::<usize>() + FIELD_OVERHEAD * (headers.len() + 1);
        // A stream has at most one 100, and its client may wait for that.
        if unanswered.interim_bytes > MAX_HEAD && status != StatusCode::CONTINUE {
            return;
        }
        let mut response = Response::new(());
        *response.status_mut() = status;
        *response.headers_mut() = headers;
        // The task of the stream notices if the client has left.
        _ = unanswered.stream.send_informational(response);
    }

    pub fn poll_reset(&self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(unanswered) = &mut *lock(&self.0) else { return Poll::Ready(()) };
        unanswered.task.clone_from(cx.waker());
        unanswered.stream.poll_reset(cx).map(drop)
    }

    pub fn close(&self) -> SendResponse<Bytes> {
        lock(&self.0).take().expect("Only the task of the stream closes it, once.").stream
    }
}
