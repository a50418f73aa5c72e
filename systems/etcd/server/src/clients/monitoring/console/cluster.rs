//! The problems and the load of the whole cluster. Members ask each other at their client ports.

use std::time::{Duration, SystemTime};

use bytes::Bytes;
use http_body_util::Empty;
use hyper::header::HOST;
use hyper::{HeaderMap, Response, StatusCode, Uri};
use model::NodeId;
use net::http::Client;
use node::Url;
use node::admin::Measure::{Replicated, Sum};
use node::admin::{
    self, Cluster, Contact, Description, Finding, MemberState, NodeReport, Profile, Severity,
    Window,
};
use replica::Member;
use serde_json::{Value, json};
use store::etcd::{Alarm, AlarmKind, client_urls};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic::Status;

use crate::clients::shared::EtcdService;

/// The path of a member's own report.
pub const REPORT: &str = "/console/report";

/// The time that a member has to send its report.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The size of a report: 60 samples with two distributions have at most 100 KiB.
const MAX_REPORT_BYTES: usize = 256 << 10;

const PROFILE: Profile = Profile::new(
    &[
        ("Revision", Replicated("revision")),
        ("Data", Replicated("data_bytes")),
        ("Quota", Replicated("quota_bytes")),
        ("Watchers", Sum("watchers")),
    ],
    &[],
);

/// Returns the time for which a request wants the load.
pub fn window(uri: &Uri) -> Window {
    Window::from_query(uri.query().unwrap_or_default())
}

impl EtcdService {
    /// Returns the report of this node.
    ///
    /// # Errors
    /// Fails if authentication is enabled, and the request comes from neither a user nor a member.
    pub(crate) fn report_for(&self, headers: &HeaderMap, window: Window) -> Result<Value, Status> {
        self.check_user(&super::request(headers))?;
        Ok(json!(self.own_report(window)))
    }

    /// Returns the problems, the members and the load of the cluster.
    ///
    /// # Errors
    /// Fails if authentication is enabled, and the request does not come from a user.
    pub(crate) async fn cluster_for(
        &self,
        headers: &HeaderMap,
        window: Window,
    ) -> Result<Value, Status> {
        self.check_user(&super::request(headers))?;
        // A node that is not ready may lack the users, so it shows nothing about other members.
        let cluster = if self.status.is_ready() {
            self.last_surveys.get_or_run(window, self.survey_all(true, window)).await
        } else {
            self.survey_all(false, window).await
        };
        self.check_user(&super::request(headers))?; // The node may have caught up in between.
        Ok(cluster)
    }

    async fn survey_all(&self, is_ready: bool, window: Window) -> Value {
        let now = admin::millis(SystemTime::now());
        let mut members = Vec::new();
        for (node, member) in self.status.directory().members() {
            if is_ready || node == self.config.me() {
                members.push((node, member.clone()));
            }
        }
        if members.iter().all(|(node, _)| *node != self.config.me()) {
            members.push((self.config.me(), Member::default()));
        }
        let mut asked = JoinSet::new();
        for (node, member) in members {
            let service = self.clone();
            asked.spawn(async move { (node, service.survey(node, &member, window).await) });
        }
        let mut members = asked.join_all().await;
        members.sort_by_key(|(node, _)| *node);
        let mut cluster =
            Cluster::new(Description { needs_leader: is_ready, ..self.about() }, PROFILE);
        cluster.unit = "synod".into();
        cluster.members = members.into_iter().map(|(_, member)| member).collect();
        cluster.to_json(&admin::diagnose(&cluster), window, now)
    }

    fn about(&self) -> Description {
        let config = &self.config;
        Description {
            system: "etcd",
            cluster: config.cluster(),
            me: config.me(),
            needs_leader: true,
        }
    }

