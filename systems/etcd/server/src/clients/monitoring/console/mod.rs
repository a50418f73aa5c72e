//! The console: a page at `/` that shows what the cluster does.
//!
//! The page asks this node for its state every two seconds. The node asks the other members, so a
//! browser needs to reach only one of them. With authentication, the state needs a user, as the
//! list of members does. The page reads keys through the JSON API, which checks permissions.

mod cluster;

use std::time::Duration;

use api::etcd::etcdserverpb::maintenance_server::Maintenance;
use api::etcd::etcdserverpb::{StatusRequest, StatusResponse};
use api::etcd::gateway::Route;
use model::NodeId;
use node::Address;
use node::admin::{self, millis};
use replica::Member;
use serde_json::{Value, json};
use store::etcd::client_urls;
use tokio::task::JoinSet;
use tonic::codegen::http::HeaderMap;
use tonic::metadata::MetadataMap;
use tonic::{Code, Extensions, Request, Status};

pub use self::cluster::{REPORT, window};
use crate::channel::open_channel;
use crate::clients::auth::Caller;
use crate::clients::services::maintenance::VERSION;
use crate::clients::shared::EtcdService;

/// The time that a member has to report its status.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The methods of the JSON API that the page calls, below `/console`. None changes anything, so
/// they can take a certificate as a login, and remain when the gateway is switched off.
const METHODS: [&str; 4] =
    ["/v3/auth/authenticate", "/v3/kv/range", "/v3/lease/leases", "/v3/lease/timetolive"];

/// Returns the page with its style and its program.
pub fn page() -> String {
    let tabs = [("Overview", "#"), ("Internals", "#internals")];
    admin::console::frame("etcd", &tabs, include_str!("page.html"), include_str!("page.js"))
}

/// Returns the method of the JSON API that the page calls under this path.
pub fn route(path: &str) -> Option<Route> {
    Route::find(path.strip_prefix("/console").filter(|path| METHODS.contains(path))?)
}

impl EtcdService {
    /// Returns what the page shows.
    ///
    /// # Errors
    /// Fails if authentication is enabled, and the request does not come from a user.
    pub(crate) async fn console_for(&self, headers: &HeaderMap) -> Result<Value, Status> {
        self.check_user(&request(headers))?;
        let mut shown = self.console().await;
        self.check_user(&request(headers))?; // The node may have caught up in between.
        let user = Some(self.user_name(&Caller::new(headers))).filter(|name| !name.is_empty());
        shown["user"] = user.into();
        Ok(shown)
    }

    /// Returns what the page shows, without a check of permissions.
    pub async fn console(&self) -> Value {
        let status = &self.status;
        // A node that is not ready may lack the users, so it shows nothing about other members.
        let is_ready = status.is_ready();
        let members = self.member_reports(|node| is_ready || node == self.config.me()).await;
        let directory = status.directory();
        let name = |node| directory.get(node).map_or_else(|| node.to_string(), |m| m.name.clone());
        let elections = status
            .elections()
            .into_iter()
            .map(|election| json!([millis(election.at), election.term, election.leader.map(name)]));
        let micros = |duration: Duration| duration.as_micros() as u64;
        let traces = status.traces().into_iter().map(|trace| {
            let synced = trace.synced.map(micros);
            json!([trace.is_update, micros(trace.taken), synced, micros(trace.replied)])
        });
        let others = directory.members().filter(|(node, _)| is_ready && *node != self.config.me());
        let contacts = others.filter_map(|(node, member)| {
            let silence = status.contacts.silence(node)?;
            let millis = |time: Duration| time.as_millis() as u64;
            Some(json!([member.name, millis(silence.current), millis(silence.longest)]))
        });
        let alarms = status.alarms().into_iter().map(|alarm| json!([millis(alarm.at), alarm.text]));
        let free = status.health().space().map(|space| space.free);
        let timeout = self.leader_timeout();
        let timeout = [timeout.start, timeout.end];
        let named = directory.members().filter(|(node, _)| is_ready || *node == self.config.me());
        let names = named.map(|(node, member)| (node.0.to_string(), member.name.clone().into()));
        json!({
            "is_ready": is_ready, "names": Value::Object(names.collect()),
            "activity": admin::activity(self.config.me(), &status.node),
            "memory": node::metrics::resident_bytes(), "free": free,
            "watchers": self.watches.counts().1,
            "contacts": contacts.collect::<Vec<_>>(), "alarms": alarms.collect::<Vec<_>>(),
            "election_timeout": timeout.map(|time| time.as_millis() as u64),
            "node": name(self.config.me()), "version": VERSION,
            "cluster": format!("{:x}", self.config.cluster()),
            "term": status.term(), "leader": status.leader().map(name),
            "revision": status.revisions().0, "compacted": status.revisions().1,
            "quota": self.config.quota, "pending": self.queue.pending(),
            "members": members, "elections": elections.collect::<Vec<_>>(),
            "traces": traces.collect::<Vec<_>>(), "history": self.history.records(),
        })
    }

