//! The client's side of a connection, and of its calls.
//!
//! Streams and futures are boxed here, so that TLS and HTTP/2 are compiled once, in this crate.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use grpc_codec::frame::PREFIX_BYTES;
use h2::client::{Builder, ResponseFuture, SendRequest};
use h2::{PingPong, SendStream};
use http::header::{CONTENT_TYPE, TE};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, Uri};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::error::Error;
use crate::headers::{self, CONTENT};
use crate::messages::Messages;
use crate::output::{Gate, Output};

/// The name of HTTP/2 in the handshake of TLS.
pub const HTTP2: &str = "h2";

/// A stream of bytes, with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// A future that moves the bytes of a connection until it ends.
pub struct Driver {
    http2: h2::client::Connection<Box<dyn Stream>, Bytes>,
    gate: Gate,
}

/// The responses of a call.
#[non_exhaustive]
pub struct Responses {
    /// The status of HTTP.
    pub status: StatusCode,
    /// The first headers. They have the status of a call that has failed at once.
    pub headers: HeaderMap,
    /// The messages. [`Responses::finish`] returns the status after them.
    pub messages: Messages,
}

type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Begins TLS with a host, which may be an IPv6 address in brackets, and offers one protocol.
#[inline(never)]
pub fn secure(
    stream: Box<dyn Stream>,
    tls: TlsConnector,
    host: &str,
    protocol: &'static str,
) -> Boxed<io::Result<Box<dyn Stream>>> {
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_string());
    Box::pin(async move {
        let name = name.map_err(io::Error::other)?;
        let secured = tls.with_alpn(vec![protocol.into()]).connect(name, stream).await?;
        Ok(Box::new(secured) as Box<dyn Stream>)
    })
}

/// Begins HTTP/2. With `write_bytes`, requests are copied so that they leave together, up to that
/// size with one system call.
#[inline(never)]
pub fn open(
    mut stream: Box<dyn Stream>,
    settings: &Builder,
    write_bytes: Option<usize>,
) -> Boxed<Result<(SendRequest<Bytes>, Driver), h2::Error>> {
    let mut gate = Gate::default();
    if let Some(capacity) = write_bytes {
        let (output, own_gate) = Output::new(stream, capacity);
        stream = Box::new(output);
        gate = own_gate;
    }
    let handshake = settings.handshake(stream);
    Box::pin(async { handshake.await.map(|(sender, http2)| (sender, Driver { http2, gate })) })
}

/// Returns the head of a call to the method at a URL.
pub fn head(url: Uri) -> Request<()> {
    let mut head = Request::new(());
    *head.method_mut() = Method::POST;
    *head.uri_mut() = url;
    head.headers_mut().insert(CONTENT_TYPE, CONTENT);
    head.headers_mut().insert(TE, HeaderValue::from_static("trailers"));
    head
}

/// Begins a call with its first frame. After an error, the server has received nothing of it.
pub async fn send(
    sender: SendRequest<Bytes>,
    head: Request<()>,
    frame: Bytes,
    is_last: bool,
) -> Result<(ResponseFuture, SendStream<Bytes>), Error> {
    let (response, mut requests) = sender.ready().await?.send_request(head, false)?;
    // The server may have refused the call already, and the response says why.
    _ = requests.send_data(frame, is_last);
    Ok((response, requests))
}

impl Driver {
    /// Returns the means to ping the server, but only once.
    pub fn take_pings(&mut self) -> Option<PingPong> {
        self.http2.ping_pong()
    }
}

impl Future for Driver {
    type Output = Result<(), h2::Error>;

    #[inline(never)]
    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let Driver { http2, gate } = self.get_mut();
        gate.poll(|| Pin::new(&mut *http2).poll(context))
    }
}

impl Responses {
    /// Waits for the first headers.
    pub async fn begin(response: ResponseFuture) -> Result<Responses, Error> {
        let (head, body) = response.await?.into_parts();
        let messages = Messages::new(body, None);
        Ok(Responses { status: head.status, headers: head.headers, messages })
    }

    /// Skips all further messages, and returns the status of the call.
    pub async fn finish(&mut self) -> Result<(), Error> {
        while self.messages.next_piece().await?.is_some() {}
        let trailers = self.messages.body.trailers().await?;
        let status = headers::read_status(trailers.as_ref().unwrap_or(&self.headers));
        status.unwrap_or(Err(Error::NoStatus(self.status)))
    }

    /// Returns the message of a call that succeeds with at most one, in at most `limit` bytes. The
    /// status counts first, because a server that does not speak gRPC may send anything.
    pub async fn only(mut self, limit: usize) -> Result<Option<Vec<u8>>, Error> {
        let mut frame = Vec::new();
        while let Some(piece) = self.messages.next_piece().await? {
            frame.extend_from_slice(&piece);
            if frame.len() > limit {
                return Err(Error::TooLarge(limit));
            }
        }
        self.finish().await?;
        Ok(frame.get(PREFIX_BYTES..).map(Vec::from))
    }
}
