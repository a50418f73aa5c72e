//! Answers the requests at the admin port of a node.

use std::convert::Infallible;
use std::marker::PhantomData;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use hyper::http::request::Parts;
use hyper::{Method, Response, StatusCode};
use net::LimitedPort;
use net::http::{HTML, JSON, Server, TEXT};
use serde_json::json;
use served::Served;
use tokio::time::timeout;

use super::activity::activity;
use super::any_node::{AnyNode, Task};
use super::cache::SurveyCache;
use super::content::Content;
use super::departures::Notice;
use super::diagnosis::diagnose;
use super::history::{History, Totals};
use super::load::{Load, Sample, Window};
use super::page::{self, Page};
use super::report::NodeReport;
use super::responses::{health, probe, refuse_method, response};
use super::snapshot::{Description, Gauge, MemberState, Snapshot, millis};
use super::{console, metrics, survey};
use crate::handle::Handle;
use crate::housekeeping::housekeeping;
use crate::mutex::lock;
use crate::peers::{MAX_QUESTION, Question};

/// The time for a page. Its connection is closed after 10 s.
const PAGE_TIMEOUT: Duration = Duration::from_secs(8);

/// The interval at which a node with a lease updates the members that it notifies of its stop.
const MEMBERS_INTERVAL: Duration = Duration::from_secs(1);

const PATHS: &str =
    "The paths are /, /cluster, /status, /activity, /metrics, /health, /livez and /readyz.\n";

/// The admin port of a node.
pub struct Admin<P: Served> {
    port: Arc<AdminPort>,
    process: PhantomData<fn() -> P>,
}

/// The part that does not depend on the process. An `async fn` is compiled in each crate that
/// awaits it, so [`Admin`] awaits only boxed futures from functions that are never inlined.
struct AdminPort {
    description: Description,
    node: Box<dyn AnyNode>,
    content: Content,
    history: History,
    load: Load,
    last_surveys: SurveyCache<String>,
    /// The members that the process has last named. It names none while it hangs or waits for room.
    last_members: Mutex<Vec<MemberState>>,
    /// The client URL under which this node has announced its start.
    announced_address: OnceLock<String>,
}

impl<P: Served + Send> Admin<P> {
    /// Returns the admin port of a node that has started.
    pub fn new(description: Description, node: Handle<P>, content: Content) -> Arc<Admin<P>> {
        let port = AdminPort::new(description, Box::new(node), content);
        Arc::new(Admin { port, process: PhantomData })
    }

    /// Answers requests and records the load, forever.
    pub async fn serve(self: Arc<Self>, port: LimitedPort) -> Infallible {
        self.port.clone().serve_boxed(port).await
    }

    /// Answers the question of another member's console, and returns any other question.
    pub async fn adopt(&self, question: Question) -> Option<Question> {
        self.port.adopt_boxed(question).await
    }

    /// Tells the other consoles that this node was stopped or removed, if it would otherwise vanish
    /// like a failed one.
    pub async fn announce_stop(&self) {
        self.port.announce_stop().await;
    }
}

impl AdminPort {
    fn new(description: Description, node: Box<dyn AnyNode>, content: Content) -> Arc<AdminPort> {
        Arc::new(AdminPort {
            description,
            node,
            content,
            history: History::default(),
            load: Load::default(),
            last_surveys: Default::default(),
            last_members: Default::default(),
            announced_address: OnceLock::new(),
        })
    }

