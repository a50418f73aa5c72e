//! Accepts connections at the peer ports, and limits those that have not identified themselves.

use std::io;
use std::net::SocketAddr;

use mio::Interest;
use mio::net::TcpStream;

use super::event::PeerEvent;
use super::format::CloseReason;
use super::inbound::InboundConnection;
use super::stream::PeerStream;
use super::{MAX_UNIDENTIFIED_CONNECTIONS, Peers};

/// The maximum number of connections accepted before existing connections are served.
const MAX_ACCEPTS: usize = 64;

impl Peers {
    pub(super) fn accept(&mut self) {
        for _ in 0..MAX_ACCEPTS {
            let Some((socket, address, has_tls)) = self.listeners.accept(&mut self.events) else {
                return;
            };
            self.admit(socket, address, has_tls);
        }
        self.listeners.reregister(&self.registry, &mut self.events);
    }

    /// Adds a new connection. If there are too many unidentified ones, closes the oldest of them.
    fn admit(&mut self, socket: TcpStream, address: SocketAddr, has_tls: bool) {
        let unidentified = || {
            let connections = self.inbound.iter().enumerate();
            connections
                .filter_map(|(index, connection)| Some((connection.as_ref()?, index)))
                .filter(|(connection, _)| connection.peer.is_none())
        };
        if unidentified().count() >= MAX_UNIDENTIFIED_CONNECTIONS {
            let oldest = unidentified().min_by_key(|(connection, _)| connection.order);
            if let Some(index) = oldest.map(|(_, index)| index) {
                self.reject(index, CloseReason::TooManyUnidentified);
            }
        }
        let most = self.max_peers + MAX_UNIDENTIFIED_CONNECTIONS;
        if self.inbound.len() < most && self.inbound.iter().all(Option::is_some) {
            self.inbound.push(None);
        }
        // One entry is free: there are enough for all peers and all unidentified connections.
        let Some(index) = self.inbound.iter().position(Option::is_none) else {
            return;
        };
        let accept = || {
            let credentials =
                self.credentials.as_deref().filter(|it| has_tls || it.pins().is_some());
            let mut stream = PeerStream::accept(socket, credentials, self.min_timeout)?;
            if self.access.allows_no_tls {
                stream.allow_plain();
            }
            let token = self.inbound_token(index);
            self.registry.register(&mut stream, token, Interest::READABLE)?;
            Ok(stream)
        };
        match accept() {
            Ok(stream) => {
                self.accepted += 1;
                self.inbound[index] = Some(InboundConnection::new(stream, address, self.accepted));
            }
            Err(error) => {
                let reason = CloseReason::Io(io::Error::to_string(&error));
                self.events.push(PeerEvent::InboundClosed(None, address, reason));
            }
        }
    }
}
