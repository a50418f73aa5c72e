//! The answers to queries, with Consul's names.

use std::collections::{BTreeMap, BTreeSet};

use mesh::gossip::{Member, State};
use mesh::{Agent, Check, Health, Instance, Kind, Target};
use serde_json::{Map, Value, json};

use super::Refusal;
use super::parameters::Parameters;
use crate::agent::Running;
use crate::memberlist::decode_tags;

/// What a path asks for.
#[derive(Clone, Copy)]
pub enum View<'a> {
    Leader,
    Peers,
    Agent,
    Members,
    OwnServices,
    OwnService(&'a str),
    OwnChecks,
    Datacenters,
    Nodes,
    Node(&'a str),
    Services,
    Service(&'a str),
    Health(&'a str),
    ServiceChecks(&'a str),
    NodeChecks(&'a str),
    State(Option<Health>),
}

/// A view with the instances that it keeps.
pub struct Selection<'a> {
    view: View<'a>,
    tags: Vec<String>,
    is_passing: bool,
}

/// One agent's state, as the API shows it.
struct Renderer<'a> {
    agent: &'a Agent,
    datacenter: &'a str,
}

/// Returns the view of a path after `/v1/`.
pub fn route(path: &str) -> Option<View<'_>> {
    Some(match path.splitn(3, '/').collect::<Vec<_>>()[..] {
        ["status", "leader"] => View::Leader,
        ["status", "peers"] => View::Peers,
        ["agent", "self"] => View::Agent,
        ["agent", "members"] => View::Members,
        ["agent", "services"] => View::OwnServices,
        ["agent", "service", id] => View::OwnService(id),
        ["agent", "checks"] => View::OwnChecks,
        ["catalog", "datacenters"] => View::Datacenters,
        ["catalog", "nodes"] => View::Nodes,
        ["catalog", "node", name] => View::Node(name),
        ["catalog", "services"] => View::Services,
        ["catalog", "service", name] => View::Service(name),
        ["health", "service", name] => View::Health(name),
        ["health", "checks", name] => View::ServiceChecks(name),
        ["health", "node", name] => View::NodeChecks(name),
        ["health", "state", "any"] => View::State(None),
        ["health", "state", name] => {
            View::State(Some(Health::ALL.into_iter().find(|it| it.name() == name)?))
        }
        _ => return None,
    })
}

impl<'a> View<'a> {
    /// Returns the only service on which it depends, if there is one.
    pub fn service(self) -> Option<&'a str> {
        match self {
            View::Service(name) | View::Health(name) | View::ServiceChecks(name) => Some(name),
            _ => None,
        }
    }
}

impl<'a> Selection<'a> {
    pub fn take(view: View<'a>, parameters: &mut Parameters) -> Result<Selection<'a>, String> {
        let has_tags = matches!(view, View::Service(_) | View::Health(_));
        let mut tags = if has_tags { parameters.take_all("tag") } else { Vec::new() };
        tags.retain(|tag| !tag.is_empty());
        let is_passing =
            matches!(view, View::Health(_)) && parameters.switch("passing")? == Some(true);
        Ok(Selection { view, tags, is_passing })
    }

    pub fn render(&self, running: &Running, agent: &Agent) -> Result<Value, Refusal> {
        let needs_catalog = !matches!(self.view, View::Leader | View::Agent | View::Members);
        if let Some(obstacle) = agent.obstacle().filter(|_| needs_catalog) {
            return Err(Refusal(503, obstacle.into()));
        }
        if let Some(doubt) = self.doubt(agent) {
            return Err(Refusal(503, doubt));
        }
        let (catalog, me) = (agent.catalog(), agent.name());
        let it = Renderer { agent, datacenter: running.zone.datacenter() };
        let selected = |service| {
            let tagged = agent.locate(service).filter(|found| self.has_tags(found.instance));
            tagged.filter(|found| !self.is_passing || found.health == Health::Passing)
        };
        Ok(match self.view {
            // Clients only ask whether there is one.
            View::Leader if agent.obstacle().or(agent.store_problem()).is_some() => json!(""),
            View::Leader => json!(running.store.nodes[0]),
            View::Peers => json!(running.store.nodes),
            View::Agent => it.own(),
            View::Members => agent.gossip().members().map(member).collect(),
            View::OwnServices => it.services(me),
            View::OwnService(id) => {
                let missing = || Refusal(404, format!("unknown service ID: {id}"));
                it.service(catalog.get(me, id).ok_or_else(missing)?)
            }
            View::OwnChecks => {
                let checks = catalog.of_agent(me).flat_map(|instance| checks(me, instance));
                checks
                    .map(|it| (it["CheckID"].as_str().unwrap_or_default().to_string(), it))
                    .collect()
            }
            View::Datacenters => json!([it.datacenter]),
            View::Nodes => it.nodes().into_iter().map(|name| it.node(name)).collect(),
            View::Node(name) | View::NodeChecks(name) if !it.nodes().contains(name) => {
                if matches!(self.view, View::Node(_)) { Value::Null } else { json!([]) }
            }
            View::Node(name) => json!({ "Node": it.node(name), "Services": it.services(name) }),
            View::Services => it.tags(),
            View::Service(name) => {
                selected(name).map(|at| it.flat(at.agent, at.instance)).collect()
            }
            View::Health(name) => {
                selected(name).map(|at| it.entry(at.agent, at.instance)).collect()
            }
            View::ServiceChecks(name) => {
                selected(name).flat_map(|at| checks(at.agent, at.instance)).collect()
            }
            View::NodeChecks(name) => it.node_checks(name).collect(),
            View::State(health) => {
                let all = it.nodes().into_iter().flat_map(|name| it.node_checks(name));
                all.filter(|check| health.is_none_or(|it| check["Status"] == it.name())).collect()
            }
        })
    }

    /// Returns why the answer depends on an agent whose state and address are unknown.
    fn doubt(&self, agent: &Agent) -> Option<String> {
        let wanted = if self.is_passing { Health::Passing } else { Health::Warning };
        let all = agent.catalog().services().flat_map(|service| agent.locate(service));
        match self.view {
            View::Service(name) | View::Health(name) => {
                agent.doubt(agent.locate(name).filter(|it| self.has_tags(it.instance)), wanted)
            }
            View::Node(name) | View::NodeChecks(name) if agent.gossip().find(name).is_none() => {
                agent.doubt(all.filter(|it| it.agent == name), wanted)
            }
            View::State(_) => agent.doubt(all, wanted),
            _ => None,
        }
    }

    fn has_tags(&self, instance: &Instance) -> bool {
        self.tags.iter().all(|tag| instance.has_tag(tag))
    }
}

impl<'a> Renderer<'a> {
    fn own(&self) -> Value {
        let config = json!({
            "Datacenter": self.datacenter, "NodeName": self.agent.name(), "NodeID": "",
            "Server": false, "Version": env!("CARGO_PKG_VERSION"),
        });
        let me = member((self.agent.gossip().me(), State::Alive));
        json!({ "Config": config, "Member": me, "Meta": {} })
    }

    /// Returns the members and the agents that have instances, unless they have left.
    fn nodes(&self) -> BTreeSet<&'a str> {
        let members = self.agent.gossip().members().map(|(it, _)| it.name.as_str());
        members.chain(self.agent.catalog().agents()).filter(|it| !self.agent.has_left(it)).collect()
    }

    fn node(&self, name: &str) -> Value {
        let address =
            self.agent.gossip().find(name).map(|(it, _)| it.host().to_string()).unwrap_or_default();
        json!({
            "ID": "", "Node": name, "Address": address, "Datacenter": self.datacenter,
            "TaggedAddresses": {}, "Meta": {},
        })
    }

    /// Returns the tags of each service. Its name has the case of its first instance.
    fn tags(&self) -> Value {
        let mut services = Map::new();
        for service in self.agent.catalog().services() {
            let instances = || self.agent.locate(service).map(|it| it.instance);
            let tags = BTreeSet::from_iter(instances().flat_map(|it| &it.tags));
            services.extend(instances().next().map(|it| (it.service.clone(), json!(tags))));
        }
        services.into()
    }

    fn services(&self, agent: &str) -> Value {
        self.agent.catalog().of_agent(agent).map(|it| (it.id.clone(), self.service(it))).collect()
    }

    fn service(&self, it: &Instance) -> Value {
        let tagged = it.tagged_addresses.iter();
        let tagged = tagged.map(|(name, it)| (name, json!({ "Address": it.0, "Port": it.1 })));
        json!({
            "ID": it.id, "Service": it.service, "Tags": it.tags, "Address": it.address,
            "Port": it.port, "Meta": it.meta, "TaggedAddresses": BTreeMap::from_iter(tagged),
            "Weights": { "Passing": it.weights[0], "Warning": it.weights[1] },
            "EnableTagOverride": false, "Datacenter": self.datacenter,
        })
    }

    /// Returns a node and an instance in one object.
    fn flat(&self, agent: &str, instance: &Instance) -> Value {
        let mut flat = self.node(agent);
        flat["NodeMeta"] = flat.as_object_mut().and_then(|it| it.remove("Meta")).into();
        for (name, value) in self.service(instance).as_object().into_iter().flatten() {
            match name.as_str() {
                "Datacenter" => {}
                "Service" => flat["ServiceName"] = value.clone(),
                _ => flat[format!("Service{name}")] = value.clone(),
            }
        }
        flat
    }

    fn entry(&self, agent: &str, instance: &Instance) -> Value {
        let checks =
            Vec::from_iter([self.liveness(agent)].into_iter().chain(checks(agent, instance)));
        json!({ "Node": self.node(agent), "Service": self.service(instance), "Checks": checks })
    }

    fn node_checks(&self, agent: &'a str) -> impl Iterator<Item = Value> + use<'a> {
        let instances = self.agent.catalog().of_agent(agent);
        [self.liveness(agent)].into_iter().chain(instances.flat_map(move |it| checks(agent, it)))
    }

    /// Returns what gossip says about an agent, as a check.
    fn liveness(&self, agent: &str) -> Value {
        let (health, output) = match self.agent.gossip().find(agent) {
            Some((_, state)) if state.is_live() => (Health::Passing, "Agent alive and reachable"),
            _ => (Health::Critical, "Agent not live or unreachable"),
        };
        json!({
            "Node": agent, "CheckID": "serfHealth", "Name": "Serf Health Status",
            "Status": health.name(), "Notes": "", "Output": output, "ServiceID": "",
            "ServiceName": "", "ServiceTags": [], "Type": "",
        })
    }
}

fn checks<'a>(agent: &'a str, instance: &'a Instance) -> impl Iterator<Item = Value> + 'a {
    instance.checks.iter().map(move |Check { definition, health, output }| {
        let kind = match definition.kind {
            Kind::Probe { target: Target::Http { .. }, .. } => "http",
            Kind::Probe { target: Target::Tcp(_), .. } => "tcp",
            Kind::Ttl(_) => "ttl",
            Kind::Maintenance => "maintenance",
        };
        json!({
            "Node": agent, "CheckID": definition.id, "Name": definition.name,
            "Status": health.name(), "Notes": definition.notes, "Output": output,
            "ServiceID": instance.id, "ServiceName": instance.service,
            "ServiceTags": instance.tags, "Type": kind,
        })
    })
}

fn member((member, state): (&Member, State)) -> Value {
    // These are Serf's numbers.
    let status = match state {
        State::Alive | State::Suspected => 1,
        State::Left => 3,
        State::Failed => 4,
    };
    let version = |index: usize| member.versions.get(index).copied().unwrap_or(0);
    json!({
        "Name": member.name, "Addr": member.host(), "Port": member.address.port(),
        "Tags": decode_tags(&member.meta), "Status": status,
        "ProtocolMin": version(0), "ProtocolMax": version(1), "ProtocolCur": version(2),
        "DelegateMin": version(3), "DelegateMax": version(4), "DelegateCur": version(5),
    })
}
