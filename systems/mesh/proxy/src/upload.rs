//! The body of a request. It streams to the instance, and a copy is kept while it is small, so that
//! a further attempt can begin again.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use hyper::{HeaderMap, Request};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use crate::headers::remove_hop_by_hop;
use crate::incoming::CheckedBody;
use crate::{BoxError, HOLD_SIZED, lock};

/// The wait for an instance's 100 (Continue), which one of HTTP/1.0 never sends.
const CONTINUE_TIMEOUT: Duration = Duration::from_secs(1);

/// The body that a client sends.
#[derive(Clone)]
pub struct Upload {
    /// The number of bytes, if the client has announced it.
    pub length: Option<u64>,
    state: Arc<Mutex<State>>,
}

struct State {
    source: CheckedBody,
    /// All bytes that were read, unless they are more than `limit`.
    kept: Option<Vec<u8>>,
    limit: usize,
    trailers: Option<HeaderMap>,
    has_ended: bool,
    /// The number of the only reader that may go on.
    reader: u32,
    progress: Progress,
}

/// How far an upload has come.
#[derive(Clone, Copy)]
pub struct Progress {
    /// When the last bytes have left.
    pub moved: Instant,
    /// Whether the instance would take more, and the client sends nothing.
    pub waits_for_client: bool,
    /// Whether the client has broken off, or has sent an invalid body.
    pub has_failed: bool,
}

/// The body of one attempt.
#[derive(Default)]
pub struct RequestBody(Option<Box<Reader>>);

struct Reader {
    upload: Upload,
    number: u32,
    /// What earlier attempts have read.
    replay: Bytes,
    trailers: Option<HeaderMap>,
    has_ended: bool,
    /// Ends when the instance wants the body.
    gate: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl Upload {
    /// Returns the upload of a request that has a body, and keeps at most `limit` bytes of it.
    pub fn of(source: CheckedBody, limit: usize) -> Option<Upload> {
        if source.is_end_stream() {
            return None;
        }
        let length = source.size_hint().exact();
        let progress =
            Progress { moved: Instant::now(), waits_for_client: false, has_failed: false };
        let (kept, trailers) = (Some(Vec::new()), None);
        let state = State { source, kept, limit, trailers, has_ended: false, reader: 0, progress };
        Some(Upload { length, state: Arc::new(Mutex::new(state)) })
    }

    pub fn progress(&self) -> Progress {
        lock(&self.state).progress
    }

    /// Returns whether the whole body has arrived from the client.
    pub fn has_ended(&self) -> bool {
        lock(&self.state).has_ended
    }

    /// Returns whether at most trailers are still to arrive.
    pub fn has_all_data(&self) -> bool {
        let state = lock(&self.state);
        state.has_ended || state.source.size_hint().exact() == Some(0)
    }

    pub fn can_replay(&self) -> bool {
        let state = lock(&self.state);
        state.kept.is_some() && !state.progress.has_failed
    }

    /// Reads a body ahead if its length fits the buffer. Returns whether trailers have followed it,
    /// or are all that can still follow.
    pub async fn hold_for_trailers(&self) -> bool {
        if self.length.is_none_or(|length| length > lock(&self.state).limit as u64) {
            return false;
        }
        let filling = poll_fn(|cx| {
            let mut state = lock(&self.state);
            while !state.has_ended && !state.progress.has_failed {
                _ = ready!(state.poll_frame(cx));
            }
            Poll::Ready(())
        });
        _ = timeout(HOLD_SIZED, filling).await;
        let has_trailers = lock(&self.state).trailers.is_some();
        has_trailers || self.has_all_data() && !self.has_ended()
    }

    /// Stops the reader of the last attempt.
    pub fn detach(&self) {
        let mut state = lock(&self.state);
        state.reader += 1;
        state.progress.waits_for_client = false;
    }

    /// Gives a request the body from its beginning, and returns whether that is still possible.
    ///
    /// With `wanted`, the body waits for the instance's 100 (Continue). The first read then
    /// sends the client its own, so a refused upload is never transmitted (RFC 9110, 10.1.1).
    /// curl 7.88 and Java 17 mishandle such a refusal over HTTP/2, with or without a proxy.
    pub fn attach(&self, request: &mut Request<RequestBody>, wanted: Option<Arc<Notify>>) -> bool {
        let mut state = lock(&self.state);
        state.reader += 1;
        let Some(kept) = &state.kept else { return false };
        let mut reader = Box::new(Reader {
            upload: self.clone(),
            number: state.reader,
            replay: Bytes::copy_from_slice(kept),
            trailers: state.trailers.clone(),
            has_ended: state.has_ended,
            gate: None,
        });
        if let Some(wanted) = wanted {
            let gate = async move { _ = timeout(CONTINUE_TIMEOUT, wanted.notified()).await };
            reader.gate = Some(Box::pin(gate));
        }
        *request.body_mut() = RequestBody(Some(reader));
        true
    }
}

impl State {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        self.progress.waits_for_client = true;
        let mut frame = ready!(Pin::new(&mut self.source).poll_frame(cx));
        // Some servers merge trailers into the head, where one could then name a caller.
        frame.iter_mut().flatten().filter_map(Frame::trailers_mut).for_each(remove_hop_by_hop);
        (self.progress.moved, self.progress.waits_for_client) = (Instant::now(), false);
        match &frame {
            None => self.has_ended = true,
            Some(Err(_)) => self.progress.has_failed = true,
            Some(Ok(frame)) => self.keep(frame),
        }
        Poll::Ready(frame)
    }

    fn keep(&mut self, frame: &Frame<Bytes>) {
        self.trailers = frame.trailers_ref().cloned();
        self.has_ended = self.trailers.is_some() || self.source.is_end_stream();
        match (&mut self.kept, frame.data_ref()) {
            // A copy, because even one byte of a frame would hold its whole buffer.
            (Some(kept), Some(data)) if kept.len() + data.len() <= self.limit => {
                kept.extend_from_slice(data);
            }
            (kept, Some(_)) => *kept = None,
            (_, None) => {}
        }
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let Some(reader) = self.0.as_deref_mut() else { return Poll::Ready(None) };
        if let Some(gate) = &mut reader.gate {
            ready!(gate.as_mut().poll(cx));
            reader.gate = None;
        }
        if !reader.replay.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(std::mem::take(&mut reader.replay)))));
        }
        if reader.has_ended {
            return Poll::Ready(reader.trailers.take().map(|it| Ok(Frame::trailers(it))));
        }
        let mut state = lock(&reader.upload.state);
        if state.reader != reader.number || state.progress.has_failed {
            return Poll::Ready(Some(Err("the attempt is over".into())));
        }
        let frame = ready!(state.poll_frame(cx));
        reader.has_ended = state.has_ended;
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.0
            .as_ref()
            .is_none_or(|it| it.has_ended && it.replay.is_empty() && it.trailers.is_none())
    }

    /// Returns the length of the whole body. It is asked only before the first frame.
    fn size_hint(&self) -> SizeHint {
        let length = self.0.as_ref().map_or(Some(0), |reader| reader.upload.length);
        length.map_or_else(SizeHint::new, SizeHint::with_exact)
    }
}
