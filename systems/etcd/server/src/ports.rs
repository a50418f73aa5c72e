//! The ports and sockets at which a node listens.

use std::net::{SocketAddr, TcpListener};
use std::os::unix::net::UnixListener;

use node::bind;

use crate::config::Config;
use crate::error::Error;
use crate::peers::PeersError;
use crate::urls::{Binding, Listener, Purpose, Urls};

/// The open ports and sockets.
#[derive(Debug)]
pub struct Ports {
    /// The ports and sockets for clients and for metrics.
    pub clients: Vec<(Socket, Listener)>,
    /// The ports for peers, each with whether it has TLS.
    pub peers: Vec<(TcpListener, bool)>,
    /// The first address for clients, which the node reports.
    pub client_address: SocketAddr,
    /// The first address for peers.
    pub peer_address: SocketAddr,
}

/// An open port or Unix socket.
#[derive(Debug)]
pub enum Socket {
    Port(TcpListener),
    Unix(UnixListener),
}

impl Ports {
    /// Opens all ports and sockets of a node.
    ///
    /// # Errors
    /// Fails if the URLs contradict each other, or if a port is in use or cannot be opened.
    pub fn open(config: &Config, urls: &Urls) -> Result<Ports, Error> {
        let (own, tls) = (config.own_addresses()?, &config.tls);
        let urls = urls.or_configured(config)?;
        let listeners = urls.listeners(tls.clients.is_some(), tls.peers.is_some())?;
        let addresses = |is_wanted: fn(Purpose) -> bool| {
            let wanted = listeners.iter().filter(move |listener| is_wanted(listener.purpose));
            wanted.filter_map(|listener| listener.binding.port())
        };
        let all: Vec<SocketAddr> = addresses(|_| true).collect();
        let client_address = addresses(|it| matches!(it, Purpose::Clients | Purpose::Grpc)).next();
        let peer_address = addresses(|it| it == Purpose::Peers).next();
        let mut ports = Ports {
            clients: Vec::new(),
            peers: Vec::new(),
            client_address: client_address.unwrap_or_else(|| own.clients.listen()),
            peer_address: peer_address.unwrap_or_else(|| own.peers.listen()),
        };
        listeners.into_iter().try_for_each(|listener| ports.add(listener, &all))?;
        Ok(ports)
    }

    fn add(&mut self, listener: Listener, all: &[SocketAddr]) -> Result<(), Error> {
        match listener.binding {
            Binding::Port(address) if listener.purpose == Purpose::Peers => {
                let port = bind::port(address, all);
                let port = port.map_err(|source| PeersError::Listen { address, source });
                self.peers.push((port.map_err(Error::Peers)?, listener.accepts_tls));
            }
            Binding::Port(address) => {
                let port = bind::port(address, all);
                let port = port.map_err(|source| Error::Listen { address, source })?;
                self.clients.push((Socket::Port(port), listener));
            }
            Binding::Socket(ref file) => {
                let socket = bind::socket(file).map_err(|error| {
                    Error::Config(format!("cannot listen on {}: {error}", file.display()))
                })?;
                self.clients.push((Socket::Unix(socket), listener));
            }
        }
        Ok(())
    }
}
