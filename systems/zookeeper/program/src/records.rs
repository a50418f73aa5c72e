//! The output of a connection with TLS: one record for each frame, and many in one system call.
//!
//! kazoo reads one frame and then waits for its socket. A second frame in the same record would
//! stay unread until the response to the next ping, a third of the session timeout later.

use std::io::{self, Write};
use std::pin::Pin;
use std::task::{Context, Poll};

use net::tls::TlsStream;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;

use crate::frames::PREFIX;

/// A stream whose records wait for a flush, or until the buffer of TLS is full. rustls then passes
/// up to 64 of them to one system call.
pub struct Buffered(pub Box<TlsStream<TcpStream>>);

impl AsyncRead for Buffered {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

impl AsyncWrite for Buffered {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let (_, session) = self.0.get_mut();
        match session.writer().write(bytes)? {
            0 => Pin::new(&mut self.0).poll_write(context, bytes),
            taken => Poll::Ready(Ok(taken)),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

/// Writes each of these frames by itself, so that no record holds a second one.
pub async fn write_separately(
    writer: &mut (impl AsyncWrite + Unpin),
    mut frames: &[u8],
) -> io::Result<()> {
    while let Some(prefix) = frames.first_chunk() {
        let (frame, rest) = frames.split_at(PREFIX + u32::from_be_bytes(*prefix) as usize);
        writer.write_all(frame).await?;
        frames = rest;
    }
    Ok(())
}
