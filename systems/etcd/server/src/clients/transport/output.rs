//! Collects what is written to a connection, so that many responses leave with one system call.
//!
//! `h2` writes every response of 256 bytes or more by itself. A node that serves many clients on
//! one connection would spend most of its time in these writes. So this stream only pretends to
//! write while the connection has more to do, and writes everything when it waits.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The number of bytes that are collected at most, plus those of one write. A system call for them
/// costs little compared to copying them.
const MAX_COLLECTED: usize = 64 << 10;

/// A stream that collects what is written to it.
#[derive(Debug)]
pub struct Output<S> {
    stream: S,
    /// The collected bytes. The first `written` have left.
    collected: Vec<u8>,
    written: usize,
    gate: Gate,
}

/// Says whether what is written must wait, and whether something waits.
#[derive(Clone, Debug, Default)]
pub struct Gate(Arc<Flags>);

#[derive(Debug, Default)]
struct Flags {
    is_held: AtomicBool,
    has_collected: AtomicBool,
}

impl Gate {
    /// Lets written bytes wait from now on, or no longer. Only the task of the connection may call
    /// this.
    pub fn hold(&self, holds: bool) {
        self.0.is_held.store(holds, Ordering::Relaxed);
    }

    /// Returns whether collected bytes wait.
    pub fn has_collected(&self) -> bool {
        self.0.has_collected.load(Ordering::Relaxed)
    }
}

impl<S: AsyncWrite + Unpin> Output<S> {
    /// Returns the stream with its gate.
    pub fn new(stream: S) -> (Output<S>, Gate) {
        let gate = Gate::default();
        let output = Output { stream, collected: Vec::new(), written: 0, gate: gate.clone() };
        (output, gate)
    }

    /// Writes the collected bytes.
    fn write_out(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.written < self.collected.len() {
            let rest = &self.collected[self.written..];
            match ready!(Pin::new(&mut self.stream).poll_write(context, rest))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => self.written += count,
            }
        }
        self.collected.clear();
        self.collected.shrink_to(MAX_COLLECTED);
        self.written = 0;
        self.gate.0.has_collected.store(false, Ordering::Relaxed);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Output<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Output<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.collected.len() >= MAX_COLLECTED {
            ready!(self.write_out(context))?;
        }
        self.collected.extend_from_slice(bytes);
        self.gate.0.has_collected.store(true, Ordering::Relaxed);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.gate.0.is_held.load(Ordering::Relaxed) {
            return Poll::Ready(Ok(()));
        }
        ready!(self.write_out(context))?;
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.write_out(context))?;
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
