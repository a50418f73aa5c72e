//! The admin port of any node: metrics, probes, its status and a console, over HTTP/1.1.
//!
//! | path | content |
//! |---|---|
//! | `/` | the console |
//! | `/status` | a [`Snapshot`] as JSON, with the last hour |
//! | `/activity` | the last traces, and the messages of timers |
//! | `/metrics` | the same numbers for Prometheus |
//! | `/livez` | 200 while the event loop responds, else 503 |
//! | `/readyz` | 200 while the node can serve clients, else 503 with the reason |
//! | `/health` | the same, and 503 also for a [problem](crate::health) such as a full disk |
//!
//! Nothing here changes the node. Only a system's own [`Page`] shows what clients have stored, and
//! only to this machine. The other paths have no login and no TLS, so the port belongs on loopback
//! or in a private network.

mod activity;
pub mod console;
mod history;
mod metrics;
mod page;
mod snapshot;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;

use hyper::header::{ALLOW, CACHE_CONTROL, CONTENT_TYPE, HOST, X_CONTENT_TYPE_OPTIONS};
use hyper::{Method, Request, Response, StatusCode};
use net::LimitedPort;
use net::http::{HTML, JSON, Server, TEXT};
use serde_json::json;
use served::Served;

use crate::handle::Handle;
use crate::health::Problem;
use crate::metrics::Metrics;
pub use activity::activity;
pub use history::{History, Totals};
pub use page::{Page, Rendering};
pub use snapshot::{Description, Gauge, MemberState, Snapshot, millis};

/// The limit on connections: ten browsers with six connections each, and a few probes.
pub const MAX_CONNECTIONS: usize = 64;

/// Answers requests about a node, forever.
pub async fn serve<P: Served + Send>(
    port: LimitedPort,
    description: Description,
    node: Handle<P>,
    page: Option<Page>,
) -> Infallible {
    serve_with_password(port, description, node, page, None).await
}

/// Answers requests as [`serve`] does. If there is a password, the page needs it.
pub async fn serve_with_password<P: Served + Send>(
    port: LimitedPort,
    description: Description,
    node: Handle<P>,
    page: Option<Page>,
    password: Option<net::Token>,
) -> Infallible {
    let admin = Arc::new(Admin { description, node, page, password, history: History::default() });
    let shared = admin.clone();
    let accept = Server::admin().serve(port, move |request, connection| {
        let admin = shared.clone();
        async move { admin.respond(request, connection.remote()).await }
    });
    tokio::select! {
        never = accept => never,
        never = admin.history.record(|| admin.totals()) => never,
    }
}

/// Answers the probes and `/metrics` of a server that is no node, forever.
pub async fn serve_probes(
    port: LimitedPort,
    find_problem: impl Fn() -> Option<Problem> + Send + Sync + 'static,
    measure: impl Fn() -> Metrics + Send + Sync + 'static,
) -> Infallible {
    let respond = Arc::new(move |method: &Method, path: &str| {
        let problem = find_problem();
        let obstacle = problem.as_ref().filter(|it| matches!(it, Problem::Unready(_)));
        match path {
            _ if !matches!(*method, Method::GET | Method::HEAD) => refuse_method(),
            "/livez" => probe(None),
            "/readyz" => probe(obstacle.map(Problem::to_string)),
            "/health" => health(problem.as_ref().map(Problem::to_string)),
            "/metrics" => {
                let mut all = measure();
                all.probes(obstacle.is_none(), problem.is_none());
                response(StatusCode::OK, metrics::CONTENT_TYPE, all.encode())
            }
            _ => {
                let paths = "The paths are /metrics, /health, /livez and /readyz.\n";
                response(StatusCode::NOT_FOUND, TEXT, paths.into())
            }
        }
    });
    let serving = Server::admin().serve(port, move |request, _| {
        std::future::ready(respond(request.method(), request.uri().path()))
    });
    serving.await
}

struct Admin<P: Served> {
    description: Description,
    node: Handle<P>,
    page: Option<Page>,
    password: Option<net::Token>,
    history: History,
}

impl<P: Served + Send> Admin<P> {
    fn totals(&self) -> Totals {
        let (status, requests) = (self.node.status(), self.node.queue().submitted());
        Totals { requests, durations: status.syncs.totals(), size: status.size() }
    }

    async fn respond<B>(
        &self,
        request: Request<B>,
        remote: Option<SocketAddr>,
    ) -> Response<String> {
        if !matches!(*request.method(), Method::GET | Method::HEAD) {
            return refuse_method();
        }
        if let Some(page) =
            self.page.as_ref().filter(|it| request.uri().path().get(1..) == Some(it.name))
        {
            let host = request.headers().get(HOST).and_then(|host| host.to_str().ok());
            if !page::is_local(remote, host.unwrap_or_default()) {
                let why = "This page is shown only at localhost. Forward the port: ssh -L.\n";
                return response(StatusCode::FORBIDDEN, TEXT, why.into());
            }
            if self.password.as_ref().is_some_and(|it| !it.admits_request(request.headers())) {
                return page::ask_for_password();
            }
            let html = (page.render)(request.uri().query().unwrap_or_default());
            return response(StatusCode::OK, HTML, html.await);
        }
        let snapshot = || Snapshot::take(&self.description, &self.node);
        match request.uri().path() {
            "/" => response(
                StatusCode::OK,
                HTML,
                console::own_page(self.page.as_ref().map(|it| it.name)),
            ),
            "/status" => {
                let mut status = json!(snapshot().await);
                status["history"] = json!(self.history.records());
                response(StatusCode::OK, JSON, status.to_string())
            }
            "/activity" => response(
                StatusCode::OK,
                JSON,
                activity(self.description.me, self.node.status()).to_string(),
            ),
            "/metrics" => {
                let text = metrics::encode(snapshot().await, self.node.clone());
                response(StatusCode::OK, metrics::CONTENT_TYPE, text)
            }
            "/livez" => {
                let snapshot = snapshot().await;
                probe(snapshot.problem.filter(|_| !snapshot.is_live))
            }
            "/readyz" => probe(snapshot().await.problem),
            "/health" => {
                let problem = snapshot().await.problem;
                health(problem.or_else(|| self.node.status().health().problem()))
            }
            _ => {
                let paths =
                    "The paths are /, /status, /activity, /metrics, /health, /livez and /readyz.\n";
                response(StatusCode::NOT_FOUND, TEXT, paths.into())
            }
        }
    }
}

fn refuse_method() -> Response<String> {
    let why = "This port only shows the node. Use GET.\n";
    let mut refusal = response(StatusCode::METHOD_NOT_ALLOWED, TEXT, why.into());
    refusal.headers_mut().insert(ALLOW, "GET, HEAD".try_into().expect("It is ASCII."));
    refusal
}

fn health(problem: Option<String>) -> Response<String> {
    let health = json!({ "health": problem.is_none(), "reason": problem });
    response(code(problem.is_none()), JSON, health.to_string())
}

fn probe(problem: Option<String>) -> Response<String> {
    response(code(problem.is_none()), TEXT, problem.unwrap_or_else(|| "ok".into()) + "\n")
}

fn code(is_healthy: bool) -> StatusCode {
    if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

fn response(code: StatusCode, kind: &'static str, body: String) -> Response<String> {
    let head = Response::builder().status(code).header(CONTENT_TYPE, kind);
    // Names and URLs come from users, so no browser may take such a text for a page.
    let head = head.header(X_CONTENT_TYPE_OPTIONS, "nosniff").header(CACHE_CONTROL, "no-store");
    head.body(body).expect("The headers are valid.")
}
