//! The port for WebHDFS, through the bytes of HTTP. `cargo xtask conformance gfs` compares its
//! responses with those of a real HDFS.

mod files;
mod habits;
mod http;
mod logins;
mod parsers;

use testkit::Cluster;

use http::Connection;

const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-gfs");

/// Starts a cluster whose superuser is `admin`, and connects to its first node.
fn start(nodes: u16, flags: &[&str]) -> (Cluster, Connection) {
    let cluster =
        Cluster::prepared(PROGRAM, nodes, &[&["--superuser=admin"], flags].concat(), |_| {});
    let connection = Connection::to(&cluster.endpoint(0));
    (cluster, connection)
}
