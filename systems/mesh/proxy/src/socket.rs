//! A connection with or without TLS.

use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, Bytes};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Sleep, sleep};

use crate::empty_frames::EmptyFrames;
use crate::half_close::HalfClose;
use crate::interim::Interims;
use crate::lock;
use crate::splice::{Replacement, Splice};
use crate::target::Targets;
use crate::trust::Guarded;

/// The time for which the input of a client of HTTP/1.1 is discarded after the last response.
/// Closing at once could reset the connection before the client has read that (RFC 9112, 9.6).
const LINGER: Duration = Duration::from_secs(2);

/// The silence after which the system asks whether the other machine is still there.
const KEEP_ALIVE: Duration = Duration::from_secs(60);

/// The bytes up to which the slices of a write are joined: a head with a small body.
const MAX_JOINED: usize = 1024;

pub trait Transport: AsyncRead + AsyncWrite + Unpin + Send + Sync {
    fn tcp(&self) -> &TcpStream;
}

impl Transport for TcpStream {
    fn tcp(&self) -> &TcpStream {
        self
    }
}

impl Transport for Guarded {
    fn tcp(&self) -> &TcpStream {
        self.socket()
    }
}

type Timer = Option<Pin<Box<Sleep>>>;

/// What is at the other end of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Peer {
    /// A client of HTTP/1.1, to which [`LINGER`] applies.
    Http1Client,
    /// An instance of HTTP/1.1. It may respond and close while an upload goes on (RFC 9112, 9.5).
    /// Writes are then discarded, so that the response is still read.
    Http1Instance,
    /// A peer of HTTP/2, or one end of a tunnel.
    #[default]
    Other,
}

/// A connection whose writes fail if the other end reads nothing for too long.
pub struct Socket {
    transport: Box<dyn Transport>,
    /// Bytes that were read ahead, and are read again.
    ahead: Bytes,
    max_stall: Duration,
    peer: Peer,
    targets: Option<Arc<Mutex<Targets>>>,
    half_close: Option<HalfClose>,
    splice: Option<Splice>,
    interims: Option<Interims>,
    /// The rest of the interim responses that are being written.
    interim: Bytes,
    empty_frames: Option<EmptyFrames>,
    /// The replacement that is being written.
    replacement: Option<Replacement>,
    /// Whether a discarded write has met a reset. The system reports that only once.
    was_reset: bool,
    stall: Timer,
    linger: Timer,
}

impl Socket {
    pub fn new(transport: impl Transport + 'static, max_stall: Duration) -> Socket {
        // Without it, only the timeouts notice a machine that has vanished.
        let keep_alive = TcpKeepalive::new().with_time(KEEP_ALIVE);
        _ = SockRef::from(transport.tcp()).set_tcp_keepalive(&keep_alive);
        let (ahead, peer, was_reset, stall, linger) = Default::default();
        let transport = Box::new(transport);
        Socket {
            transport,
            ahead,
            max_stall,
            peer,
            was_reset,
            stall,
            linger,
            targets: None,
            half_close: None,
            splice: None,
            interims: None,
            interim: Bytes::new(),
            empty_frames: None,
            replacement: None,
        }
    }

    /// Prepares for the requests of a client of HTTP/1.1.
    pub fn serve_http1(
        &mut self,
        targets: Arc<Mutex<Targets>>,
        half_close: HalfClose,
        interims: Interims,
    ) -> Splice {
        let mut ahead = self.ahead.to_vec();
        lock(&targets).scan(&mut ahead);
        self.ahead = ahead.into();
        self.half_close = Some(half_close);
        self.interims = Some(interims);
        self.peer = Peer::Http1Client;
        self.targets = Some(targets);
        self.splice.insert(Splice::default()).clone()
    }

    /// Prepares for requests to an instance of HTTP/1.1.
    pub fn call_http1(&mut self) -> Splice {
        self.peer = Peer::Http1Instance;
        self.splice.insert(Splice::default()).clone()
    }

    /// Prepares for HTTP/2 frames, which follow a preface of this many bytes.
    pub fn begin_http2(&mut self, preface: usize) {
        let mut ahead = self.ahead.to_vec();
        self.empty_frames.insert(EmptyFrames::after(preface)).hide(&mut ahead);
        self.ahead = ahead.into();
    }

    /// Becomes one end of a tunnel, after an upgrade.
    pub fn leave_http1(&mut self) {
        self.peer = Peer::Other;
        self.targets = None;
        self.half_close = None;
        self.splice = None;
        self.interims = None;
    }

    /// Puts bytes back in front of the input.
    pub fn unread(&mut self, bytes: &[u8]) {
        self.ahead = [bytes, &self.ahead].concat().into();
    }

    /// Closes with a reset, so that the other end does not take a broken stream for a whole one.
    pub fn abort(self) {
        _ = SockRef::from(self.transport.tcp()).set_linger(Some(Duration::ZERO));
    }

    /// Returns whether a reset or TCP's keepalive has shown that the other end is gone.
    pub fn is_gone(&self) -> bool {
        !matches!(self.transport.tcp().take_error(), Ok(None))
    }

