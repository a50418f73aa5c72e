//! The reports of all members, joined into one view. Nothing here does I/O.

use model::NodeId;
use serde_json::{Value, json};

use super::finding::Finding;
use super::load::{self, Window, percentiles};
use super::profile::{Measure, Profile};
use super::report::NodeReport;
use super::snapshot::{Description, MemberState};

/// A cluster as one of its nodes sees it.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(super) description: Description,
    pub(super) profile: Profile,
    /// The members, this node included.
    pub members: Vec<Member>,
    /// The name of the nodes' unit of systemd.
    pub unit: String,
}

/// A member, and its answer to the request for its report.
#[derive(Clone, Debug)]
pub struct Member {
    pub(super) state: MemberState,
    pub(super) contact: Contact,
    /// The command that removes it.
    pub removal: Option<String>,
}

/// The outcome of a request for a report.
#[derive(Clone, Debug)]
pub enum Contact {
    /// The member has sent it.
    Reported(Box<NodeReport>),
    /// The member answers, but its release has no such reports.
    OtherRelease,
    /// This node is connected to it, and cannot ask.
    Unasked,
    /// This node is connected to it, and gets no answer in time.
    Silent,
    /// This node has neither a connection nor an answer.
    Down,
}

impl Contact {
    /// Reads the answer of a member, if there is one.
    pub fn from_answer(answer: Option<&[u8]>, cluster: u64, member: &MemberState) -> Contact {
        match answer.map(serde_json::from_slice::<NodeReport>) {
            // A refusal is JSON that has none of these fields.
            Some(Ok(report)) if report.version.is_empty() => Contact::OtherRelease,
            Some(Ok(report)) if (report.cluster, report.node) == (cluster, member.number) => {
                Contact::Reported(Box::new(report))
            }
            Some(Err(_)) if member.is_connected => Contact::OtherRelease,
            _ if member.is_connected => Contact::Silent,
            _ => Contact::Down,
        }
    }
}

impl Member {
    /// Returns a member that the console calls by the name in its state.
    pub fn new(state: MemberState, contact: Contact) -> Member {
        Member { state, contact, removal: None }
    }

    pub(super) fn name(&self) -> &str {
        &self.state.name
    }

    pub(super) fn report(&self) -> Option<&NodeReport> {
        if let Contact::Reported(report) = &self.contact { Some(report) } else { None }
    }

    pub(super) fn is_up(&self) -> bool {
        !matches!(self.contact, Contact::Silent | Contact::Down)
    }

    pub(super) fn is_worker(&self) -> bool {
        self.state.role == "worker"
    }
}

impl Cluster {
    /// Returns a cluster without members.
    pub fn new(description: Description, profile: Profile) -> Cluster {
        let unit = format!("synod-{}", description.system);
        Cluster { description, profile, members: Vec::new(), unit }
    }

    /// Returns what the console shows, at a time in milliseconds since 1970.
    pub fn to_json(&self, findings: &[Finding], window: Window, now: u64) -> Value {
        let figures = self.profile.figures.iter().filter_map(|(label, measure)| {
            let is_size = measure.gauge().ends_with("bytes");
            Some(json!({ "label": label, "value": self.measure(*measure)?, "is_size": is_size }))
        });
        let samples = self.reports().flat_map(|(_, report)| &report.load);
        json!({
            "system": self.description.system,
            "cluster": format!("{:016x}", self.description.cluster),
            "node": self.member(self.description.me).map(Member::name),
            "leader": self.leader().map(Member::name),
            "workers": self.measure(Measure::Replicated("registered_workers")),
            "unasked_workers": self.unasked_workers(),
            "findings": findings,
            "figures": Vec::from_iter(figures),
            "members": Vec::from_iter(self.members.iter().map(|it| self.describe(it))),
            "load": load::chart(self.profile.requests, samples, window, now),
        })
    }

    pub(super) fn member(&self, number: NodeId) -> Option<&Member> {
        self.members.iter().find(|it| it.state.number == number)
    }

    pub(super) fn reports(&self) -> impl Iterator<Item = (&Member, &NodeReport)> {
        self.members.iter().filter_map(|member| Some((member, member.report()?)))
    }

    /// Returns the leader of the highest term that any member knows one for, unless it is down.
    pub(super) fn leader(&self) -> Option<&Member> {
        // A worker hears of a change last.
        let me = self.description.me;
        let reports = self.reports().filter(|(it, _)| !it.is_worker() || it.state.number == me);
        let (_, leader) = reports.filter_map(|(_, it)| Some((it.term, it.leader?))).max()?;
        self.member(leader).filter(|it| !matches!(it.contact, Contact::Down))
    }

    /// Returns the number of registered workers that are not among its members.
    pub(super) fn unasked_workers(&self) -> i64 {
        let registered = self.measure(Measure::Replicated("registered_workers")).unwrap_or(0);
        let asked = self.members.iter().filter(|member| member.is_worker()).count();
        registered.saturating_sub(asked as i64).max(0)
    }

    /// Returns a number for the whole cluster, unless no member has its gauge.
    pub(super) fn measure(&self, measure: Measure) -> Option<i64> {
        let values = self.reports().filter_map(|(member, report)| {
            let is_here = member.state.number == self.description.me;
            Some(((report.applied, is_here), *report.gauges.get(measure.gauge())?))
        });
        match measure {
            Measure::Replicated(_) => values.max().map(|(_, value)| value),
            Measure::Sum(_) => values.map(|(_, value)| value).reduce(i64::saturating_add),
        }
    }

    /// Returns the entries that a member lacks, although another one had them some seconds ago.
    pub(super) fn lag(&self, member: &Member) -> Option<u64> {
        if !self.description.needs_leader || member.is_worker() {
            return None;
        }
        let settled = self.reports().map(|(_, report)| report.applied_earlier).max()?;
        Some(settled.saturating_sub(member.report()?.applied))
    }

    fn describe(&self, member: &Member) -> Value {
        let state = match &member.contact {
            Contact::Reported(report) if report.obstacle.is_some() => "not ready",
            Contact::Reported(_) | Contact::OtherRelease | Contact::Unasked => "up",
            Contact::Silent => "silent",
            Contact::Down => "down",
        };
        let report = member.report().map(|it| {
            let requests = &it.last_minute.requests;
            json!({
                "version": it.version, "memory": it.memory, "lag": self.lag(member),
                "disk": it.disk.map(|(free, total)| json!({ "free": free, "total": total })),
                "rate": it.last_minute.rate(requests.count()), "latency": percentiles(requests),
            })
        });
        let MemberState { name, role, clients, .. } = &member.state;
        json!({ "name": name, "role": role, "clients": clients, "state": state, "report": report })
    }
}
