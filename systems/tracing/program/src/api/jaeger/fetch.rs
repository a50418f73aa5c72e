//! Whole traces from all collectors, which is what Jaeger's searches return.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use dapper::TraceId;
use dapper::fan_out::{Answers, Search};
use dapper::limits::MAX_RESULTS;
use dapper::otlp;
use dapper::overview::summarize;
use dapper::question::{Question, Rank};
use hyper::StatusCode;

use super::Query;
use crate::api::{MAX_RESPONSE_BYTES, Reader};
use crate::refusal::{Refusal, Result};

/// The time after which a search begins no further page. Grafana waits for 30 s.
const SEARCH_TIME: Duration = Duration::from_secs(20);

const UNFINISHED: &str = "The search has ended early. Narrow it by operation or time.";
const CUT: &str = "Some traces have more spans than a collector returns at once.";

/// The result of one read.
#[derive(Default)]
pub struct Traces {
    /// Each trace as an export, which is empty if no collector has it.
    pub exports: Vec<(TraceId, Vec<u8>)>,
    pub warnings: Vec<String>,
    /// Those warnings that name a silent collector.
    pub failures: Vec<String>,
    /// Whether a limit has left spans or traces out.
    pub is_cut: bool,
    /// The collectors that have answered so far. A silent one would delay each further question.
    pub answering: Option<Vec<String>>,
}

impl Reader<'_> {
    /// Returns the traces with these IDs.
    pub(super) async fn fetch(&self, mut ids: Vec<TraceId>) -> Result<Traces> {
        let mut seen = BTreeSet::new();
        ids.retain(|id| seen.insert(*id));
        if ids.len() > MAX_RESULTS {
            return Err(Refusal::invalid(format!("Name at most {MAX_RESULTS} traces.")));
        }
        let mut traces = Traces::default();
        self.add_traces(ids, &mut traces).await?;
        traces.unless_unknown()
    }

    /// Returns the matching traces, the newest first.
    pub(super) async fn find(&self, Query { filter, limit }: Query) -> Result<Traces> {
        let began = Instant::now();
        let mut traces = Traces::default();
        let mut seen = BTreeSet::new();
        let mut next = Some(Rank::TOP);
        while let Some(below) = next
            && seen.len() < limit
        {
            let bytes: usize = traces.exports.iter().map(|(_, export)| export.len()).sum();
            if began.elapsed() >= SEARCH_TIME || bytes >= MAX_RESPONSE_BYTES / 2 {
                traces.is_cut = true;
                traces.warn([UNFINISHED.into()]);
                traces.failures.extend(seen.is_empty().then(|| UNFINISHED.into()));
                break;
            }
            let page = (limit - seen.len()).min(MAX_RESULTS);
            let mut search = Search::new(filter.clone(), below, page, None);
            while let Some(question) = search.question() {
                search.receive(self.ask(question, &mut traces).await?);
            }
            let results = search.finish();
            next = results.next;
            traces.warn(results.warnings);
            let outlines = results.answers.into_iter().flat_map(|it| it.outlines).collect();
            let found = self.workers.run(|| summarize(outlines)).await?;
            let ids = found.iter().map(|it| it.root.trace).filter(|id| seen.insert(*id));
            self.add_traces(ids.collect(), &mut traces).await?;
        }
        // A trace may have been deleted since it was found.
        traces.exports.retain(|(_, export)| !export.is_empty());
        traces.unless_unknown()
    }

    async fn add_traces(&self, ids: Vec<TraceId>, traces: &mut Traces) -> Result<()> {
        let question = match ids[..] {
            [] => return Ok(()),
            [id] => Question::Spans(id),
            _ => Question::Traces(ids.clone()),
        };
        let all = self.ask(question, traces).await?;
        traces.is_cut |= all.answers.iter().any(|answer| answer.is_cut);
        traces.warn(all.warnings(CUT));
        let split = move || otlp::split(&ids, all.answers.iter().map(|it| &it.bytes[..]));
        traces.exports.extend(self.workers.run(split).await?);
        Ok(())
    }

    async fn ask(&self, question: Question, traces: &mut Traces) -> Result<Answers> {
        let is_asked = |name: &str| {
            traces.answering.as_ref().is_none_or(|all| all.iter().any(|it| it == name))
        };
        let all = self.cluster.ask(|name| is_asked(name).then(|| question.clone())).await?;
        traces.answering = Some(all.names.clone());
        traces.failures.extend_from_slice(&all.failures);
        Ok(all)
    }
}

impl Traces {
    /// Fails if there is no span to show.
    pub fn or_absent(self) -> Result<Traces> {
        if self.is_empty() {
            let why = ["trace not found".to_string()].into_iter().chain(self.warnings);
            return Err(Refusal::new(StatusCode::NOT_FOUND, Vec::from_iter(why).join(". ")));
        }
        Ok(self)
    }

    /// Fails if there is no span, but may be one. A client would show no warning beside nothing.
    fn unless_unknown(self) -> Result<Traces> {
        match self.failures.first() {
            Some(why) if self.is_empty() => Err(Refusal::unavailable(why)),
            _ => Ok(self),
        }
    }

    fn is_empty(&self) -> bool {
        self.exports.iter().all(|(_, export)| export.is_empty())
    }

    fn warn(&mut self, warnings: impl IntoIterator<Item = String>) {
        for warning in warnings {
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
    }
}
