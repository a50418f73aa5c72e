//! The client of a binder, or of any rpcbind.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use rpc::binder::{from_universal, to_universal};
use wire::{Binding, rpcbind};

use crate::{Client, Listener, Semantics, Server, Transport};

/// The types and stubs of the binder's protocols.
pub mod wire {
    include!(concat!(env!("OUT_DIR"), "/binder_types.rs"));
    include!(concat!(env!("OUT_DIR"), "/binder_stubs.rs"));
}

/// The time that a binder has for a call: more than a node waits for a majority.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the netid of UDP or TCP at an address.
pub fn network(transport: Transport, address: SocketAddr) -> &'static str {
    match (transport, address.ip().to_canonical().is_ipv4()) {
        (Transport::Udp, true) => "udp",
        (Transport::Udp, false) => "udp6",
        (Transport::Tcp, true) => "tcp",
        (Transport::Tcp, false) => "tcp6",
        (Transport::Local, _) => "lrpc",
    }
}

impl Server {
    /// Registers all programs at the address of a listener, in place of earlier servers. The binder
    /// must be on loopback.
    ///
    /// # Errors
    /// Fails if the binder refuses or does not answer, or if the listener is one of LRPC.
    pub fn register(&self, listener: &Listener, binder: SocketAddr) -> io::Result<()> {
        self.unregister(listener, binder)?;
        let mut client = connect(Transport::Tcp, binder);
        for binding in self.bindings(listener) {
            if !client.set(&binding).map_err(io::Error::other)? {
                let program = binding.program;
                return Err(io::Error::other(format!("the binder refuses program {program}")));
            }
        }
        Ok(())
    }

    /// Removes those registrations.
    ///
    /// # Errors
    /// Fails if the binder does not answer, or if the listener is one of LRPC.
    pub fn unregister(&self, listener: &Listener, binder: SocketAddr) -> io::Result<()> {
        check(listener.transport())?;
        let mut client = connect(Transport::Tcp, binder);
        let unset = |binding| client.unset(&binding).map(drop).map_err(io::Error::other);
        self.bindings(listener).try_for_each(unset)
    }

    fn bindings(&self, listener: &Listener) -> impl Iterator<Item = Binding> {
        self.programs().iter().map(|&(program, version)| Binding {
            program,
            version,
            network: network(listener.transport(), listener.address()).into(),
            address: to_universal(listener.address()).into(),
            owner: "unknown".into(),
        })
    }
}

impl Client {
    /// Asks a binder for a server, and returns a client of that server.
    ///
    /// # Errors
    /// Fails if the binder knows none or does not answer, or if the transport is LRPC.
    pub fn find(
        binder: SocketAddr,
        program: u32,
        version: u32,
        transport: Transport,
    ) -> io::Result<Client> {
        check(transport)?;
        let (network, address) = (network(transport, binder).into(), to_universal(binder).into());
        let wanted = Binding { program, version, network, address, owner: "".into() };
        let found = connect(transport, binder).get_address(&wanted).map_err(io::Error::other)?;
        let server = found.as_str().and_then(from_universal).ok_or_else(|| {
            io::Error::new(io::ErrorKind::NotFound, format!("program {program} is not registered"))
        })?;
        Ok(client(transport, server))
    }
}

fn connect(transport: Transport, binder: SocketAddr) -> rpcbind::Client {
    // All the binder's procedures are idempotent, but a stream needs no second copy.
    let semantics = match transport {
        Transport::Udp => Semantics::AtLeastOnce,
        _ => Semantics::Maybe,
    };
    rpcbind::Client(client(transport, binder).with_timeout(TIMEOUT).with_semantics(semantics))
}

fn client(transport: Transport, server: SocketAddr) -> Client {
    if transport == Transport::Udp { Client::udp(server) } else { Client::tcp(server) }
}

fn check(transport: Transport) -> io::Result<()> {
    let why = "the clients of LRPC find their server by its path, not through a binder";
    if transport == Transport::Local { Err(io::Error::other(why)) } else { Ok(()) }
}
