//! A connection with or without TLS.

use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, Bytes};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Sleep, sleep};
use tokio_rustls::TlsStream;

/// The time for which a client of HTTP/1.1 can still get a response after it has closed its half.
/// A client that has left looks the same, and its request must be cancelled soon.
const HALF_CLOSE_GRACE: Duration = Duration::from_millis(200);

/// The time for which the input of such a client is discarded after the last response. Closing at
/// once could reset the connection before the client has read that response (RFC 9112, 9.6).
const LINGER: Duration = Duration::from_secs(2);

/// The silence after which the system asks whether the other machine is still there.
const KEEP_ALIVE: Duration = Duration::from_secs(60);

pub trait Transport: AsyncRead + AsyncWrite + Unpin + Send + Sync {
    fn tcp(&self) -> &TcpStream;
}

impl Transport for TcpStream {
    fn tcp(&self) -> &TcpStream {
        self
    }
}

impl Transport for TlsStream<TcpStream> {
    fn tcp(&self) -> &TcpStream {
        self.get_ref().0
    }
}

type Timer = Option<Pin<Box<Sleep>>>;

/// A connection whose writes fail if the other end reads nothing for too long.
pub struct Socket {
    transport: Box<dyn Transport>,
    /// Bytes that were read ahead, and are read again.
    ahead: Bytes,
    max_stall: Duration,
    /// Whether [`HALF_CLOSE_GRACE`] and [`LINGER`] apply.
    pub is_http1_client: bool,
    stall: Timer,
    grace: Timer,
    linger: Timer,
}

impl Socket {
    pub fn new(transport: impl Transport + 'static, max_stall: Duration) -> Socket {
        // Without it, only the timeouts notice a machine that has vanished.
        let keep_alive = TcpKeepalive::new().with_time(KEEP_ALIVE);
        _ = SockRef::from(transport.tcp()).set_tcp_keepalive(&keep_alive);
        let (ahead, is_http1_client, stall, grace, linger) = Default::default();
        let transport = Box::new(transport);
        Socket { transport, ahead, max_stall, is_http1_client, stall, grace, linger }
    }

    /// Puts bytes back in front of the input.
    pub fn unread(&mut self, bytes: &[u8]) {
        self.ahead = [bytes, &self.ahead].concat().into();
    }

    /// Closes with a reset, so that the other end does not take a broken stream for a whole one.
    pub fn abort(self) {
        _ = SockRef::from(self.transport.tcp()).set_linger(Some(Duration::ZERO));
    }

    fn watch<T>(&mut self, cx: &mut Context<'_>, poll: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if poll.is_ready() {
            self.stall = None;
            return poll;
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
        ready!(Pin::new(&mut self.transport).poll_read(cx, buffer))?;
        if self.is_http1_client && room > 0 && buffer.remaining() == room {
            ready!(wait(&mut self.grace, HALF_CLOSE_GRACE, cx));
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let poll = Pin::new(&mut self.transport).poll_write(cx, bytes);
        self.watch(cx, poll)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        // One slice is sent with a cheaper system call.
        let poll = match slices {
            [bytes] => Pin::new(&mut self.transport).poll_write(cx, bytes),
            _ => Pin::new(&mut self.transport).poll_write_vectored(cx, slices),
        };
        self.watch(cx, poll)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match Pin::new(&mut self.transport).poll_flush(cx) {
            // A flush of nothing says nothing about a write that still waits.
            Poll::Ready(result) => Poll::Ready(result),
            Poll::Pending => self.watch(cx, Poll::Pending),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.linger.is_none() {
            let poll = Pin::new(&mut self.transport).poll_shutdown(cx);
            ready!(self.watch(cx, poll))?;
        }
        while self.is_http1_client && wait(&mut self.linger, LINGER, cx).is_pending() {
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
