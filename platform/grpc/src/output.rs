//! Collects what is written to a connection, so that many messages leave with one system call.
//!
//! `h2` writes every message of 256 bytes or more by itself. A node that serves many clients on
//! one connection would spend most of its time in these writes. So this stream only pretends to
//! write while the connection has more to do, and writes everything when it waits.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A stream that collects what is written to it.
#[derive(Debug)]
pub struct Output<S> {
    stream: S,
    /// The collected bytes. The first `written` have left.
    collected: Vec<u8>,
    written: usize,
    /// The most bytes that are collected. A larger write is not copied.
    capacity: usize,
    gate: Gate,
}

/// Says whether what is written must wait, and whether something waits.
#[derive(Clone, Debug, Default)]
pub struct Gate(Arc<Flags>);

#[derive(Debug, Default)]
struct Flags {
    is_held: AtomicBool,
    needs_flush: AtomicBool,
}

impl Gate {
    /// Polls the connection that owns the output. Written bytes wait while it is ready, and leave
    /// together when it is about to wait.
    pub fn poll<T>(&self, mut poll: impl FnMut() -> Poll<T>) -> Poll<T> {
        self.0.is_held.store(true, Ordering::Relaxed);
        let polled = poll();
        self.0.is_held.store(false, Ordering::Relaxed);
        match polled {
            // This time, the connection's flush takes effect.
            Poll::Pending if self.0.needs_flush.load(Ordering::Relaxed) => poll(),
            polled => polled,
        }
    }
}

impl<S: AsyncWrite + Unpin> Output<S> {
    /// Returns the stream with its gate.
    pub fn new(stream: S, capacity: usize) -> (Output<S>, Gate) {
        let gate = Gate::default();
        let output =
            Output { stream, collected: Vec::new(), written: 0, capacity, gate: gate.clone() };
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
        self.written = 0;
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
        let this = &mut *self;
        if this.collected.len() + bytes.len() > this.capacity {
            ready!(this.write_out(context))?;
        }
        this.gate.0.needs_flush.store(true, Ordering::Relaxed);
        if bytes.len() >= this.capacity {
            return Pin::new(&mut this.stream).poll_write(context, bytes);
        }
        // The buffer grows on demand, so that a quiet connection stays small.
        let needed = (this.collected.len() + bytes.len()).next_power_of_two().min(this.capacity);
        this.collected.reserve_exact(needed - this.collected.len());
        this.collected.extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.gate.0.is_held.load(Ordering::Relaxed) {
            return Poll::Ready(Ok(()));
        }
        ready!(self.write_out(context))?;
        // TLS keeps what a full socket does not take, and only a flush sends it.
        ready!(Pin::new(&mut self.stream).poll_flush(context))?;
        self.gate.0.needs_flush.store(false, Ordering::Relaxed);
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.write_out(context))?;
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
