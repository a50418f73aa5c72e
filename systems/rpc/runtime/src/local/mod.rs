//! Lightweight RPC (Bershad et al. 1990): calls through shared memory.
//!
//! A client binds over a Unix socket, and each side passes the other the memory that it writes. A
//! message is published by a counter. Its receiver spins for a moment, and then sleeps on the
//! socket, which also reports the other side's death. There are no locks, so a process that is
//! killed holds nothing.

mod memory;
#[cfg(test)]
mod tests;

use std::io::{self, Read};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{Ordering, fence};
use std::time::{Duration, Instant};

use bytes::Bytes;
pub use memory::Lender;
use memory::{Inbox, Outbox};
use xdr::Encoded;

use crate::stream::is_silence;

/// The words of an outbox: the number of messages, whether its writer sleeps, and the four numbers
/// of [`Inbox::read`].
const SEQUENCE: usize = 0;
const IS_ASLEEP: usize = 1;
const LAYOUT: [usize; 4] = [2, 3, 4, 5];

/// The number of looks before a receiver offers its core: about the time of a null call.
const SPINS: u32 = 32;

/// The time for which a receiver stays awake: a few times what it costs to sleep and be woken.
const AWAKE: Duration = Duration::from_micros(50);

/// One end of a binding. The ends send in turns.
pub struct Channel {
    socket: Arc<UnixStream>,
    outbox: Outbox,
    inbox: Inbox,
    sent: u32,
    received: u32,
}

impl Channel {
    /// Exchanges memory within `timeout`. Afterwards a receiver sleeps for at most `tick`.
    pub fn bind(socket: UnixStream, timeout: Duration, tick: Duration) -> io::Result<Channel> {
        socket.set_read_timeout(Some(timeout))?;
        let (outbox, inbox) = (Outbox::share(&socket)?, Inbox::receive(&socket)?);
        socket.set_read_timeout(Some(tick))?;
        Ok(Channel { socket: socket.into(), outbox, inbox, sent: 0, received: 0 })
    }

    /// Publishes a message. Its first piece that lies in the lent area is not copied.
    pub fn send(&mut self, message: &Encoded) {
        let (mut length, mut lent) = (0, None);
        for chunk in message.chunks() {
            if let (None, Some(offset)) = (lent, self.outbox.find(chunk)) {
                lent = Some((length, offset, chunk.len()));
            } else {
                self.outbox.write(length, chunk);
                length += chunk.len();
            }
        }
        let (position, offset, count) = lent.unwrap_or_default();
        for (word, value) in LAYOUT.into_iter().zip([length, position, offset, count]) {
            self.outbox.store(word, value as u32);
        }
        self.sent = self.sent.wrapping_add(1);
        fence(Ordering::Release);
        self.outbox.store(SEQUENCE, self.sent);
        // With the fence in `sleep`, either this side sees the flag or that side sees the message.
        fence(Ordering::SeqCst);
        if self.inbox.load(IS_ASLEEP) != 0 {
            memory::wake(&self.socket);
        }
    }

    /// Returns the next message, or nothing after at most a tick. It fails if the other side is
    /// gone or has written nonsense.
    pub fn receive(&mut self) -> io::Result<Option<Bytes>> {
        if !self.spin() && !self.sleep()? {
            return Ok(None);
        }
        self.received = self.inbox.load(SEQUENCE);
        fence(Ordering::Acquire);
        let message = self.inbox.read(LAYOUT.map(|word| self.inbox.load(word) as usize));
        message.map(Some).ok_or_else(|| io::ErrorKind::InvalidData.into())
    }

    /// Returns a function that tells whether the other side is gone.
    pub fn watch(&self) -> impl Fn() -> bool + use<> {
        let socket = Arc::downgrade(&self.socket);
        move || socket.upgrade().is_none_or(|socket| memory::is_closed(&socket))
    }

    pub fn lender(&self) -> &Lender {
        self.outbox.lender()
    }

    fn has_message(&self) -> bool {
        self.inbox.load(SEQUENCE) != self.received
    }

    fn spin(&self) -> bool {
        let mut began = None;
        loop {
            for _ in 0..SPINS {
                if self.has_message() {
                    return true;
                }
                std::hint::spin_loop();
            }
            if began.get_or_insert_with(Instant::now).elapsed() > AWAKE {
                return false;
            }
            // The other side may be waiting for this very core.
            std::thread::yield_now();
        }
    }

    fn sleep(&self) -> io::Result<bool> {
        self.outbox.store(IS_ASLEEP, 1);
        fence(Ordering::SeqCst);
        let woken = if self.has_message() { Ok(1) } else { (&*self.socket).read(&mut [0; 64]) };
        self.outbox.store(IS_ASLEEP, 0);
        match woken {
            _ if self.has_message() => Ok(true),
            Ok(0) => Err(io::ErrorKind::UnexpectedEof.into()),
            Err(error) if !is_silence(&error) => Err(error),
            _ => Ok(false),
        }
    }
}
