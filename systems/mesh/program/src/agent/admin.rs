//! The admin port of an agent. It changes nothing, and has no login.
//!
//! | path | content |
//! |---|---|
//! | `/` | the console |
//! | `/status` | problems, members and services as JSON |
//! | `/history` | the counts of instances and members in the last hour |
//! | `/service?NAME` | the instances of a service with their checks, only for this machine |
//! | `/keys?PREFIX` | a directory of keys with their locks, likewise, and only without logins |
//! | `/metrics` | counts for Prometheus |
//! | `/livez` | 200 while the agent runs |
//! | `/readyz` | 200 once it knows catalogue and group, else 503 with the reason |
//! | `/health` | the same, and 503 also while the store fails, or one of its nodes |

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use hyper::http::request::Parts;
use hyper::{Method, Response};
use mesh::gossip::State;
use mesh::{Agent, Health};
use net::http::{JSON, Server, TEXT, response};
use node::LimitedPort;
use node::admin::{ONLY_LOCAL, is_local};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};

use super::Running;
use super::console::{self, Console};

pub async fn serve(running: Arc<Running>, port: LimitedPort, console: Console) {
    let console = Arc::new(console);
    let shared = (running.clone(), console.clone());
    let serving = Server::admin().serve(port, move |request, connection| {
        let (running, console) = shared.clone();
        let is_local = is_local(connection.remote(), request.headers());
        let (head, _) = request.into_parts();
        async move { route(&running, &console, &head, is_local).await }
    });
    tokio::select! {
        never = serving => match never {},
        () = console.record(&running) => {}
    }
}

async fn route(
    running: &Running,
    console: &Console,
    head: &Parts,
    is_local: bool,
) -> Response<String> {
    let path = if matches!(head.method, Method::GET | Method::HEAD) { head.uri.path() } else { "" };
    let query = percent_decode_str(head.uri.query().unwrap_or_default()).decode_utf8_lossy();
    // DNS needs the agent's lock too, so the long answers are encoded outside it.
    match path {
        "/" => response(200, "text/html; charset=utf-8", console::page()),
        "/history" => response(200, JSON, console.history().to_string()),
        "/service" | "/keys" if !is_local => response(403, TEXT, ONLY_LOCAL.into()),
        "/service" => {
            let service = running.read(|agent| console.service(agent, &query));
            response(200, JSON, service.to_string())
        }
        "/keys" if !console.shows_keys => {
            response(403, TEXT, "The API needs a login, so the console hides the keys.\n".into())
        }
        "/keys" => match console::keys::directory(running, &query).await {
            Ok(directory) => response(200, JSON, directory.to_string()),
            Err(why) => response(200, JSON, json!({ "error": why }).to_string()),
        },
        _ => running.read(|agent| respond(running, console, agent, path)),
    }
}

fn respond(running: &Running, console: &Console, agent: &Agent, path: &str) -> Response<String> {
    let problem = problem(agent);
    let obstacle = problem.as_deref();
    let readiness = if obstacle.is_some() { 503 } else { 200 };
    let silent = running.shared.pool.silent_nodes();
    match path {
        "/status" => {
            let mut status = status(agent);
            status["findings"] = json!(console.findings(agent, obstacle, &silent));
            response(200, JSON, status.to_string())
        }
        "/metrics" => response(200, "text/plain; version=0.0.4", metrics(running, agent)),
        "/livez" => response(200, TEXT, "ok\n".into()),
        "/readyz" => response(readiness, TEXT, format!("{}\n", obstacle.unwrap_or("ok"))),
        "/health" => {
            // Without the store it stays ready, because it answers queries from its copy.
            let store = store_problem(running, agent);
            let reason = obstacle.or(store.as_deref());
            let health = json!({ "health": reason.is_none(), "reason": reason });
            response(if reason.is_some() { 503 } else { 200 }, JSON, health.to_string())
        }
        "" => response(405, TEXT, "This port only shows the agent. Use GET.\n".into()),
        _ => response(404, TEXT, "Try /, /status, /metrics, /health, /livez or /readyz.\n".into()),
    }
}

/// Returns why the agent is not ready.
fn problem(agent: &Agent) -> Option<String> {
    agent.obstacle().map(String::from).or_else(|| agent.isolation())
}

/// Returns why the store fails, or tolerates fewer faults than it should.
fn store_problem(running: &Running, agent: &Agent) -> Option<String> {
    if let Some(why) = agent.store_problem() {
        return Some(format!("the store fails: {why}"));
    }
    let silent = running.shared.pool.silent_nodes();
    (!silent.is_empty()).then(|| format!("nodes of the store do not answer: {}", silent.join(", ")))
}

fn status(agent: &Agent) -> Value {
    let members = agent.gossip().members().map(|(member, state)| {
        let instances = agent.catalog().count(&member.name);
        json!({
            "name": member.name, "address": member.address, "state": state.name(),
            "instances": instances,
        })
    });
    let services = agent.services().map(|name| {
        let [passing, warning, critical] = console::count(agent, name);
        json!({ "name": name, "passing": passing, "warning": warning, "critical": critical })
    });
    json!({
        "system": "mesh",
        "name": agent.name(),
        "problem": problem(agent),
        "store_problem": agent.store_problem(),
        "members": Vec::from_iter(members),
        "services": Vec::from_iter(services),
    })
}

fn metrics(running: &Running, agent: &Agent) -> String {
    let is_ready = problem(agent).is_none();
    let mut metrics = node::metrics::Metrics::new("mesh");
    metrics.probes(is_ready, is_ready && store_problem(running, agent).is_none());
    let counts = &running.counts;
    metrics.request_durations(&counts.durations);
    metrics.counter("mesh_dns_queries", "The queries of DNS.", counts.queries.load(Relaxed));
    metrics.counter(
        "mesh_http_requests",
        "The requests of the API.",
        counts.requests.load(Relaxed),
    );
    metrics.counter("mesh_answers", "The answers drawn for queries.", counts.drawn.load(Relaxed));
    for (name, help, value) in [
        ("ready", "Whether the agent answers queries.", is_ready.into()),
        ("store_up", "Whether etcd answers.", agent.store_problem().is_none().into()),
        ("unpublished", "The own instances that etcd lacks.", agent.unpublished() as u64),
        ("services", "The services in the catalogue.", agent.services().count() as u64),
    ] {
        metrics.gauge(&format!("mesh_{name}"), help, value as i64);
    }
    let members = [State::Alive, State::Suspected, State::Failed, State::Left].map(|state| {
        let count = agent.gossip().members().filter(|it| it.1 == state).count();
        (state.name(), count as i64)
    });
    metrics.gauges("mesh_members", "The members of the group.", "state", &members);
    let instances = Health::ALL.map(|health| {
        let all = agent.services().flat_map(|service| agent.locate(service));
        let count = all.filter(|it| it.health == health).count();
        (health.name(), count as i64)
    });
    metrics.gauges("mesh_instances", "The instances in the catalogue.", "health", &instances);
    metrics.encode()
}
