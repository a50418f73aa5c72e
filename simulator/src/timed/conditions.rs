//! The behaviour of the network, the disks and the clocks of a simulated run, as data.

use serde::{Deserialize, Serialize};

/// One microsecond, in nanoseconds.
pub const MICROS: u64 = 1_000;
/// One millisecond, in nanoseconds.
pub const MILLIS: u64 = 1_000_000;
/// One second, in nanoseconds.
pub const SECONDS: u64 = 1_000_000_000;

/// A uniform distribution of durations between two bounds, in nanoseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Spread {
    /// The shortest duration.
    pub least: u64,
    /// The longest duration.
    pub most: u64,
}

impl Spread {
    /// Maps 64 random bits to a duration.
    pub(super) fn pick(self, bits: u64) -> u64 {
        let width = self.most.saturating_sub(self.least);
        self.least + ((u128::from(bits) * u128::from(width)) >> 64) as u64
    }
}

/// The behaviour of the network, the disks and the clocks while no fault is active. Rates are in
/// parts per million.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Conditions {
    /// The usual network delay of a packet.
    pub delay: Spread,
    /// The rate of packets with an extra delay.
    pub late_ppm: u32,
    /// The extra delay of these packets.
    pub late: Spread,
    /// The rate of lost packets.
    pub loss_ppm: u32,
    /// The rate of duplicated packets.
    pub duplicate_ppm: u32,
    /// The rate of corrupted packets. A corrupted packet arrives with the content of the packet
    /// that was sent before it.
    #[serde(default)]
    pub corrupt_ppm: u32,
    /// Whether a crash may lose the last messages that the node has in flight to each other node.
    /// Even perfect links guarantee nothing to a sender that crashes.
    #[serde(default)]
    pub crash_loses_in_flight: bool,
    /// Whether packets on a link arrive in the order in which they were sent, as on a TCP
    /// connection. The second copy of a duplicated packet may still be reordered.
    pub ordered: bool,
    /// The processor time of one wake-up of a node. Inputs that arrive in the meantime are
    /// processed together at the next wake-up.
    pub wake: Spread,
    /// The usual duration of a sync.
    pub sync: Spread,
    /// The rate of slow syncs.
    pub slow_sync_ppm: u32,
    /// The extra duration of a slow sync.
    pub slow_sync: Spread,
    /// Whether a node waits for its disk instead of processing input during a sync.
    pub blocking: bool,
    /// Whether recovery trusts the page cache: it does not write the frames again that it has read.
    /// After a failed sync, some of them are not on the disk, and the next power cut loses them.
    #[serde(default)]
    pub trusts_page_cache: bool,
    /// The largest clock drift of a node, in either direction.
    pub drift_ppm: u32,
}

impl Conditions {
    /// Returns the conditions of a quiet data centre: no packet is lost, packets take 0.1 to 0.3 ms
    /// and syncs 0.2 to 1 ms.
    pub fn calm() -> Conditions {
        Conditions {
            delay: Spread { least: 100 * MICROS, most: 300 * MICROS },
            late_ppm: 0,
            late: Spread { least: 0, most: 0 },
            loss_ppm: 0,
            duplicate_ppm: 0,
            corrupt_ppm: 0,
            crash_loses_in_flight: false,
            ordered: true,
            wake: Spread { least: 5 * MICROS, most: 20 * MICROS },
            sync: Spread { least: 200 * MICROS, most: MILLIS },
            slow_sync_ppm: 0,
            slow_sync: Spread { least: 0, most: 0 },
            blocking: false,
            trusts_page_cache: false,
            drift_ppm: 0,
        }
    }
}
