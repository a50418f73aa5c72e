//! A connection to a server, shared by many clients.

use std::fmt::Display;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use api::etcd::MESSAGE_HEADER;
use api::etcd::etcdserverpb::{AuthenticateRequest, AuthenticateResponse};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use h2::client::SendRequest;
use h2::{RecvStream, SendStream};
use http::{HeaderMap, HeaderValue, Request};
use percent_encoding::percent_decode_str;
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream, lookup_host};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{self, CertificateError};

use crate::Access;

/// The number of bytes that a server may send before a client has read them.
const WINDOW: u32 = 8 << 20;

/// The time after which the next address of a host is tried. It allows for one lost packet.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// A connection in HTTP/2.
#[derive(Clone)]
pub struct Connection {
    /// The URL of the server, without a path.
    origin: Arc<str>,
    requests: SendRequest<Bytes>,
    token: Option<HeaderValue>,
}

/// A call whose responses arrive. Dropping it cancels the call.
pub struct Stream {
    origin: Arc<str>,
    requests: SendStream<Bytes>,
    /// The headers of the response. They have the status of a call that has failed at once.
    headers: HeaderMap,
    responses: RecvStream,
    /// The bytes that have arrived after the last received message.
    unread: BytesMut,
}

/// Why a request failed.
#[derive(Debug)]
pub enum Failure {
    /// The server has refused it, for this reason.
    Refused(String),
    /// The connection is broken.
    Broken(String),
}

impl Connection {
    /// Connects to `HOST:PORT` or to a URL, and logs in if there is a user.
    /// The box keeps HTTP/2 in this crate; see [`crate::Task`].
    #[inline(never)]
    pub fn open<'a>(
        endpoint: &'a str,
        access: &'a Access,
    ) -> Pin<Box<dyn Future<Output = Result<Connection, Failure>> + Send + 'a>> {
        Box::pin(Connection::establish(endpoint, access))
    }

    async fn establish(endpoint: &str, access: &Access) -> Result<Connection, Failure> {
        let broken =
            |error: &dyn Display| Failure::Broken(format!("cannot connect to {endpoint}: {error}"));
        let (scheme, place) = endpoint.split_once("://").unwrap_or(("", endpoint));
        let tls = match scheme {
            "" => access.tls.as_ref(),
            "http" | "unix" => None,
            "https" | "unixs" if access.tls.is_some() => access.tls.as_ref(),
            "https" | "unixs" => return Err(broken(&"name a trusted certificate with --cacert")),
            _ => return Err(broken(&"a URL must begin with http, https, unix or unixs")),
        };
        let is_socket = scheme.starts_with("unix");
        let address = if is_socket { "localhost" } else { place.trim_end_matches('/') };
        let open = async {
            match is_socket {
                true => begin(UnixStream::connect(place).await?, address, tls).await,
                false => begin(connect(address).await?, address, tls).await,
            }
        };
        let requests =
            open.await.map_err(|error| match error.get_ref().and_then(|it| it.downcast_ref()) {
                Some(rustls::Error::InvalidCertificate(CertificateError::Other(why))) => {
                    broken(why)
                }
                _ => broken(&error),
            })?;
        let origin = format!("{}://{address}", if tls.is_some() { "https" } else { "http" });
        let mut connection = Connection { origin: origin.into(), requests, token: None };
        if let Some((name, password)) = access.user.clone() {
            connection.log_in(AuthenticateRequest { name, password }).await?;
        }
        Ok(connection)
    }

    /// Calls a method of the KV service, and waits until its whole response has arrived.
    pub async fn call(&self, method: &str, message: &[u8]) -> Result<(), Failure> {
        let mut stream = self.begin_call("KV", method, message, true).await?;
        while stream.read().await?.is_some() {}
        Ok(())
    }

    /// Calls a method, and returns its response.
    pub async fn request<R: Message + Default>(
        &self,
        service: &str,
        method: &str,
        message: &[u8],
    ) -> Result<R, Failure> {
        let mut stream = self.begin_call(service, method, message, true).await?;
        let response = stream.receive().await?;
        while stream.read().await?.is_some() {}
        Ok(response)
    }

    /// Opens a stream with its first request, before which a server may send no headers.
    pub async fn open_stream(
        &self,
        service: &str,
        method: &str,
        first: &impl Message,
    ) -> Result<Stream, Failure> {
        self.begin_call(service, method, &first.encode_to_vec(), false).await
    }

    async fn log_in(&mut self, request: AuthenticateRequest) -> Result<(), Failure> {
        let AuthenticateResponse { token, .. } =
            self.request("Auth", "Authenticate", &request.encode_to_vec()).await?;
        let invalid = |_| Failure::Refused("the response has no token".into());
        self.token = Some(token.parse().map_err(invalid)?);
        Ok(())
    }

    /// Sends the first message of a call, and waits for the headers of the response.
    async fn begin_call(
        &self,
        service: &str,
        method: &str,
        message: &[u8],
        is_last: bool,
    ) -> Result<Stream, Failure> {
        let mut request = Request::post(format!("{}/etcdserverpb.{service}/{method}", self.origin))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())
            .expect("The address was connected to, so it is valid.");
        if let Some(token) = &self.token {
            request.headers_mut().insert("token", token.clone());
        }
        if let Some(context) = spans::current() {
            let text = context.to_string().parse().expect("A traceparent is ASCII.");
            request.headers_mut().insert(spans::HEADER, text);
        }
        let begin = async {
            let mut ready = self.requests.clone().ready().await?;
            let (response, mut requests) = ready.send_request(request, false)?;
            requests.send_data(frame(message), is_last)?;
            let (head, responses) = response.await?.into_parts();
            let (origin, unread) = (self.origin.clone(), BytesMut::new());
            Ok(Stream { origin, requests, headers: head.headers, responses, unread })
        };
        begin.await.map_err(|error: h2::Error| broken(&self.origin, &error))
    }
}

