//! Tells a disk that is slow from a cluster whose disks are all busy. Nothing here does I/O.
//!
//! A majority with fast disks can commit without the slow one, but not while that one leads. So its
//! node hands the leadership over. A fixed threshold would pass the role around forever if all
//! disks were slow, so a node compares its syncs with those of its peers.

use std::time::Duration;

use model::NodeId;

use super::verdict::Peer;
use crate::histogram::{Distribution, Histogram};

/// The shortest period over which the median of the syncs is taken.
const MIN_PERIOD: Duration = Duration::from_secs(2);

/// The period after which an idle disk has no known pace.
const MAX_PERIOD: Duration = Duration::from_secs(30);

/// The fewest syncs that have a median.
const MIN_SYNCS: u64 = 3;

/// The median below which no disk is slow. A rotating disk takes about 10 ms.
const MIN_SLOW: Duration = Duration::from_millis(100);

/// The factor by which a slow disk is slower than another one.
const SLOW_FACTOR: u32 = 4;

/// The time for which a disk must be slower. A fault of all disks reaches their medians at
/// different times, up to two periods apart.
pub const PATIENCE: Duration = Duration::from_secs(6);

/// Measures the recent median of a node's syncs.
#[derive(Debug, Default)]
pub struct SyncMeter {
    /// The uptime at the beginning of this period, and the syncs before it.
    began: Duration,
    before: Distribution,
    median: Option<Duration>,
}

impl SyncMeter {
    /// Returns the median of the last period.
    pub fn measure(&mut self, uptime: Duration, syncs: &Histogram) -> Option<Duration> {
        let period = uptime - self.began;
        if period < MIN_PERIOD {
            return self.median;
        }
        let all = syncs.distribution();
        let recent = all.since(&self.before);
        let has_enough = recent.count() >= MIN_SYNCS;
        if has_enough || period >= MAX_PERIOD {
            let median = if has_enough { recent.percentile(50) } else { None };
            *self = SyncMeter { began: uptime, before: all, median };
        }
        self.median
    }
}

/// Returns the peer with the fastest disk, if most peers of known pace are much faster than `own`.
pub fn much_faster(own: Option<Duration>, peers: &[Peer]) -> Option<NodeId> {
    let own = own.filter(|own| *own >= MIN_SLOW)?;
    let known = Vec::from_iter(peers.iter().filter_map(|it| Some((it.vitals.sync_time?, it))));
    let faster = known.iter().filter(|(time, _)| time.saturating_mul(SLOW_FACTOR) <= own);
    if 2 * faster.clone().count() <= known.len() {
        return None;
    }
    let best = faster.filter(|(_, peer)| !peer.vitals.is_disk_full).min_by_key(|(time, _)| *time);
    best.map(|(_, peer)| peer.member)
}

#[cfg(test)]
mod tests {
    use super::super::guard::{Guard, Measurement};
    use super::*;

    const STEP: Duration = Duration::from_millis(100);

    /// Runs three busy nodes, given the milliseconds of a sync by second and node. n0 leads at
    /// first. Returns the second of each handover, and its successor.
    fn handovers(sync_millis: impl Fn(u64, usize) -> u64) -> Vec<(u64, NodeId)> {
        let all = Vec::from_iter(NodeId::first(3));
        let mut nodes: [(Guard, SyncMeter, Histogram, Duration); 3] = Default::default();
        let mut handovers = Vec::new();
        for now in (0..1200).map(|step| STEP * step) {
            let leader = handovers.last().map_or(NodeId(0), |(_, node)| *node);
            for (&me, (guard, meter, syncs, busy_until)) in all.iter().zip(&mut nodes) {
                while *busy_until <= now {
                    let sync = Duration::from_millis(sync_millis(now.as_secs(), me.index()));
                    syncs.add(sync);
                    *busy_until += sync;
                }
                // The periods of the nodes do not end together.
                let uptime = now + 7 * STEP * u32::from(me.0);
                guard.set_peers(&Vec::from_iter(all.iter().copied().filter(|it| *it != me)));
                guard.update(&Measurement {
                    me,
                    space: None,
                    is_disk_full: false,
                    sync_time: meter.measure(uptime, syncs),
                    time: 0,
                    uptime,
                    leader: Some(leader),
                    has_had_leader: true,
                    connected: all.clone(),
                    may_peers_lie: false,
                });
                handovers.extend(guard.take_successor().map(|node| (now.as_secs(), node)));
            }
            for &from in &all {
                let vitals = nodes[from.index()].0.vitals();
                for to in all.iter().filter(|to| [from, **to].contains(&leader)) {
                    nodes[to.index()].0.note_vitals(from, vitals);
                }
            }
        }
        handovers
    }

    #[test]
    fn a_leader_with_a_slow_disk_hands_over_to_the_fastest_one() {
        for slow in [300, 2000] {
            let seen = handovers(|second, node| [if second < 10 { 5 } else { slow }, 20, 5][node]);
            assert!(matches!(seen[..], [(16..30, NodeId(2))]), "{seen:?}");
        }
    }

    #[test]
    fn a_leader_stays_if_no_majority_is_faster_for_long() {
        let stories: [fn(u64, usize) -> u64; 4] = [
            |second, _| if second % 40 < 10 { 5 } else { 300 },
            |_, node| [300, 300, 5][node],
            |_, node| [50, 5, 5][node],
            |second, node| if node == 0 && second % 20 < 3 { 300 } else { 5 },
        ];
        for (index, story) in stories.into_iter().enumerate() {
            assert_eq!(handovers(story), [], "story {index}");
        }
    }
}
