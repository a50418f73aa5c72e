//! Tells all threads which clients have left, even if the thread of their connection is slow.
//!
//! A client that gives up closes its connection, and writes on another one. One thread reads both
//! in the order of their arrival, but two threads do not. So a leaderless write first asks the
//! kernel which clients have left, and waits until their connections *rest*: they have ended, or
//! have begun all that they can. [`super::patience`] deals with the commands that are left then.
//!
//! A connection waits only for those whose clients have left before its own, so there is no cycle.

use std::cell::Cell;
use std::collections::HashMap;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::os::fd::RawFd;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use tokio::sync::Notify;
use tokio::task::{coop, yield_now};

use super::mailbox::lock;

/// The events of one poll. A further poll takes the rest.
const MAX_EVENTS: usize = 256;

/// A second poller of all sockets of clients.
pub struct Departures(Mutex<State>);

struct State {
    poll: Poll,
    events: Events,
    present: HashMap<Token, Arc<Progress>>,
    /// The connections whose clients have left, in that order.
    departed: Vec<Arc<Progress>>,
}

/// The state of a connection that other threads see.
#[derive(Default)]
struct Progress {
    has_departed: AtomicBool,
    is_resting: AtomicBool,
    /// Signals each rest after the departure.
    rested: Notify,
}

/// The side of one connection. By default it waits for nobody, which suits a single thread.
#[derive(Default)]
pub struct Turn {
    watcher: Option<(Arc<Departures>, Token)>,
    progress: Arc<Progress>,
    awaits_input: Cell<bool>,
    awaits_output: Cell<bool>,
    /// Whether its own thread has polled its socket since the departure.
    has_polled: Cell<bool>,
    /// A write holds it from its wait until it has begun, so concurrent ones keep their order.
    order: tokio::sync::Mutex<()>,
}

impl Departures {
    pub fn new() -> io::Result<Departures> {
        Ok(Departures(Mutex::new(State {
            poll: Poll::new()?,
            events: Events::with_capacity(MAX_EVENTS),
            present: HashMap::new(),
            departed: Vec::new(),
        })))
    }

    /// Watches the socket of the connection with a number, until that socket is closed.
    pub fn watch(self: &Arc<Self>, number: u64, socket: RawFd) -> io::Result<Turn> {
        let token = Token(number as usize);
        let mut turn = Turn::default();
        let mut state = lock(&self.0);
        state.poll.registry().register(&mut SourceFd(&socket), token, Interest::READABLE)?;
        state.present.insert(token, turn.progress.clone());
        turn.watcher = Some((self.clone(), token));
        Ok(turn)
    }

    /// Notes all clients that have left by now.
    fn refresh(&self) -> MutexGuard<'_, State> {
        let mut state = lock(&self.0);
        while state.take_events() == MAX_EVENTS {}
        state
    }

    /// Returns the connections that do not rest, and whose clients have left before that of one.
    fn restless_before(&self, own: &Arc<Progress>) -> Vec<Arc<Progress>> {
        let state = self.refresh();
        let earlier = state.departed.iter().take_while(|other| !Arc::ptr_eq(other, own));
        earlier.filter(|other| !other.is_resting.load(SeqCst)).cloned().collect()
    }
}

impl State {
    /// Polls without waiting, and returns the number of events.
    fn take_events(&mut self) -> usize {
        while let Err(why) = self.poll.poll(&mut self.events, Some(Duration::ZERO)) {
            assert!(why.kind() == ErrorKind::Interrupted, "Only a signal fails a poll: {why}.");
        }
        for event in self.events.iter().filter(|it| it.is_read_closed() || it.is_error()) {
            if let Some(progress) = self.present.remove(&event.token()) {
                progress.has_departed.store(true, SeqCst);
                self.departed.push(progress);
            }
        }
        self.events.iter().count()
    }
}

