//! The parameters of Jaeger's searches.

use std::collections::BTreeMap;

use dapper::filter::Filter;
use serde::Deserialize;
use serde_json::Value;

use crate::api::Parameters;
use crate::api::search::{attribute, check_attributes};
use crate::refusal::{Refusal, Result};
use crate::units::{now, parse_date, parse_duration};

type Parsed<T> = std::result::Result<T, String>;

const MICROSECOND: u64 = 1_000;
const MILLISECOND: u64 = 1_000_000;
const DAY: u64 = 24 * 3_600 * 1_000 * MILLISECOND;

/// Jaeger's defaults: the traces of a search, and the times before now that it and the map cover.
const DEFAULT_LIMIT: usize = 100;
const SEARCH_LOOKBACK: u64 = 2 * DAY;
const MAP_LOOKBACK: u64 = DAY;

/// The bytes of the body of a search. Its tree in memory is many times larger.
const MAX_BODY_BYTES: usize = 64 << 10;

/// The parameters of a search in the API v3, and the names that newer releases of Jaeger prefer.
const V3_ALIASES: [(&str, &str); 9] = [
    ("query.service_name", "query.serviceName"),
    ("query.operation_name", "query.operationName"),
    ("query.start_time_min", "query.startTimeMin"),
    ("query.start_time_max", "query.startTimeMax"),
    ("query.duration_min", "query.durationMin"),
    ("query.duration_max", "query.durationMax"),
    ("query.search_depth", "query.searchDepth"),
    ("query.num_traces", "query.numTraces"),
    ("query.raw_traces", "query.rawTraces"),
];

/// A search for the newest traces that have a matching span.
pub struct Query {
    pub(super) filter: Filter,
    pub(super) limit: usize,
}

impl Query {
    pub fn parse(parameters: &mut Parameters) -> Result<Query> {
        let mut tags = BTreeMap::from_iter(parameters.take_all("tag", parse_tag)?);
        tags.extend(parameters.take_all("tags", parse_tags)?.into_iter().flatten());
        let start = parameters.take("start", |text| parse_count(text, MICROSECOND))?;
        let end = parameters.take("end", |text| parse_count(text, MICROSECOND))?;
        let start = start.unwrap_or_else(|| now().saturating_sub(SEARCH_LOOKBACK));
        // A span is shown with the microsecond in which it starts.
        let end = end.unwrap_or_else(now).saturating_add(MICROSECOND - 1);
        let filter = Filter {
            service: Some(parameters.require("service")?),
            name: parameters.take("operation", |text| Ok(text.into()))?,
            duration: parse_durations(parameters, ["minDuration", "maxDuration"])?,
            starts: (start, end),
            ..Filter::ANY
        };
        Query::new(filter, &tags, parameters.take("limit", parse_limit)?)
    }

    pub fn parse_v3(parameters: &mut Parameters) -> Result<Query> {
        V3_ALIASES.iter().for_each(|(name, alias)| parameters.alias(name, alias));
        let mut tags = parameters.take_map("query.attributes");
        tags.extend(parameters.take("query.attributes", parse_tags)?.unwrap_or_default());
        let filter = Filter {
            service: parameters.take("query.service_name", |text| Ok(text.into()))?,
            name: parameters.take("query.operation_name", |text| Ok(text.into()))?,
            duration: parse_durations(parameters, ["query.duration_min", "query.duration_max"])?,
            starts: parameters
                .range(["query.start_time_min", "query.start_time_max"], parse_date)?,
            ..Filter::ANY
        };
        let depth = parameters.take("query.search_depth", parse_limit)?;
        let limit = depth.or(parameters.take("query.num_traces", parse_limit)?);
        // No clock is corrected here, so every trace is raw.
        parameters.take("query.raw_traces", |_| Ok(()))?;
        // Ignoring a condition would return traces that do not meet it.
        parameters.refuse_prefix("query.")?;
        Query::new(filter, &tags, limit)
    }

    fn new(filter: Filter, tags: &BTreeMap<String, String>, limit: Option<usize>) -> Result<Query> {
        let attributes = tags.iter().map(|(key, text)| attribute(key, text)).collect();
        let filter = Filter { attributes, ..filter };
        check_attributes(&filter)?;
        Ok(Query { filter, limit: limit.filter(|limit| *limit > 0).unwrap_or(DEFAULT_LIMIT) })
    }
}

/// Returns the range of starts that the map covers.
pub fn parse_lookback(parameters: &mut Parameters) -> Result<(u64, u64)> {
    let end = parameters.take("endTs", |text| parse_count(text, MILLISECOND))?.unwrap_or_else(now);
    let lookback = parameters.take("lookback", |text| parse_count(text, MILLISECOND))?;
    Ok((end.saturating_sub(lookback.unwrap_or(MAP_LOOKBACK)), end))
}

/// Returns that range in the API v3.
pub fn parse_range_v3(parameters: &mut Parameters) -> Result<(u64, u64)> {
    parameters.alias("start_time", "startTime");
    parameters.alias("end_time", "endTime");
    parameters.range(["start_time", "end_time"], parse_date)
}

/// Returns the parameters of the `GET` that means the same as the body of a search in the API v3.
pub fn parse_search_body(body: &[u8]) -> Result<Vec<(String, String)>> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        query: BTreeMap<String, Value>,
    }
    if body.len() > MAX_BODY_BYTES {
        return Err(Refusal::invalid("The body of a search may have at most 64 KiB."));
    }
    let Body { query } = serde_json::from_slice(body)
        .map_err(|why| Refusal::invalid(format!("The body is no search in JSON: {why}.")))?;
    let pairs = query.into_iter().map(|(name, value)| {
        let text = match value {
            Value::Null => String::new(),
            Value::String(text) => text,
            other => other.to_string(),
        };
        (format!("query.{name}"), text)
    });
    Ok(pairs.collect())
}

/// Returns the least and the most nanoseconds. A bound of 0 is none.
fn parse_durations(parameters: &mut Parameters, names: [&'static str; 2]) -> Result<(u64, u64)> {
    let parse = |text: &str| if text == "0" { Ok(0) } else { parse_duration(text) };
    let least = parameters.take(names[0], parse)?.unwrap_or(0);
    match parameters.take(names[1], parse)? {
        None | Some(0) => Ok((least, u64::MAX)),
        Some(most) if least <= most => Ok((least, most)),
        Some(_) => Err(Refusal::invalid(format!("{} is beyond {}.", names[0], names[1]))),
    }
}

/// Returns the nanoseconds of a number of units. A time before 1970 counts as that year.
fn parse_count(text: &str, unit: u64) -> Parsed<u64> {
    let count = text.parse::<i64>().map_err(|_| "write an integer")?;
    Ok((count.max(0) as u64).saturating_mul(unit))
}

/// Parses a number of traces. It may be any, because a search has limits of time and bytes.
fn parse_limit(text: &str) -> Parsed<usize> {
    text.parse().map_err(|_| "write a number of traces".into())
}

fn parse_tag(text: &str) -> Parsed<(String, String)> {
    let (key, value) = text.split_once(':').ok_or("write KEY:VALUE")?;
    Ok((key.into(), value.into()))
}

fn parse_tags(text: &str) -> Parsed<BTreeMap<String, String>> {
    serde_json::from_str(text).map_err(|_| "write an object of JSON whose values are texts".into())
}
