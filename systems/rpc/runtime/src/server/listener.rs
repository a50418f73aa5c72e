//! The threads that serve one socket.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::Transport;

/// The number of a listener's connections. Each has a thread. A further one is closed at once.
const MAX_CONNECTIONS: usize = 1024;

/// The time after which a thread that waits looks whether its listener was dropped.
pub const TICK: Duration = Duration::from_millis(100);

/// A socket that a server listens on. Dropping it closes the socket. Its connections close when
/// their running calls have ended.
#[must_use = "the server stops listening when this is dropped"]
pub struct Listener {
    transport: Transport,
    address: SocketAddr,
    pub(super) stop: Arc<Stop>,
    /// Ends the wait of the thread that accepts connections, and returns whether it could.
    pub(super) wake: Option<Box<dyn FnOnce() -> bool + Send + Sync>>,
    pub(super) threads: Vec<JoinHandle<()>>,
}

/// The signal that ends a listener's threads.
#[derive(Default)]
pub struct Stop(AtomicBool);

/// One of several things that are in use at once.
pub struct Count<'a> {
    counter: &'a AtomicUsize,
    pub others: usize,
}

impl Listener {
    /// Returns the address, with the port that the operating system has chosen for port 0.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the transport.
    pub fn transport(&self) -> Transport {
        self.transport
    }

    /// Serves until the process ends.
    pub fn wait(self) -> ! {
        loop {
            thread::park();
        }
    }

    pub(super) fn new(transport: Transport, address: SocketAddr) -> Listener {
        Listener { transport, address, stop: Arc::default(), wake: None, threads: Vec::new() }
    }

    /// Starts a thread that accepts connections, and serves each on a thread of its own.
    pub(super) fn accept<C: Send + 'static>(
        &mut self,
        accept: impl Fn() -> io::Result<C> + Send + 'static,
        serve: impl Fn(C, &Stop) -> io::Result<()> + Send + Sync + 'static,
    ) -> io::Result<()> {
        let (stop, serve) = (self.stop.clone(), Arc::new(serve));
        let connections: Weak<_> = Arc::downgrade(&serve);
        self.threads.push(spawn(move || {
            while !stop.is_set() {
                match accept() {
                    Ok(_) if connections.strong_count() > MAX_CONNECTIONS => {}
                    Ok(connection) => {
                        let (stop, serve) = (stop.clone(), serve.clone());
                        // An error closes only this connection, which tells its client.
                        _ = spawn(move || _ = serve(connection, &stop));
                    }
                    // The process may be out of file descriptors.
                    Err(_) => thread::park_timeout(TICK),
                }
            }
        })?);
        Ok(())
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.stop.0.store(true, Ordering::Release);
        if self.wake.take().is_none_or(|wake| wake()) {
            self.threads.drain(..).for_each(|thread| _ = thread.join());
        }
    }
}

impl Stop {
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

impl Count<'_> {
    pub fn new(counter: &AtomicUsize) -> Count<'_> {
        Count { counter, others: counter.fetch_add(1, Ordering::Relaxed) }
    }
}

impl Drop for Count<'_> {
    fn drop(&mut self) {
        self.counter.fetch_sub(1, Ordering::Relaxed);
    }
}

pub fn spawn(run: impl FnOnce() + Send + 'static) -> io::Result<JoinHandle<()>> {
    thread::Builder::new().name("rpc".into()).spawn(run)
}
