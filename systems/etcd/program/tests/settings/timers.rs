//! `--heartbeat-interval` and `--election-timeout` on a slow link.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use testkit::free_ports;

use super::{Server, folder, node, put};

/// The delay in each direction. With Raft's usual timers, a candidate gives up before a vote
/// arrives.
const DELAY: Duration = Duration::from_millis(150);

/// Returns an address whose connections reach a port with a delay.
fn slow_link(port: u16) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("There is a free port.");
    let address = listener.local_addr().expect("The port is open.");
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            if let Ok(far) = TcpStream::connect(("127.0.0.1", port)) {
                forward(&near, &far);
                forward(&far, &near);
            }
        }
    });
    address
}

fn forward(from: &TcpStream, to: &TcpStream) {
    let [mut from, mut to] = [from, to].map(|stream| stream.try_clone().expect("It is open."));
    let (sender, in_flight) = mpsc::channel();
    thread::spawn(move || {
        let mut buffer = [0; 4096];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            // The other end may be closed; ignore the error.
            let _ = sender.send((Instant::now() + DELAY, buffer[..length].to_vec()));
        }
    });
    thread::spawn(move || {
        let _ = in_flight.iter().try_for_each(|(due, bytes): (Instant, Vec<u8>)| {
            while let Some(left) = due.checked_duration_since(Instant::now()) {
                thread::park_timeout(left); // This is the latency of the link.
            }
            to.write_all(&bytes)
        });
        let _ = to.shutdown(Shutdown::Both);
    });
}

/// Two nodes elect a leader and commit a write. Then the follower waits for its dead leader longer
/// than it ever does with the usual timers, which is 1 s.
fn works_on_a_slow_link(order: &str) {
    let (folder, base) = (folder(), free_ports(2));
    let start = |me: u16| {
        let other = 1 - me;
        let route = format!("--route={other}={}", slow_link(base + 10 * other + 1));
        let timers = [("ETCD_HEARTBEAT_INTERVAL", "150"), ("ETCD_ELECTION_TIMEOUT", "2000")];
        Server::start(node(folder.path(), base, me, 2, &timers).args([&route, "--order", order]))
    };
    let mut nodes = vec![start(0), start(1)];
    nodes.iter().for_each(|node| drop(node.wait_for_event("serving")));
    put(base);
    let status = super::post(base, "maintenance/status", "{}");
    let field = |name: &str| status.split(name).nth(1).and_then(|rest| rest.split('"').nth(2));
    let leader = usize::from(field("\"leader") != field("\"member_id"));
    // The follower hears from its leader after this time. A put takes 0.3 s.
    let before_put = Instant::now();
    put(base + 10 * leader as u16);
    nodes[1 - leader].events.try_iter().for_each(drop);
    drop(nodes.remove(leader));
    nodes[0].wait_for_event("leader");
    assert!(before_put.elapsed() > Duration::from_millis(1700), "{:?}", before_put.elapsed());
}

#[test]
fn raft_works_on_a_slow_link() {
    works_on_a_slow_link("raft");
}

#[test]
fn multi_paxos_works_on_a_slow_link() {
    works_on_a_slow_link("multi-paxos");
}
