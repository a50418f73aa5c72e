//! The cluster from which a backup comes.

use serde::{Deserialize, Serialize};

/// What tells the cluster of a backup from any other.
///
/// A cluster that is founded again with the same flags can get the same name. Its system then also
/// reports `progress` or `is_empty`, which expose the new one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Origin {
    /// The name of the cluster, if it is known.
    pub cluster: Option<String>,
    /// A number that never falls in the life of a cluster, such as that of its last transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub progress: Option<u64>,
    /// Whether the cluster has no data, as after its founding.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_empty: bool,
}

impl Origin {
    /// Returns the origin of the cluster with this number.
    pub fn numbered(cluster: u64) -> Origin {
        Origin { cluster: Some(format!("{cluster:016x}")), ..Origin::default() }
    }
}
