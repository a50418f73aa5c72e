//! Interim responses, such as 102 (Processing) and 103 (Early Hints).
//!
//! In HTTP/1.1, the server of `hyper` cannot send them. So the client's socket does, while `hyper`
//! has nothing buffered. The final response waits until the socket has taken them all.

use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use hyper::header::CONTENT_LENGTH;
use hyper::{HeaderMap, StatusCode};

use crate::headers::remove_hop_by_hop;
use crate::responder::Responder;
use crate::{MAX_HEAD, lock};

/// The link between the attempts for one client of HTTP/1.1 and its socket.
#[derive(Clone, Default)]
pub struct Interims(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The number of the request that is being served.
    request: u64,
    /// The heads that the socket has not taken. Those beyond [`MAX_HEAD`] bytes are dropped.
    queued: Vec<u8>,
    /// The task of the client's connection.
    task: Option<Waker>,
}

/// The way to the client for the interim responses to one request.
#[derive(Clone)]
pub enum Sink {
    Http1 { link: Interims, request: u64 },
    Http2(Responder),
}

impl Interims {
    /// Returns a sink for the current request.
    pub fn sink(&self) -> Sink {
        Sink::Http1 { link: self.clone(), request: lock(&self.0).request }
    }

    /// Ends the current request, so that an abandoned attempt adds nothing. The task of the
    /// connection must wait for this: its next flush takes the rest, and wakes it.
    pub async fn finish(&self) {
        poll_fn(|_| {
            let mut state = lock(&self.0);
            state.request += 1;
            if state.queued.is_empty() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    /// Returns the heads that wait, and arranges a wake-up for further ones.
    pub fn take(&self, cx: &Context<'_>) -> Option<Bytes> {
        let mut state = lock(&self.0);
        if state.task.as_ref().is_none_or(|task| !task.will_wake(cx.waker())) {
            state.task = Some(cx.waker().clone());
        }
        if state.queued.is_empty() {
            return None;
        }
        cx.waker().wake_by_ref();
        Some(std::mem::take(&mut state.queued).into())
    }

    fn queue(&self, request: u64, status: StatusCode, headers: &HeaderMap) {
        let reason = status.canonical_reason().unwrap_or_default();
        let mut head = format!("HTTP/1.1 {} {reason}\r\n", status.as_u16()).into_bytes();
        for (name, value) in headers {
            head.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
        }
        head.extend(b"\r\n");
        let mut state = lock(&self.0);
        if state.request == request && state.queued.len() < MAX_HEAD {
            state.queued.extend(head);
            state.task.iter().for_each(Waker::wake_by_ref);
        }
    }
}

impl Sink {
    /// Queues an interim response, unless the final one is under way.
    pub fn push(&self, status: StatusCode, headers: &HeaderMap) {
        let mut headers = headers.clone();
        remove_hop_by_hop(&mut headers);
        // RFC 9110, 8.6.
        headers.remove(CONTENT_LENGTH);
        match self {
            Sink::Http1 { link, request } => link.queue(*request, status, &headers),
            Sink::Http2(responder) => responder.send_interim(status, headers),
        }
    }
}
