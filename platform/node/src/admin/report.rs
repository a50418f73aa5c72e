//! The state of a node, as it tells the console of any member.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, SystemTime};

use model::NodeId;
use serde::{Deserialize, Serialize};

use super::finding::Finding;
use super::load::{Load, Sample, Window};
use super::snapshot::{Description, Snapshot, millis};
use crate::status::Status;

/// The time in which changes of the leader are counted.
const RECENT: Duration = Duration::from_secs(15 * 60);

/// The report of a node. It travels as JSON, and a missing field has its default, so that releases
/// can add fields. It holds nothing that clients store.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeReport {
    pub(super) cluster: u64,
    pub(super) node: NodeId,
    /// The commit of its program.
    pub(super) version: String,
    pub(super) leader: Option<NodeId>,
    pub(super) term: u64,
    /// The leaders that it has seen in the last 15 minutes.
    pub(super) recent_leaders: usize,
    /// Why it is not ready.
    pub obstacle: Option<String>,
    /// The subject and the reason of each other problem of its health.
    pub(super) impairments: Vec<(String, String)>,
    /// The members to which it has no connection.
    pub unreachable: Vec<NodeId>,
    /// Whether it refuses writes for lack of room.
    pub is_disk_full: bool,
    /// The free and the total bytes of its disk.
    pub(super) disk: Option<(u64, u64)>,
    pub(super) memory: Option<u64>,
    /// The subdirectory with the old files of a log that it has repaired.
    pub(super) damaged: Option<String>,
    /// The size of its state in bytes.
    pub size: u64,
    /// The size from which it refuses growth.
    pub quota: Option<u64>,
    /// Its position in the replicated log.
    pub applied: u64,
    /// That position some seconds ago. Reports are not of one moment, so only a member that is
    /// behind this lags.
    pub(super) applied_earlier: u64,
    /// The numbers that its process reports.
    pub gauges: BTreeMap<String, i64>,
    /// The problems that its system has found.
    pub findings: Vec<Finding>,
    pub(super) last_minute: Sample,
    pub(super) load: Vec<Sample>,
}

impl NodeReport {
    /// Returns the part of a report that follows from the status and the data directory of a node.
    pub fn new(
        description: &Description,
        status: &Status,
        data: Option<&Path>,
        load: &Load,
        window: Window,
    ) -> NodeReport {
        let health = status.health();
        let mut elections = status.elections();
        elections.retain(|it| it.leader.is_some() && it.at.elapsed().is_ok_and(|age| age < RECENT));
        NodeReport {
            cluster: description.cluster,
            node: description.me,
            version: crate::program::commit().into(),
            leader: status.leader(),
            term: status.term(),
            recent_leaders: BTreeSet::from_iter(elections.iter().map(|it| it.term)).len(),
            obstacle: health.obstacle(),
            impairments: health.impairments(),
            is_disk_full: health.is_disk_full(),
            disk: health.space().map(|space| (space.free, space.total)),
            memory: crate::metrics::resident_bytes(),
            damaged: data.and_then(find_damaged),
            size: status.size(),
            applied: status.committed(),
            applied_earlier: load.applied_earlier(),
            last_minute: load.last_minute(),
            load: load.samples(window, millis(SystemTime::now())),
            ..NodeReport::default()
        }
    }

    /// Adds what the process of the node reports.
    pub(super) fn add_snapshot(&mut self, snapshot: &Snapshot) {
        self.obstacle.clone_from(&snapshot.problem);
        let unreachable = snapshot.members.iter().filter(|member| !member.is_connected);
        self.unreachable = unreachable.map(|member| member.number).collect();
        self.gauges = snapshot.gauges.iter().map(|it| (it.name.clone(), it.value)).collect();
        // A cache is meant to be full.
        if self.gauges.get("evicted_keys").is_none_or(|count| *count == 0) {
            self.quota = self.gauges.get("max_data_bytes").map(|bytes| bytes.unsigned_abs());
        }
    }

    /// Returns its JSON. The oldest samples are left out if it would exceed a size.
    pub(super) fn encode(mut self, max_bytes: usize) -> Vec<u8> {
        loop {
            let bytes = serde_json::to_vec(&self).expect("A report is valid JSON.");
            if bytes.len() <= max_bytes || self.load.is_empty() {
                return bytes;
            }
            self.load.drain(..self.load.len().div_ceil(4));
        }
    }
}

fn find_damaged(data: &Path) -> Option<String> {
    let names = data.read_dir().ok()?.flatten().flat_map(|entry| entry.file_name().into_string());
    names.filter(|name| name.starts_with("damaged-")).max()
}
