//! Carries out the effects of the process with the log, the peers and the timers.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use model::{Driver, NodeId, Random};
use serde::Serialize;
use served::Served;

use super::commit_notices::CommitNotices;
use super::disk::Disk;
use super::disk_guard::INTERVAL;
use super::timers::Timers;
use crate::encoding::encode;
use crate::log::LogError;
use crate::peers::Peers;
use crate::status::Status;
use crate::traces::name_of;
use crate::traces::trailer::{self, NodeState, Tag};
use crate::version::VersionKeeper;

/// The environment of the process.
pub struct Environment<P: Served> {
    pub disk: Disk,
    pub peers: Peers,
    pub status: Arc<Status>,
    pub version: VersionKeeper,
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
    /// The number of frames that the process has saved.
    pub saved: u64,
    /// The messages of a step that may concern a trace. They leave when it has ended.
    pub outbox: Option<Vec<(NodeId, P::Message)>>,
    /// Whether only timers have caused the current step.
    pub is_timed: bool,
    /// The peers that have got this node's state since `informed_since`.
    pub informed: Vec<NodeId>,
    pub informed_since: Instant,
}

impl<P: Served> Environment<P> {
    /// Writes the queued messages, and the notices that are due.
    pub fn flush_peers(&mut self) {
        for (to, notice) in Vec::from_iter(self.notices.take_due(self.now)) {
            self.transmit(to, &notice, &[]);
        }
        self.peers.flush();
    }

    /// Sends a message with what it means for traces.
    pub fn send_tagged(&mut self, to: NodeId, message: P::Message, tags: &[Tag]) {
        if self.is_timed {
            self.status.periodic.note(to, name_of(&message), self.now);
        }
        let [earlier, message] = &self.notices.pass(to, message, self.now);
        for (message, tags) in [(earlier, &[][..]), (message, tags)] {
            if let Some(message) = message {
                self.transmit(to, message, tags);
            }
        }
    }

    fn transmit(&mut self, to: NodeId, message: &impl Serialize, tags: &[Tag]) {
        if self.version.core.refuses(to) {
            return;
        }
        let state = self.take_due_state(to);
        let seated = (!self.peers.is_worker(to)).then_some(to);
        self.peers.send(to, |buffer| {
            let start = buffer.len();
            encode(message, buffer);
            if !tags.is_empty() || state.is_some() {
                trailer::append(tags, state, buffer.len() - start, buffer);
            }
            self.status.traffic.note_sent(seated, buffer.len() - start);
        });
    }

    /// Returns this node's state, unless the peer has got it recently.
    fn take_due_state(&mut self, to: NodeId) -> Option<NodeState> {
        if self.now - self.informed_since >= INTERVAL {
            self.informed_since = self.now;
            self.informed.clear();
        }
        if self.informed.contains(&to) {
            return None;
        }
        self.informed.push(to);
        Some(NodeState {
            vitals: self.status.health().vitals(),
            version: self.version.core.statement(),
        })
    }
}

impl<P: Served> Driver<P> for Environment<P> {
    fn send(&mut self, to: NodeId, message: P::Message) {
        match &mut self.outbox {
            Some(outbox) => outbox.push((to, message)),
            None => self.send_tagged(to, message, &[]),
        }
    }

    fn save(&mut self, records: &mut Vec<P::Record>) {
        self.saved += 1;
        if let Err(error) = self.disk.append(|buffer| encode(&*records, buffer)) {
            self.log_error.get_or_insert(error);
        }
    }

    fn indicate(&mut self, indication: P::Indication) {
        self.indications.push(indication);
    }

    fn set(&mut self, timer: P::Timer, range: Range<Duration>) {
        // The workers do what such a timer is for, and wake the event loop when they are done.
        if P::is_work_timer(&timer) {
            return;
        }
        let duration = self.random.duration(&range);
        self.timers.set(timer, self.now + duration);
    }

    fn cancel(&mut self, timer: P::Timer) {
        self.timers.cancel(&timer);
    }
}