    /// Writes the rest of the interim responses that have begun.
    fn poll_interim(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.interim.is_empty() {
            let poll = Pin::new(&mut self.transport).poll_write(cx, &self.interim);
            match ready!(self.watch(cx, poll, || 0))? {
                0 => return Poll::Ready(Err(ErrorKind::WriteZero.into())),
                count => self.interim.advance(count),
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Writes some slices. One slice is sent with a cheaper system call, so small ones are joined.
    fn poll_send(
        &mut self,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let length = slices.iter().map(|slice| slice.len()).sum();
        let transport = Pin::new(&mut self.transport);
        let poll = match slices {
            [bytes] => transport.poll_write(cx, bytes),
            _ if length <= MAX_JOINED => {
                let mut joined = [0; MAX_JOINED];
                let mut buffer = ReadBuf::new(&mut joined);
                slices.iter().for_each(|slice| buffer.put_slice(slice));
                transport.poll_write(cx, buffer.filled())
            }
            _ => transport.poll_write_vectored(cx, slices),
        };
        self.watch(cx, poll, || length)
    }

    /// Writes the replacement for the beginning of these bytes, if there is one, and returns how
    /// many of them it stands for.
    fn poll_replace(
        &mut self,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<Option<usize>>> {
        if let (None, Some(splice)) = (&self.replacement, &self.splice) {
            self.replacement = splice.take(bytes);
        }
        while let Some(Replacement { old, new }) = self.replacement.clone() {
            if new.is_empty() {
                self.replacement = None;
                return Poll::Ready(Ok(Some(old.len())));
            }
            let poll = Pin::new(&mut self.transport).poll_write(cx, &new);
            let count = ready!(self.watch(cx, poll, || new.len()))?;
            if count == 0 {
                return Poll::Ready(Err(ErrorKind::WriteZero.into()));
            }
            self.replacement = Some(Replacement { old, new: new.slice(count..) });
        }
        Poll::Ready(Ok(None))
    }

    /// Returns the result of a write. If it is discarded, `whole` gives that of a complete one.
    fn watch<T>(
        &mut self,
        cx: &mut Context<'_>,
        poll: Poll<io::Result<T>>,
        whole: impl FnOnce() -> T,
    ) -> Poll<io::Result<T>> {
        if let Poll::Ready(result) = poll {
            self.stall = None;
            return Poll::Ready(result.or_else(|error| match (self.peer, error.kind()) {
                (Peer::Http1Instance, ErrorKind::BrokenPipe | ErrorKind::ConnectionReset) => {
                    self.was_reset |= error.kind() == ErrorKind::ConnectionReset;
                    Ok(whole())
                }
                _ => Err(error),
            }));
        }
        ready!(wait(&mut self.stall, self.max_stall, cx));
        Poll::Ready(Err(io::Error::new(ErrorKind::TimedOut, "the other end reads nothing")))
    }
}

fn wait(timer: &mut Timer, duration: Duration, cx: &mut Context<'_>) -> Poll<()> {
    timer.get_or_insert_with(|| Box::pin(sleep(duration))).as_mut().poll(cx)
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = buffer.remaining();
        if !self.ahead.is_empty() {
            let count = room.min(self.ahead.len());
            buffer.put_slice(&self.ahead[..count]);
            self.ahead.advance(count);
            return Poll::Ready(Ok(()));
        }
        let start = buffer.filled().len();
        ready!(Pin::new(&mut self.transport).poll_read(cx, buffer))?;
        if let Some(targets) = &self.targets {
            lock(targets).scan(&mut buffer.filled_mut()[start..]);
        }
        if let Some(frames) = &mut self.empty_frames {
            frames.hide(&mut buffer.filled_mut()[start..]);
        }
        let has_ended = room > 0 && buffer.remaining() == room;
        if has_ended && self.was_reset {
            return Poll::Ready(Err(ErrorKind::ConnectionReset.into()));
        }
        if has_ended
            && self.targets.as_ref().is_some_and(|targets| !lock(targets).is_within_body())
            && self.half_close.as_ref().is_some_and(HalfClose::withholds_end)
        {
            return Poll::Pending;
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_interim(cx))?;
        if let Some(first) = slices.iter().find(|slice| !slice.is_empty()) {
            if self.half_close.as_ref().is_some_and(HalfClose::note_write) {
                assert_eq!(first[0], b'H', "A status line follows that probe.");
                return Poll::Ready(Ok(1));
            }
            if let Some(count) = ready!(self.poll_replace(cx, first))? {
                return Poll::Ready(Ok(count));
            }
        }
        self.poll_send(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let Some(splice) = &self.splice {
            splice.note_flush();
        }
        ready!(self.poll_interim(cx))?;
        if let Some(heads) = self.interims.as_ref().and_then(|interims| interims.take(cx)) {
            let is_ahead = self.half_close.as_ref().is_some_and(HalfClose::note_write);
            self.interim = heads.slice(usize::from(is_ahead)..);
            ready!(self.poll_interim(cx))?;
        }
        if let Socket { half_close: Some(half_close), transport, .. } = &mut *self
            && half_close.poll_probe(cx, Pin::new(&mut *transport))?.is_ready()
            && let Some(reset) = transport.tcp().take_error()?
        {
            return Poll::Ready(Err(reset));
        }
        match Pin::new(&mut self.transport).poll_flush(cx) {
            // A flush of nothing says nothing about a write that still waits.
            Poll::Ready(Ok(())) => Poll::Ready(Ok(())),
            poll => self.watch(cx, poll, || ()),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.linger.is_none() {
            let poll = Pin::new(&mut self.transport).poll_shutdown(cx);
            ready!(self.watch(cx, poll, || ()))?;
        }
        while self.peer == Peer::Http1Client && wait(&mut self.linger, LINGER, cx).is_pending() {
            let mut discarded = [0; 4096];
            let mut buffer = ReadBuf::new(&mut discarded);
            let read = ready!(Pin::new(&mut self.transport).poll_read(cx, &mut buffer));
            if read.is_err() || buffer.filled().is_empty() {
                break;
            }
        }
        Poll::Ready(Ok(()))
    }
}
