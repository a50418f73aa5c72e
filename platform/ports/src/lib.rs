//! Reserves loopback ports for clusters on one machine.
//!
//! A cluster's ports are unbound before its nodes start and while they restart, so a probe cannot
//! tell whether they are taken. Instead, the ports are divided into blocks, and a process owns a
//! block while it has a UDP socket on the block's last port. The kernel grants that to one process
//! at a time, and takes it back however the process ends.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use rustix::net::sockopt::set_socket_reuseaddr;
use rustix::net::{AddressFamily, SocketType, bind, socket};

/// The ports lie above those of well-known services. They end at 11,000 + 85 × 256 = 32,760, below
/// those that Linux gives to outgoing connections.
const FIRST_PORT: u16 = 11_000;
const BLOCKS: u16 = 85;
const BLOCK_PORTS: u16 = 256;

/// The most blocks that a process owns, so that a long campaign leaves some for others. They hold
/// 32 × 8 = 256 clusters of 30 ports.
const MAX_OWNED_BLOCKS: usize = 32;

/// Returns the first of `count` adjacent ports, which no other caller on this machine gets.
///
/// They stay reserved until this process ends, or has used up 8,000 later ports.
///
/// # Panics
/// Panics if `count` is above 255, or if other processes own all ports.
pub fn reserve(count: u16) -> u16 {
    static OWNER: Mutex<Owner> = Mutex::new(Owner::new());
    OWNER.lock().unwrap_or_else(PoisonError::into_inner).reserve(count)
}

/// Returns the loopback address of one port from [`reserve`].
pub fn reserve_address() -> SocketAddr {
    loopback(reserve(1))
}

/// The blocks of one process.
struct Owner {
    /// The socket that holds each block, oldest first.
    locks: VecDeque<UdpSocket>,
    /// The ports of the newest block that are not given out.
    unused: Range<u16>,
}

impl Owner {
    const fn new() -> Owner {
        Owner { locks: VecDeque::new(), unused: 0..0 }
    }

    fn reserve(&mut self, count: u16) -> u16 {
        assert!(count < BLOCK_PORTS, "{count} adjacent ports do not fit into a block.");
        loop {
            if self.unused.len() < usize::from(count) {
                self.take_block();
            }
            let first = self.unused.start;
            self.unused.start += count;
            // Other programs know nothing of blocks.
            if !(first..first + count).any(has_listener) {
                return first;
            }
        }
    }

    fn take_block(&mut self) {
        // A random start rarely takes the block of a process whose children are still ending.
        let start = RandomState::new().hash_one(std::process::id()) as u16 % BLOCKS;
        for block in (start..BLOCKS).chain(0..start) {
            let first = FIRST_PORT + block * BLOCK_PORTS;
            let last = first + BLOCK_PORTS - 1;
            if let Ok(lock) = UdpSocket::bind(loopback(last)) {
                if self.locks.len() == MAX_OWNED_BLOCKS {
                    self.locks.pop_front();
                }
                self.locks.push_back(lock);
                self.unused = first..last;
                return;
            }
        }
        panic!("No port of 127.0.0.1 can be reserved. Is the loopback interface up?");
    }
}

/// Returns whether a program listens on a port.
///
/// The probe itself must not listen: a child that another thread starts at this moment gets a copy
/// of the socket, and would keep a node from the port.
fn has_listener(port: u16) -> bool {
    let probe = socket(AddressFamily::INET, SocketType::STREAM, None).and_then(|probe| {
        set_socket_reuseaddr(&probe, true)?;
        bind(&probe, &loopback(port))
    });
    probe == Err(rustix::io::Errno::ADDRINUSE)
}

fn loopback(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn no_port_is_given_twice_although_none_is_bound() {
        let mut owners = [const { Owner::new() }; 20];
        let mut given = BTreeSet::new();
        for count in [1, 30, 90] {
            for owner in &mut owners {
                let first = owner.reserve(count);
                assert!((first..first + count).all(|port| given.insert(port)), "{first}");
            }
        }
    }

    #[test]
    fn the_port_of_another_program_is_skipped() {
        let mut owner = Owner::new();
        let taken = owner.reserve(1) + 5;
        let _listener = TcpListener::bind(loopback(taken)).unwrap();
        let first = owner.reserve(10);
        assert!(!(first..first + 10).contains(&taken));
    }
}
