//! `search`, `show`, `map` and `top`: the JSON of a collector as tables.

use std::collections::BTreeSet;

use clap::{Args, value_parser};
use commands::failure::Failure;
use commands::print::{print_line, print_notice};
use commands::watch::ProgressLine;
use dapper::TraceId;
use dapper::limits::MAX_RESULTS;
use serde_json::{Value, json};
use table::{Column, Table};

use super::flags::Endpoint;
use crate::units::{duration, moment, parse_duration, parse_time};

/// The characters of the time axis.
const AXIS: u64 = 40;

/// The levels of a tree that are indented. Deeper ones show their depth as a number.
const MAX_INDENT: u64 = 16;

/// The characters of a name in a table.
const MAX_NAME: usize = 60;

#[derive(Args)]
#[command(after_help = "One span of a trace must meet all conditions.")]
pub struct Search {
    /// The name of the span's service
    #[arg(long)]
    service: Option<String>,
    /// The name of the span
    #[arg(long)]
    name: Option<String>,
    /// An attribute of the span, or of its events, scope or resource. Can be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    attribute: Vec<String>,
    /// Only spans whose status is an error
    #[arg(long)]
    errors: bool,
    /// The least that the span lasts, as in 250ms
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    min_duration: Option<u64>,
    /// The most that it lasts
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    max_duration: Option<u64>,
    #[command(flatten)]
    period: Period,
    /// The most traces to list
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u32).range(1..=1_000_000))]
    limit: u32,
    #[command(flatten)]
    output: Output,
}

#[derive(Args)]
pub struct Show {
    /// The ID of the trace in hexadecimal, or a whole traceparent
    id: TraceId,
    /// Show the times as the hosts have reported them, also if their clocks differ
    #[arg(long)]
    raw_times: bool,
    #[command(flatten)]
    output: Output,
}

#[derive(Args)]
pub struct Map {
    #[command(flatten)]
    period: Period,
    #[command(flatten)]
    output: Output,
}

#[derive(Args)]
pub struct Top {
    #[command(flatten)]
    output: Output,
}

#[derive(Args)]
struct Period {
    /// The earliest start of a span: a duration before now, as in 1h30m, a date, as in
    /// "2025-03-01 14:00" (UTC) or 2025-03-01T15:00+01:00, or nanoseconds since 1970
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    since: Option<u64>,
    /// The latest start of a span
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    until: Option<u64>,
}

#[derive(Args)]
struct Output {
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    endpoint: Endpoint,
}

impl Search {
    pub async fn run(self) -> Result<(), Failure> {
        let (remote, conditions) = (self.output.endpoint.remote()?, self.conditions());
        let (mut traces, mut seen, mut warnings) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        let (mut next, mut progress) = (Some(String::new()), ProgressLine::new());
        while let Some(cursor) = next.filter(|_| traces.len() < self.limit as usize) {
            // A page may repeat traces, so it asks for more than are missing.
            let limit = (self.limit as usize).min(MAX_RESULTS);
            let path = format!("/api/search?{conditions}&limit={limit}&next={cursor}");
            let page = remote.json(&path).await.map_err(Failure::new)?;
            let is_new = |trace: &&Value| seen.insert(trace["trace_id"].to_string());
            traces.extend(items(&page["traces"]).filter(is_new).cloned());
            warnings.extend(items(&page["warnings"]).filter_map(Value::as_str).map(String::from));
            next = page["next"].as_str().map(String::from);
            progress.show(format_args!("searching: {} traces so far", traces.len()));
        }
        progress.clear();
        traces.truncate(self.limit as usize);
        traces.sort_by_key(|trace| std::cmp::Reverse(number(&trace["start_ns"])));
        self.output.print(&json!({ "traces": traces, "warnings": warnings }), list_traces);
        Ok(())
    }

    fn conditions(&self) -> String {
        let mut query = form_urlencoded::Serializer::new(self.period.query());
        let nanos = |duration: Option<u64>| duration.map(|it| format!("{it}ns"));
        let single = [
            ("service", self.service.clone()),
            ("name", self.name.clone()),
            ("errors", Some(self.errors.to_string())),
            ("min_duration", nanos(self.min_duration)),
            ("max_duration", nanos(self.max_duration)),
        ];
        query.extend_pairs(single.map(|(name, value)| (name, value.unwrap_or_default())));
        query.extend_pairs(self.attribute.iter().map(|it| ("attribute", it))).finish()
    }
}

impl Show {
    pub async fn run(self) -> Result<(), Failure> {
        let path = format!("/api/traces/{}?adjust_clocks={}", self.id, !self.raw_times);
        self.output.fetch(&path, waterfall).await
    }
}

impl Map {
    pub async fn run(self) -> Result<(), Failure> {
        self.output.fetch(&format!("/api/map?{}", self.period.query()), list_services).await
    }
}

impl Top {
    pub fn run(self) -> Result<(), Failure> {
        let remote = self.output.endpoint.remote()?;
        let ask = async || remote.json("/status").await;
        commands::cluster::top::run(self.output.json, ask, list_collectors)
    }
}

impl Period {
    fn query(&self) -> String {
        format!("since={}&until={}", self.since.unwrap_or(0), self.until.unwrap_or(u64::MAX))
    }
}