    #[inline(never)]
    fn serve_boxed(self: Arc<Self>, port: LimitedPort) -> Task<'static, Infallible> {
        Box::pin(self.serve(port))
    }

    async fn serve(self: Arc<Self>, port: LimitedPort) -> Infallible {
        let shared = self.clone();
        let accept = Server::admin().serve(port, move |request, connection| {
            let admin = shared.clone();
            let (head, _) = request.into_parts();
            housekeeping(async move { admin.respond(&head, connection.remote()).await })
        });
        tokio::select! {
            never = accept => never,
            never = self.announce_start() => never,
            never = self.history.record(|| self.totals()) => never,
            never = self.load.record(|| self.total_load()) => never,
        }
    }

    #[inline(never)]
    fn adopt_boxed(&self, question: Question) -> Task<'_, Option<Question>> {
        Box::pin(self.adopt(question))
    }

    async fn adopt(&self, question: Question) -> Option<Question> {
        if let Some(notice) = Notice::decode(&question.bytes) {
            if let Some(departures) = &self.content.departures
                && notice.cluster == self.description.cluster
            {
                lock(departures).receive(notice, Instant::now());
            }
            question.answer(&[]);
            return None;
        }
        if !survey::asks_for_report(&question.bytes) {
            return Some(question);
        }
        let report = self.report(&self.snapshot().await, survey::window_of(&question.bytes)).await;
        question.answer(&report.encode(MAX_QUESTION));
        None
    }

    #[inline(never)]
    fn announce_stop(&self) -> Task<'_, ()> {
        Box::pin(self.announce(false))
    }

    /// Cancels the notice of an earlier stop, and then keeps the list of members current.
    async fn announce_start(&self) -> Infallible {
        let Description { me, needs_leader, .. } = self.description;
        let is_permanent = needs_leader && !served::is_worker(me);
        if is_permanent || self.content.departures.is_none() {
            std::future::pending::<()>().await;
        }
        self.node.status().wait_until_ready().await;
        loop {
            let members = self.snapshot().await.members;
            if let Some(own) = members.iter().find(|member| member.number == me)
                && self.announced_address.set(own.clients.concat()).is_ok()
            {
                self.announce(true).await;
            }
            tokio::time::sleep(MEMBERS_INTERVAL).await;
        }
    }

    async fn announce(&self, is_running: bool) {
        let Some(config) = &self.content.config else { return };
        let Some(address) = self.announced_address.get().cloned() else { return };
        let notice = Notice { cluster: self.description.cluster, address, is_running };
        let members = lock(&self.last_members).clone();
        survey::notify(config, self.node.detours(), &members, &notice).await;
    }

    fn totals(&self) -> Totals {
        let status = self.node.status();
        let requests = self.node.submitted();
        Totals { requests, durations: status.syncs.totals(), size: status.size() }
    }

    fn total_load(&self) -> Sample {
        let durations = self.content.durations.as_deref().unwrap_or(self.node.durations());
        Sample::total(self.node.status(), durations.distribution(), self.node.failed())
    }

    async fn snapshot(&self) -> Snapshot {
        let mut snapshot = Snapshot::take(&self.description, &*self.node).await;
        if self.content.config.as_ref().is_some_and(|config| config.has_version) {
            let help = "The release whose formats the cluster has, as far as this node knows.";
            let value = self.node.status().version().0.into();
            snapshot.gauges.push(Gauge {
                name: "cluster_version".into(),
                help: help.into(),
                value,
            });
        }
        if self.content.config.as_ref().is_some_and(|config| config.holds_upgrade) {
            let help = "Exists while this node runs with --hold-upgrade.".into();
            snapshot.gauges.push(Gauge { name: "upgrade_held".into(), help, value: 1 });
        }
        if !snapshot.members.is_empty() {
            lock(&self.last_members).clone_from(&snapshot.members);
        }
        snapshot
    }

    async fn report(&self, snapshot: &Snapshot, window: Window) -> NodeReport {
        let data = self.content.config.as_ref().map(|config| config.data.as_path());
        let mut report =
            NodeReport::new(&self.description, self.node.status(), data, &self.load, window);
        report.add_snapshot(snapshot);
        let constants = self.content.constants.iter();
        report.gauges.extend(constants.map(|(name, value)| (name.to_string(), *value)));
        report.findings = self.content.findings(self.description.me).await;
        report
    }

    /// Returns the JSON of the whole cluster.
    async fn survey(&self, window: Window) -> String {
        let AdminPort { description, content, node, .. } = self;
        let snapshot = self.snapshot().await;
        let own = self.report(&snapshot, window).await;
        let members = lock(&self.last_members).clone();
        // The samples are those of the start, even if a silent member delays the end.
        let now = millis(SystemTime::now());
        let cluster =
            survey::gather(description, content, node.detours(), members, own, window).await;
        cluster.to_json(&diagnose(&cluster), window, now).to_string()
    }

    async fn respond(&self, request: &Parts, remote: Option<SocketAddr>) -> Response<String> {
        if !matches!(request.method, Method::GET | Method::HEAD) {
            return refuse_method();
        }
        let AdminPort { description, content, node, .. } = self;
        let path = request.uri.path();
        if let Some(page) = content.pages.iter().find(|it| path.get(1..) == Some(it.name)) {
            return show(page, description.system, content, request, remote).await;
        }
        let ok = |kind, body| response(StatusCode::OK, kind, body);
        match path {
            "/" => ok(HTML, console::overview(description.system, content)),
            "/cluster" => {
                let window = Window::from_query(request.uri.query().unwrap_or_default());
                ok(JSON, self.last_surveys.get_or_run(window, self.survey(window)).await)
            }
            "/status" => {
                let mut status = json!(self.snapshot().await);
                status["history"] = json!(self.history.records());
                ok(JSON, status.to_string())
            }
            "/activity" => ok(JSON, activity(description.me, node.status()).to_string()),
            "/metrics" => {
                let snapshot = self.snapshot().await;
                ok(metrics::CONTENT_TYPE, metrics::encode(snapshot, &**node))
            }
            "/livez" => {
                let snapshot = self.snapshot().await;
                probe(if snapshot.is_live { None } else { snapshot.problem })
            }
            "/readyz" => probe(self.snapshot().await.problem),
            "/health" => health(self.snapshot().await.illness(node.status().health())),
            _ => response(StatusCode::NOT_FOUND, TEXT, PATHS.into()),
        }
    }
}

/// Returns a page with the data of clients, if the request may see it.
async fn show(
    page: &Page,
    system: &str,
    content: &Content,
    request: &Parts,
    remote: Option<SocketAddr>,
) -> Response<String> {
    if !page::is_local(remote, &request.headers) {
        return response(StatusCode::FORBIDDEN, TEXT, page::ONLY_LOCAL.into());
    }
    if content.password.as_ref().is_some_and(|it| !it.admits_request(&request.headers)) {
        return page::ask_for_password(&request.headers);
    }
    let rendering = (page.render)(request.uri.query().unwrap_or_default());
    let html = timeout(PAGE_TIMEOUT, rendering).await;
    let html = html.unwrap_or_else(|_| "<p class='error'>The cluster does not answer.</p>".into());
    response(StatusCode::OK, HTML, console::framed_page(system, content, html))
}
