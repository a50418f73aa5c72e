//! Checks of the console that hold for every system.

use serde_json::Value;

use crate::Cluster;
use crate::http::{request_json, request_text};

/// Opens a page of the first node's console, in a cluster that has had no client.
///
/// # Panics
/// Panics if that node has counted a request.
pub fn check_counts_only_clients(cluster: &Cluster, page: &str) {
    let admin = format!("127.0.0.1:{}", cluster.base_port() + 2);
    let get = |path: &str| {
        request_text(&admin, &format!("GET /{path}"), &[], "").expect("The admin port answers.")
    };
    assert!(get(page).contains("<html"), "The console has no page {page}.");
    let metrics = get("metrics");
    for name in ["synod_requests_total", "synod_request_duration_seconds_count"] {
        let line = metrics.lines().find(|line| line.starts_with(name));
        assert_eq!(line, Some(format!("{name} 0").as_str()));
    }
}

/// Waits until the JSON of the console at this admin port meets a condition.
pub fn wait_for_console(port: u16, what: &str, is_met: impl Fn(&Value) -> bool) {
    crate::wait_for(what, || {
        request_json(&format!("127.0.0.1:{port}"), "GET /cluster", &[], "").filter(&is_met)
    });
}
