//! The messages that timers cause: heartbeats, gossip, probes and campaigns.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use model::NodeId;

use crate::mutex::lock;

/// The pairs of a peer and a kind that are counted: four kinds for each possible peer.
const MAX_KINDS: usize = 256;

/// The time after which a kind that is no longer sent is forgotten.
const SHOWN: Duration = Duration::from_secs(300);

/// The number of such messages for each peer and kind, and the time of the last one.
#[derive(Debug, Default)]
pub struct Periodic(Mutex<BTreeMap<(NodeId, String), (u64, Instant)>>);

impl Periodic {
    /// Counts a message.
    pub fn note(&self, to: NodeId, kind: String, now: Instant) {
        let (mut all, key) = (lock(&self.0), (to, kind));
        if let Some((count, at)) = all.get_mut(&key) {
            (*count, *at) = (*count + 1, now);
            return;
        }
        all.retain(|_, (_, at)| now - *at < SHOWN);
        if all.len() < MAX_KINDS {
            all.insert(key, (1, now));
        }
    }

    /// Returns each peer and kind with its count, and the milliseconds since its last message.
    pub fn all(&self) -> Vec<(NodeId, String, u64, u64)> {
        let all = lock(&self.0);
        let shown = all.iter().filter(|(_, (_, at))| at.elapsed() < SHOWN);
        let row = |((to, kind), (count, at)): (&(NodeId, String), &(u64, Instant))| {
            (*to, kind.clone(), *count, at.elapsed().as_millis() as u64)
        };
        shown.map(row).collect()
    }
}
