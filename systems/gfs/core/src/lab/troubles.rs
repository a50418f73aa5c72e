//! The requests that a server carries out without its node: faults and rehearsals.

use std::time::Duration;

use model::Out;

use super::hardware::{Hardware, Sequel};
use super::interface::Action;
use super::rehearsal;
use super::server::{Server, Timer};
use crate::node::Call;

/// A stall whose number has this remainder by four shows in the syncs of the log.
pub const NOTICED_BY_LOG: u64 = 2;

/// One with this remainder shows only in the syncs of the replicas.
pub const NOTICED_BY_REPLICAS: u64 = 3;

const FAST_SYNC: Duration = Duration::from_millis(1);
const STALLED_SYNC: Duration = Duration::from_millis(300);

impl Server {
    /// Carries out an action that needs no node. Returns `false` for any other.
    pub(super) fn begin_trouble(&mut self, id: u64, action: Action, out: &mut Out<Self>) -> bool {
        match (self.hardware().begin(id, action), action) {
            (Some(Sequel::Nothing), _) => {}
            (Some(Sequel::Save), _) => self.save_files(out),
            (Some(Sequel::End(timer, millis)), _) => {
                let delay = Duration::from_millis(millis.into());
                out.set(timer, delay..delay);
            }
            (None, Action::AllowReserve) => self.allow_reserve(),
            // A rehearsal has no mutants, so it would only delay the search for one.
            (None, Action::Rehearse { .. }) if self.node.mutant.is_some() => {}
            (None, Action::Rehearse { seed }) => {
                self.violation = self.violation.take().or(rehearsal::perform(seed).err());
            }
            (None, _) => return false,
        }
        // The program notices a stall by the syncs of its log or of its replicas, or misses it.
        match (action, id % 4) {
            (Action::Stall { .. }, 0 | NOTICED_BY_LOG) => self.report(Call::SlowDisk(true), out),
            (Action::Stall { .. }, NOTICED_BY_REPLICAS) => {
                self.report(Call::SyncTime(Some(STALLED_SYNC)), out)
            }
            // A link can also be reported that works again.
            (Action::Delay { .. }, 0) => {
                let peers = self.listed.iter().copied().filter(|peer| *peer != self.id());
                if let Some(peer) = peers.max() {
                    self.report(Call::LinkStalled(peer), out);
                }
            }
            _ => {}
        }
        true
    }

    pub(super) fn end_trouble(&mut self, timer: Timer, out: &mut Out<Self>) {
        for (from, message) in self.hardware().end(timer) {
            self.receive(from, message, out);
        }
        match timer {
            Timer::Rollback | Timer::Syncs => self.save_files(out),
            Timer::Stall => {
                self.report_fast_disk(out);
                self.wake_disk(out);
            }
            _ => {}
        }
    }

    pub(super) fn report_fast_disk(&mut self, out: &mut Out<Self>) {
        self.report(Call::SlowDisk(false), out);
        self.report(Call::SyncTime(Some(FAST_SYNC)), out);
    }

    fn hardware(&mut self) -> Hardware<'_> {
        Hardware { disk: &mut self.disk, links: &mut self.links, can_rot: self.can_rot }
    }
}
