//! The console of an agent: the problems of the mesh, its services, and their checks.

pub mod keys;

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::{Duration, SystemTime};

use mesh::gossip::State;
use mesh::{Agent, Check, Health, Located};
use node::admin::Severity::{Critical, Notice, Warning};
use node::admin::{Finding, console, millis, quote};
use node::request_queue::lock;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::Running;
use crate::api::AccessFlags;

/// The time between two records of the history, and the records of an hour.
const INTERVAL: Duration = Duration::from_secs(5);
const MAX_RECORDS: usize = 3600 / INTERVAL.as_secs() as usize;

/// The findings of one kind that are listed. The tables have the others.
const MAX_FINDINGS: usize = 10;

/// The instances of a service that are listed: at most 8 MiB of outputs.
const MAX_INSTANCES: usize = 500;

/// The settings and the memory of the console.
pub struct Console {
    /// The address of the HTTP API, for commands.
    api: SocketAddr,
    /// Whether anybody may query that API. Otherwise the console shows only what DNS tells.
    is_api_open: bool,
    /// Whether anybody may read its keys.
    pub shows_keys: bool,
    /// The instances by their health and the members by their state, oldest first.
    history: Mutex<VecDeque<Value>>,
}

/// Returns the page.
pub fn page() -> String {
    console::frame(
        "mesh",
        &[("Overview", "#"), ("Keys", "#keys")],
        include_str!("mesh.html"),
        include_str!("mesh.js"),
    )
}

/// Returns the instances of a service that pass, that warn, and that are critical.
pub fn count(agent: &Agent, service: &str) -> [usize; 3] {
    let mut counts = [0; 3];
    agent.locate(service).for_each(|it| counts[it.health as usize] += 1);
    counts
}

impl Console {
    pub fn new(api: SocketAddr, access: &AccessFlags) -> Console {
        let is_api_open = !access.needs_certificates();
        Console { api, is_api_open, shows_keys: !access.has_logins(), history: Mutex::default() }
    }

