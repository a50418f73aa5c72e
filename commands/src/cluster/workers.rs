//! The workers that `up` and `chaos` start beside the nodes of a cluster.

use std::net::SocketAddr;
use std::path::Path;

/// Returns the arguments that start a worker with this client address. Its peer port is the next.
pub(crate) fn arguments(
    role: &str,
    clients: SocketAddr,
    data: &Path,
    contacts: &[SocketAddr],
    node_flags: &[String],
) -> Vec<String> {
    let contacts = Vec::from_iter(contacts.iter().map(SocketAddr::to_string)).join(",");
    let own = [
        "serve".to_string(),
        format!("--role={role}"),
        format!("--join={contacts}"),
        format!("--listen={clients}/{}", SocketAddr::new(clients.ip(), clients.port() + 1)),
        format!("--data={}", data.display()),
    ];
    [&own[..], node_flags].concat()
}
