//! What operators see of a replica: a page, and metrics.

use bayou::View;
use node::admin::Severity::{Critical, Notice, Warning};
use node::admin::console::{self, escape};
use node::admin::{Finding, Window, quote};
use node::health::Space;
use node::metrics::Metrics;
use serde_json::json;

use crate::api;
use crate::error::Result;
use crate::folder::Folder;
use crate::sql::value::{Parameters, Value};

/// The content type of the metrics.
pub const METRICS: &str = node::metrics::CONTENT_TYPE;

/// Returns the page. Its query names the `minutes` of its charts.
pub fn page(folder: &Folder, query: &str) -> Result<String> {
    let status = api::status(folder)?;
    let columns = "stamp || '@' || replica AS write, outcome, alternative, error";
    let tentative = format!("SELECT {columns} FROM bayou_tentative ORDER BY stamp DESC LIMIT 20");
    let committed =
        format!("SELECT number, {columns} FROM bayou_committed ORDER BY 1 DESC LIMIT 20");
    let html = format!(
        "<div data-view=''><h2>The last tentative writes</h2>\
         <p class='note'>Their order and their outcomes can still change.</p>{}\
         <h2>The last commits</h2>{}</div>\
         <div data-view='internals'><h2>This replica</h2><pre>{}</pre></div>",
        table(folder, &tentative)?,
        table(folder, &committed)?,
        escape(&status.to_string()),
    );
    let figures = [
        ("Commits", status.commit),
        ("Tentative writes", status.tentative as u64),
        ("Failed writes", status.failed as u64),
        ("Replicas", status.vector.len() as u64),
    ];
    let health = json!({
        "summary": format!("This is the {} replica {}.", status.role, status.replica),
        "findings": findings(folder, &status),
        "figures": figures.map(|(label, value)| json!({ "label": label, "value": value })),
        "load": folder.load.to_json("Requests", Window::from_query(query)),
    });
    let tabs = [("Overview", "#"), ("Internals", "#internals")];
    Ok(console::rendered("bayou", &tabs, &health, &html))
}

/// Returns the problems of this replica, the worst first.
fn findings(folder: &Folder, status: &api::Status) -> Vec<Finding> {
    let data = quote(&folder.path.display().to_string());
    let command = |name: &str| format!("synod-bayou {name} --data {data}");
    let mut findings = Vec::new();
    if status.superseded {
        let advice = "It takes no writes. List those that only it has, given a current replica:";
        findings.push(
            Finding::new(Critical, "This directory is an outdated copy of its replica.")
                .suggest(advice, command("stranded") + " CURRENT"),
        );
    }
    if let Err(why) = folder.peers.check() {
        findings.push(Finding::new(Critical, "Its peers refuse it.").advise(why.to_string()));
    }
    if folder.check_room().is_err() {
        let advice = "It refuses most writes. Its files do not shrink, so free other space:";
        let finding = Finding::new(Critical, "The disk is full.");
        findings.push(finding.suggest(advice, format!("df -h {data}")));
    }
    if status.role == "incomplete" {
        let finding = Finding::new(Critical, "The creation of this replica is not complete.");
        findings
            .push(finding.suggest("Synchronise it with another one:", command("sync") + " URL"));
    } else if status.primary.is_none() {
        let advice = "Writes stay tentative. Promote exactly one replica:";
        let finding = Finding::new(Warning, "The database has no primary.");
        findings.push(finding.suggest(advice, command("promote")));
    }
    if status.failed > 0 {
        let summary = format!("Accepted writes that have had no effect: {}.", status.failed);
        let advice = "List them. The command retry then resubmits or discards each one:";
        findings.push(Finding::new(Warning, summary).suggest(advice, command("failed")));
    }
    findings.extend(unreached_peers(folder, status));
    findings
}

/// Reports the peers that are offline. That is usual, and a problem only while writes wait for it.
fn unreached_peers(folder: &Folder, status: &api::Status) -> Vec<Finding> {
    let peers = folder.peers.last_errors();
    let mut findings = Vec::new();
    if status.tentative > 0 && !peers.is_empty() && peers.values().all(Option::is_some) {
        let summary = "This replica reaches none of its peers, so its writes stay tentative.";
        let advice = "Reads and writes go on. Until a peer has the writes, this may be their only \
            copy. The next lines say why each peer has failed.";
        findings.push(Finding::new(Warning, summary).advise(advice));
    }
    for (url, error) in peers {
        if let Some(why) = error {
            let summary = format!("The last synchronisation with {url} has failed.");
            findings.push(Finding::new(Notice, summary).advise(why));
        }
    }
    findings
}

pub fn metrics(folder: &Folder) -> Result<String> {
    let status = api::status(folder)?;
    let is_ready = status.role != "incomplete" && folder.check_is_current().is_ok();
    let is_full = folder.check_room().is_err();
    let mut metrics = Metrics::new("bayou");
    metrics.probes(is_ready, is_ready && !is_full);
    metrics.disk(Space::measure(&folder.path, None)?, is_full);
    metrics.request_durations(&folder.request_durations);
    for (name, help, value) in [
        ("commit", "The highest commit number", status.commit),
        ("omitted", "The commits that the log no longer has", status.omitted),
        ("tentative_writes", "The writes that are not committed", status.tentative as u64),
        ("failed_writes", "The accepted writes that have had no effect", status.failed as u64),
        ("replicas", "The active replicas that this one knows", status.vector.len() as u64),
        ("is_primary", "Whether this replica commits writes", (status.role == "primary").into()),
    ] {
        metrics.gauge(&format!("bayou_{name}"), help, value as i64);
    }
    Ok(metrics.encode())
}

fn table(folder: &Folder, query: &str) -> Result<String> {
    let table = folder
        .with(|it| it.storage_mut().reader(View::Tentative)?.query(query, &Parameters::new()))?;
    if table.rows.is_empty() {
        return Ok("<p class='note'>There are none.</p>".into());
    }
    let cell = |value: &Value| match value {
        Value::Null => String::new(),
        value => escape(&value.to_string()),
    };
    let rows = table.rows.iter().map(|row| Vec::from_iter(row.iter().map(cell)));
    Ok(console::table(&table.columns.join("|"), rows))
}
