//! Establishes TLS on an accepted connection.

use std::fmt;
use std::future::pending;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::server::TlsStream;

use super::explain::explain_io;
use crate::linger::linger;

/// The first byte that a client of TLS sends: the record type of a handshake.
pub const FIRST_BYTE: u8 = 0x16;

/// The time that a client has to establish TLS.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time that a refused client has to read the alert that says why.
const ALERT_TIMEOUT: Duration = Duration::from_secs(1);

/// A future that ends once a client's certificate is no longer trusted, as after the removal of its
/// CA. The port then closes the connection.
pub type Revocation = Pin<Box<dyn Future<Output = ()> + Send + Sync>>;

/// The certificate of a client, and those of its intermediate CAs.
type Chain = Vec<CertificateDer<'static>>;

/// The server's side of TLS at one port.
#[derive(Clone)]
pub struct Acceptor {
    config: Arc<dyn Fn() -> Arc<ServerConfig> + Send + Sync>,
    watch: Arc<dyn Fn(Chain) -> Revocation + Send + Sync>,
    protocols: Option<&'static [&'static str]>,
    timeout: Duration,
}

impl Acceptor {
    /// Returns an acceptor that calls `config` for each connection, so certificates can change.
    pub fn new(config: impl Fn() -> Arc<ServerConfig> + Send + Sync + 'static) -> Acceptor {
        let watch = Arc::new(|_| -> Revocation { Box::pin(pending()) });
        Acceptor { config: Arc::new(config), watch, protocols: None, timeout: HANDSHAKE_TIMEOUT }
    }

    /// Lets `watch` tell when the certificates of a client are revoked.
    pub fn watching(self, watch: impl Fn(Chain) -> Revocation + Send + Sync + 'static) -> Acceptor {
        Acceptor { watch: Arc::new(watch), ..self }
    }

    /// Offers these protocols by ALPN, in place of those of the configuration.
    pub fn offering(self, protocols: &'static [&'static str]) -> Acceptor {
        Acceptor { protocols: Some(protocols), ..self }
    }

    /// Gives a client this time for its handshake, in place of 10 s.
    pub fn with_timeout(self, timeout: Duration) -> Acceptor {
        Acceptor { timeout, ..self }
    }

    /// Establishes TLS.
    ///
    /// # Errors
    /// The kind `PermissionDenied` means that one side has refused the other, and its message tells
    /// an operator why. With any other kind, the client has left or is too slow.
    pub async fn accept<S>(&self, stream: S) -> io::Result<TlsStream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let mut config = (self.config)();
        if let Some(protocols) = self.protocols {
            let names = protocols.iter().map(|name| name.as_bytes().to_vec());
            Arc::make_mut(&mut config).alpn_protocols = names.collect();
        }
        // The box keeps the state of a handshake out of the tasks of connections without TLS.
        let handshake = Box::pin(TlsAcceptor::from(config).accept(stream).into_fallible());
        let late = |_| io::Error::new(ErrorKind::TimedOut, "it has not established TLS in time");
        let (error, stream) = match timeout(self.timeout, handshake).await.map_err(late)? {
            Ok(stream) => return Ok(stream),
            Err(failure) => failure,
        };
        if error.kind() != ErrorKind::InvalidData {
            return Err(error);
        }
        // In TLS 1.3, a client sends its request before it learns that its certificate is refused.
        linger(stream, ALERT_TIMEOUT).await;
        Err(io::Error::new(ErrorKind::PermissionDenied, explain_io(&error)))
    }

    /// Returns the revocation of a connection. It never comes for a client without a certificate.
    pub fn revocation<S>(&self, stream: &TlsStream<S>) -> Revocation {
        let (_, connection) = stream.get_ref();
        (self.watch)(connection.peer_certificates().unwrap_or_default().to_vec())
    }
}

impl fmt::Debug for Acceptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Acceptor").field("protocols", &self.protocols).finish_non_exhaustive()
    }
}

/// Returns the client's verified certificate. It has one only if the port demands it.
pub fn client_certificate<S>(stream: &TlsStream<S>) -> Option<&CertificateDer<'static>> {
    stream.get_ref().1.peer_certificates()?.first()
}