impl Output {
    async fn fetch(&self, path: &str, describe: fn(&Value) -> String) -> Result<(), Failure> {
        self.print(&self.endpoint.remote()?.json(path).await.map_err(Failure::new)?, describe);
        Ok(())
    }

    fn print(&self, json: &Value, describe: fn(&Value) -> String) {
        if self.json {
            return print_line(json);
        }
        print_line(describe(json).trim_end());
        items(&json["warnings"]).filter_map(Value::as_str).for_each(print_notice);
    }
}

fn list_traces(json: &Value) -> String {
    let [id, start, root] = ["trace", "start (UTC)", "root"].map(|it| Column::left(it, 0));
    let [time, spans, errors] = ["duration", "spans", "errors"].map(|it| Column::right(it, 0));
    let mut table = Table::new([id, start, time, spans, errors, root]);
    for it in items(&json["traces"]) {
        let (start, time) = (moment(number(&it["start_ns"])), time_of(&it["duration_ns"]));
        table.push([
            &name(&it["trace_id"]),
            &start,
            &time,
            &it["spans"],
            &it["errors"],
            &title(it),
        ]);
    }
    if json["traces"][0].is_null() { "No trace matches.".into() } else { table.to_string() }
}

fn waterfall(json: &Value) -> String {
    let total = number(&json["duration_ns"]);
    let [time, critical] = ["duration", "critical"].map(|it| Column::right(it, 0));
    let [axis, span] = ["█ critical path", "span"].map(|it| Column::left(it, 0));
    let mut table = Table::new([axis, time, critical, span]);
    for span in items(&json["spans"]) {
        let (start, length) = (number(&span["offset_ns"]), number(&span["duration_ns"]));
        let place = |at: u64| (u128::from(at) * u128::from(AXIS) / u128::from(total.max(1))) as u64;
        let first = place(start).min(AXIS - 1);
        let cell = |at: u64| {
            let middle = (u128::from(2 * at + 1) * u128::from(total) / u128::from(2 * AXIS)) as u64;
            let covers = |it: &Value| (number(&it[0])..number(&it[1])).contains(&middle);
            match items(&span["critical_path"]).any(covers) {
                true => '█',
                false if at == first || (start..start.saturating_add(length)).contains(&middle) => {
                    '─'
                }
                false => '·',
            }
        };
        let depth = number(&span["depth"]);
        let label = format!(
            "{}{}{}{}",
            "  ".repeat(depth.min(MAX_INDENT) as usize),
            if depth > MAX_INDENT { format!("({depth}) ") } else { String::new() },
            title(span),
            if span["status"] == "error" { "  ERROR" } else { "" }
        );
        let critical = Some(number(&span["critical_ns"])).filter(|it| *it > 0).map(duration);
        let bar = String::from_iter((0..AXIS).map(cell));
        table.push([&bar, &duration(length), &critical.unwrap_or_default(), &label]);
    }
    let (id, start) = (name(&json["trace_id"]), moment(number(&json["start_ns"])));
    format!("Trace {id}, {start} UTC, {}\n{table}", duration(total))
}

fn list_services(json: &Value) -> String {
    let [spans, errors, median, tail] =
        ["spans", "errors", "median", "99 %"].map(|it| Column::right(it, 8));
    let mut table = Table::new([Column::left("service", 0), spans, errors, median, tail]);
    let mut calls = items(&json["calls"]).peekable();
    for service in items(&json["services"]) {
        // Both lists are sorted by the name of the service.
        let own = std::iter::from_fn(|| calls.next_if(|call| call["from"] == service["name"]));
        let own = own.map(|call| (format!("  calls {}", name(&call["to"])), call));
        let note = if service["inferred"] == true { " (sends no spans)" } else { "" };
        for (label, it) in [(name(&service["name"]) + note, service)].into_iter().chain(own) {
            let (median, tail) = (time_of(&it["p50_ns"]), time_of(&it["p99_ns"]));
            table.push([&label, &it["spans"], &it["errors"], &median, &tail]);
        }
    }
    table.to_string()
}

fn list_collectors(json: &Value) -> String {
    let [spans, disk, accepted, rejected] =
        ["spans", "MiB on disk", "accepted", "rejected"].map(|it| Column::right(it, 10));
    let mut table = Table::new([Column::left("collector", 0), spans, disk, accepted, rejected]);
    for it in items(&json["collectors"]) {
        let mut first = name(&it["name"]);
        if !it["spans"].is_null() {
            let [used, most] = ["disk_bytes", "max_disk_bytes"].map(|key| number(&it[key]) >> 20);
            let (first, disk) = (std::mem::take(&mut first), format!("{used} of {most}"));
            table.push([&first, &it["spans"], &disk, &it["accepted_spans"], &it["rejected_spans"]]);
        }
        it["problem"].as_str().into_iter().for_each(|problem| table.push_remark(&first, problem));
    }
    table.to_string()
}

pub fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_default()
}

fn time_of(value: &Value) -> String {
    duration(number(value))
}

fn title(span: &Value) -> String {
    format!("{}: {}", name(&span["service"]), name(&span["name"]))
}

/// Returns a text that keeps to one line of a table.
fn name(value: &Value) -> String {
    let mut letters = value.as_str().unwrap_or_default().chars();
    let first = String::from_iter(letters.by_ref().take(MAX_NAME)).replace(['\n', '\t'], " ");
    commands::print::visible(first) + letters.next().map_or("", |_| "…")
}
