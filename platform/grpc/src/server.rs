//! The server's side of a connection, and of its calls.

use std::future::poll_fn;

use bytes::Bytes;
use h2::server::{Builder, SendResponse};
use h2::{PingPong, RecvStream, SendStream};
use http::header::CONTENT_TYPE;
use http::{Request, Response};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::error::Error;
use crate::headers::CONTENT;
use crate::output::{Gate, Output};

/// A client's connection. It makes progress only while [`Connection::accept`] is awaited.
pub struct Connection<S> {
    http2: h2::server::Connection<Output<S>, Bytes>,
    gate: Gate,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    /// Waits for the client's preface. Up to `write_bytes` of responses leave with one system call.
    pub async fn open(stream: S, settings: &Builder, write_bytes: usize) -> Result<Self, Error> {
        let (output, gate) = Output::new(stream, write_bytes);
        Ok(Connection { http2: settings.handshake(output).await?, gate })
    }

    /// Returns the next call, or `None` once the connection has ended, with or without an error.
    /// Responses wait while there are calls, and then leave together.
    pub async fn accept(&mut self) -> Option<(Request<RecvStream>, SendResponse<Bytes>)> {
        poll_fn(|context| self.gate.poll(|| self.http2.poll_accept(context))).await?.ok()
    }

    /// Returns the means to ping the client, but only once.
    pub fn take_pings(&mut self) -> Option<PingPong> {
        self.http2.ping_pong()
    }

    /// Sends GOAWAY, which tells the client which calls it can safely repeat at another server.
    pub fn go_away(&mut self) {
        self.http2.graceful_shutdown();
    }
}

/// Returns the head of a response.
pub fn head() -> Response<()> {
    let mut head = Response::new(());
    head.headers_mut().insert(CONTENT_TYPE, CONTENT);
    head
}

/// Waits until the client has received nearly all that a stream has sent, and can take more.
pub async fn wait_for_room(stream: &mut SendStream<Bytes>) -> Result<(), Error> {
    stream.reserve_capacity(1);
    while stream.capacity() == 0 {
        let Some(Ok(_)) = poll_fn(|context| stream.poll_capacity(context)).await else {
            return Err(Error::Cancelled);
        };
    }
    Ok(())
}
