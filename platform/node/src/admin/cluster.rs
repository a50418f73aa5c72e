//! The reports of all members, joined into one view. Nothing here does I/O.

use std::collections::BTreeMap;

use model::NodeId;
use serde_json::{Value, json};

use super::finding::Finding;
use super::load::{INTERVAL, Sample, Window};
use super::profile::{Measure, Profile};
use super::report::NodeReport;
use super::snapshot::{Description, MemberState};
use crate::histogram::Distribution;

/// The milliseconds after the end of a sample from which all members should have recorded it.
const SETTLING: u64 = 1000;

/// A cluster as one of its nodes sees it.
#[derive(Clone, Debug)]
#[non_exhaustive]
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
#[non_exhaustive]
pub struct Member {
    pub(super) state: MemberState,
    pub(super) contact: Contact,
    /// The command that removes it.
    pub removal: Option<String>,
}

/// The outcome of a request for a report.
#[derive(Clone, Debug)]
#[non_exhaustive]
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
            // An earlier release refuses the question with JSON that has none of these fields.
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
        json!({
            "system": self.description.system,
            "cluster": format!("{:016x}", self.description.cluster),
            "node": self.member(self.description.me).map(Member::name),
            "leader": self.leader().map(Member::name),
            "workers": self.measure(Measure::Replicated("registered_workers")),
            "findings": findings,
            "figures": Vec::from_iter(figures),
            "members": Vec::from_iter(self.members.iter().map(|it| self.describe(it))),
            "load": {
                "requests": self.profile.requests,
                "from": now.saturating_sub(window.millis()), "to": now, "step": window.step(),
                "points": self.points(now),
            },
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
        let (_, leader) = self.reports().filter_map(|(_, it)| Some((it.term, it.leader?))).max()?;
        self.member(leader).filter(|it| !matches!(it.contact, Contact::Down))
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

    /// Adds the samples of all members.
    fn points(&self, now: u64) -> Vec<Value> {
        let mut steps: BTreeMap<u64, Vec<&Sample>> = BTreeMap::new();
        for sample in self.reports().flat_map(|(_, report)| &report.load) {
            if sample.at.saturating_add(INTERVAL + SETTLING) <= now {
                steps.entry(sample.at).or_default().push(sample);
            }
        }
        let point = |(at, samples): (u64, Vec<&Sample>)| {
            let mut all = Sample::default();
            samples.iter().for_each(|sample| all.append(sample));
            json!({
                "at": at,
                "rate": samples.iter().map(|it| it.rate(it.requests.count())).sum::<f64>(),
                "failed": samples.iter().map(|it| it.rate(it.failed)).sum::<f64>(),
                "latency": percentiles(&all.requests),
                "sync": percentiles(&all.syncs),
                "size": samples.iter().map(|it| it.size).max(),
            })
        };
        steps.into_iter().map(point).collect()
    }
}

/// Returns three percentiles in microseconds, or null if nothing was counted.
fn percentiles(durations: &Distribution) -> Value {
    let micros = |percent| durations.percentile(percent).map(|it| it.as_micros() as u64);
    match durations.count() {
        0 => Value::Null,
        _ => json!({ "p50": micros(50), "p90": micros(90), "p99": micros(99) }),
    }
}
