//! The admin port of `worker` and `collect`.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};

use testkit::{Running, free_ports, wait_for};

use crate::support::Bigtable;

/// Starts a server whose arguments are separated by `|`, and returns it with its admin port.
fn start(arguments: &str, bigtable: &str) -> (Running, u16) {
    let port = free_ports(1);
    let line = format!("{arguments}|--endpoints={bigtable}|--admin=127.0.0.1:{port}");
    let arguments = Vec::from_iter(line.split('|').map(String::from));
    (Running::spawn(env!("CARGO_BIN_EXE_synod-percolator"), &arguments), port)
}

fn expect(port: u16, path: &str, text: &str) {
    wait_for(text, || {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
        let mut response = String::new();
        write!(stream, "GET {path} HTTP/1.0\r\n\r\n").ok()?;
        stream.read_to_string(&mut response).ok()?;
        response.contains(text).then_some(())
    });
}

#[test]
fn a_worker_whose_observer_fails_is_ready_but_not_healthy() {
    let bigtable = Bigtable::start();
    let (_worker, port) = start("worker|w|documents|contents|--run=[ $ROW = good ]", &bigtable.0);
    expect(port, "/health", "200 OK");
    bigtable.run("transaction|set documents good contents x|set documents bad contents x");
    expect(port, "/metrics", "synod_percolator_commits_total 1\n");
    expect(port, "/health", "has failed");
    expect(port, "/readyz", "200 OK");
}

#[test]
fn a_collection_is_ready_only_with_bigtable() {
    let bigtable = Bigtable::start();
    let (_collection, port) = start("collect|--repeat|--grace=0", &bigtable.0);
    expect(port, "/metrics", "synod_healthy 1\n");

    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let (_collection, port) = start("collect|--repeat", &silent.local_addr().unwrap().to_string());
    expect(port, "/readyz", "503 Service");
    expect(port, "/livez", "200 OK");
}
