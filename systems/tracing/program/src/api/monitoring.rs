//! Probes, metrics, and the state of all collectors.

use std::sync::atomic::Ordering::Relaxed;

use hyper::StatusCode;
use node::metrics::{CONTENT_TYPE, Metrics};
use serde_json::json;

use super::Document;
use crate::collector::{Collector, DISK_IS_FULL, Status};

/// Returns a probe or the metrics, if this is their path. They show no spans, and need no token.
pub fn monitor(path: &str, collector: &Collector) -> Option<Document> {
    match path {
        "/livez" => Some(Document::new("text/plain; charset=utf-8", "ok\n")),
        "/health" | "/readyz" => {
            let problem = collector.status().problem;
            let health = Document::json(&json!({ "health": problem.is_none(), "reason": problem }));
            let status = problem.map_or(StatusCode::OK, |_| StatusCode::SERVICE_UNAVAILABLE);
            Some(Document { status, ..health })
        }
        "/metrics" => Some(metrics(collector)),
        _ => None,
    }
}

pub fn status(all: Vec<(String, Result<Status, String>)>) -> Document {
    let describe = |(name, status): (String, Result<Status, String>)| {
        let mut json = status.map_or_else(|why| json!({ "problem": why }), |it| json!(it));
        json["name"] = name.into();
        json
    };
    Document::json(&json!({ "collectors": Vec::from_iter(all.into_iter().map(describe)) }))
}

fn metrics(collector: &Collector) -> Document {
    let it = collector.status();
    let uncopied = collector.uncopied.load(Relaxed);
    let mut metrics = Metrics::new("tracing");
    metrics.probes(it.problem.is_none(), it.problem.is_none());
    metrics.disk(collector.space(), it.problem.as_deref() == Some(DISK_IS_FULL));
    metrics.request_durations(collector.export_durations());
    for (name, help, value) in [
        ("ready", "Whether this collector can store spans", it.problem.is_none().into()),
        ("spans", "The spans on its disk, with duplicates", it.spans),
        ("disk_bytes", "The bytes of its segments", it.disk_bytes),
        ("max_disk_bytes", "The bound on those bytes", it.max_disk_bytes),
        ("free_bytes", "The room on its file system", it.free_bytes),
        ("damaged_bytes", "The bytes that its start has found damaged", it.damaged_bytes),
        ("index_bytes", "The memory of its index", it.index_bytes),
    ] {
        metrics.gauge(&format!("tracing_{name}"), help, value as i64);
    }
    for (name, help, value) in [
        ("accepted_spans", "The spans that it has made durable", it.accepted_spans),
        ("rejected_spans", "The invalid spans in accepted exports", it.rejected_spans),
        ("refused_exports", "The exports that it has refused", it.refused_exports),
        ("uncopied_exports", "The exports that no peer has taken a copy of", uncopied),
        ("commits", "The groups of exports that it has written", it.commits),
    ] {
        metrics.counter(&format!("tracing_{name}"), help, value);
    }
    Document::new(CONTENT_TYPE, metrics.encode())
}
