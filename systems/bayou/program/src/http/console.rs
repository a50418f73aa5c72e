//! What operators see of a replica: a page, and metrics.

use bayou::View;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

use crate::api;
use crate::error::{Result, invalid};
use crate::folder::Folder;
use crate::sql::value::{Parameters, Value};

/// The content type of the metrics.
pub const METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

pub fn page(folder: &Folder) -> Result<String> {
    let status = api::status(folder)?;
    let columns = "stamp || '@' || replica AS write, outcome, alternative, error";
    let tentative = format!("SELECT {columns} FROM bayou_tentative ORDER BY stamp DESC LIMIT 20");
    let committed =
        format!("SELECT number, {columns} FROM bayou_committed ORDER BY 1 DESC LIMIT 20");
    Ok(include_str!("console.html")
        .replace("{status}", &escape(&status.to_string()))
        .replace("{tentative}", &table(folder, &tentative)?)
        .replace("{committed}", &table(folder, &committed)?))
}

pub fn metrics(folder: &Folder) -> Result<String> {
    let status = api::status(folder)?;
    let mut registry = Registry::with_prefix("synod_bayou");
    for (name, help, value) in [
        ("commit", "The highest commit number", status.commit),
        ("omitted", "The commits that the log no longer has", status.omitted),
        ("tentative_writes", "The writes that are not committed", status.tentative as u64),
        ("failed_writes", "The accepted writes that have had no effect", status.failed as u64),
        ("replicas", "The active replicas that this one knows", status.vector.len() as u64),
        ("is_primary", "Whether this replica commits writes", (status.role == "primary").into()),
    ] {
        registry.register(name, help, ConstGauge::new(value as i64));
    }
    let mut text = String::new();
    prometheus_client::encoding::text::encode(&mut text, &registry).map_err(invalid)?;
    Ok(text)
}

fn table(folder: &Folder, query: &str) -> Result<String> {
    let table = folder
        .with(|it| it.storage_mut().reader(View::Tentative)?.query(query, &Parameters::new()))?;
    if table.rows.is_empty() {
        return Ok("<p>There are none.</p>".into());
    }
    let cell = |value: &Value| match value {
        Value::Null => "<td>".into(),
        value => format!("<td>{}", escape(&value.to_string())),
    };
    let rows =
        table.rows.iter().map(|row| format!("<tr>{}", String::from_iter(row.iter().map(cell))));
    Ok(format!("<table><tr><th>{}{}</table>", table.columns.join("<th>"), String::from_iter(rows)))
}

/// Escapes markup, and the braces of the page's placeholders.
fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('{', "&#123;")
}
