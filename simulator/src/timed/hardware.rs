//! The simulated hardware of a single node: disk, timers and inbox.

use std::collections::VecDeque;

use model::{NodeId, Random};

use super::conditions::Conditions;
use super::fault::CrashPoint;
use super::timers::Timers;
use crate::any::{AnyTimer, AnyValue, BoxedProcess};

/// An input that waits in the inbox of a node.
pub(super) enum Input {
    Start,
    Request(AnyValue),
    /// The sender, the number of the message among all that were sent, and its content.
    Message(NodeId, u64, AnyValue),
}

/// The part of a log that survives a power cut.
pub(super) struct WrittenLog {
    /// The process that recovers from it.
    pub(super) process: BoxedProcess,
    /// The number of its frames.
    pub(super) frames: u64,
}

/// The hardware of one node, and its place in the simulation's schedule.
pub(super) struct Hardware {
    pub(super) me: NodeId,
    /// The log as a read returns it, through the page cache, as the process that recovers from it.
    pub(super) disk: BoxedProcess,
    /// The log before the first frame that is only in the page cache, if there is such a frame.
    pub(super) written: Option<WrittenLog>,
    /// The durable frames; kept only if the disk may lose some of them.
    pub(super) log: Option<Vec<Vec<AnyValue>>>,
    /// The number of durable frames.
    pub(super) durable: u64,
    /// The number of the damaged frame, counted from 1.
    pub(super) damaged: Option<u64>,
    /// The frames that are not yet durable, oldest first.
    pub(super) frames: VecDeque<Vec<AnyValue>>,
    /// The number of frames that the current sync makes durable; 0 if no sync is running.
    pub(super) syncing: u32,
    /// The number of durable frames whose waiting messages have not yet been sent.
    pub(super) released: usize,
    pub(super) timers: Timers<AnyTimer>,
    /// The slots of the timers that have fired.
    pub(super) fired: VecDeque<u32>,
    pub(super) inbox: VecDeque<Input>,
    /// The number of times that the node has stopped. A timer or sync of an earlier incarnation has
    /// no effect.
    pub(super) incarnation: u32,
    pub(super) busy_until: u64,
    pub(super) paused_until: u64,
    pub(super) stalled_until: u64,
    /// The nanoseconds that a lasting fault adds to each sync, and to each wake-up.
    pub(super) extra_sync: u64,
    pub(super) extra_wake: u64,
    pub(super) wake_queued: bool,
    /// The numbers of frames saved, messages sent and indications output since the last step.
    pub(super) saved: u32,
    pub(super) sent: u32,
    pub(super) indicated: u32,
    /// A planned crash that waits for its moment.
    pub(super) pending_crash: Option<PendingCrash>,
    pub(super) timing: Random,
    disk_random: Random,
    /// Decides how many frames a partial sync covers.
    sync_extents: Random,
}

impl Hardware {
    pub(super) fn new(me: NodeId, disk: BoxedProcess, seed: u64) -> Self {
        Hardware {
            me,
            disk,
            written: None,
            log: None,
            durable: 0,
            damaged: None,
            frames: VecDeque::new(),
            syncing: 0,
            released: 0,
            timers: Timers::new(),
            fired: VecDeque::new(),
            inbox: VecDeque::new(),
            incarnation: 0,
            busy_until: 0,
            paused_until: 0,
            stalled_until: 0,
            extra_sync: 0,
            extra_wake: 0,
            wake_queued: false,
            saved: 0,
            sent: 0,
            indicated: 0,
            pending_crash: None,
            timing: Random::child(seed, &format!("timing {me}")),
            disk_random: Random::child(seed, &format!("disk {me}")),
            sync_extents: Random::child(seed, &format!("sync extents {me}")),
        }
    }

    /// Damages a durable frame, if there is one.
    pub(super) fn damage(&mut self, frame: u64) {
        self.damaged = frame.checked_rem(self.durable).map(|index| index + 1);
    }

    /// Adds a frame to the durable content of the disk.
    pub(super) fn append(&mut self, frame: Vec<AnyValue>) {
        self.durable += 1;
        if let Some(log) = &mut self.log {
            log.push(frame.clone());
        }
        frame.into_iter().for_each(|record| self.disk.recover(record));
    }

    /// Replaces the content of the disk by these frames.
    pub(super) fn rewrite(&mut self, fresh: BoxedProcess, frames: Vec<Vec<AnyValue>>) {
        (self.disk, self.written) = (fresh, None);
        self.durable = 0;
        self.log = self.log.take().map(|_| Vec::new());
        frames.into_iter().for_each(|frame| self.append(frame));
    }

    /// Updates the planned crash after a step, and returns it if it is due.
    pub(super) fn take_due_crash(&mut self) -> Option<PendingCrash> {
        let [saved, sent, indicated] =
            [&mut self.saved, &mut self.sent, &mut self.indicated].map(std::mem::take);
        let crash = self.pending_crash.as_mut()?;
        let (left, count) = match &mut crash.point {
            CrashPoint::Now => return self.pending_crash.take(),
            CrashPoint::Sync => return None,
            CrashPoint::Events(left) => (left, 1),
            CrashPoint::Saves(left) => (left, saved),
            CrashPoint::Sends(left) => (left, sent),
            CrashPoint::Indications(left) => (left, indicated),
        };
        *left = left.saturating_sub(count);
        if *left == 0 { self.pending_crash.take() } else { None }
    }

    /// Returns the earliest time from `now` on at which the node can look at its inbox.
    pub(super) fn free_at(&self, now: u64) -> u64 {
        now.max(self.busy_until).max(self.paused_until)
    }

    /// Draws the processor time of one wake-up.
    pub(super) fn wake_cost(&mut self, conditions: &Conditions) -> u64 {
        conditions.wake.pick(self.timing.bits()) + self.extra_wake
    }

    /// Draws the duration of a sync. Also returns whether the sync is slow. Every sync draws the
    /// same number of random bits.
    pub(super) fn sync_cost(&mut self, conditions: &Conditions) -> (u64, bool) {
        let (usual, dice) = (self.disk_random.bits(), self.disk_random.bits());
        let is_slow = (u128::from(dice) * 1_000_000) >> 64 < u128::from(conditions.slow_sync_ppm);
        let more = if is_slow { conditions.slow_sync.pick(usual.rotate_left(32)) } else { 0 };
        (conditions.sync.pick(usual) + more + self.extra_sync, is_slow)
    }

    /// Draws how many of the waiting frames a partial sync covers: at least one, and the oldest.
    pub(super) fn partial_extent(&mut self) -> u32 {
        1 + self.sync_extents.below(self.frames.len() as u64) as u32
    }

    /// Clears all volatile state. The caller handles the durable state and the frames that are not
    /// yet durable.
    pub(super) fn lose_volatile_state(&mut self) {
        self.frames.clear();
        (self.syncing, self.released) = (0, 0);
        self.timers.clear();
        self.fired.clear();
        self.inbox.clear();
        self.incarnation += 1;
        (self.busy_until, self.paused_until) = (0, 0);
        (self.wake_queued, self.pending_crash) = (false, None);
    }
}

/// A planned crash that waits for its moment.
#[derive(Clone, Copy)]
pub(super) struct PendingCrash {
    pub(super) point: CrashPoint,
    pub(super) down: u64,
    pub(super) keep: u8,
    pub(super) compacted: bool,
}
