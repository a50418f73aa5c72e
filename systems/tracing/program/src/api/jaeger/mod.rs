//! Jaeger's query API over HTTP: the JSON of its own page, and the API v3. Grafana uses either.
//!
//! As in Jaeger, unknown parameters are ignored, because Grafana sends the whole state of its form.
//! Only an unknown condition in the API v3 is refused. Spans keep the times that their hosts have
//! reported.

mod fetch;
mod model;
mod otlp_json;
mod query;
mod summary;

use std::collections::BTreeSet;

use dapper::TraceId;
use dapper::dependencies::{Calls, Dependencies, Uncounted};
use dapper::question::Operation;
use dapper::schema::KINDS;
use hyper::StatusCode;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::{Document, MAX_RESPONSE_BYTES, Parameters, Reader};
use crate::http::export::JSON;
use crate::refusal::{Refusal, Result};
use fetch::Traces;
pub use query::{Query, parse_search_body};

const V3: &str = "/api/v3/";

const TOO_MANY_SPANS: &str = "There are too many spans to count their calls. Narrow the time \
    range, or open /#map, which shows a part.";

/// The paths that also take their parameters as the body of a `POST`.
pub const V3_SEARCHES: [&str; 2] = ["/api/v3/traces", "/api/v3/trace-summaries"];

const PATHS: &str = "Of Jaeger's API, this collector has /api/services, /api/operations, \
    /api/traces and /api/dependencies, all of them also below /api/v3, and \
    /api/v3/trace-summaries.";

/// The warning for a response that ends early.
const TOO_LARGE: &str = "Only some of the spans fit into 128 MiB.";

