//! Connections to the client ports of other members.

use std::io;
use std::time::Duration;

use node::Url;
use tokio::io::{AsyncRead, AsyncWrite};
use tonic::transport::Channel;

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
        calls::channel(self.to_node(), url.clone(), timeout)
            .map_err(|error| Error::Config(format!("{url}: {error}")))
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
