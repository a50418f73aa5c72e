//! The client's side of a connection, and of its calls.
//!
//! Streams and futures are boxed here, so that TLS and HTTP/2 are compiled once, in this crate.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use grpc_codec::prefix::{self, PREFIX_BYTES};
use h2::client::{Builder, ResponseFuture, SendRequest};
use h2::{PingPong, SendStream};
use http::header::{CONTENT_LENGTH, CONTENT_TYPE, TE};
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

/// The headers of a connection in HTTP/1.1, which HTTP/2 forbids (RFC 9113, 8.2.2).
const CONNECTION_HEADERS: [&str; 6] =
    ["connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"];

/// A stream of bytes, with or without TLS.
pub trait Transport: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Transport for S {}

/// A future that moves the bytes of a connection until it ends.
pub struct Driver {
    http2: h2::client::Connection<Box<dyn Transport>, Bytes>,
    gate: Gate,
}

/// The responses of a call.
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
    stream: Box<dyn Transport>,
    tls: TlsConnector,
    host: &str,
    protocol: &'static str,
) -> Boxed<io::Result<Box<dyn Transport>>> {
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_string());
    Box::pin(async move {
        let name = name.map_err(io::Error::other)?;
        let secured = tls.with_alpn(vec![protocol.into()]).connect(name, stream).await?;
        Ok(Box::new(secured) as Box<dyn Transport>)
    })
}

/// Returns settings under which a server cannot push, or send more than 16 KiB of headers.
pub fn settings() -> Builder {
    Builder::new().enable_push(false).max_header_list_size(16 << 10).clone()
}

/// Begins HTTP/2. With `write_bytes`, requests are copied so that they leave together, up to that
/// size with one system call.
#[inline(never)]
pub fn open(
    mut stream: Box<dyn Transport>,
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

/// Begins a call with a message and its prefix. After an error, the server has received nothing.
pub async fn send(
    sender: SendRequest<Bytes>,
    head: Request<()>,
    first: Bytes,
    is_last: bool,
) -> Result<(ResponseFuture, SendStream<Bytes>), Error> {
    let (response, mut requests) = sender.ready().await?.send_request(head, false)?;
    // The server may have refused the call already, and the response says why.
    _ = requests.send_data(first, is_last);
    Ok((response, requests))
}

/// Makes a call with one message and further headers, and waits for the response to begin.
pub async fn call(
    sender: SendRequest<Bytes>,
    url: Uri,
    mut headers: HeaderMap,
    message: &[u8],
) -> Result<Responses, Error> {
    for name in CONNECTION_HEADERS {
        headers.remove(name);
    }
    let mut head = head(url);
    head.headers_mut().extend(headers);
    head.headers_mut().insert(CONTENT_LENGTH, (PREFIX_BYTES + message.len()).into());
    let (response, _) = send(sender, head, prefix::prepend(message).into(), true).await?;
    Responses::begin(response).await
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
    pub async fn into_message(mut self, limit: usize) -> Result<Option<Bytes>, Error> {
        let mut all = Vec::new();
        while let Some(piece) = self.messages.next_piece().await? {
            all.extend_from_slice(&piece);
            if all.len() > limit {
                return Err(Error::TooLarge(limit));
            }
        }
        self.finish().await?;
        Ok((all.len() >= PREFIX_BYTES).then(|| Bytes::from(all).slice(PREFIX_BYTES..)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_call_leaves_out_the_headers_that_http2_forbids() {
        let (near, far) = tokio::io::duplex(1 << 16);
        let (sender, driver) = open(Box::new(near), &settings(), None).await.unwrap();
        tokio::spawn(driver);
        tokio::spawn(async {
            let mut connection = h2::server::handshake(far).await.unwrap();
            while let Some(Ok((_, mut respond))) = connection.accept().await {
                respond.send_response(crate::server::head(), true).unwrap();
            }
        });
        let headers = CONNECTION_HEADERS.map(|name| (name.parse().unwrap(), CONTENT));
        let url = Uri::from_static("http://server/a.B/C");
        let responses = call(sender, url, HeaderMap::from_iter(headers), b"").await.unwrap();
        assert_eq!(responses.status, StatusCode::OK);
    }
}
