//! What readers get: searches, traces and the map as JSON, the page, and parts of a backup.

mod console;
mod jaeger;
mod monitoring;
mod parameters;
mod search;
mod trace;

use std::collections::BTreeSet;

use dapper::mapping::Mapping;
use dapper::operations::Listing;
use dapper::overview::Traffic;
use dapper::question::{Operation, Question};
use hyper::StatusCode;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::collector::Workers;
use crate::http::export::JSON;
use crate::refusal::{Refusal, Result};
pub use jaeger::{Query, V3_SEARCHES, parse_search_body, render_exports};
pub use monitoring::monitor;
use parameters::Cursor;
pub use parameters::Parameters;
pub use search::Search;
pub use trace::draw_exports;

/// The bytes of JSON after which a trace is cut: 670 for each of the most spans.
pub const MAX_RESPONSE_BYTES: usize = 128 << 20;

/// The header with a warning, for a response whose format has no place for one.
pub const WARNING: &str = "synod-warning";

const PATHS: &str = "The paths are /, /v1/traces, /api/search, /api/traces/ID, /api/services, \
    /api/operations, /api/map, /api/backup, /status, /metrics, /health, /livez and /readyz. \
    Jaeger's API is below /jaeger.";

/// The API that a path belongs to. Both have `/api/services` and `/api/traces/ID`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    Synod,
    Jaeger,
}

/// A response.
pub struct Document {
    pub status: StatusCode,
    /// The content type.
    pub kind: &'static str,
    pub bytes: Vec<u8>,
    /// The values of the header [`WARNING`].
    pub warnings: Vec<String>,
    /// The target of a redirect.
    pub location: Option<String>,
}

/// Combines the answers of all collectors.
pub struct Reader<'a> {
    pub cluster: &'a Cluster,
    pub workers: &'a Workers,
}

impl Dialect {
    /// Returns the dialect of a request at a port that has this one, and its path without the
    /// prefix that chooses another.
    pub fn choose(self, path: &str) -> (Dialect, &str) {
        for (prefix, dialect) in [("/synod", Dialect::Synod), ("/jaeger", Dialect::Jaeger)] {
            if let Some(rest) = path.strip_prefix(prefix).filter(|rest| rest.starts_with('/')) {
                return (dialect, rest);
            }
        }
        (self, path)
    }

    /// Returns the body of an error at a path.
    pub fn describe(self, path: &str, refusal: &Refusal) -> Value {
        match self {
            Dialect::Synod => json!({ "error": refusal.text }),
            Dialect::Jaeger => jaeger::describe_error(path, refusal),
        }
    }
}

impl Document {
    pub fn new(kind: &'static str, bytes: impl Into<Vec<u8>>) -> Document {
        Document {
            status: StatusCode::OK,
            kind,
            bytes: bytes.into(),
            warnings: Vec::new(),
            location: None,
        }
    }

    pub fn binary(bytes: Vec<u8>) -> Document {
        Document::new("application/octet-stream", bytes)
    }

    fn json(json: &Value) -> Document {
        Document::new(JSON, json.to_string())
    }
}

