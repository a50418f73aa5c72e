//! Finds free ports for clusters.

use std::hash::{BuildHasher, RandomState};
use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicU64, Ordering};

/// The maximum number of nodes on one machine.
pub const MAX_NODES: usize = 9;

/// How many ports each node has: one for clients, the next for peers, and spare ones.
pub const PORTS_PER_NODE: u16 = 10;

/// The ports to search: above those of well-known services, and below those that Linux gives to
/// outgoing connections.
const FIRST_PORT: u64 = 11_000;
const PORTS: u64 = 20_000;

/// Returns the first of [`PORTS_PER_NODE`] free ports for each node. Another process may still take
/// them.
pub fn free_ports(nodes: u16) -> u16 {
    static ATTEMPTS: AtomicU64 = AtomicU64::new(0);
    let needed = PORTS_PER_NODE * nodes;
    loop {
        // Each search, of this process or another, begins elsewhere.
        let attempt = ATTEMPTS.fetch_add(1, Ordering::Relaxed);
        let offset = RandomState::new().hash_one((std::process::id(), attempt)) % PORTS;
        let base = (FIRST_PORT + offset) as u16;
        let is_free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
        if (base..base + needed).all(is_free) {
            return base;
        }
    }
}
