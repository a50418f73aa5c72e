//! Begins a client's connection with or without TLS, as its listener allows.

use std::io::ErrorKind;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use net::tls::{self, FIRST_BYTE, TlsStream, client_certificate};
use node::tls::{Certificate, Credentials};
use tokio_util::either::Either;
use tracing::{debug, warn};

use super::connections::{self, origin, peek};
use crate::urls::{Listener, Purpose};

/// The time that a client has for TLS. Thousands reconnect at once when another node stops.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);

/// The number of refusals that one listener logs in each [`LOG_PERIOD`]: enough to see the reasons,
/// and at most 15 MB a day.
const LOGGED_REFUSALS: u32 = 8;

const LOG_PERIOD: Duration = Duration::from_secs(10);

/// A connection with or without TLS.
pub type Stream = Either<connections::Stream, TlsStream<connections::Stream>>;

/// Accepts the connections of one listener.
#[derive(Debug)]
pub struct Acceptor {
    pub listener: Listener,
    credentials: Option<Arc<Credentials>>,
    refusals: Mutex<Refusals>,
}

/// The refusals since the start of a period.
#[derive(Debug)]
struct Refusals {
    since: Instant,
    logged: u32,
    /// The number of refusals since the last logged one.
    suppressed: u64,
}

impl Acceptor {
    pub fn new(listener: Listener, credentials: Option<Arc<Credentials>>) -> Acceptor {
        let credentials = credentials.filter(|_| listener.accepts_tls);
        let refusals = Mutex::new(Refusals { since: Instant::now(), logged: 0, suppressed: 0 });
        Acceptor { listener, credentials, refusals }
    }

    /// Returns the connection and the user that its certificate names, unless it is refused.
    pub async fn accept(&self, stream: connections::Stream) -> Option<(Stream, Option<String>)> {
        let client = origin(&stream);
        // A probe may only test whether the port is open.
        let speaks_tls = peek(&stream).await? == FIRST_BYTE;
        let reason = match &self.credentials {
            Some(credentials) if speaks_tls => {
                match self.tls(credentials.clone()).accept(stream).await {
                    Ok(stream) => {
                        let is_ignored = credentials.policy().ignores_common_name;
                        let user = common_name(&stream).filter(|_| !is_ignored);
                        return Some((Either::Right(stream), user));
                    }
                    Err(error) if error.kind() == ErrorKind::PermissionDenied => error.to_string(),
                    Err(error) => {
                        debug!(event = "tls", "{client} has left during the handshake: {error}");
                        return None;
                    }
                }
            }
            None if speaks_tls => "it speaks TLS, but the URL of this port has none".into(),
            _ if self.listener.accepts_plain => return Some((Either::Left(stream), None)),
            _ => "it does not speak TLS: use an https:// URL".into(),
        };
        self.log_refusal(&client, &reason);
        None
    }

    /// Returns a future that ends once the certificate of this connection is revoked.
    pub fn revocation(&self, stream: &Stream) -> impl Future<Output = ()> + use<> {
        let chain = match stream {
            Either::Right(stream) => stream.get_ref().1.peer_certificates().map(<[_]>::to_vec),
            Either::Left(_) => None,
        };
        let checked = self.credentials.clone().zip(chain);
        async move {
            match checked {
                Some((credentials, chain)) => credentials.wait_for_revocation(&chain).await,
                None => std::future::pending().await,
            }
        }
    }

    /// Logs why a client was refused, unless too many were.
    pub fn log_refusal(&self, client: &str, reason: &str) {
        let mut refusals = self.refusals.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(suppressed) = refusals.count(Instant::now()) else { return };
        let others = match suppressed {
            0 => String::new(),
            count => format!(" ({count} earlier refusals were not logged)"),
        };
        let port = &self.listener.binding;
        warn!(event = "tls", "rejected {client} at {port}: {reason}{others}");
    }

    /// Returns this port's side of TLS, which offers HTTP/2 only where gRPC is served.
    fn tls(&self, credentials: Arc<Credentials>) -> tls::Acceptor {
        let tls = tls::Acceptor::new(move || credentials.server()).with_timeout(HANDSHAKE_TIMEOUT);
        match self.listener.purpose {
            Purpose::Http | Purpose::Metrics => tls.offering(&["http/1.1"]),
            _ => tls,
        }
    }
}

impl Refusals {
    /// Counts a refusal. If it is to be logged, returns how many before it were not.
    fn count(&mut self, now: Instant) -> Option<u64> {
        if now.duration_since(self.since) >= LOG_PERIOD {
            (self.since, self.logged) = (now, 0);
        }
        if self.logged == LOGGED_REFUSALS {
            self.suppressed += 1;
            return None;
        }
        self.logged += 1;
        Some(std::mem::take(&mut self.suppressed))
    }
}

/// Returns the common name of the client's certificate. Without one, the name is empty, as in etcd.
fn common_name(stream: &TlsStream<connections::Stream>) -> Option<String> {
    let certificate = client_certificate(stream)?;
    Some(Certificate::parse(certificate).ok()?.common_name().unwrap_or_default().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_refusals_is_counted_instead_of_logged() {
        let start = Instant::now();
        let mut refusals = Refusals { since: start, logged: 0, suppressed: 0 };
        assert_eq!((0..100).filter_map(|_| refusals.count(start)).collect::<Vec<_>>(), [0; 8]);
        assert_eq!(refusals.count(start + LOG_PERIOD), Some(92));
        assert_eq!(refusals.count(start + LOG_PERIOD), Some(0));
    }
}
