//! Copies the bytes of a tunnel, and passes on how each direction ends.

use std::convert::Infallible;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use crate::lock;
use crate::socket::Socket;

/// The buffer of each direction grows from the first size to the second while reads fill it.
const BUFFER: (usize, usize) = (4 << 10, 64 << 10);

/// The time for passing on what an end has sent before it stopped reading. A server that refuses
/// a large message says why, and closes while its client still writes.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// The time between two checks whether an end that has closed its half is still there. No read
/// reports that, and a client that never closes would hold its place in the bulkhead forever.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The two ends of a tunnel.
pub struct Relay {
    ends: [End; 2],
    /// When the last bytes have left.
    moved: Arc<Mutex<Instant>>,
}

/// A connection, and the direction that reads from it.
struct End {
    socket: Socket,
    buffer: Vec<u8>,
    phase: Phase,
    /// Whether a write to it has met a reset. The system reports that once, and reads then end.
    was_reset: bool,
}

#[derive(PartialEq, Eq)]
enum Phase {
    Reading,
    /// This part of the buffer is not written yet.
    Writing(Range<usize>),
    /// The end of the input is being passed on.
    Closing,
    Complete,
    ReadFailed,
    WriteFailed,
}

impl Relay {
    pub fn new(client: Socket, instance: Socket, moved: Arc<Mutex<Instant>>) -> Relay {
        let end = |socket| End {
            socket,
            buffer: vec![0; BUFFER.0],
            phase: Phase::Reading,
            was_reset: false,
        };
        Relay { ends: [end(client), end(instance)], moved }
    }

    /// Copies at most until the sender of `withdrawn` is dropped. Resets both connections unless
    /// their streams have ended in good order.
    pub async fn run(mut self, withdrawn: oneshot::Receiver<Infallible>) {
        let is_orderly = tokio::select! {
            biased;
            _ = withdrawn => false,
            is_orderly = self.copy() => is_orderly,
        };
        if !is_orderly {
            self.ends.into_iter().for_each(|end| end.socket.abort());
        }
    }

    /// Returns whether the tunnel has ended in good order.
    async fn copy(&mut self) -> bool {
        // The directions take turns at going first. A busy one would otherwise spend the task's
        // whole budget of operations in each poll, and starve the other.
        let mut leader = 0;
        let first = poll_fn(|cx| {
            leader = 1 - leader;
            match (self.poll_copy(cx, leader), self.poll_copy(cx, 1 - leader)) {
                (Poll::Ready(()), _) => Poll::Ready(leader),
                (Poll::Pending, second) => second.map(|()| 1 - leader),
            }
        });
        let first = first.await;
        let other = 1 - first;
        if self.ends[first].phase == Phase::WriteFailed {
            _ = timeout(DRAIN_TIMEOUT, poll_fn(|cx| self.poll_copy(cx, other))).await;
        }
        if self.ends[first].phase != Phase::Complete {
            return false;
        }
        while timeout(CHECK_INTERVAL, poll_fn(|cx| self.poll_copy(cx, other))).await.is_err() {
            if self.ends[first].socket.is_gone() {
                // A reset would discard what the other end has not read yet.
                return true;
            }
        }
        self.ends[other].phase == Phase::Complete
    }

    /// Copies from the end with this index, until that direction has ended.
    fn poll_copy(&mut self, cx: &mut Context<'_>, source: usize) -> Poll<()> {
        let [from, to] = self.ends.get_disjoint_mut([source, 1 - source]).expect("It is 0 or 1.");
        loop {
            from.phase = match &mut from.phase {
                Phase::Reading => ready!(from.poll_read(cx)),
                Phase::Writing(rest) => match ready!(to.poll_send(cx, &from.buffer, rest)) {
                    Ok(()) => {
                        *lock(&self.moved) = Instant::now();
                        if rest.end == from.buffer.len() {
                            from.buffer.resize(BUFFER.1.min(4 * rest.end), 0);
                        }
                        Phase::Reading
                    }
                    Err(error) => {
                        to.was_reset = error.kind() == ErrorKind::ConnectionReset;
                        Phase::WriteFailed
                    }
                },
                Phase::Closing => {
                    // It fails if that end has closed already, and its direction then ends too.
                    _ = ready!(Pin::new(&mut to.socket).poll_shutdown(cx));
                    Phase::Complete
                }
                Phase::Complete | Phase::ReadFailed | Phase::WriteFailed => return Poll::Ready(()),
            };
        }
    }
}

impl End {
    /// Reads into the buffer, and returns the next phase.
    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<Phase> {
        let mut buffer = ReadBuf::new(&mut self.buffer);
        let result = ready!(Pin::new(&mut self.socket).poll_read(cx, &mut buffer));
        Poll::Ready(match (result, buffer.filled().len()) {
            (Ok(()), count @ 1..) => Phase::Writing(0..count),
            (Ok(()), 0) if !self.was_reset => Phase::Closing,
            _ => Phase::ReadFailed,
        })
    }

    /// Writes and flushes the rest of some bytes.
    fn poll_send(
        &mut self,
        cx: &mut Context<'_>,
        bytes: &[u8],
        rest: &mut Range<usize>,
    ) -> Poll<io::Result<()>> {
        while rest.start < rest.end {
            match ready!(Pin::new(&mut self.socket).poll_write(cx, &bytes[rest.clone()]))? {
                0 => return Poll::Ready(Err(ErrorKind::WriteZero.into())),
                count => rest.start += count,
            }
        }
        Pin::new(&mut self.socket).poll_flush(cx)
    }
}
