//! Tells a slow disk from a cluster whose disks are all busy.
//!
//! The replicas of a chunk take the same writes. So a chunkserver whose syncs take long asks its
//! *partners*, with which it has shared leases since then, how long theirs take. That works for
//! workers and for disks without the log, which the platform does not compare. While syncs are
//! fast, no message is sent.

use alloc::collections::BTreeMap;
use core::time::Duration;

use model::NodeId;

use crate::effects::{Context, Effect};
use crate::message::ToChunkserver;
use crate::settings::Ticks;

/// The time of a sync below which no disk is slow. A rotating disk takes about 10 ms.
const MIN_SLOW: Duration = Duration::from_millis(100);

/// The factor by which a slow disk is slower than another one.
const SLOW_FACTOR: u32 = 4;

/// The periods of suspicion for which it must be slower: 6 s. A fault of all disks reaches their
/// medians up to 4 s apart.
const PATIENCE: Ticks = 4;

const MAX_PARTNERS: usize = 8;

/// The speed of a chunkserver's disks, compared with those of others.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct DiskSpeed {
    /// Whether the platform has found the disk of the log slow.
    pub is_log_slow: bool,
    /// The recent median of the syncs on the slowest disk with replicas, unless all are idle.
    pub sync_time: Option<Duration>,
    /// The last answer of each partner. An idle one gives none.
    partners: BTreeMap<NodeId, Option<Duration>>,
    /// The tick since which most answers have been much faster.
    slower_since: Option<Ticks>,
    /// The tick until which the last verdict holds. A disk may be fast only because it is spared.
    slow_until: Ticks,
    are_replicas_slow: bool,
}

impl DiskSpeed {
    /// Returns whether mutations should avoid this chunkserver.
    pub fn is_slow(&self) -> bool {
        self.is_log_slow || self.are_replicas_slow
    }

    /// Judges the answers so far, and asks again. `servers` are those of the present leases.
    pub(super) fn compare(&mut self, servers: impl Iterator<Item = NodeId>, cx: &mut Context<'_>) {
        if self.sync_time < Some(MIN_SLOW) {
            self.partners.clear();
        } else {
            self.partners.retain(|node, _| cx.server(*node).is_some());
            for node in servers {
                if node != cx.me && self.partners.len() < MAX_PARTNERS {
                    self.partners.entry(node).or_default();
                }
            }
        }
        self.partners.keys().for_each(|node| cx.tell(*node, ToChunkserver::AskSyncTime));

        self.slower_since = self.is_slower().then(|| self.slower_since.unwrap_or(cx.now));
        let patience = PATIENCE * cx.settings.suspicion;
        if self.slower_since.is_some_and(|since| cx.now >= since + patience) {
            self.slow_until = cx.now + 2 * cx.settings.step;
        }
        let is_slow = cx.now < self.slow_until;
        if is_slow != self.are_replicas_slow {
            self.are_replicas_slow = is_slow;
            cx.emit(Effect::SlowDisk(is_slow));
        }
    }

    pub(super) fn answer(&self, to: NodeId, cx: &mut Context<'_>) {
        if let Some(time) = self.sync_time {
            cx.tell(to, ToChunkserver::SyncTime(time));
        }
    }

    pub(super) fn note_answer(&mut self, from: NodeId, time: Duration) {
        self.partners.entry(from).and_modify(|answer| *answer = Some(time));
    }

    fn is_slower(&self) -> bool {
        let own = self.sync_time.unwrap_or_default();
        let answers = self.partners.values().flatten();
        let faster = answers.clone().filter(|time| time.saturating_mul(SLOW_FACTOR) <= own);
        2 * faster.count() > answers.count()
    }
}
