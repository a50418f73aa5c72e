//! The binder at `[::1]:111`. The C library registers servers there if it finds no Unix socket of
//! rpcbind, and does not try IPv4.

use std::io;
use std::net::Ipv6Addr;
use std::sync::Arc;

use rpc_runtime::{Server, Service};

use super::procedures::{Arrival, Node, SERVED};

pub const PORT: u16 = 111;

/// Serves that address too, if the node has port 111 on IPv4.
pub fn serve(node: &Arc<Node>) {
    if node.listen.port() != PORT || node.listen.is_ipv6() {
        return;
    }
    let service = |&(program, version): &(u32, u32)| {
        let (node, runtime) = (node.clone(), tokio::runtime::Handle::current());
        Service::new(program, version, move |caller, arguments| {
            runtime.block_on(node.call(
                caller,
                Arrival::Network(Ipv6Addr::LOCALHOST.into()),
                arguments,
            ))
        })
    };
    let server = Server::new(SERVED.iter().map(service).map(Service::idempotent).collect());
    match server.and_then(|server| server.listen_tcp((Ipv6Addr::LOCALHOST, PORT).into())) {
        // It listens until the process ends.
        Ok(listener) => std::mem::forget(listener),
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
            tracing::warn!("another binder has [::1]:111, so C servers register with that one");
        }
        // Without IPv6, the C library uses IPv4.
        Err(_) => {}
    }
}
