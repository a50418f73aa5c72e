//! Connections to the client ports of other members.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use node::Url;
use node::tls::Stream;
use tokio::io::{AsyncRead, AsyncWrite};
use tonic::codegen::Service;
use tonic::transport::{Channel, Endpoint, Uri};

use super::identity::Tls;
use crate::error::Error;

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
        Ok(endpoint.connect_with_connector_lazy(Connector(self.to_node(), url)))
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
        self.to_node().connect(url, protocol).await
    }
}

/// Opens connections to one URL.
struct Connector(node::tls::Tls, Url);

impl Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<TokioIo<Stream>>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let (tls, url) = (self.0.clone(), self.1.clone());
        Box::pin(async move { tls.connect(&url, "h2").await.map(TokioIo::new) })
    }
}
