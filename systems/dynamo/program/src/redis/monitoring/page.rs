//! The page of the console with a node's commands, its memory and its hit rate. It names no key.

use std::cmp::Reverse;
use std::fmt::Write;
use std::sync::Arc;

use node::admin::Page;

use super::info::gauge;
use super::statistics::Statistics;
use crate::redis::front::Front;
use crate::redis::mailbox::lock;

const MEBIBYTE: f64 = (1 << 20) as f64;

/// Returns the page.
pub fn page(front: Arc<Front>) -> Page {
    let render = move |_: &str| {
        let front = front.clone();
        Box::pin(async move {
            let report = front.cluster.report().await;
            let size = |bytes: u64| format!("{:.1} MiB", bytes as f64 / MEBIBYTE);
            let statistics = lock(&front.statistics);
            let figures = [
                ("data", report.as_ref().map(|it| size(gauge(Some(it), "data_bytes")))),
                ("its limit", Some(size(front.limits.max_bytes))),
                ("memory of the process", node::metrics::resident_bytes().map(size)),
                ("hit rate", hit_rate(&statistics)),
            ];
            let mut html = String::from("<h2>This node</h2><table>");
            for (name, value) in figures {
                let value = value.as_deref().unwrap_or("–");
                _ = write!(html, "<tr><th>{name}<td class='number'>{value}");
            }
            html + "</table><h2>Commands</h2>" + &commands(&statistics)
        }) as _
    };
    Page { name: "commands", render: Box::new(render) }
}

fn hit_rate(Statistics { hits, misses, .. }: &Statistics) -> Option<String> {
    let reads = hits + misses;
    (reads > 0).then(|| format!("{:.1} % of {reads} reads", 100.0 * *hits as f64 / reads as f64))
}

fn commands(statistics: &Statistics) -> String {
    let mut all = Vec::from_iter(statistics.commands());
    all.sort_by_key(|(_, calls)| Reverse(calls.count));
    let mut html = String::from(
        "<p class='note'>Since its start, or since <code>CONFIG RESETSTAT</code>.</p><table><tr>\
         <th>command<th class='number'>calls<th class='number'>errors<th class='number'>mean time",
    );
    for (entry, calls) in all {
        _ = write!(
            html,
            "<tr><td>{}<td class='number'>{}<td class='number'>{}<td class='number'>{:.2} ms",
            entry.name,
            calls.count,
            calls.failed + calls.rejected,
            1e3 * calls.time.as_secs_f64() / calls.count.max(1) as f64
        );
    }
    html + "</table>"
}
