//! The console: the health of all collectors. The search has its own page.

use commands::cluster::top::bytes;
use node::admin::Finding;
use node::admin::Severity::{Critical, Warning};
use node::admin::console::{self, escape, table};
use serde_json::json;

use super::Document;
use crate::collector::{DISK_IS_FULL, Status};

const READ_LOG: &str = "journalctl -u synod-tracing -e";

/// The name of a collector, and its status or why that is missing.
type Answer = (String, Result<Status, String>);

pub fn page(all: &[Answer]) -> Document {
    let up = Vec::from_iter(all.iter().filter_map(|(_, status)| status.as_ref().ok()));
    let sum = |part: fn(&Status) -> u64| up.iter().map(|it| part(it)).sum::<u64>();
    let mut findings = Vec::from_iter(all.iter().flat_map(diagnose));
    findings.sort_by_key(|finding| finding.severity);
    let health = json!({
        "summary": format!("{} of {} collectors are up.", up.len(), all.len()),
        "findings": findings,
        "figures": [
            { "label": "Spans", "value": sum(|it| it.spans) },
            { "label": "On disk", "value": sum(|it| it.disk_bytes), "is_size": true },
            { "label": "Rejected spans", "value": sum(|it| it.rejected_spans) },
            { "label": "Refused exports", "value": sum(|it| it.refused_exports) },
        ],
    });
    let titles = "collector|state|#spans|#on disk|#limit|#free disk";
    let html = format!("<h2>Collectors</h2>{}", table(titles, all.iter().map(row)));
    let tabs = [("Overview", "console"), ("Search", "./")];
    Document::new("text/html; charset=utf-8", console::rendered("tracing", &tabs, &health, &html))
}

fn diagnose((name, status): &Answer) -> Vec<Finding> {
    let status = match status {
        Ok(status) => status,
        Err(why) => {
            let finding = Finding::new(Warning, format!("The collector {name} is down."))
                .advise(format!("Searches and traces lack its spans. The error is: {why}"))
                .suggest("Start it on its machine:", "systemctl start synod-tracing");
            return vec![finding];
        }
    };
    let mut findings = Vec::new();
    if let Some(why) = &status.problem {
        let finding = Finding::new(Critical, format!("Exports to {name} fail: {why}."));
        findings.push(match why.as_str() {
            DISK_IS_FULL => finding.suggest("Free some space, or lower --max-disk-mib:", "df -h"),
            _ => finding.suggest("Read its log:", READ_LOG),
        });
    }
    if status.damaged_bytes > 0 {
        let summary = format!("Damaged data at {name}: {}.", bytes(status.damaged_bytes));
        let advice = "Those spans are lost. Check the disk, and read the log:";
        findings.push(Finding::new(Warning, summary).suggest(advice, READ_LOG));
    }
    findings
}

fn row((name, status): &Answer) -> Vec<String> {
    let Ok(it) = status else {
        return vec![escape(name), "<span class='state critical'>down</span>".into()];
    };
    let state = match it.problem {
        Some(_) => "<span class='state warning'>not ready</span>",
        None => "<span class='state passing'>up</span>",
    };
    let mut row = vec![escape(name), state.into(), it.spans.to_string()];
    row.extend([it.disk_bytes, it.max_disk_bytes, it.free_bytes].map(bytes));
    row
}
