//! A connection to a server, shared by many clients.

use std::fmt::Display;
use std::future::poll_fn;
use std::io;
use std::time::Duration;

use api::etcd::MESSAGE_HEADER;
use api::etcd::etcdserverpb::{AuthenticateRequest, AuthenticateResponse};
use bytes::{BufMut, Bytes, BytesMut};
use h2::client::SendRequest;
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
    origin: String,
    requests: SendRequest<Bytes>,
    token: Option<HeaderValue>,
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
    pub async fn open(endpoint: &str, access: &Access) -> Result<Connection, Failure> {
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
        let mut connection = Connection { origin, requests, token: None };
        if let Some((name, password)) = access.user.clone() {
            connection.log_in(AuthenticateRequest { name, password }).await?;
        }
        Ok(connection)
    }

    /// Calls a method of the KV service, and waits until its whole response has arrived.
    pub async fn call(&self, method: &str, message: &[u8]) -> Result<(), Failure> {
        self.call_service("KV", method, message, |_| {}).await
    }

    async fn log_in(&mut self, request: AuthenticateRequest) -> Result<(), Failure> {
        let (request, mut response) = (request.encode_to_vec(), Vec::new());
        let keep = |piece: &[u8]| response.extend_from_slice(piece);
        self.call_service("Auth", "Authenticate", &request, keep).await?;
        let message = response.get(MESSAGE_HEADER..).unwrap_or_default();
        let token = AuthenticateResponse::decode(message).ok().and_then(|it| it.token.parse().ok());
        self.token = Some(token.ok_or(Failure::Refused("the response has no token".into()))?);
        Ok(())
    }

    /// Calls a method, and passes the pieces of its response to `receive`.
    async fn call_service(
        &self,
        service: &str,
        method: &str,
        message: &[u8],
        receive: impl FnMut(&[u8]),
    ) -> Result<(), Failure> {
        let url = format!("{}/etcdserverpb.{service}/{method}", self.origin);
        let status = self.exchange(url, message, receive).await.map_err(|error| {
            Failure::Broken(format!("the connection to {} broke: {error}", self.origin))
        })?;
        match status.get("grpc-status").map(|status| status.as_bytes()) {
            Some(b"0") => Ok(()),
            _ => {
                let message = status.get("grpc-message").and_then(|text| text.to_str().ok());
                let message = percent_decode_str(message.unwrap_or("the response has no status"));
                Err(Failure::Refused(message.decode_utf8_lossy().into()))
            }
        }
    }

    /// Returns the headers that hold the status.
    async fn exchange(
        &self,
        url: String,
        message: &[u8],
        mut receive: impl FnMut(&[u8]),
    ) -> Result<HeaderMap, h2::Error> {
        let mut requests = self.requests.clone().ready().await?;
        let mut request = Request::post(url)
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())
            .expect("The address was connected to, so it is valid.");
        if let Some(token) = &self.token {
            request.headers_mut().insert("token", token.clone());
        }
        let (response, mut stream) = requests.send_request(request, false)?;
        let mut body = BytesMut::with_capacity(MESSAGE_HEADER + message.len());
        body.put_u8(0); // It is not compressed.
        body.put_u32(message.len() as u32);
        body.put_slice(message);
        stream.send_data(body.freeze(), true)?;
        let (head, mut body) = response.await?.into_parts();
        while let Some(piece) = body.data().await {
            let piece = piece?;
            receive(&piece);
            body.flow_control().release_capacity(piece.len())?;
        }
        let trailers = poll_fn(|context| body.poll_trailers(context)).await?;
        Ok(trailers.unwrap_or(head.headers))
    }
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
