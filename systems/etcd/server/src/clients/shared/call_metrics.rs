//! Counts the calls of each method of gRPC, with the labels that etcd's alerts select.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use api::etcd::gateway::Route;
use spans::responses::{self, Outcome};
use spans::{Context, Span};
use tonic::Code;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue};

use node::histogram::{Distribution, Histogram};

use crate::maps::map_of;

static TRACEPARENT: HeaderName = HeaderName::from_static(spans::HEADER);

/// The number of codes that a method of gRPC can return.
const CODES: usize = 17;

/// The time from which a call that its client gives up counts as failed.
const PATIENCE: Duration = Duration::from_secs(1);

/// The calls by the path of their method.
#[derive(Debug)]
pub struct CallMetrics(BTreeMap<String, Arc<MethodMetrics>>);

/// The calls of one method.
#[derive(Debug, Default)]
pub struct MethodMetrics {
    pub labels: [(&'static str, String); 3],
    pub started: AtomicU64,
    /// The number of calls that have ended, by their code.
    pub handled: [AtomicU64; CODES],
    pub latencies: Histogram,
}

/// A call that has started. It counts as handled when this is dropped.
#[derive(Debug)]
pub struct CountedCall {
    method: Option<Arc<MethodMetrics>>,
    begun: Instant,
    /// The result. A call that never gets one was cancelled by its client.
    code: Code,
    span: Span,
}

impl Default for CallMetrics {
    fn default() -> CallMetrics {
        let metrics = |labels| Arc::new(MethodMetrics { labels, ..MethodMetrics::default() });
        CallMetrics(map_of(
            Route::all().map(|route| (route.grpc_path(), metrics(route.label_pairs()))),
        ))
    }
}

impl CallMetrics {
    /// Counts the start of a call and begins its span, unless its path is unknown.
    pub fn start(&self, path: &str, headers: &HeaderMap) -> CountedCall {
        let method = self.0.get(path).cloned();
        method.as_ref().inspect(|method| _ = method.started.fetch_add(1, Ordering::Relaxed));
        let begin = |_| {
            let caller = headers.get(&TRACEPARENT).map(HeaderValue::as_bytes);
            Span::server(path.trim_start_matches('/'), caller)
        };
        let span = method.as_ref().map(begin).unwrap_or_default();
        CountedCall { method, begun: Instant::now(), code: Code::Cancelled, span }
    }

    /// Returns the number of handled calls of the KV service, and their total time.
    pub fn kv_totals(&self) -> (u64, Duration) {
        let methods = self.0.iter().filter(|(path, _)| path.starts_with("/etcdserverpb.KV/"));
        let totals = methods.map(|(_, method)| method.latencies.totals());
        totals.fold((0, Duration::ZERO), |all, one| (all.0 + one.0, all.1 + one.1))
    }

    /// Returns the latencies of those calls.
    pub fn kv_latencies(&self) -> Distribution {
        let mut all = Distribution::default();
        for (_, method) in self.0.iter().filter(|(path, _)| path.starts_with("/etcdserverpb.KV/")) {
            all.merge(&method.latencies.distribution());
        }
        all
    }

    /// Returns the metrics of every method.
    pub fn methods(&self) -> impl Iterator<Item = &MethodMetrics> {
        self.0.values().map(Arc::as_ref)
    }

    /// Returns the latencies of reads of keys.
    pub fn range_latencies(&self) -> &Histogram {
        &self.0["/etcdserverpb.KV/Range"].latencies
    }
}

impl MethodMetrics {
    fn outcome(&self, code: Code, time: Duration) -> Outcome {
        let [(_, name), _, (_, kind)] = &self.labels;
        // A stream, a lock and a campaign last until their client leaves.
        let is_brief = kind == "unary" && !matches!(name.as_str(), "Lock" | "Campaign");
        match code {
            Code::Cancelled | Code::DeadlineExceeded if time < PATIENCE => Outcome::Ok,
            Code::Cancelled | Code::DeadlineExceeded if is_brief => Outcome::Failed,
            Code::Cancelled | Code::DeadlineExceeded => Outcome::Ok.unless_leaderless(),
            // etcd has this code for most errors of a request that have no other.
            Code::Unknown => Outcome::Rejected,
            _ => Outcome::of_grpc(code as i32),
        }
    }
}

impl CountedCall {
    /// Returns the time at which the call has started.
    pub fn begun(&self) -> Instant {
        self.begun
    }

    /// Returns the context in which the call runs.
    pub fn context(&self) -> Option<Context> {
        self.span.context()
    }

    /// Ends the call with this result.
    pub fn finish(mut self, code: Code) {
        self.code = code;
    }

    /// Ends the call with the result in its last headers.
    pub fn finish_with(self, headers: &HeaderMap) {
        let code = headers.get("grpc-status").map(|code| Code::from_bytes(code.as_bytes()));
        self.finish(code.unwrap_or(Code::Unknown));
    }
}

impl Drop for CountedCall {
    fn drop(&mut self) {
        self.span.set("rpc.grpc.status_code", self.code as i64);
        if self.code != Code::Ok {
            self.span.fail(self.code);
        }
        if let Some(method) = &self.method {
            method.handled[self.code as usize].fetch_add(1, Ordering::Relaxed);
            let time = self.begun.elapsed();
            method.latencies.add(time);
            responses::count(&method.labels[0].1, method.outcome(self.code, time));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_that_is_given_up_has_failed_unless_it_may_wait_for_another_client() {
        let metrics = CallMetrics::default();
        let outcome = |path: &str| metrics.0[path].outcome(Code::Cancelled, PATIENCE);
        assert_eq!(outcome("/v3lockpb.Lock/Unlock"), Outcome::Failed);
        for is_leaderless in [true, false] {
            responses::set_leaderless(is_leaderless);
            for path in ["/v3lockpb.Lock/Lock", "/etcdserverpb.Lease/LeaseKeepAlive"] {
                assert_eq!(outcome(path) == Outcome::Failed, is_leaderless, "{path}");
            }
        }
    }
}