    /// Returns the keys that clients watch at this node, if the headers authorize that.
    pub(crate) async fn watched_keys(&self, headers: &HeaderMap) -> Result<Value, Status> {
        self.check_root(&request(headers))?;
        let list = self.watches.list().await.into_iter();
        let list = list.map(|keys| json!([keys.keys.to_string(), keys.watchers, keys.lagging]));
        Ok(json!({ "keys": list.collect::<Vec<_>>() }))
    }

    /// Returns some of the members with their reports, in the order of their names.
    async fn member_reports(&self, is_shown: impl Fn(NodeId) -> bool) -> Vec<Value> {
        let mut reports = JoinSet::new();
        for (node, member) in self.status.directory().members().filter(|(node, _)| is_shown(*node))
        {
            let (service, member) = (self.clone(), member.clone());
            reports.spawn(async move { (node, service.report_of(node, &member).await, member) });
        }
        let describe = |(node, report, member): (NodeId, Option<Report>, Member)| {
            let refusal = report.as_ref().and_then(|report| report.as_ref().err());
            json!({
                "name": member.name, "clients": client_urls(&member),
                "is_learner": member.is_learner,
                "is_leader": self.status.leader() == Some(node),
                "is_here": node == self.config.me(),
                "refusal": refusal.map(Status::message),
                "report": report.iter().flatten().next().map(|report| json!({
                    "applied": report.raft_applied_index, "last": report.raft_index,
                    "term": report.raft_term, "size": report.db_size, "errors": report.errors,
                    "version": report.version,
                })),
            })
        };
        let mut members: Vec<Value> = reports.join_all().await.into_iter().map(describe).collect();
        members.sort_by_key(|member| member["name"].to_string());
        members
    }

    /// Asks a member for its status, at all its URLs. Returns `None` if it does not answer.
    async fn report_of(&self, node: NodeId, member: &Member) -> Option<Report> {
        if node == self.config.me() {
            let status = Maintenance::status(self, self.as_member(StatusRequest {}).ok()?).await;
            return Some(status.map(tonic::Response::into_inner));
        }
        let mut pending = JoinSet::new();
        // The URL of a Unix socket would lead to this machine.
        for url in client_urls(member).iter().filter(|url| Address::from_url(url).is_some()) {
            let Ok(channel) = open_channel(&self.config.tls, url, TIMEOUT) else { continue };
            let request = self.as_member(StatusRequest {}).ok()?;
            pending.spawn(calls::status(channel, request));
        }
        while let Some(result) = pending.join_next().await {
            match result {
                Ok(Ok(status)) => return Some(Ok(status.into_inner())),
                Ok(Err(error)) if is_refusal(&error) => return Some(Err(error)),
                _ => {}
            }
        }
        None
    }
}

/// The status of a member, or the reason why it refuses to report it.
type Report = Result<StatusResponse, Status>;

/// Returns whether a member has answered, but does not accept this node's credentials.
fn is_refusal(error: &Status) -> bool {
    matches!(error.code(), Code::Unauthenticated | Code::PermissionDenied | Code::InvalidArgument)
}

/// Returns a request of gRPC with the credentials in these headers.
fn request(headers: &HeaderMap) -> Request<()> {
    Request::from_parts(MetadataMap::from_headers(headers.clone()), Extensions::new(), ())
}
