//! A search: each collector finds matching spans, and then all outline the chosen traces.

use dapper::filter::{Attribute, Filter};
use dapper::limits::MAX_RESULTS;
use dapper::overview::{Found, choose, summarize};
use dapper::question::Question;
use serde_json::{Value, json};

use super::parameters::{Cursor, Parameters};
use super::{Document, Reader};
use crate::refusal::{Refusal, Result};
use crate::units::parse_duration;

/// The attributes of a search. Each costs a pass over every span.
const MAX_ATTRIBUTES: usize = 32;

/// The parameters of a search.
pub struct Search {
    filter: Filter,
    limit: usize,
    cursor: Cursor,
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
        if filter.attributes.len() > MAX_ATTRIBUTES {
            let why = format!("A search may have at most {MAX_ATTRIBUTES} attributes.");
            return Err(Refusal::invalid(why));
        }
        let limit = parameters.take("limit", |text| {
            let limit = text.parse().ok().filter(|limit| (1..=MAX_RESULTS).contains(limit));
            limit.ok_or_else(|| format!("write a number from 1 to {MAX_RESULTS}"))
        })?;
        let cursor = parameters.take("next", Cursor::parse)?.unwrap_or_default();
        Ok(Search { filter, limit: limit.unwrap_or(20), cursor })
    }
}

impl Reader<'_> {
    pub(super) async fn search(&self, search: Search) -> Result<Document> {
        let Search { filter, limit, mut cursor } = search;
        let question = |name: &str| {
            cursor.position(name).map(|before| Question::Matches(filter.clone(), before, limit))
        };
        let matches = self.cluster.ask(question).await?;
        let mut positions = Vec::from_iter(matches.names.iter().map(|it| cursor.position(it)));
        let traces = choose(&matches.answers, &mut positions, limit);
        // A collector that has just been silent would delay the response a second time.
        let is_silent = |name: &str| {
            cursor.position(name).is_some() && matches.names.iter().all(|it| it != name)
        };
        let question = |name: &str| (!is_silent(name)).then(|| Question::Outlines(traces.clone()));
        let mut all = self.cluster.ask(question).await?;
        all.keep_warnings_of(&matches);
        let next = cursor.advance(&matches.names, positions);
        let render = move || {
            let warnings = all.warnings("Some traces have more spans than are counted here.");
            let found = summarize(all.answers.into_iter().flat_map(|it| it.outlines).collect());
            let traces = Vec::from_iter(found.iter().map(describe));
            Document::json(&json!({ "traces": traces, "next": next, "warnings": warnings }))
        };
        self.workers.run(render).await
    }
}

fn parse_attribute(text: &str) -> std::result::Result<Attribute, String> {
    let (key, text) = text.split_once('=').ok_or("write KEY=VALUE")?;
    Ok(Attribute {
        key: key.into(),
        text: text.into(),
        double: text.parse().ok().map(f64::to_bits),
    })
}

fn describe(Found { root, duration, spans, errors, services }: &Found) -> Value {
    json!({
        "trace_id": root.trace.to_string(), "service": root.service, "name": root.name,
        "start_ns": root.start, "duration_ns": duration, "spans": spans, "errors": errors,
        "services": services,
    })
}