    /// Records the state of the whole mesh, forever.
    pub async fn record(&self, running: &Running) {
        loop {
            let record = running.read(census);
            {
                let mut history = lock(&self.history);
                if history.len() == MAX_RECORDS {
                    history.pop_front();
                }
                history.push_back(record);
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Returns the records of the last hour.
    pub fn history(&self) -> Value {
        let to = millis(SystemTime::now());
        json!({ "to": to, "step": INTERVAL.as_millis() as u64, "points": *lock(&self.history) })
    }

    /// Returns the problems, the worst first. They name only services, agents, and the `silent`
    /// nodes of the store.
    pub fn findings(
        &self,
        agent: &Agent,
        obstacle: Option<&str>,
        silent: &[String],
    ) -> Vec<Finding> {
        let api = quote(&self.api.to_string());
        let mut findings = Vec::new();
        if let Some(why) = obstacle {
            let finding = Finding::new(Critical, format!("This agent is not ready: {why}."));
            findings.push(finding.suggest("Read its log:", "journalctl -u synod-mesh -e"));
        }
        if let Some(why) = agent.store_problem() {
            let advice = "The agent answers from its copy, but changes wait. Look at etcd:";
            let finding = Finding::new(Critical, format!("etcd fails: {why}."));
            findings.push(finding.suggest(advice, "synod-etcd top STORE"));
        } else if !silent.is_empty() {
            let summary = format!("Nodes of etcd do not answer: {}.", silent.join(", "));
            let advice = "Changes stop if it loses its majority. On their machines:";
            let finding = Finding::new(Warning, summary);
            findings.push(finding.suggest(advice, "systemctl start synod-etcd"));
        }
        let failed = agent.gossip().members().filter(|(_, state)| *state == State::Failed);
        let failed = failed.map(|(member, _)| {
            let finding = Finding::new(Warning, format!("The agent {} has failed.", member.name))
                .suggest("Its instances get no traffic. Start it:", "systemctl start synod-mesh");
            // A removal needs the store.
            if agent.store_problem().is_some() {
                return finding;
            }
            let removal = format!("synod-mesh members {api} --remove {}", quote(&member.name));
            finding.suggest("If its machine is gone for good, remove its instances:", removal)
        });
        findings.extend(shorten(failed.collect(), "agents"));
        let services = agent.services().filter_map(|name| diagnose(name, count(agent, name)));
        findings.extend(shorten(services.collect(), "services"));
        findings.sort_by_key(|finding| finding.severity);
        findings
    }

    /// Returns the instances of a service with their checks, the worst first.
    pub fn service(&self, agent: &Agent, name: &str) -> Value {
        let mut all = Vec::from_iter(agent.locate(name));
        all.sort_by_key(|it| Reverse(it.health));
        let shown = all.iter().take(MAX_INSTANCES).map(|it| self.instance(agent, it));
        json!({
            "name": name, "count": all.len(), "instances": Vec::from_iter(shown),
            "hides_checks": !self.is_api_open,
        })
    }

    /// Describes an instance. The target of a check may hold a password, so the API omits it too.
    fn instance(&self, agent: &Agent, located: &Located<'_>) -> Value {
        let instance = located.instance;
        let address = match located.host {
            Some(host) if instance.address.is_empty() => host.to_string(),
            _ => instance.address.clone(),
        };
        let state = agent.gossip().find(located.agent).map(|(_, state)| state.name());
        let mut json = json!({
            "agent": located.agent, "agent_state": state, "address": address,
            "port": instance.port, "health": located.health.name(),
        });
        if self.is_api_open {
            let describe = |check: &Check, is_of_node: bool| {
                json!({
                    "name": check.definition.name, "notes": check.definition.notes,
                    "health": check.health.name(), "output": check.output, "of_node": is_of_node,
                })
            };
            let of_node: Vec<&Check> = if located.external.is_some() {
                agent.shared().nodes().get(located.agent).iter().flat_map(|it| &it.checks).collect()
            } else {
                agent.catalog().of_node(located.agent).flat_map(|it| &it.checks).collect()
            };
            let own = instance.checks.iter().map(|check| describe(check, false));
            let checks = of_node.into_iter().map(|check| describe(check, true)).chain(own);
            json["id"] = json!(instance.id);
            json["tags"] = json!(instance.tags);
            json["checks"] = checks.collect();
        }
        json
    }
}

fn census(agent: &Agent) -> Value {
    let mut record = json!({ "at": millis(SystemTime::now()) });
    let counts = Vec::from_iter(agent.services().map(|name| count(agent, name)));
    for health in Health::ALL {
        record[health.name()] = counts.iter().map(|it| it[health as usize]).sum::<usize>().into();
    }
    for state in [State::Alive, State::Suspected, State::Failed] {
        record[state.name()] = agent.gossip().members().filter(|it| it.1 == state).count().into();
    }
    record
}

fn diagnose(service: &str, [passing, warning, critical]: [usize; 3]) -> Option<Finding> {
    let all = passing + warning + critical;
    let finding = if critical == all {
        Finding::new(Critical, format!("The service {service} has no healthy instance."))
            .advise("DNS and proxies find none. The outputs of its checks say why.")
    } else if critical > 0 {
        Finding::new(Warning, format!("Critical instances of {service}: {critical} of {all}."))
            .advise("The others get their traffic. The outputs of the checks say why.")
    } else if warning > 0 {
        Finding::new(Notice, format!("Instances of {service} that warn: {warning} of {all}."))
    } else {
        return None;
    };
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    Some(finding.link(format!("#service/{}", utf8_percent_encode(service, RESERVED))))
}

/// Keeps the worst findings, and counts the others in a last one.
fn shorten(mut findings: Vec<Finding>, subjects: &str) -> Vec<Finding> {
    findings.sort_by_key(|finding| finding.severity);
    if let Some(next) = findings.get(MAX_FINDINGS) {
        let rest = findings.len() - MAX_FINDINGS;
        let last =
            Finding::new(next.severity, format!("Further {subjects} with problems: {rest}."));
        findings.truncate(MAX_FINDINGS);
        findings.push(last);
    }
    findings
}
