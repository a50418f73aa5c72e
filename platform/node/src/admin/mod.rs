//! The admin port of any node: metrics, probes, its status and a console, over HTTP/1.1.
//!
//! | path | content |
//! |---|---|
//! | `/` | the console |
//! | `/cluster` | the [`Cluster`] as JSON: its problems, members and load |
//! | `/status` | a [`Snapshot`] of this node as JSON, with the last hour |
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
mod any_node;
mod cache;
mod cluster;
pub mod console;
mod content;
mod departures;
mod diagnosis;
mod finding;
mod history;
mod load;
mod metrics;
mod page;
mod profile;
mod report;
mod responses;
mod server;
mod snapshot;
mod survey;

use std::convert::Infallible;
use std::sync::Arc;

use hyper::{Method, StatusCode};
use net::LimitedPort;
use net::http::{Server, TEXT};
use served::Served;

use crate::handle::Handle;
use crate::health::Problem;
use crate::metrics::Metrics;
pub use activity::activity;
pub use cache::SurveyCache;
pub use cluster::{Cluster, Contact, Member};
pub use content::{Content, Inspection, WorkerList};
pub use departures::{Departures, is_notice};
pub use diagnosis::diagnose;
pub use finding::{Finding, Severity, quote};
pub use history::{History, Totals};
pub use load::{Load, Sample, Window};
pub use page::{ONLY_LOCAL, Page, Rendering, is_local};
pub use profile::{Alert, Measure, Profile};
pub use report::NodeReport;
use responses::{health, probe, refuse_method, response};
pub use server::Admin;
pub use snapshot::{Description, Gauge, MemberState, Snapshot, millis};
pub use survey::asks_for_report;

/// The limit on connections: ten browsers with six connections each, and a few probes.
pub const MAX_CONNECTIONS: usize = 64;

/// Answers requests about a node, forever. Its console asks no other member.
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
    let content = Content { pages: Vec::from_iter(page), password, ..Content::default() };
    Admin::new(description, node, content).serve(port).await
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
