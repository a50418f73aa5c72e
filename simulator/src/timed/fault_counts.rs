//! Counts of the faults that took effect in a run.

use serde::{Deserialize, Serialize};

use crate::failures::Failures;

/// Counts how often each kind of fault actually occurred in a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct FaultCounts {
    /// Crashes of nodes.
    pub crashes: u64,
    /// Crashes between two events of a wake-up.
    pub crashes_during_wakes: u64,
    /// Frames lost in a crash because they were not yet durable.
    pub frames_lost: u64,
    /// Frames that survived a crash although no sync had confirmed them.
    pub frames_kept: u64,
    /// Restarts of nodes.
    pub restarts: u64,
    /// Restarts from a compacted log.
    pub compactions: u64,
    /// Pauses of nodes.
    pub pauses: u64,
    /// Packets lost at random.
    pub losses: u64,
    /// Duplicated packets.
    pub duplicates: u64,
    /// Packets that arrived before an earlier packet on the same link.
    pub reorderings: u64,
    /// Packets with an extra delay.
    pub late: u64,
    /// Packets lost to a partition, whether in both directions or in one.
    pub partition_losses: u64,
    /// Packets that waited in a blocked link.
    pub blocked: u64,
    /// Syncs that took longer than usual.
    pub slow_syncs: u64,
    /// Syncs delayed by a stalled disk.
    pub stalled_syncs: u64,
    /// Changes of a clock's rate.
    pub clock_rates: u64,
    /// Periods of higher loss and duplication in the whole network.
    pub packet_fault_periods: u64,
    /// Packets that arrived with the content of another packet.
    #[serde(default)]
    pub corruptions: u64,
    /// Packets in flight that were lost because their sender crashed.
    #[serde(default)]
    pub lost_in_crashes: u64,
    /// Nodes with omission faults.
    #[serde(default)]
    pub omissions: u64,
    /// Forward jumps of clocks, whether or not a process read the clock.
    #[serde(default)]
    pub clocks_forward: u64,
    /// Byzantine nodes.
    #[serde(default)]
    pub byzantine_nodes: u64,
    /// Clocks that were set back, whether or not a process read the clock.
    #[serde(default)]
    pub clocks_back: u64,
    /// Failed syncs.
    #[serde(default)]
    pub failed_syncs: u64,
    /// Nodes that refused to start from a damaged log.
    #[serde(default)]
    pub refusals: u64,
    /// Nodes that restarted with the intact part of a damaged log.
    #[serde(default)]
    pub repairs: u64,
    /// Durable frames that disks lost.
    #[serde(default)]
    pub frames_lost_by_disks: u64,
    /// Messages that were held back until the cluster changed.
    #[serde(default)]
    pub held: u64,
    /// Frames that were only in the page cache, and that recovery wrote again.
    #[serde(default)]
    pub frames_rewritten: u64,
    /// Frames that a power cut lost because they, or earlier ones, were only in the page cache.
    #[serde(default)]
    pub frames_lost_with_cache: u64,
}

impl FaultCounts {
    /// Returns whether the failure model rules out a kind of fault, given by its phrase from
    /// [`each`](FaultCounts::each).
    pub fn is_ruled_out(phrase: &str, failures: &Failures) -> bool {
        let crash = failures.crashes > 0;
        let is_possible = match phrase {
            "a node crashes" | "a node crashes between two events of a wake-up" => crash,
            "a crash loses frames" | "a crash keeps frames that no sync had confirmed" => crash,
            "a node restarts" | "a node restarts from a compacted log" => {
                crash && failures.recovery
            }
            "a packet is lost" | "a partition loses a packet" => failures.loss,
            "a packet is duplicated" => failures.duplication,
            "the rate of packet faults rises" => failures.loss || failures.duplication,
            "a packet is reordered" => failures.reordering,
            "a node pauses" | "a packet is delayed" | "a blocked link delays a packet" => {
                failures.asynchrony
            }
            "a sync is slow" | "a disk stalls" => failures.asynchrony,
            "a clock drifts" => failures.drift,
            "a clock jumps forward" | "a clock is set back" => failures.jumps,
            "a message waits for a restart or an election" => {
                failures.asynchrony && (failures.reordering || failures.duplication)
            }
            "a sync fails" => crash && failures.recovery,
            "recovery rewrites frames from the page cache" => {
                crash && failures.recovery && !failures.trusts_page_cache
            }
            "a power cut loses frames in the page cache" => failures.trusts_page_cache,
            "a node refuses its damaged log" => failures.may_damage_log(),
            "a node repairs its damaged log" => failures.wipes && failures.may_damage_log(),
            "a disk loses durable frames" => failures.amnesia || failures.wipes,
            "a packet is corrupted" => failures.corruption,
            "a crash loses messages in flight" => crash && !failures.loss,
            "a node omits messages" => failures.omission,
            "a node is Byzantine" => failures.byzantine > 0,
            _ => true,
        };
        !is_possible
    }

    /// Returns the phrase and the count of each kind of fault.
    pub fn each(&self) -> [(&'static str, u64); 30] {
        [
            ("a node crashes", self.crashes),
            ("a node crashes between two events of a wake-up", self.crashes_during_wakes),
            ("a crash loses frames", self.frames_lost),
            ("a crash keeps frames that no sync had confirmed", self.frames_kept),
            ("a node restarts", self.restarts),
            ("a node restarts from a compacted log", self.compactions),
            ("a node pauses", self.pauses),
            ("a packet is lost", self.losses),
            ("a packet is duplicated", self.duplicates),
            ("a packet is reordered", self.reorderings),
            ("a packet is delayed", self.late),
            ("a partition loses a packet", self.partition_losses),
            ("a blocked link delays a packet", self.blocked),
            ("a sync is slow", self.slow_syncs),
            ("a disk stalls", self.stalled_syncs),
            ("a clock drifts", self.clock_rates),
            ("the rate of packet faults rises", self.packet_fault_periods),
            ("a packet is corrupted", self.corruptions),
            ("a crash loses messages in flight", self.lost_in_crashes),
            ("a node omits messages", self.omissions),
            ("a clock jumps forward", self.clocks_forward),
            ("a node is Byzantine", self.byzantine_nodes),
            ("a clock is set back", self.clocks_back),
            ("a sync fails", self.failed_syncs),
            ("a node refuses its damaged log", self.refusals),
            ("a disk loses durable frames", self.frames_lost_by_disks),
            ("a message waits for a restart or an election", self.held),
            ("a node repairs its damaged log", self.repairs),
            ("recovery rewrites frames from the page cache", self.frames_rewritten),
            ("a power cut loses frames in the page cache", self.frames_lost_with_cache),
        ]
    }
}