impl Stream {
    /// Sends a further request.
    pub fn send(&mut self, request: &impl Message) -> Result<(), Failure> {
        let sent = self.requests.send_data(frame(&request.encode_to_vec()), false);
        sent.map_err(|error| Failure::Refused(format!("the stream has ended: {error}")))
    }

    /// Returns the next response. Fails if the call ends before it.
    pub async fn receive<R: Message + Default>(&mut self) -> Result<R, Failure> {
        loop {
            let length = self.unread.get(1..MESSAGE_HEADER).map(|mut header| header.get_u32());
            let end = length.map(|length| MESSAGE_HEADER + length as usize);
            if let Some(end) = end.filter(|end| *end <= self.unread.len()) {
                let message = self.unread.split_to(end).freeze().slice(MESSAGE_HEADER..);
                return R::decode(message).map_err(|error| broken(&self.origin, &error));
            }
            let piece = self.read().await?;
            self.unread.put(piece.ok_or_else(|| Failure::Refused("the stream has ended".into()))?);
        }
    }

    /// Returns the next piece of the responses, or `None` if the call has ended with success.
    async fn read(&mut self) -> Result<Option<Bytes>, Failure> {
        let broken = |error: h2::Error| broken(&self.origin, &error);
        if let Some(piece) = self.responses.data().await.transpose().map_err(broken)? {
            self.responses.flow_control().release_capacity(piece.len()).map_err(broken)?;
            return Ok(Some(piece));
        }
        let trailers = self.responses.trailers().await.map_err(broken)?;
        let status = trailers.as_ref().unwrap_or(&self.headers);
        if status.get("grpc-status").is_some_and(|status| status == "0") {
            return Ok(None);
        }
        let message = status.get("grpc-message").and_then(|text| text.to_str().ok());
        let message = percent_decode_str(message.unwrap_or("the response has no status"));
        Err(Failure::Refused(message.decode_utf8_lossy().into()))
    }
}

/// Returns a message with the header of gRPC.
fn frame(message: &[u8]) -> Bytes {
    let mut frame = BytesMut::with_capacity(MESSAGE_HEADER + message.len());
    frame.put_u8(0); // It is not compressed.
    frame.put_u32(message.len() as u32);
    frame.put_slice(message);
    frame.freeze()
}

fn broken(origin: &str, error: &dyn Display) -> Failure {
    Failure::Broken(format!("the connection to {origin} broke: {error}"))
}

/// Connects to the first address of a host that accepts the connection.
async fn connect(host_and_port: &str) -> io::Result<TcpStream> {
    let mut first_error = None;
    for address in lookup_host(host_and_port).await? {
        let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await;
        match connected.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(stream) => return stream.set_nodelay(true).map(|()| stream),
            Err(error) => _ = first_error.get_or_insert(error),
        }
    }
    Err(first_error.unwrap_or(io::Error::other("it has no address")))
}

/// Begins HTTP/2 on a new connection, within TLS if there is a connector.
async fn begin(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    address: &str,
    tls: Option<&TlsConnector>,
) -> io::Result<SendRequest<Bytes>> {
    let Some(tls) = tls else { return begin_http2(stream).await.map_err(io::Error::other) };
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_string());
    let stream = tls.connect(name.map_err(io::Error::other)?, stream).await?;
    begin_http2(stream).await.map_err(io::Error::other)
}

async fn begin_http2(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> Result<SendRequest<Bytes>, h2::Error> {
    let mut builder = h2::client::Builder::new();
    builder.initial_window_size(WINDOW).initial_connection_window_size(WINDOW);
    let (requests, connection) = builder.handshake(stream).await?;
    // The requests that fail report its error.
    tokio::spawn(connection);
    Ok(requests)
}
