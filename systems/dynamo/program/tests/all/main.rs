//! Tests of real processes, through the bytes of the protocol. They form one program.

mod backups;
mod both_modes;
mod bundles;
mod connection;
mod consistent;
mod consistent_sample;
mod feed;
mod files;
mod full_disk;
mod gauges;
mod hold;
mod interchange;
mod members;
mod modes;
mod monitoring;
mod mutants;
mod notifications;
mod parsers;
mod peer_port;
mod protocol;
mod publishing;
mod refusals;
mod scripts;
mod sentinel;
mod sizes;
mod stops;
mod stored;
mod stories;
mod streams;
mod threads;
mod users;

use std::path::Path;
use std::process::Command;

use connection::Connection;
use testkit::{Cluster, Running, free_ports};

const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-dynamo");

/// With these flags, a slow node does not count as failed. A killed one does at once.
const PATIENT: [&str; 2] = ["--heartbeat-interval=100", "--election-timeout=30000"];

const LEADERLESS: &[&str] = &["--leaderless"];

/// Returns leaderless nodes that reach each other and have their partitions.
fn cluster(nodes: u16, flags: &[&str]) -> Cluster {
    let cluster =
        Cluster::prepared(PROGRAM, nodes, &[LEADERLESS, &PATIENT, flags].concat(), |_| {});
    gauges::wait_until_whole(&gauges::ports(&cluster));
    cluster
}

/// Runs the program. Returns its exit code, and what it has printed.
fn run(arguments: &[&str]) -> (i32, String) {
    let output = Command::new(PROGRAM).args(arguments).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().expect("No signal ends it."), text)
}

/// A node that `serve` runs.
struct Single {
    process: Running,
    port: u16,
}

impl Single {
    /// Starts a leaderless node.
    fn start(data: &Path, flags: &[&str]) -> Single {
        Single::with_usual_timers(data, &[LEADERLESS, &PATIENT, flags].concat())
    }

    /// Starts a node that holds its first election soon.
    fn with_usual_timers(data: &Path, flags: &[&str]) -> Single {
        let port = free_ports(1);
        let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
        let own = ["serve", "--with-parent", &listen, "--data", data.to_str().unwrap()];
        let arguments = Vec::from_iter(own.iter().chain(flags).map(ToString::to_string));
        let mut process = Running::spawn(PROGRAM, &arguments);
        process.wait_for("ready to serve");
        Single { process, port }
    }

    fn connect(&self) -> Connection {
        Connection::to(&format!("127.0.0.1:{}", self.port))
    }
}
