//! A search: each collector finds matching spans, and then all outline the chosen traces.

use dapper::TraceId;
use dapper::fan_out::{self, Results};
use dapper::filter::{Attribute, Filter};
use dapper::limits::MAX_RESULTS;
use dapper::overview::{Found, summarize};
use dapper::question::Rank;
use serde_json::{Value, json};

use super::parameters::Parameters;
use super::{Document, Reader};
use crate::refusal::{Refusal, Result};
use crate::units::parse_duration;

/// The attributes of a search. Each costs a pass over every span.
const MAX_ATTRIBUTES: usize = 32;

/// The parameters of a search.
pub struct Search {
    filter: Filter,
    limit: usize,
    below: Rank,
}

impl Search {
    pub fn parse(parameters: &mut Parameters) -> Result<Search> {
        let filter = Filter {
            service: parameters.take("service", |text| Ok(text.into()))?,
            name: parameters.take("name", |text| Ok(text.into()))?,
            attributes: parameters.take_all("attribute", parse_attribute)?,
            only_errors: parameters.flag("errors")?.unwrap_or(false),
            duration: parameters.range(["min_duration", "max_duration"], parse_duration)?,
            starts: parameters.starts()?,
        };
        check_attributes(&filter)?;
        let limit = parameters.take("limit", |text| {
            let limit = text.parse().ok().filter(|limit| (1..=MAX_RESULTS).contains(limit));
            limit.ok_or_else(|| format!("write a number from 1 to {MAX_RESULTS}"))
        })?;
        let parse = |text: &str| parse_rank(text).ok_or("pass it as a response has it".into());
        let below = parameters.take("next", parse)?.unwrap_or(Rank::TOP);
        Ok(Search { filter, limit: limit.unwrap_or(20), below })
    }
}

impl Reader<'_> {
    pub(super) async fn search(&self, search: Search) -> Result<Document> {
        let mut search = fan_out::Search::new(search.filter, search.below, search.limit, None);
        while let Some(question) = search.question() {
            let all = self.cluster.ask(|name| search.asks(name).then(|| question.clone())).await?;
            search.receive(all);
        }
        let render = move || {
            let Results { answers, next, warnings, .. } = search.finish();
            let next = next.map(|rank| format!("{:x}.{:x}", rank.start, rank.trace.0));
            let found = summarize(answers.into_iter().flat_map(|it| it.outlines).collect());
            let traces = Vec::from_iter(found.iter().map(describe));
            Document::json(&json!({ "traces": traces, "next": next, "warnings": warnings }))
        };
        self.workers.run(render).await
    }
}

pub(super) fn check_attributes(filter: &Filter) -> Result<()> {
    if filter.attributes.len() > MAX_ATTRIBUTES {
        let why = format!("A search may have at most {MAX_ATTRIBUTES} attributes.");
        return Err(Refusal::invalid(why));
    }
    Ok(())
}

/// Returns the condition that an attribute has a value of any type.
pub(super) fn attribute(key: &str, text: &str) -> Attribute {
    Attribute { key: key.into(), text: text.into(), double: text.parse().ok().map(f64::to_bits) }
}

fn parse_rank(text: &str) -> Option<Rank> {
    let (start, trace) = text.split_once('.')?;
    let trace = TraceId(u128::from_str_radix(trace, 16).ok()?);
    Some(Rank::new(u64::from_str_radix(start, 16).ok()?, trace))
}

fn parse_attribute(text: &str) -> std::result::Result<Attribute, String> {
    let (key, text) = text.split_once('=').ok_or("write KEY=VALUE")?;
    Ok(attribute(key, text))
}

fn describe(Found { root, duration, spans, errors, services }: &Found) -> Value {
    json!({
        "trace_id": root.trace.to_string(), "service": root.service, "name": root.name,
        "start_ns": root.start, "duration_ns": duration, "spans": spans, "errors": errors,
        "services": services,
    })
}
