//! The time of day for decisions that delete data. Nothing here does I/O.
//!
//! One wrong clock must not expire rows or backups. So a node notes when its peers last confirmed
//! its clock, and advances that time with its uptime. It uses the result while its own clock is far
//! from it. A large jump then takes effect only once the peers have jumped too, whereas a periodic
//! check would come after the first deletions.

use std::collections::BTreeMap;
use std::time::Duration;

use model::NodeId;

use super::verdict::MAX_SKEW;

/// The time for which a reading of a peer's clock counts.
const LIFETIME: Duration = Duration::from_secs(5);

/// A clock is known by its *origin*: the time since 1970 that it has shown at the uptime 0.
#[derive(Debug, Default)]
pub struct CommonTime {
    readings: BTreeMap<NodeId, Reading>,
    /// The origin of the own clock when the peers last confirmed it.
    confirmed: Option<Duration>,
}

#[derive(Debug)]
struct Reading {
    origin: Duration,
    uptime: Duration,
}

impl CommonTime {
    pub fn note(&mut self, peer: NodeId, time: Duration, uptime: Duration) {
        self.readings.insert(peer, Reading { origin: time.saturating_sub(uptime), uptime });
    }

    /// Takes the own time, and returns the origin of the common one.
    pub fn update(&mut self, time: Duration, uptime: Duration, has_peers: bool) -> Duration {
        self.readings.retain(|_, reading| uptime <= reading.uptime + LIFETIME);
        let own = time.saturating_sub(uptime);
        let others = self.readings.values().map(|reading| reading.origin);
        let agreeing = others.clone().filter(|other| other.abs_diff(own) <= MAX_SKEW).count();
        if !has_peers {
            self.confirmed = None;
        } else if agreeing > 0 && 2 * agreeing >= self.readings.len() {
            self.confirmed = Some(own);
        }
        // Of two middle clocks the earlier one counts, because it keeps the data.
        self.confirmed.unwrap_or_else(|| {
            let mut all = Vec::from_iter(others.chain([own]));
            all.sort_unstable();
            all[(all.len() - 1) / 2]
        })
    }
}

/// Returns the own time, unless it is far from the common one.
pub fn choose(own: Duration, common: Duration) -> Duration {
    if own.abs_diff(common) > MAX_SKEW { common } else { own }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs ten seconds for each row: the hour of the own clock, and those of the peers that it
    /// hears. Returns the hours that the node has used in each.
    fn hours(rows: &[&[u64]]) -> Vec<Vec<u64>> {
        let mut time = CommonTime::default();
        let mut origin = None;
        let mut uptime = Duration::ZERO;
        let mut run = |row: &&[u64]| {
            let mut used = Vec::new();
            for _ in 0..10 {
                uptime += Duration::from_secs(1);
                let at = |hour: u64| Duration::from_hours(hour) + uptime;
                let own = at(row[0]);
                used.extend(origin.map(|it| choose(own, it + uptime).as_secs() / 3_600));
                for (peer, hour) in NodeId::first(row.len()).zip(*row).skip(1) {
                    time.note(peer, at(*hour), uptime);
                }
                origin = Some(time.update(own, uptime, true));
            }
            used.dedup();
            used
        };
        rows.iter().map(&mut run).collect()
    }

    #[test]
    fn one_wrong_clock_never_counts() {
        for wrong in [1, 17] {
            let stories: [&[&[u64]]; 4] = [
                &[&[9, 9, 9], &[wrong, 9, 9], &[wrong, 9], &[wrong], &[9, 9, 9]],
                &[&[9, 9, 9], &[9, wrong, 9], &[9, wrong], &[9]],
                &[&[wrong, 9, 9], &[9, 9, 9]],
                &[&[9, wrong, 9], &[9, wrong]],
            ];
            for story in stories {
                assert!(hours(story).iter().all(|used| *used == [9]), "{story:?}");
            }
        }
        assert_eq!(hours(&[&[17, 9]]), [[9]]);
    }

    #[test]
    fn a_correction_of_all_clocks_counts() {
        assert_eq!(hours(&[&[17, 17, 17], &[9, 9, 9]]), [vec![17], vec![17, 9]]);
    }
}