impl Reader<'_> {
    pub async fn get(&self, path: &str, mut parameters: Parameters) -> Result<Document> {
        if let Some(id) = path.strip_prefix("/api/traces/") {
            return self.trace(id, parameters).await;
        }
        match path {
            "/" => Ok(page()),
            "/api/search" => {
                let search = Search::parse(&mut parameters)?;
                parameters.finish()?;
                self.search(search).await
            }
            "/api/services" => {
                parameters.finish()?;
                let (services, warnings) = self.services().await?;
                Ok(Document::json(&json!({ "services": services, "warnings": warnings })))
            }
            "/api/operations" => {
                let service = parameters.require("service")?;
                parameters.finish()?;
                let (operations, warnings) = self.operations(&service).await?;
                let names = BTreeSet::from_iter(operations.into_iter().map(|(name, _)| name));
                Ok(Document::json(&json!({ "operations": names, "warnings": warnings })))
            }
            "/api/map" => {
                let starts = parameters.starts()?;
                parameters.finish()?;
                let mapping = self.gather_map(starts).await?;
                self.workers.run(|| map(mapping)).await
            }
            "/api/backup" => {
                let cursor = parameters.take("next", Cursor::parse)?.unwrap_or_default();
                parameters.finish()?;
                self.backup(cursor).await
            }
            "/console" => Ok(console::page(&self.cluster.statuses().await?)),
            "/status" => Ok(monitoring::status(self.cluster.statuses().await?)),
            _ => Err(Refusal::new(StatusCode::NOT_FOUND, PATHS)),
        }
    }

    /// Returns the names of the services, and the warnings.
    async fn services(&self) -> Result<(BTreeSet<String>, Vec<String>)> {
        let all = self.cluster.ask(|_| Some(Question::Services)).await?;
        let warnings = all.warnings("Each collector lists only its 10,000 newest services.");
        Ok((all.answers.into_iter().flat_map(|answer| answer.services).collect(), warnings))
    }

    /// Returns the operations of a service, and the warnings.
    async fn operations(&self, service: &str) -> Result<(BTreeSet<Operation>, Vec<String>)> {
        let mut listing = Listing::new(service);
        while let Some(question) = listing.question() {
            let all = self.cluster.ask(|name| listing.asks(name).then(|| question.clone())).await?;
            let receive = move || {
                listing.receive(all);
                listing
            };
            listing = self.workers.run(receive).await?;
        }
        Ok(listing.finish())
    }

    /// Asks all questions for the map of a range of starts.
    async fn gather_map(&self, starts: (u64, u64)) -> Result<Mapping> {
        let mut mapping = Mapping::new(starts);
        while let Some(question) = mapping.question() {
            let all = self.cluster.ask(|name| mapping.asks(name).then(|| question.clone())).await?;
            let receive = move || {
                mapping.receive(all);
                mapping
            };
            mapping = self.workers.run(receive).await?;
        }
        Ok(mapping)
    }

    /// Returns a line with the cursor of the next part, which is empty at the end, and then blocks.
    async fn backup(&self, mut cursor: Cursor) -> Result<Document> {
        let all = self.cluster.ask(|name| cursor.position(name).map(Question::Blocks)).await?;
        if let Some(failure) = all.failures.first() {
            return Err(Refusal::unavailable(failure));
        }
        let next = cursor.advance(&all.names, all.answers.iter().map(|answer| answer.next));
        let mut bytes = (next.unwrap_or_default() + "\n").into_bytes();
        all.answers.iter().for_each(|answer| bytes.extend(&answer.bytes));
        Ok(Document { warnings: all.warnings(""), ..Document::binary(bytes) })
    }
}

fn page() -> Document {
    let html = concat!(
        include_str!("../page/page.html"),
        "<style>",
        include_str!("../page/page.css"),
        "</style>"
    );
    // The block keeps these names apart from those of the script that all consoles share.
    let script = concat!(
        "{",
        include_str!("../page/common.js"),
        include_str!("../page/plot.js"),
        include_str!("../page/search.js"),
        include_str!("../page/waterfall.js"),
        include_str!("../page/find.js"),
        include_str!("../page/map.js"),
        include_str!("../page/page.js"),
        "}",
    );
    Document::new("text/html; charset=utf-8", node::admin::console::page(html, script))
}

fn map(mapping: Mapping) -> Document {
    let (map, warnings) = mapping.finish();
    let describe = |traffic: &Traffic, mut json: Value| {
        (json["spans"], json["errors"]) = (traffic.durations.len().into(), traffic.errors.into());
        (json["p50_ns"], json["p99_ns"]) = [50, 99].map(|it| traffic.percentile(it).into()).into();
        json
    };
    let services = map.services.iter().map(|(name, it)| describe(it, json!({ "name": name })));
    let calls = map.calls.iter().map(|((a, b), it)| describe(it, json!({ "from": a, "to": b })));
    let inferred = map
        .inferred
        .iter()
        .map(|(name, it)| describe(it, json!({ "name": name, "inferred": true })));
    let mut services = Vec::from_iter(services.chain(inferred));
    services.sort_by(|a, b| a["name"].as_str().cmp(&b["name"].as_str()));
    let calls = Vec::from_iter(calls);
    Document::json(&json!({ "services": services, "calls": calls, "warnings": warnings }))
}
