//! The admin port of a proxy. It changes nothing, and has no login.
//!
//! | path | content |
//! |---|---|
//! | `/metrics` | counts for Prometheus |
//! | `/`, `/status` | the instances of each route with their breakers, as JSON |
//! | `/health`, `/livez`, `/readyz` | 200 while the proxy runs |

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hyper::{Method, Response, StatusCode};
use mesh_policy::{BreakerState, Upstream};
use net::http::{Server, response};
use node::{Histogram, LimitedPort};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, prometheus_text};
use prometheus_client::metrics::MetricType::{self, Counter, Gauge};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::lock;
use crate::pool::Pool;
use crate::route::Route;

type Reading = fn(&Upstream<Arc<Pool>>) -> u64;

/// The metrics that the core has for each route.
const OF_CORE: [(&str, &str, MetricType, Reading); 8] = [
    ("admitted", "The requests and tunnels admitted.", Counter, |it| it.counters().admitted),
    ("retries", "The requests that were retried.", Counter, |it| it.counters().retries),
    ("retries_denied", "The retries over the budget.", Counter, |it| it.counters().retries_denied),
    ("failovers", "The attempts after an unsent one.", Counter, |it| it.counters().failovers),
    ("breaker_trips", "How often a breaker has opened.", Counter, |it| it.counters().trips),
    ("in_flight", "The places taken in the bulkhead.", Gauge, |it| it.in_flight().into()),
    ("instances", "The instances that are known.", Gauge, |it| it.instances().count() as u64),
    ("breakers_open", "The breakers that are not closed.", Gauge, |it| {
        it.instances().filter(|it| !matches!(it.breaker, BreakerState::Closed { .. })).count()
            as u64
    }),
];

/// The counts of one route.
#[derive(Default)]
pub(crate) struct Metrics {
    /// By the first digit of the status.
    responses: [AtomicU64; 10],
    problems: Mutex<BTreeMap<&'static str, u64>>,
    durations: Histogram,
}

impl Metrics {
    pub fn count_response(&self, status: StatusCode, duration: Duration) {
        self.responses[usize::from(status.as_u16() / 100)].fetch_add(1, Relaxed);
        self.durations.add(duration);
    }

    /// Returns how many problems of this kind there have been, with this one.
    pub fn count_problem(&self, error: &'static str) -> u64 {
        *lock(&self.problems).entry(error).and_modify(|count| *count += 1).or_insert(1)
    }
}

/// Answers requests about these routes, forever.
pub async fn serve(port: LimitedPort, routes: Vec<Arc<Route>>) {
    serve_current(port, watch::channel(routes).1).await;
}

/// Answers requests about the latest routes in a channel, forever.
pub async fn serve_current(port: LimitedPort, routes: watch::Receiver<Vec<Arc<Route>>>) {
    let serving = Server::admin().serve(port, move |request, _| {
        let routes = Routes(routes.borrow().clone());
        std::future::ready(routes.respond(request.method(), request.uri().path()))
    });
    serving.await;
}

/// Returns the metrics of these routes in the text format of Prometheus.
pub fn metrics(routes: &[Arc<Route>]) -> String {
    let (mut registry, mut text) = (Registry::with_prefix("synod_proxy"), String::new());
    registry.register_collector(Box::new(Routes(routes.to_vec())));
    prometheus_text::encode(&mut text, &registry).expect("Writing to a string cannot fail.");
    let mut common = node::metrics::Metrics::new("mesh-proxy");
    // A proxy that answers is healthy, whatever the services behind it do.
    common.probes(true, true);
    text + &common.encode()
}

struct Routes(Vec<Arc<Route>>);

impl Routes {
    fn respond(&self, method: &Method, path: &str) -> Response<String> {
        let (status, kind, body) = match path {
            _ if method != Method::GET && method != Method::HEAD => {
                (501, "text/plain", "This port only shows the proxy. Use GET.\n".into())
            }
            "/metrics" => (200, "text/plain; version=0.0.4; charset=utf-8", metrics(&self.0)),
            "/" | "/status" => {
                let routes = Value::from_iter(self.0.iter().map(|route| describe(route)));
                (200, "application/json", format!("{:#}\n", json!({ "routes": routes })))
            }
            "/health" => (200, "application/json", json!({ "health": true }).to_string()),
            "/livez" | "/readyz" => (200, "text/plain", "ok\n".into()),
            _ => (404, "text/plain", "Try /status, /metrics, /health, /livez or /readyz.\n".into()),
        };
        response(status, kind, body)
    }
}

impl Collector for Routes {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for (name, help, kind, read) in OF_CORE {
            let mut family = encoder.encode_descriptor(name, help, None, kind)?;
            for route in &self.0 {
                let (value, labels) = (read(&route.upstream()), labels(route, None));
                match kind {
                    Counter => ConstCounter::new(value).encode(family.encode_family(&labels)?),
                    _ => ConstGauge::new(value as i64).encode(family.encode_family(&labels)?),
                }?;
            }
        }
        let mut family =
            encoder.encode_descriptor("responses", "By their class.", None, Counter)?;
        for route in &self.0 {
            let counts = route.metrics.responses.iter().map(|count| count.load(Relaxed));
            for (digit, count) in counts.enumerate().filter(|&(_, count)| count > 0) {
                let labels = labels(route, Some(("class", format!("{digit}xx"))));
                ConstCounter::new(count).encode(family.encode_family(&labels)?)?;
            }
        }
        let help = "The calls that the proxy has refused or failed.";
        let mut family = encoder.encode_descriptor("errors", help, None, Counter)?;
        for route in &self.0 {
            for (error, count) in lock(&route.metrics.problems).clone() {
                let labels = labels(route, Some(("error", error.into())));
                ConstCounter::new(count).encode(family.encode_family(&labels)?)?;
            }
        }
        let spans::Counts { sent, dropped } = spans::counts();
        for (name, help, count) in [
            ("spans_sent", "The spans that the collector has accepted.", sent),
            ("spans_dropped", "The spans that were lost.", dropped),
        ] {
            ConstCounter::new(count)
                .encode(encoder.encode_descriptor(name, help, None, Counter)?)?;
        }
        let (name, help) = ("response_duration_seconds", "The time until a response begins.");
        let mut family = encoder.encode_descriptor(name, help, None, MetricType::Histogram)?;
        self.0.iter().try_for_each(|route| {
            route.metrics.durations.encode(family.encode_family(&labels(route, None))?)
        })
    }
}

impl fmt::Debug for Routes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|route| &route.settings.service)).finish()
    }
}

fn labels(route: &Route, further: Option<(&'static str, String)>) -> Vec<(&'static str, String)> {
    let own = [
        ("service", route.settings.service.clone()),
        ("direction", route.settings.direction.name().into()),
    ];
    own.into_iter().chain(further).collect()
}

fn describe(route: &Route) -> Value {
    let upstream = route.upstream();
    let instances = Value::from_iter(upstream.instances().map(|it| {
        let address = it.address.address.to_string();
        json!({ "address": address, "breaker": it.breaker.name(), "in_flight": it.in_flight })
    }));
    json!({
        "service": route.settings.service,
        "direction": route.settings.direction.name(),
        "in_flight": upstream.in_flight(),
        "instances": instances,
    })
}
