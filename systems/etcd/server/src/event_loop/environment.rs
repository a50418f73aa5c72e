//! Carries out the effects of the process with the log, the peers and the timers.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use model::{Driver, NodeId, Process, Random};
use node::peers::Peers;
use node::traffic::PeerBytes;
use postcard::ser_flavors::Flavor;
use serde::Serialize;

use super::commit_notices::CommitNotices;
use super::disk::Disk;
use super::timers::Timers;
use crate::log::LogError;

/// The environment of the process.
#[derive(Debug)]
pub struct Environment<P: Process> {
    pub disk: Disk,
    pub peers: Peers,
    pub sent: Arc<PeerBytes>,
    pub notices: CommitNotices<P::Message>,
    pub timers: Timers<P::Timer>,
    /// Picks the durations of timers.
    pub random: Random,
    /// The indications that the event loop has not processed yet.
    pub indications: Vec<P::Indication>,
    /// The time at which the current iteration began. Timers count from it.
    pub now: Instant,
    /// The first error of the log. It stops the node at the end of the step.
    pub log_error: Option<LogError>,
}

impl<P: Process> Environment<P> {
    /// Writes the queued messages, and the notices that are due.
    pub fn flush_peers(&mut self) {
        for (to, notice) in self.notices.take_due(self.now) {
            send(&mut self.peers, &self.sent, to, &notice);
        }
        self.peers.flush();
    }
}

impl<P: Process> Driver<P> for Environment<P> {
    fn send(&mut self, to: NodeId, message: P::Message) {
        for message in self.notices.pass(to, message, self.now).iter().flatten() {
            send(&mut self.peers, &self.sent, to, message);
        }
    }

    fn save(&mut self, records: &mut Vec<P::Record>) {
        if let Err(error) = self.disk.append(|buffer| encode(&*records, buffer)) {
            self.log_error.get_or_insert(error);
        }
    }

    fn indicate(&mut self, indication: P::Indication) {
        self.indications.push(indication);
    }

    fn set(&mut self, timer: P::Timer, range: Range<Duration>) {
        let duration = self.random.duration(&range);
        self.timers.set(timer, self.now + duration);
    }

    fn cancel(&mut self, timer: P::Timer) {
        self.timers.cancel(&timer);
    }
}

fn send(peers: &mut Peers, sent: &PeerBytes, to: NodeId, message: &impl Serialize) {
    peers.send(to, |buffer| {
        let start = buffer.len();
        encode(message, buffer);
        sent.add(to, buffer.len() - start);
    });
}

/// Appends a value to the buffer in postcard's format, which the log and the peers share.
pub fn encode<T: Serialize + ?Sized>(value: &T, buffer: &mut Vec<u8>) {
    // Encoding fails only for sequences of unknown length, and no message or record has one.
    postcard::serialize_with_flavor(value, Appended(buffer))
        .expect("Every sequence has a known length.");
}

/// Appends to a buffer. postcard's own way to do this copies values byte by byte.
struct Appended<'a>(&'a mut Vec<u8>);

impl Flavor for Appended<'_> {
    type Output = ();

    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.push(byte);
        Ok(())
    }

    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}