impl Reader<'_> {
    pub async fn get_as_jaeger(&self, path: &str, mut parameters: Parameters) -> Result<Document> {
        match Vec::from_iter(path.split('/').filter(|part| !part.is_empty()))[..] {
            [] | ["search"] => Ok(redirect("")),
            ["dependencies"] => Ok(redirect("#map")),
            ["trace", id] => Ok(redirect(&format!("#trace={}", parse_id(id)?))),
            ["api", "services"] => {
                let (services, warnings) = self.services().await?;
                Ok(list(services, warnings))
            }
            // The name of a service may have slashes, which not every client escapes.
            ["api", "services", ref service @ .., "operations"] => {
                let (operations, warnings) = self.operations_in_path(&service.join("/")).await?;
                Ok(list(BTreeSet::from_iter(operations.into_iter().map(|it| it.0)), warnings))
            }
            ["api", "operations"] => {
                let (operations, warnings) =
                    self.operations_of_kind(parameters, "spanKind").await?;
                Ok(list(operations, warnings))
            }
            ["api", "traces"] => {
                let traces = match parameters.take_all("traceID", |it| Ok(it.parse()?))? {
                    ids if ids.is_empty() => self.find(Query::parse(&mut parameters)?).await?,
                    ids => self.fetch(ids).await?,
                };
                self.workers.run(|| render(traces)).await
            }
            ["api", "traces", id] => {
                let traces = self.fetch(vec![parse_id(id)?]).await?.or_absent()?;
                self.workers.run(|| render(traces)).await
            }
            ["api", "dependencies"] => self.dependencies(parameters).await,
            ["api", "v3", ref rest @ ..] => self.get_v3(rest, parameters).await,
            _ => Err(Refusal::new(StatusCode::NOT_FOUND, PATHS)),
        }
    }

    /// Its clients may refuse unknown fields, so its warnings are only in the header.
    async fn get_v3(&self, path: &[&str], mut parameters: Parameters) -> Result<Document> {
        let traces = match path {
            ["services"] => {
                let (services, warnings) = self.services().await?;
                return Ok(Document {
                    warnings,
                    ..Document::json(&json!({ "services": services }))
                });
            }
            ["operations"] => {
                parameters.alias("span_kind", "spanKind");
                let (all, warnings) = self.operations_of_kind(parameters, "span_kind").await?;
                return Ok(Document { warnings, ..Document::json(&json!({ "operations": all })) });
            }
            ["dependencies"] => return self.dependencies_v3(parameters).await,
            ["trace-summaries"] => {
                let traces = self.find(Query::parse_v3(&mut parameters)?).await?;
                check_is_complete(&traces)?;
                return self.workers.run(|| summary::render(traces)).await;
            }
            ["traces"] => self.find(Query::parse_v3(&mut parameters)?).await?,
            ["traces", id] => self.fetch(vec![parse_id(id)?]).await?,
            _ => return Err(Refusal::new(StatusCode::NOT_FOUND, PATHS)),
        };
        check_is_complete(&traces)?;
        let traces = traces.or_absent()?;
        self.workers.run(|| render_v3(traces)).await?
    }

    /// Returns the operations of a service that a path names. A plus there is a plus, unless no
    /// such service exists: some clients write it for a space.
    async fn operations_in_path(&self, name: &str) -> Result<(BTreeSet<Operation>, Vec<String>)> {
        let (operations, warnings) = self.operations(&unescape(name)).await?;
        if operations.is_empty() && name.contains('+') {
            return self.operations(&unescape(&name.replace('+', " "))).await;
        }
        Ok((operations, warnings))
    }

    async fn operations_of_kind(
        &self,
        mut parameters: Parameters,
        kind: &'static str,
    ) -> Result<(Vec<Value>, Vec<String>)> {
        let wanted = parameters.take(kind, |text| Ok(text.to_string()))?;
        let (all, warnings) = self.operations(&parameters.require("service")?).await?;
        let all = all.into_iter().map(|(name, kind)| (name, kind_name(kind).unwrap_or_default()));
        let chosen = all.filter(|(_, kind)| wanted.as_ref().is_none_or(|wanted| wanted == kind));
        Ok((
            chosen.map(|(name, kind)| json!({ "name": name, "spanKind": kind })).collect(),
            warnings,
        ))
    }

    async fn dependencies(&self, mut parameters: Parameters) -> Result<Document> {
        let starts = query::parse_lookback(&mut parameters)?;
        let service = parameters.take("service", |text| Ok(text.to_string()))?;
        let (mut calls, warnings) = self.count_calls(starts).await?;
        if let Some(service) = service {
            calls.retain(|(from, to), _| **from == service || **to == service);
        }
        let render = move || {
            let calls = calls.iter().map(
                |((from, to), count)| json!({ "parent": from, "child": to, "callCount": count }),
            );
            // Jaeger counts only names.
            envelope(&calls.collect::<Vec<_>>(), 0, warnings)
        };
        self.workers.run(render).await
    }

    async fn dependencies_v3(&self, mut parameters: Parameters) -> Result<Document> {
        let (calls, warnings) = self.count_calls(query::parse_range_v3(&mut parameters)?).await?;
        let render = move || {
            // Protobuf's JSON has a number of 64 bits as a text.
            let calls = Vec::from_iter(calls.iter().map(|((from, to), count)| {
                json!({ "parent": from, "child": to, "callCount": count.to_string() })
            }));
            Document { warnings, ..Document::json(&json!({ "dependencies": calls })) }
        };
        self.workers.run(render).await
    }

    /// Returns all calls in a range of starts, or fails: Grafana shows no warning beside a graph.
    async fn count_calls(&self, starts: (u64, u64)) -> Result<(Calls, Vec<String>)> {
        let mut count = Dependencies::new(starts);
        while let Some(question) = count.question() {
            let all = self.cluster.ask(|name| count.asks(name).then(|| question.clone())).await?;
            let receive = move || {
                count.receive(all);
                count
            };
            count = self.workers.run(receive).await?;
        }
        count.finish().map_err(|why| match why {
            Uncounted::Silence(why) => Refusal::unavailable(why),
            _ => Refusal::new(StatusCode::UNPROCESSABLE_ENTITY, TOO_MANY_SPANS),
        })
    }
}

/// Returns the body of an error at a path.
pub fn describe_error(path: &str, Refusal { status, text }: &Refusal) -> Value {
    if path.starts_with(V3) {
        return json!({ "error": { "httpCode": status.as_u16(), "message": text } });
    }
    let errors = json!([{ "code": status.as_u16(), "msg": text }]);
    json!({ "data": null, "total": 0, "limit": 0, "offset": 0, "errors": errors })
}

