//! The bytes from a client that are not yet decoded.

use std::io::{self, ErrorKind};
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Buf, BufMut, BytesMut};
use futures_util::FutureExt;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::timeout;

use super::client::Client;
use super::front::Front;
use super::mailbox::lock;
use super::patience::Patience;
use super::registry::Profile;

/// The size of the replies that are written even if more commands wait. A buffer that has grown
/// beyond twice this size is freed when it is empty.
pub const BATCH_BYTES: usize = 64 << 10;

/// The room that a read has at least.
const READ_BYTES: usize = 4 << 10;

/// The bytes that it reads during a command to find the end of the input: 10,000 commands of 100
/// bytes. TCP delivers that end after all data, so only unlimited memory would always find it.
const AHEAD_BYTES: usize = 1 << 20;

/// The most of those bytes that are decoded before their replies are written. Redis reads as many
/// at once.
const PORTION_BYTES: usize = 16 << 10;

/// The time for which a client may neither read nor have room to send. It would wait for ever.
const STALL: Duration = Duration::from_secs(30);

/// The receiving half of a connection.
pub struct Input<'a, R> {
    reader: R,
    pub buffer: BytesMut,
    /// The size of the largest command. The buffer holds about twice as much at most.
    pub limit: usize,
    /// Whether the buffer has been large since it was created.
    has_grown: bool,
    /// The bytes that have arrived during a command. They do not delay the earlier replies.
    ahead: BytesMut,
    /// The time of the last read, until the input ends.
    last_read: Option<Instant>,
    patience: Rc<Patience>,
    profile: Arc<Profile>,
    front: &'a Front,
}

impl<'a, R: AsyncRead + Unpin> Input<'a, R> {
    pub fn new(reader: R, client: &Client<'a>) -> Input<'a, R> {
        Input {
            reader,
            buffer: BytesMut::new(),
            limit: 0,
            has_grown: false,
            ahead: BytesMut::new(),
            last_read: Some(Instant::now()),
            patience: client.caller.patience.clone(),
            profile: client.profile.clone(),
            front: client.caller.front,
        }
    }

    /// Reads once. Returns whether the client has sent anything.
    pub async fn read(&mut self) -> io::Result<bool> {
        if self.has_grown && self.buffer.is_empty() {
            (self.buffer, self.has_grown) = (BytesMut::new(), false);
        }
        self.buffer.reserve(READ_BYTES);
        self.has_grown |= self.buffer.capacity() > 2 * BATCH_BYTES;
        if !self.ahead.is_empty() {
            self.take_portion();
            return Ok(true);
        }
        let result = self.reader.read_buf(&mut self.buffer).await;
        self.note_read(&result);
        Ok(result? > 0)
    }

    /// Moves the next bytes that have arrived during a command into the buffer.
    fn take_portion(&mut self) {
        let count = self.ahead.len().min(PORTION_BYTES);
        self.buffer.extend_from_slice(&self.ahead[..count]);
        self.ahead.advance(count);
        if self.ahead.is_empty() {
            self.ahead = BytesMut::new();
        }
    }

    /// Runs a command, and notices meanwhile if the client gives up.
    pub async fn watch<T>(&mut self, command: impl Future<Output = T>) -> T {
        let mut command = pin!(command);
        let limit = AHEAD_BYTES.min(self.limit);
        while self.last_read.is_some() && self.ahead.len() < limit {
            // A read that passed the limit could be the last one. The end of the input would then
            // be read much later, as if the client had waited.
            let room = limit - self.ahead.len();
            let mut ahead = (&mut self.ahead).limit(room);
            tokio::select! {
                biased;
                result = self.reader.read_buf(&mut ahead) => self.note_read(&result),
                value = &mut command => return value,
            }
        }
        command.await
    }

    fn note_read(&mut self, result: &io::Result<usize>) {
        let mut statistics = lock(&self.front.statistics);
        statistics.reads += 1;
        statistics.totals.input_bytes += *result.as_ref().unwrap_or(&0) as u64;
        drop(statistics);
        match (self.last_read.take(), result) {
            (Some(_), Ok(1..)) => self.last_read = Some(Instant::now()),
            (Some(sent), _) => self.patience.note_close(sent),
            (None, _) => {}
        }
    }

    /// Reads until the client has left, or the buffer is full.
    pub async fn fill(&mut self) {
        while self.buffer.len() < 2 * self.limit && self.read().await.is_ok_and(|more| more) {}
    }

    /// Reads what has arrived, and returns whether the client has left.
    pub fn has_ended(&mut self) -> bool {
        self.fill().now_or_never().is_some() && self.buffer.len() < 2 * self.limit
    }

    /// Reads for as long as it can, and returns an error some time after that. If somebody closes
    /// the connection, it returns at once.
    pub async fn stall(&mut self) -> io::Error {
        let profile = self.profile.clone();
        tokio::select! {
            () = self.fill() => drop(timeout(STALL, profile.mailbox.closed()).await),
            () = profile.mailbox.closed() => {}
        }
        ErrorKind::TimedOut.into()
    }
}
