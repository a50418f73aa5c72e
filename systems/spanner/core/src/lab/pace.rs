//! Times some syncs of a server, and tells its node whether they are slow, as the platform does.

use std::time::Duration;

use model::{Moment, Out};

use super::calls::Caller;
use super::interface::Message;
use super::server::Server;
use crate::Call;

/// The time from which a sync is slow, and the least time between two that are timed.
const SLOW_SYNC: Duration = Duration::from_millis(250);

/// The syncs of a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Pace {
    /// The time before which no further sync is timed.
    next: Moment,
    is_slow: bool,
}

impl Server {
    /// Times the sync of the records that it has just saved, if that is due.
    pub(super) fn time_sync(&mut self, out: &mut Out<Self>) {
        if !self.is_resting && out.now() >= self.pace.next {
            self.pace.next = out.now() + SLOW_SYNC;
            // Harmless to forget: a node begins with a fast disk.
            out.send_durable(self.deployment.address, Message::Timed(out.now()));
        }
    }

    pub(super) fn end_timed_sync(&mut self, began: Moment, out: &mut Out<Self>) {
        self.set_slow_disk(!self.is_resting && out.now() >= began + SLOW_SYNC, out);
    }

    pub(super) fn set_slow_disk(&mut self, is_slow: bool, out: &mut Out<Self>) {
        if is_slow != self.pace.is_slow {
            self.pace.is_slow = is_slow;
            self.call(Caller::Nobody, Call::SlowDisk(is_slow), out);
        }
    }
}