impl Progress {
    fn rest(&self) {
        self.is_resting.store(true, SeqCst);
        if self.has_departed.load(SeqCst) {
            self.rested.notify_waiters();
        }
    }
}

impl Turn {
    /// Runs its connection, and shows when that rests.
    pub async fn run<T>(&self, mut connection: Pin<&mut impl Future<Output = T>>) -> T {
        if self.watcher.is_none() {
            return connection.await;
        }
        let poll = poll_fn(|context| {
            self.progress.is_resting.store(false, SeqCst);
            let result = connection.as_mut().poll(context);
            let is_idle = self.awaits_output.get() || self.order.try_lock().is_ok();
            if is_idle && !self.awaits_input.get() {
                self.progress.rest();
            }
            result
        });
        poll.await
    }

    /// Notes whether the connection waits for bytes that may have arrived. That is no rest, and the
    /// departure of its client ends it.
    pub fn set_awaits_input(&self, awaits_input: bool) {
        self.awaits_input.set(awaits_input);
    }

    /// Notes whether the connection writes a reply. That is a rest, because it begins no command
    /// meanwhile, and its client may never read.
    pub fn set_awaits_output(&self, awaits_output: bool) {
        self.awaits_output.set(awaits_output);
    }

    /// Returns whether the client has left, which its thread may not have read yet.
    pub fn has_departed(&self) -> bool {
        if let Some((departures, _)) = &self.watcher {
            drop(departures.refresh());
        }
        self.progress.has_departed.load(SeqCst)
    }

    /// Waits until a write may begin. It must do so before it drops the result.
    pub async fn wait(&self) -> Option<tokio::sync::MutexGuard<'_, ()>> {
        let (departures, _) = self.watcher.as_ref()?;
        // A task that has used up its budget would not get its place in the queue of the lock.
        let order = coop::unconstrained(self.order.lock()).await;
        for other in departures.restless_before(&self.progress) {
            let rested = other.rested.notified();
            if !other.is_resting.load(SeqCst) {
                rested.await;
            }
        }
        if self.progress.has_departed.load(SeqCst) && !self.has_polled.replace(true) {
            // The connection then reads the end of its input, and can tell if it is overtaken.
            yield_now().await;
        }
        Some(order)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let Some((departures, token)) = &self.watcher else { return };
        let mut state = lock(&departures.0);
        if state.present.remove(token).is_none() {
            state.departed.retain(|other| !Arc::ptr_eq(other, &self.progress));
        }
        self.progress.rest();
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::net::{TcpListener, TcpStream};
    use std::os::fd::AsRawFd;
    use std::pin::pin;

    use futures_util::FutureExt;

    use super::*;

    /// Returns a client, the other end of its socket, and the turn of that.
    fn connect(departures: &Arc<Departures>, number: u64) -> (TcpStream, TcpStream, Turn) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (server, _) = listener.accept().unwrap();
        let turn = departures.watch(number, server.as_raw_fd()).unwrap();
        (client, server, turn)
    }

    #[test]
    fn a_write_waits_until_the_connection_of_a_client_that_has_left_rests() {
        let departures = Arc::new(Departures::new().unwrap());
        let (mut client, _socket, slow) = connect(&departures, 1);
        let (_client, _socket, other) = connect(&departures, 2);
        client.write_all(b"set k old\r\n").unwrap();
        assert!(other.wait().now_or_never().is_some());
        drop(client);
        testkit::wait_for("the departure", || other.wait().now_or_never().is_none().then_some(()));
        let mut waiting = pin!(other.wait());
        for (awaits_input, has_turn) in [(true, false), (false, true)] {
            assert!(waiting.as_mut().now_or_never().is_none());
            slow.set_awaits_input(awaits_input);
            assert!(slow.run(pin!(std::future::pending::<()>())).now_or_never().is_none());
            assert_eq!(waiting.as_mut().now_or_never().is_some(), has_turn);
        }
    }
}