/// Returns both forms of any bytes that stand for the spans of a trace.
pub fn render_exports(export: &[u8]) -> [Vec<u8>; 2] {
    let traces = || Traces { exports: vec![(TraceId(1), export.into())], ..Traces::default() };
    [render(traces()).bytes, render_v3(traces()).map_or(b"{}".into(), |it| it.bytes)]
}

/// Writes one trace at a time. A trace that was asked for by its ID and is absent is an error.
fn render(Traces { exports, mut warnings, .. }: Traces) -> Document {
    let mut out = b"{\"data\":[".to_vec();
    let mut errors = Vec::new();
    for (id, export) in exports {
        if export.is_empty() {
            errors.push(json!({ "msg": "trace not found", "traceID": model::trace_id(id) }));
        } else if out.len() >= MAX_RESPONSE_BYTES {
            warnings.push(TOO_LARGE.into());
            break;
        } else {
            separate(&mut out);
            model::write_trace(&export, &warnings, &mut out);
        }
    }
    let errors = if errors.is_empty() { Value::Null } else { errors.into() };
    let rest =
        json!({ "total": 0, "limit": 0, "offset": 0, "errors": errors, "warnings": warnings });
    out.extend(b"],".iter().chain(&rest.to_string().as_bytes()[1..]));
    Document { warnings, ..Document::new(JSON, out) }
}

fn render_v3(Traces { exports, warnings, .. }: Traces) -> Result<Document> {
    let mut out = b"{\"result\":{\"resourceSpans\":[".to_vec();
    if !exports.iter().all(|(_, export)| otlp_json::write_trace(export, &mut out)) {
        return Err(incomplete(TOO_LARGE));
    }
    out.extend(b"]}}");
    Ok(Document { warnings, ..Document::new(JSON, out) })
}

/// Refuses a part of a result. A program that passes it on would not look at a header.
fn check_is_complete(traces: &Traces) -> Result<()> {
    if let Some(why) = traces.failures.first() {
        return Err(Refusal::unavailable(why));
    }
    if traces.is_cut {
        return Err(incomplete(&traces.warnings.join(" ")));
    }
    Ok(())
}

/// Returns the refusal of a result that the API v3 could not mark as incomplete.
fn incomplete(why: &str) -> Refusal {
    let why = format!("{why} Ask for less, or use /api/traces, which returns a part.");
    Refusal::new(StatusCode::UNPROCESSABLE_ENTITY, why)
}

fn list(items: impl IntoIterator<Item = impl Into<Value>>, warnings: Vec<String>) -> Document {
    let data = Vec::from_iter(items.into_iter().map(Into::into));
    envelope(&data, data.len(), warnings)
}

/// Returns Jaeger's envelope, which gains the field `warnings`.
fn envelope(data: &[Value], total: usize, warnings: Vec<String>) -> Document {
    let json = json!({
        "data": data, "total": total, "limit": 0, "offset": 0, "errors": null, "warnings": warnings,
    });
    Document { warnings, ..Document::json(&json) }
}

/// Sends a link to Jaeger's page on to a view of ours.
fn redirect(view: &str) -> Document {
    let location = Some(format!("/synod/{view}"));
    Document { status: StatusCode::FOUND, location, ..Document::new("text/plain", "") }
}

/// Appends a comma, unless an array or an object has just begun.
fn separate(out: &mut Vec<u8>) {
    if !matches!(out.last(), Some(b'[' | b'{')) {
        out.push(b',');
    }
}

fn write(json: &impl serde::Serialize, out: &mut Vec<u8>) {
    serde_json::to_writer(out, json).expect("A vector takes any JSON.");
}

/// Returns the name of a kind, unless it is unspecified.
fn kind_name(kind: u64) -> Option<&'static str> {
    if kind == 0 { None } else { KINDS.get(kind as usize).copied() }
}

/// Parses an ID in a path. One that was copied from a log may have spaces around it.
fn parse_id(text: &str) -> Result<TraceId> {
    unescape(text).trim().parse().map_err(|why| Refusal::invalid(format!("Wrong ID: {why}.")))
}

fn unescape(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into()
}
