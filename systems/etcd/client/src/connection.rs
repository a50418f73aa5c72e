//! A connection to a server, shared by many clients.

use std::fmt::Display;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use api::etcd::etcdserverpb::{AuthenticateRequest, AuthenticateResponse};
use bytes::Bytes;
use grpc::client::{self, HTTP2, Responses};
use grpc::{Error, Transport, prefix};
use h2::SendStream;
use h2::client::SendRequest;
use http::HeaderValue;
use prost::Message;
use tokio::net::{TcpStream, UnixStream, lookup_host};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::{self, CertificateError};

use crate::access::Access;
use crate::failure::Failure;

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
    responses: Responses,
}

impl Connection {
    /// Connects to `HOST:PORT` or to a URL, and logs in if there is a user.
    /// The box keeps this code in this crate, because its caller may not be optimised.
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
            let stream: Box<dyn Transport> = match is_socket {
                true => Box::new(UnixStream::connect(place).await?),
                false => Box::new(connect(address).await?),
            };
            begin(stream, address, tls).await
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
        self.begin_call("KV", method, message, true).await?.finish().await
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
        stream.finish().await?;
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
        let url = format!("{}/etcdserverpb.{service}/{method}", self.origin).try_into();
        let mut request = client::head(url.expect("The address was connected to, so it is valid."));
        if let Some(token) = &self.token {
            request.headers_mut().insert("token", token.clone());
        }
        if let Some(context) = spans::current() {
            let text = context.to_string().parse().expect("A traceparent is ASCII.");
            request.headers_mut().insert(spans::HEADER, text);
        }
        let begin = async {
            let first = prefix::prepend(message).into();
            let sent = client::send(self.requests.clone(), request, first, is_last);
            let (response, requests) = sent.await?;
            let responses = Responses::begin(response).await?;
            Ok(Stream { origin: self.origin.clone(), requests, responses })
        };
        begin.await.map_err(|error| failure(&self.origin, error))
    }
}

impl Stream {
    /// Sends a further request.
    pub fn send(&mut self, request: &impl Message) -> Result<(), Failure> {
        let sent = self.requests.send_data(prefix::prepend(&request.encode_to_vec()).into(), false);
        sent.map_err(|error| Failure::Refused(format!("the stream has ended: {error}")))
    }

    /// Returns the next response. Fails if the call ends before it.
    pub async fn receive<R: Message + Default>(&mut self) -> Result<R, Failure> {
        match self.responses.messages.next(usize::MAX).await {
            Ok(Some(next)) => R::decode(next.bytes).map_err(|error| broken(&self.origin, &error)),
            Ok(None) | Err(Error::Truncated) => {
                self.finish().await?;
                Err(Failure::Refused("the stream has ended".into()))
            }
            Err(error) => Err(failure(&self.origin, error)),
        }
    }

    /// Skips all further responses, and returns the status of the call.
    async fn finish(&mut self) -> Result<(), Failure> {
        self.responses.finish().await.map_err(|error| failure(&self.origin, error))
    }
}

fn failure(origin: &str, error: Error) -> Failure {
    match error {
        Error::Transport(error) => broken(origin, &error),
        Error::Status(_, text) if !text.is_empty() => Failure::Refused(text),
        _ => Failure::Refused("the response has no status".into()),
    }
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
    mut stream: Box<dyn Transport>,
    address: &str,
    tls: Option<&TlsConnector>,
) -> io::Result<SendRequest<Bytes>> {
    if let Some(tls) = tls {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        stream = client::secure(stream, tls.clone(), host, HTTP2).await?;
    }
    let mut settings = h2::client::Builder::new();
    settings.initial_window_size(WINDOW).initial_connection_window_size(WINDOW);
    let (requests, driver) =
        client::open(stream, &settings, None).await.map_err(io::Error::other)?;
    // The requests that fail report its error.
    tokio::spawn(driver);
    Ok(requests)
}
