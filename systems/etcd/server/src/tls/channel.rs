//! Connections to the client ports of other members.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;
use tonic::codegen::Service;
use tonic::transport::{Channel, Endpoint, Uri};

use super::{Credentials, Tls, explain_io};
use crate::connect::connect;
use crate::error::Error;
use crate::url::{Location, Url};

/// A connection through a port or a Unix socket.
type Socket = Either<TcpStream, UnixStream>;

/// A connection with or without TLS.
type Stream = Either<TlsStream<Socket>, Socket>;

impl Tls {
    /// Returns a channel to the client port of another member. It connects with its first request,
    /// as [`Tls::connect`] does. `timeout` limits the time for connecting and for each request.
    ///
    /// # Errors
    /// Fails if the URL is invalid.
    pub fn channel(&self, url: &str, timeout: Duration) -> Result<Channel, Error> {
        let with_port =
            |error| format!("{}:2379", url.trim_end_matches('/')).parse().or(Err(error));
        let url: Url = url.parse().or_else(with_port).map_err(Error::Config)?;
        // tonic would refuse https, because it does not know that the connector has TLS.
        let origin = url.address().map_or("http://localhost".into(), |it| format!("http://{it}"));
        let endpoint = Endpoint::from_shared(origin);
        let endpoint = endpoint.map_err(|error| Error::Config(format!("{url}: {error}")))?;
        let endpoint = endpoint.connect_timeout(timeout).timeout(timeout);
        Ok(endpoint.connect_with_connector_lazy(Connector(self.clone(), url)))
    }

    /// Opens a connection to a client port, for a protocol such as `http/1.1`. It tries every
    /// address of a name. The scheme decides about TLS; a URL without one has TLS if there are
    /// credentials for clients.
    ///
    /// # Errors
    /// Fails if no address accepts the connection, or if the handshake fails.
    pub async fn connect(
        &self,
        url: &Url,
        protocol: &str,
    ) -> io::Result<impl AsyncRead + AsyncWrite + Unpin + Send + use<>> {
        self.open(url, protocol).await
    }

    async fn open(&self, url: &Url, protocol: &str) -> io::Result<Stream> {
        let (socket, host) = match &url.location {
            Location::Port(address) => (Either::Left(connect(address).await?), &*address.host),
            Location::Socket(file) => {
                (Either::Right(UnixStream::connect(file).await?), "localhost")
            }
        };
        if !url.has_tls.unwrap_or(self.clients.is_some()) {
            return Ok(Either::Right(socket));
        }
        let config = match &self.clients {
            Some(credentials) => credentials.client(),
            None => Credentials::for_client(None, None, false).map_err(io::Error::other)?.client(),
        };
        let mut config = ClientConfig::clone(&config);
        config.alpn_protocols = vec![protocol.into()];
        let name = ServerName::try_from(host.to_string()).map_err(io::Error::other)?;
        let stream = TlsConnector::from(Arc::new(config)).connect(name, socket).await;
        stream.map(Either::Left).map_err(|error| io::Error::other(explain_io(&error)))
    }
}

/// Opens connections to one URL.
struct Connector(Tls, Url);

impl Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<TokioIo<Stream>>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let (tls, url) = (self.0.clone(), self.1.clone());
        Box::pin(async move { tls.open(&url, "h2").await.map(TokioIo::new) })
    }
}
