//! Counts requests by method, by result and by the library of the client.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{PoisonError, RwLock};

use tonic::codegen::http::HeaderMap;

use super::call_metrics::CallMetrics;

/// The counts of requests.
#[derive(Debug, Default)]
pub struct RequestCounts {
    pub calls: CallMetrics,
    /// The number of answers to `/health`: that the node is healthy, and that it is not.
    pub health: [AtomicU64; 2],
    /// The number of requests by the version of the API that the client's library names.
    versions: RwLock<Vec<(String, AtomicU64)>>,
}

/// The number of versions of client libraries that are counted apart. A client could name any.
const MAX_VERSIONS: usize = 32;

impl RequestCounts {
    /// Counts an answer to `/health`.
    pub fn add_health(&self, is_healthy: bool) {
        self.health[usize::from(!is_healthy)].fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a request of a client with these headers.
    pub fn add_client(&self, headers: &HeaderMap) {
        let is_plain = |version: &&str| version.chars().all(|c| c.is_ascii_digit() || c == '.');
        let version = headers.get("client-api-version").and_then(|version| version.to_str().ok());
        let version = version.filter(is_plain).unwrap_or("unknown");
        let add = |versions: &[(String, AtomicU64)]| {
            let known = versions.iter().find(|(known, _)| known == version);
            known.map(|(_, count)| count.fetch_add(1, Ordering::Relaxed)).is_some()
        };
        if !add(&self.versions.read().unwrap_or_else(PoisonError::into_inner)) {
            let mut versions = self.versions.write().unwrap_or_else(PoisonError::into_inner);
            if !add(&versions) && versions.len() < MAX_VERSIONS {
                versions.push((version.to_string(), AtomicU64::new(1)));
            }
        }
    }

    /// Returns the number of requests for each version that a client has named.
    pub fn versions(&self) -> Vec<(String, u64)> {
        let versions = self.versions.read().unwrap_or_else(PoisonError::into_inner);
        versions.iter().map(|(name, count)| (name.clone(), count.load(Ordering::Relaxed))).collect()
    }
}
