//! Tests of real processes, through the bytes of the protocol. They form one program.

mod blockers;
mod client;
mod continuous;
mod credentials;
mod decoders;
mod encodings;
mod faults;
mod files;
mod full_disk;
mod imports;
mod large_work;
mod limits;
mod localities;
mod logins;
mod messages;
mod migrations;
mod notifications;
mod operators;
mod preset;
mod restores;
mod stored;
mod waits;

use std::io::Write;
use std::process::{Command, Stdio};

use testkit::Cluster;

const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-spanner");

fn cluster(nodes: u16, flags: &[&str]) -> Cluster {
    Cluster::prepared(PROGRAM, nodes, flags, |_| {})
}

/// Runs the program with this input. Returns whether it has succeeded, and what it has printed.
fn run(arguments: &[&str], input: &str) -> (bool, String) {
    let mut command = Command::new(PROGRAM);
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.env_remove("PGUSER").spawn().unwrap();
    _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    let output = child.wait_with_output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Runs the program, which must print this text.
#[track_caller]
fn expect_output(arguments: &[&str], succeeds: bool, expected: &str) {
    let (has_succeeded, text) = run(arguments, "");
    assert!(has_succeeded == succeeds && text.contains(expected), "{text}");
}
