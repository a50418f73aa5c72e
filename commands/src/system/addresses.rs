//! The addresses of nodes on the command line.

use std::net::{Ipv4Addr, SocketAddr, ToSocketAddrs};

use node::{Address, Url};
use replica::Member;

use crate::failure::Failure;

/// The distance from a node's port for clients to its port for peers.
pub const PEERS: u16 = 1;

/// The distance from a node's port for clients to its admin port.
pub const ADMIN: u16 = 2;

/// The addresses at which others reach a node.
#[derive(Clone, Debug)]
pub struct Addresses {
    pub clients: Address,
    pub peers: Address,
}

impl Addresses {
    /// Returns the addresses of a node on this machine, given its port for clients.
    pub fn local(port: u16) -> Addresses {
        Addresses { clients: loopback(port).into(), peers: loopback(port + PEERS).into() }
    }

    /// Parses `CLIENTS/PEERS`.
    pub fn parse(text: &str) -> Result<Addresses, String> {
        let (clients, peers) = text
            .split_once('/')
            .ok_or("expected two addresses, for clients and for peers: HOST:PORT/HOST:PORT")?;
        let (clients, peers) = (address(clients)?, address(peers)?);
        if [&clients, &peers].iter().any(|it| it.known().is_some_and(|it| it.ip().is_unspecified()))
        {
            return Err("others cannot reach a node there: give its own address or name".into());
        }
        Ok(Addresses { clients, peers })
    }

    /// Returns the entry of a member with these addresses.
    pub fn member(&self, has_peer_tls: bool) -> Member {
        Member {
            name: self.clients.to_string(),
            peers: vec![peer_url(&self.peers, has_peer_tls)],
            clients: vec![self.clients.to_string()],
            is_learner: false,
        }
    }
}

/// Parses `HOST:PORT`.
pub fn address(text: &str) -> Result<Address, String> {
    let address = text.parse().ok().filter(|address: &Address| address.port != 0);
    address.ok_or_else(|| format!("{text} is not HOST:PORT with a port from 1 to 65535"))
}

/// Returns the URL of a port for peers.
pub fn peer_url(address: &Address, has_tls: bool) -> String {
    Url::from(address.clone()).with_tls(has_tls).to_string()
}

/// Returns a port of this machine that only its own programs reach.
pub fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

/// Looks an address up.
pub fn resolve(address: &Address) -> Result<SocketAddr, Failure> {
    let found = address.to_string().to_socket_addrs().ok().and_then(|mut all| all.next());
    found.ok_or_else(|| Failure::new(format!("cannot find the host of {address}")))
}