    fn own_report(&self, window: Window) -> NodeReport {
        let status = &self.status;
        let data = Some(self.config.data.as_path());
        let mut report = NodeReport::new(&self.about(), &status.node, data, &self.load, window);
        report.size = status.size();
        report.quota = Some(self.config.quota);
        report.applied = status.applied_slot();
        report.is_disk_full = status.is_disk_full();
        if !status.is_ready() {
            report.obstacle.get_or_insert_with(|| "it waits for the state of the cluster".into());
            return report;
        }
        let connected = status.connected();
        report.unreachable = status.directory().members().map(|(node, _)| node).collect();
        report.unreachable.retain(|node| *node != self.config.me() && !connected.contains(node));
        report.findings = self.alarms().into_iter().map(|it| self.describe_alarm(it)).collect();
        let gauges = [
            ("revision", status.revisions().0.max(1)),
            ("data_bytes", status.size() as i64),
            ("quota_bytes", self.config.quota as i64),
            ("watchers", self.watches.counts().1 as i64),
        ];
        report.gauges = gauges.map(|(name, value)| (name.into(), value)).into();
        report
    }

    fn describe_alarm(&self, Alarm { kind, member }: Alarm) -> Finding {
        let directory = self.status.directory();
        let named = directory.members().find(|(node, _)| self.config.member_id(*node) == member);
        let name = named.map_or("The cluster", |(_, it)| it.name.as_str());
        let finding = Finding::new(Severity::Critical, format!("{name} has the alarm {kind}."));
        if kind == AlarmKind::NoSpace {
            return finding
                .suggest(
                    "Puts fail. Delete keys, and drop old revisions:",
                    "etcdctl compact REVISION",
                )
                .suggest("If a client has raised the alarm, end it:", "etcdctl alarm disarm");
        }
        let advice = "Its state may be wrong. Compare the members, and replace one that differs:";
        finding.suggest(advice, "etcdctl endpoint hashkv --cluster")
    }

    /// Returns a member with its report.
    async fn survey(&self, node: NodeId, member: &Member, window: Window) -> admin::Member {
        let role = match () {
            () if self.status.leader() == Some(node) => "leader",
            () if member.name.is_empty() => "unstarted",
            () if member.is_learner => "learner",
            () => "follower",
        };
        let state = MemberState {
            number: node,
            name: if member.name.is_empty() { node.to_string() } else { member.name.clone() },
            role: role.into(),
            clients: client_urls(member).to_vec(),
            is_connected: self.status.connected().contains(&node),
            ..MemberState::default()
        };
        let contact = if node == self.config.me() {
            Contact::Reported(Box::new(self.own_report(window)))
        } else {
            self.contact(&state, member, window).await
        };
        let mut surveyed = admin::Member::new(state, contact);
        surveyed.removal = Some(format!("etcdctl member remove {:x}", self.config.member_id(node)));
        surveyed
    }

    async fn contact(&self, state: &MemberState, member: &Member, window: Window) -> Contact {
        let fetching = timeout(TIMEOUT, self.fetch_report(member, window));
        let (response, status) = tokio::join!(fetching, self.report_of(state.number, member));
        match response.ok().flatten() {
            Some(it) if it.status() == StatusCode::OK => {
                Contact::from_answer(Some(it.body().as_ref()), self.config.cluster(), state)
            }
            // Its port may serve only gRPC, or refuse this node's host or token.
            _ if status.is_some() => Contact::Unasked,
            _ => Contact::from_answer(None, self.config.cluster(), state),
        }
    }

    async fn fetch_report(&self, member: &Member, window: Window) -> Option<Response<Bytes>> {
        for url in client_urls(member).iter().filter_map(|url| url.parse::<Url>().ok()) {
            // The URL of a Unix socket would lead to this machine.
            let Some(address) = url.address() else { continue };
            let Ok(stream) = self.config.tls.connect(&url, "http/1.1").await else { continue };
            let Ok(mut client) = Client::over(stream).await else { continue };
            let request = hyper::Request::get(format!("{REPORT}?{}", window.query()));
            let mut request = request.body(Empty::<Bytes>::new()).ok()?;
            *request.headers_mut() = self.as_member(()).ok()?.metadata().clone().into_headers();
            request.headers_mut().insert(HOST, address.to_string().parse().ok()?);
            if let Ok(response) = client.fetch(request, MAX_REPORT_BYTES).await {
                return Some(response);
            }
        }
        None
    }
}
