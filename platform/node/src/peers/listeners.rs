//! The ports at which a node accepts its peers. They share one token of the poll.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};

use super::event::{EventQueue, PeerEvent};
use crate::error::PeersError;

/// The delay before accepting again after the system has run out of file descriptors or memory.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The ports, each with whether it has TLS.
#[derive(Debug)]
pub(super) struct Listeners {
    ports: Vec<(TcpListener, bool)>,
    /// The number of the first port, to which a peer that does not know this node connects back.
    pub first_port: u16,
    token: Token,
    retry: AcceptRetry,
}

/// Whether accepting connections failed and must be retried.
#[derive(Debug)]
enum AcceptRetry {
    NotNeeded,
    /// The next tick sets the time.
    Unscheduled,
    At(Instant),
}

impl Listeners {
    /// Registers ports that do not block.
    pub fn new(
        open: Vec<(std::net::TcpListener, bool)>,
        registry: &Registry,
        token: Token,
    ) -> Result<Listeners, PeersError> {
        let (mut ports, mut first_port) = (Vec::new(), None);
        for (port, has_tls) in open {
            let address = port.local_addr().unwrap_or(([0, 0, 0, 0], 0).into());
            let mut port = TcpListener::from_std(port);
            let registered = registry.register(&mut port, token, Interest::READABLE);
            registered.map_err(|source| PeersError::Listen { address, source })?;
            first_port.get_or_insert(address.port());
            ports.push((port, has_tls));
        }
        let first_port = first_port.unwrap_or_default();
        Ok(Listeners { ports, first_port, token, retry: AcceptRetry::NotNeeded })
    }

    pub fn use_tls(&mut self) {
        self.ports.iter_mut().for_each(|(_, has_tls)| *has_tls = true);
    }

    pub fn has_tls(&self) -> bool {
        self.ports.iter().any(|(_, has_tls)| *has_tls)
    }

    /// Returns a waiting connection with its origin and whether it has TLS, if there is one.
    pub fn accept(&mut self, events: &mut EventQueue) -> Option<(TcpStream, SocketAddr, bool)> {
        let mut index = 0;
        while let Some((port, has_tls)) = self.ports.get(index) {
            match port.accept() {
                Ok((stream, mut from)) => {
                    // A port with both families shows a peer with IPv4 as ::ffff:10.0.0.1.
                    from.set_ip(from.ip().to_canonical());
                    return Some((stream, from, *has_tls));
                }
                Err(error) => match error.kind() {
                    ErrorKind::WouldBlock => index += 1,
                    ErrorKind::Interrupted | ErrorKind::ConnectionAborted => {}
                    _ => {
                        self.retry_later(&error, events);
                        return None;
                    }
                },
            }
        }
        None
    }

    /// Registers the ports again, so that the poll reports the connections that still wait.
    pub fn reregister(&mut self, registry: &Registry, events: &mut EventQueue) {
        let (token, mut ports) = (self.token, self.ports.iter_mut());
        let registered =
            ports.try_for_each(|it| registry.reregister(&mut it.0, token, Interest::READABLE));
        if let Err(error) = registered {
            self.retry_later(&error, events);
        }
    }

    /// Accepts again if a retry is due. Returns the time of the next retry.
    pub fn tick(
        &mut self,
        now: Instant,
        registry: &Registry,
        events: &mut EventQueue,
    ) -> Option<Instant> {
        let at = match self.retry {
            AcceptRetry::NotNeeded => return None,
            AcceptRetry::Unscheduled => now + ACCEPT_RETRY_DELAY,
            AcceptRetry::At(at) => at,
        };
        if at > now {
            self.retry = AcceptRetry::At(at);
            return Some(at);
        }
        self.retry = AcceptRetry::NotNeeded;
        self.reregister(registry, events);
        None
    }

    /// Schedules a retry, because the poll reports only new connections, not those that wait.
    fn retry_later(&mut self, error: &io::Error, events: &mut EventQueue) {
        events.push(PeerEvent::AcceptFailed(error.to_string()));
        self.retry = AcceptRetry::Unscheduled;
    }
}
