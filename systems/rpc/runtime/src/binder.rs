//! The client of a binder, or of any rpcbind.

use std::io;
use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use net::Backoff;
use rpc::binder::ONLY_THIS_ADDRESS;
pub use rpc::binder::{PROGRAM, from_universal, to_universal};
use wire::{Binding, rpcbind};

use crate::{CallError, Cause, Client, Listener, Refusal, Semantics, Server, Transport};

/// The types and stubs of the binder's protocols.
pub mod wire {
    include!(concat!(env!("OUT_DIR"), "/binder_types.rs"));
    include!(concat!(env!("OUT_DIR"), "/binder_stubs.rs"));
}

/// The time that a binder has for a call: more than a node waits for a majority.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The time for which a server repeats a call that the binder fails, and the pauses in it.
const PATIENCE: Duration = Duration::from_secs(30);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));

/// The number of servers that a client pings, and the time that each has for its reply.
const MAX_CANDIDATES: usize = 8;
const PING_TIMEOUT: Duration = Duration::from_secs(1);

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
    /// must be on loopback. If it has no leader, this waits 30 s for one.
    ///
    /// # Errors
    /// Fails if the binder refuses or does not answer, or if the listener is one of LRPC.
    pub fn register(&self, listener: &Listener, binder: SocketAddr) -> io::Result<()> {
        check(listener.transport())?;
        let mut client = connect(Transport::Tcp, binder);
        for binding in self.bindings(listener) {
            retry(|| client.unset(&binding))?;
            if !retry(|| client.set(&binding))? {
                let program = binding.program;
                return Err(io::Error::other(format!("the binder refuses program {program}")));
            }
        }
        Ok(())
    }

    /// Removes those registrations, unless a later server has replaced them. rpcbind cannot check
    /// that atomically, so it may lose a successor that registers during this call.
    ///
    /// # Errors
    /// Fails if the binder does not answer, or if the listener is one of LRPC.
    pub fn unregister(&self, listener: &Listener, binder: SocketAddr) -> io::Result<()> {
        check(listener.transport())?;
        let mut client = connect(Transport::Tcp, binder);
        let current = retry(|| client.dump())?;
        for own in self.bindings(listener) {
            // The binder may have changed the owner.
            let is_own = |it: &Binding| Binding { owner: own.owner.clone(), ..it.clone() } == own;
            if current.iter().any(|it| is_own(&it.binding)) {
                let own = Binding { owner: ONLY_THIS_ADDRESS.into(), ..own };
                retry(|| client.unset(&own))?;
            }
        }
        Ok(())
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
    /// Asks a binder for a server, and returns a client of that server. If the binder knows
    /// several, this pings them in turn, because a dead server keeps its registration.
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
        let mut binder = connect(transport, binder);
        let found = binder.get_address(&wanted).map_err(io::Error::other)?;
        let server = found.as_str().and_then(from_universal).ok_or_else(|| {
            io::Error::new(io::ErrorKind::NotFound, format!("program {program} is not registered"))
        })?;
        // The first address is enough if the binder gives no list.
        let list = binder.get_address_list(&wanted).unwrap_or_default();
        let others = list.iter().filter(|it| it.network == wanted.network);
        let others = others.filter_map(|it| it.address.as_str().and_then(from_universal));
        let others = others.filter(|other| *other != server);
        let servers = Vec::from_iter([server].into_iter().chain(others).take(MAX_CANDIDATES));
        let live = if servers.len() > 1 { choose_live(&servers, transport, &wanted) } else { None };
        Ok(client(transport, live.unwrap_or(server)))
    }
}

/// Returns the first server that answers a null call, or else the first that is only silent.
fn choose_live(
    servers: &[SocketAddr],
    transport: Transport,
    wanted: &Binding,
) -> Option<SocketAddr> {
    let mut silent = None;
    for &server in servers {
        let mut client =
            client(transport, server).with_timeout(PING_TIMEOUT).with_semantics(Semantics::Maybe);
        match client.call_encoded(wanted.program, wanted.version, 0, &Default::default()) {
            Ok(_) => return Some(server),
            Err(CallError::NotExecuted(cause) | CallError::Unknown(cause)) => match cause {
                Cause::Timeout => silent = silent.or(Some(server)),
                Cause::Refused(Refusal::ProcedureUnavailable | Refusal::Auth(_)) => {
                    return Some(server);
                }
                _ => {}
            },
        }
    }
    silent
}

/// Repeats a call while the binder reports a system error, as it does during an election.
fn retry<T>(mut call: impl FnMut() -> Result<T, CallError>) -> io::Result<T> {
    let deadline = Instant::now() + PATIENCE;
    let mut backoff = BACKOFF;
    loop {
        match call() {
            Err(CallError::Unknown(Cause::Refused(Refusal::SystemError)))
                if Instant::now() < deadline =>
            {
                thread::park_timeout(backoff.pause());
            }
            result => return result.map_err(io::Error::other),
        }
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
