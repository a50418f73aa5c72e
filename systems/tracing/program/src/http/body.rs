//! The bodies of requests and responses, and the memory that they may hold together.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body as _, Frame, Incoming, SizeHint};
use hyper::{HeaderMap, StatusCode};
use net::http::Connection;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::refusal::{Refusal, Result};

/// The bytes of an export, before and after decompression. The SDKs send 512 spans at a time, so
/// each may have 128 KiB.
pub const MAX_EXPORT_BYTES: usize = 64 << 20;

/// The bytes of all requests beyond their first ones: two of the largest.
const REQUEST_BYTES: usize = 2 * MAX_EXPORT_BYTES;

/// The bytes of all responses that their clients have not read yet.
const RESPONSE_BYTES: usize = 512 << 20;

/// The bytes of a body that always find room, so that large bodies cannot starve small ones.
const SMALL_BYTES: usize = 64 << 10;

/// The time that a client has to send a body, or to read a large one.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(60);

/// The time for which the body of a refused request is still read. A connection that closes with
/// unread input is reset, and the client would miss the reason.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The memory for the bodies of one collector.
pub struct Budget {
    requests: Arc<Semaphore>,
    responses: Arc<Semaphore>,
}

/// The bytes of a body, with their part of the budget.
pub struct Held {
    bytes: Vec<u8>,
    permit: Option<OwnedSemaphorePermit>,
    /// Its owner's watchdog sees whether it still exists.
    alive: Arc<()>,
}

/// The body of a response.
#[derive(Default)]
pub struct Body {
    pub bytes: Bytes,
    pub trailers: Option<HeaderMap>,
}

impl Budget {
    pub fn new() -> Budget {
        let [requests, responses] =
            [REQUEST_BYTES, RESPONSE_BYTES].map(Semaphore::new).map(Arc::new);
        Budget { requests, responses }
    }

    /// Reads a whole body. Only the bytes that have arrived count, not those that are announced.
    pub async fn receive(&self, body: &mut Incoming) -> Result<Held> {
        let mut held = Held { bytes: Vec::new(), permit: None, alive: Arc::default() };
        let read = async {
            while (held.bytes.len() as u64).saturating_add(body.size_hint().lower())
                <= (MAX_EXPORT_BYTES + grpc::prefix::PREFIX_BYTES) as u64
            {
                let Some(frame) = body.frame().await else { return Ok(()) };
                let frame = frame.map_err(|why| Refusal::invalid(format!("{why}.")))?;
                held.bytes.extend_from_slice(frame.data_ref().map_or(&[], |bytes| bytes));
                held.claim(&self.requests)?;
            }
            Err(too_large())
        };
        let is_late = |_| Refusal::unavailable("The body has not arrived within a minute.");
        timeout(TRANSFER_TIMEOUT, read).await.map_err(is_late)??;
        Ok(held)
    }

    /// Returns the bytes of a response. If its client does not read them in time, its connection
    /// is closed.
    pub fn hold(&self, bytes: Vec<u8>, connection: &Connection) -> Result<Bytes> {
        let mut held = Held { bytes, permit: None, alive: Arc::default() };
        held.claim(&self.responses)?;
        if held.permit.is_some() {
            let alive = Arc::downgrade(&held.alive);
            let connection = connection.clone();
            tokio::spawn(async move {
                tokio::time::sleep(TRANSFER_TIMEOUT).await;
                alive.upgrade().inspect(|_| connection.close());
            });
        }
        Ok(Bytes::from_owner(held))
    }
}

impl Held {
    fn claim(&mut self, budget: &Arc<Semaphore>) -> Result<()> {
        let claimed = self.permit.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
        let missing = self.bytes.len().saturating_sub(SMALL_BYTES + claimed);
        if missing > 0 {
            let why = "The collector holds too many large messages. Try again.";
            let more = budget.clone().try_acquire_many_owned(missing as u32);
            let mut more = more.map_err(|_| Refusal::unavailable(why))?;
            self.permit.take().into_iter().for_each(|earlier| more.merge(earlier));
            self.permit = Some(more);
        }
        Ok(())
    }
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Returns the refusal of an export above the limit.
pub fn too_large() -> Refusal {
    let why = "An export may have at most 64 MiB. Lower OTEL_BSP_MAX_EXPORT_BATCH_SIZE.";
    Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, why)
}

/// Discards what is left of a request, for a short time.
pub async fn drain(body: &mut Incoming) {
    _ = timeout(DRAIN_TIMEOUT, async { while let Some(Ok(_)) = body.frame().await {} }).await;
}

impl hyper::body::Body for Body {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<std::result::Result<Frame<Bytes>, Infallible>>> {
        let data = Some(std::mem::take(&mut self.bytes)).filter(|it| !it.is_empty());
        let frame = data.map(Frame::data).or_else(|| self.trailers.take().map(Frame::trailers));
        Poll::Ready(frame.map(Ok))
    }

    fn is_end_stream(&self) -> bool {
        self.bytes.is_empty() && self.trailers.is_none()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.bytes.len() as u64)
    }
}
