//! Slows the writers of other nodes while messages pile up at this one.
//!
//! A write waits for W replicas, so nothing else keeps the slowest from falling behind. Once two
//! have a long queue, a write that needs one of them times out with an unknown outcome. So a node
//! reports its backlog, and coordinators hold the writes that they have not begun.

use alloc::collections::BTreeMap;

use model::{NodeId, Out};

use super::message::FileMessage;
use crate::node::Node;
use crate::node::operation::Operation;

/// A backlog begins at this share of the room for waiting messages, or after so many ticks. It
/// ends at half of that share.
const ROOM_DIVISOR: usize = 4;
const WAIT_TICKS: u64 = 3;

/// The ticks for which a report counts. Each tick repeats it.
const REPORT_TICKS: u64 = 3;

/// The ticks for which a coordinator holds a write at most. A replica that stays slow fails none.
///
/// An origin waits five times as long for a coordinator that it hears. If it loses that one, a
/// write that was held reads before it writes, and so finds its fence.
const HOLD_TICKS: u64 = 10;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Backlogs {
    /// The tick of this node's last report, while its backlog lasts.
    reported_at: Option<u64>,
    /// The tick at which the report of each other node ends.
    others: BTreeMap<NodeId, u64>,
    /// The backlogs of other nodes since the start.
    pub stalls: u64,
}

impl Node {
    /// Reports the beginning and the end of a backlog.
    pub(super) fn review_backlog(&mut self, out: &mut Out<Self>) {
        let reported_at = self.files.backlogs.reported_at;
        let divisor = if reported_at.is_some() { 2 * ROOM_DIVISOR } else { ROOM_DIVISOR };
        let is_long = self.files.inbox.load().is_some_and(|(bytes, oldest)| {
            bytes > self.settings.inbox_bytes() / divisor || self.ticks - oldest >= WAIT_TICKS
        });
        // Writers that wait would not help a failed disk.
        let report = (is_long && !self.engine.is_stuck()).then_some(self.ticks);
        if report == reported_at {
            return;
        }
        self.files.backlogs.reported_at = report;
        for node in self.exchanges.keys().filter(|node| self.can_reach(**node)) {
            // Harmless to forget: the report expires.
            out.send(*node, FileMessage::Backlog(report.is_some()).into());
        }
    }

    pub(super) fn note_backlog(&mut self, from: NodeId, is_long: bool, out: &mut Out<Self>) {
        if is_long {
            let until = self.ticks + REPORT_TICKS;
            let is_new = self.files.backlogs.others.insert(from, until).is_none();
            self.files.backlogs.stalls += u64::from(is_new);
        } else if self.files.backlogs.others.remove(&from).is_some() {
            self.resume_loading(out);
        }
    }

    pub(super) fn tick_backlogs(&mut self) {
        self.files.backlogs.others.retain(|_, until| self.ticks < *until);
    }

    /// Returns whether a write waits for the backlog of one of its primaries.
    pub(super) fn waits_for_backlog(&self, operation: &Operation) -> bool {
        let partition = self.partition(operation.request.place());
        let mut nodes = self.files.backlogs.others.keys();
        self.ticks - operation.began < HOLD_TICKS
            && nodes.any(|node| self.ring.is_primary(*node, partition))
    }
}
