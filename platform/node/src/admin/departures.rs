//! Remembers nodes that have vanished. Some nodes are members only while they hold a lease, so
//! without this record the console would soon forget a dead one.
//!
//! Such a node sends the members a [`Notice`] when it starts, and when it is stopped or removed. A
//! member that misses the second notice reports a failure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use served::MAX_WORKERS;

/// The time for which a failure is reported.
const FAILURE_LIFETIME: Duration = Duration::from_secs(15 * 60);

/// The time for which the notice of a stop is valid. Leases end within seconds by default.
const NOTICE_LIFETIME: Duration = Duration::from_secs(5 * 60);

/// The beginning of a notice at the peer port. Its JSON follows.
const PREFIX: &[u8] = b"console notice ";

/// The limit on a notice, which has room for a host name of 253 bytes.
const MAX_NOTICE_BYTES: usize = 1024;

/// The nodes with leases, by their client URLs.
#[derive(Default)]
pub struct Departures {
    present: BTreeSet<String>,
    /// The time of each announced stop.
    stopped: BTreeMap<String, Instant>,
    /// The time at which each other node has vanished.
    failed: BTreeMap<String, Instant>,
}

/// A node's announcement of its start or its stop.
#[derive(Serialize, Deserialize)]
pub(super) struct Notice {
    pub cluster: u64,
    pub address: String,
    pub is_running: bool,
}

/// Returns whether a question at the peer port announces the start or the stop of a node.
pub fn is_notice(question: &[u8]) -> bool {
    Notice::decode(question).is_some()
}

impl Departures {
    /// Records the nodes that hold a lease now.
    pub fn observe(&mut self, present: BTreeSet<String>, now: Instant) {
        for address in self.present.difference(&present) {
            if !self.has_stopped(address, now) {
                self.failed.insert(address.clone(), now);
            }
        }
        self.failed.retain(|it, since| !present.contains(it) && now - *since < FAILURE_LIFETIME);
        self.present = present;
    }

    /// Returns the nodes that have vanished without a notice in the last 15 minutes.
    pub fn failures(&self, now: Instant) -> Vec<&str> {
        let recent = self.failed.iter().filter(|(_, since)| now - **since < FAILURE_LIFETIME);
        recent.map(|(address, _)| address.as_str()).collect()
    }

    /// Returns whether a node has announced its stop. It may still hold its lease.
    pub fn has_stopped(&self, address: &str, now: Instant) -> bool {
        self.stopped.get(address).is_some_and(|since| now - *since < NOTICE_LIFETIME)
    }

    pub(super) fn receive(&mut self, notice: Notice, now: Instant) {
        self.stopped.retain(|_, since| now - *since < NOTICE_LIFETIME);
        if notice.is_running {
            self.stopped.remove(&notice.address);
            return;
        }
        self.failed.remove(&notice.address);
        if self.stopped.len() < MAX_WORKERS {
            self.stopped.insert(notice.address, now);
        }
    }
}

impl Notice {
    pub fn encode(&self) -> Vec<u8> {
        [PREFIX, &serde_json::to_vec(self).expect("A notice is valid JSON.")].concat()
    }

    pub fn decode(question: &[u8]) -> Option<Notice> {
        if question.len() > MAX_NOTICE_BYTES {
            return None;
        }
        serde_json::from_slice(question.strip_prefix(PREFIX)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_that_vanishes_without_a_valid_notice_has_failed() {
        for (story, has_failed) in [
            ("listed gone", true),
            ("listed gone listed", false),
            ("listed gone wait wait", true),
            ("listed gone wait wait wait", false),
            ("listed stop gone wait gone", false),
            ("listed gone stop", false),
            ("stop listed gone", false),
            ("listed stop start gone", true),
            ("listed stop wait gone", true),
        ] {
            let mut departures = Departures::default();
            let mut now = Instant::now();
            let notice = |is_running| Notice { cluster: 1, address: "a".into(), is_running };
            for step in story.split(' ') {
                match step {
                    "listed" => departures.observe(["a".into()].into(), now),
                    "gone" => departures.observe([].into(), now),
                    "wait" => now += NOTICE_LIFETIME,
                    _ => departures.receive(notice(step == "start"), now),
                }
            }
            assert_eq!(departures.failures(now) == ["a"], has_failed, "{story}");
        }
    }
}
