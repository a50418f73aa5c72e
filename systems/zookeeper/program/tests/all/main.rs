//! Tests of real processes, through the bytes of the protocol. They form one program.

mod client;
mod config;
mod faults;
mod full_disk;
mod interfaces;
mod limits;
mod logins;
mod migration;
mod monitoring;
mod operators;
mod records;
mod requests;
mod rolling;
mod scaling;
mod silence;
mod site;
mod standalone;
mod stops;
mod stored;
mod stores;
mod tls;

use std::process::Command;

use testkit::Cluster;

const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-zookeeper");

/// With the usual timers, a node that is starved for a second closes its connections. With these,
/// it waits for 10 s.
const SLOW_TIMERS: [&str; 2] = ["--heartbeat-interval=50", "--election-timeout=2500"];

fn cluster(nodes: u16, flags: &[&str]) -> Cluster {
    Cluster::prepared(PROGRAM, nodes, &[flags, &SLOW_TIMERS].concat(), |_| {})
}

/// Runs the program. Returns its exit code, and what it has printed.
fn run(arguments: &[&str]) -> (i32, String) {
    let output = Command::new(PROGRAM).args(arguments).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().expect("No signal ends it."), text)
}
