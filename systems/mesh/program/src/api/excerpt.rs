//! Nodes with some of their instances, and their JSON with Consul's names.
//!
//! A query copies its excerpt out of the agent, and draws it afterwards. So DNS and gossip wait
//! only for the copy.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use mesh::shared::{LIVENESS, Node};
use mesh::{Agent, Check, CheckDefinition, Health, Instance, Kind, Revisions, Target};
use serde_json::{Value, json};

/// The index of a part whose revision is unknown.
const FIRST_REVISION: u64 = 1;

/// A node with some of its instances.
pub struct Excerpt<'a> {
    pub name: String,
    /// The node. The checks of an agent begin with what gossip says about it.
    pub node: Node,
    pub instances: Vec<Instance>,
    datacenter: &'a str,
    /// The index of the changes that the store has not confirmed yet.
    next_revision: u64,
}

impl<'a> Excerpt<'a> {
    /// Copies an agent or an external node, without instances.
    pub fn of(agent: &Agent, name: &str, is_external: bool, datacenter: &'a str) -> Excerpt<'a> {
        let external = if is_external { agent.shared().nodes().get(name) } else { None };
        let node = external.cloned().unwrap_or_else(|| {
            let address = agent.gossip().find(name).map(|(member, _)| member.host().to_string());
            let mut node = Node { address: address.unwrap_or_default(), ..Node::default() };
            node.revisions = agent.node_revisions(name);
            node.checks.push(liveness(agent.liveness(name), node.revisions.created));
            for part in agent.catalog().of_node(name) {
                if part.is_from_file {
                    node.meta.extend(part.meta.clone());
                    if node.address.is_empty() {
                        node.address.clone_from(&part.address);
                    }
                }
                node.checks.extend(part.checks.iter().cloned());
            }
            node.tagged_addresses = tagged_addresses(&node.address);
            node
        });
        let is_ahead = name == agent.name() && agent.unpublished() > 0;
        let next_revision = if is_ahead { agent.next_revision() } else { FIRST_REVISION };
        Excerpt { name: name.into(), node, instances: Vec::new(), datacenter, next_revision }
    }

    /// Returns an excerpt whose JSON has every field, for [`Filter`](super::filter::Filter).
    pub fn sample() -> Excerpt<'static> {
        let map = BTreeMap::from([("*".to_string(), String::new())]);
        let checks = vec![liveness(Health::Passing, FIRST_REVISION)];
        let instance = Instance {
            meta: map.clone(),
            tagged_addresses: BTreeMap::from([("*".into(), Default::default())]),
            checks: checks.clone(),
            ..Instance::default()
        };
        let node = Node { meta: map.clone(), tagged_addresses: map, checks, ..Node::default() };
        Excerpt {
            name: String::new(),
            node,
            instances: vec![instance],
            datacenter: "",
            next_revision: FIRST_REVISION,
        }
    }

    pub fn node(&self) -> Value {
        let Node { id, address, tagged_addresses, meta, revisions, .. } = &self.node;
        let revisions = revisions.or(self.next_revision);
        json!({
            "ID": id, "Node": self.name, "Address": address, "Datacenter": self.datacenter,
            "TaggedAddresses": tagged_addresses, "Meta": meta,
            "CreateIndex": revisions.created, "ModifyIndex": revisions.modified,
        })
    }

    pub fn service(&self, it: &Instance) -> Value {
        let tagged = it.tagged_addresses.iter();
        let tagged = tagged.map(|(name, it)| (name, json!({ "Address": it.0, "Port": it.1 })));
        let revisions = it.revisions.or(self.next_revision);
        json!({
            "ID": it.id, "Service": it.service, "Tags": it.tags, "Address": it.address,
            "Port": it.port, "Meta": it.meta, "TaggedAddresses": BTreeMap::from_iter(tagged),
            "Weights": { "Passing": it.weights[0], "Warning": it.weights[1] }, "Kind": "",
            "EnableTagOverride": it.allows_tag_override, "Datacenter": self.datacenter,
            "CreateIndex": revisions.created, "ModifyIndex": revisions.modified,
        })
    }

    /// Returns the node and an instance in one object.
    pub fn flat(&self, instance: &Instance) -> Value {
        let mut flat = self.node();
        flat["NodeMeta"] = flat.as_object_mut().and_then(|it| it.remove("Meta")).into();
        for (name, value) in self.service(instance).as_object().into_iter().flatten() {
            match name.as_str() {
                "Datacenter" => {}
                "CreateIndex" | "ModifyIndex" => flat[name] = value.clone(),
                "Service" => flat["ServiceName"] = value.clone(),
                _ => flat[format!("Service{name}")] = value.clone(),
            }
        }
        flat
    }

    /// Returns the node, an instance, and the checks of both.
    pub fn entry(&self, instance: &Instance) -> Value {
        let mut entry = json!({});
        entry["Node"] = self.node();
        entry["Service"] = self.service(instance);
        entry["Checks"] = self.node_checks().chain(self.checks(instance)).collect();
        entry
    }

    pub fn node_checks(&self) -> impl Iterator<Item = Value> {
        self.node.checks.iter().map(|check| self.check(check, &Instance::default()))
    }

    pub fn checks(&self, instance: &Instance) -> impl Iterator<Item = Value> {
        instance.checks.iter().map(move |check| self.check(check, instance))
    }

    /// Returns the checks of the node and of all its instances here.
    pub fn all_checks(&self) -> impl Iterator<Item = Value> {
        self.node_checks().chain(self.instances.iter().flat_map(|it| self.checks(it)))
    }

    fn check(&self, check: &Check, instance: &Instance) -> Value {
        let Check { definition, health, output, revisions, .. } = check;
        let revisions = revisions.or(self.next_revision);
        let mut description = json!({});
        let kind = match &definition.kind {
            _ if definition.id == LIVENESS => "",
            Kind::Probe { target: Target::Http { options, .. }, .. } if options.is_grpc => "grpc",
            Kind::Probe { target: Target::Http { .. }, .. } => "http",
            Kind::Probe { target: Target::Tcp(_), .. } => "tcp",
            Kind::Ttl(_) => "ttl",
            Kind::Maintenance => "maintenance",
            Kind::External(text) => {
                description = serde_json::from_str(text).unwrap_or(description);
                let has = |kind: &&str| description.get(kind.to_uppercase()).is_some();
                ["http", "tcp", "grpc"].into_iter().find(has).unwrap_or_default()
            }
        };
        json!({
            "Node": self.name, "CheckID": definition.id, "Name": definition.name,
            "Status": health.name(), "Notes": definition.notes, "Output": output,
            "ServiceID": instance.id, "ServiceName": instance.service,
            "ServiceTags": instance.tags, "Type": kind, "Definition": description,
            "CreateIndex": revisions.created, "ModifyIndex": revisions.modified,
        })
    }
}

/// Returns the address of an agent under each name that Consul gives it.
fn tagged_addresses(address: &str) -> BTreeMap<String, String> {
    let names = match address.parse() {
        Ok(IpAddr::V4(_)) => ["lan", "lan_ipv4", "wan", "wan_ipv4"],
        Ok(IpAddr::V6(_)) => ["lan", "lan_ipv6", "wan", "wan_ipv6"],
        Err(_) => return BTreeMap::new(),
    };
    names.into_iter().map(|name| (name.into(), address.into())).collect()
}

/// Returns what gossip says about a node as a check. No revision changes it after its creation.
fn liveness(health: Health, created: u64) -> Check {
    let output = match health {
        Health::Passing => "Agent alive and reachable",
        _ => "Agent not live or unreachable",
    };
    let usual = CheckDefinition::new(LIVENESS.into(), Kind::Ttl(Duration::ZERO));
    let definition = CheckDefinition { name: "Serf Health Status".into(), ..usual };
    let revisions = Revisions::default().or(created);
    Check { output: output.into(), revisions, ..Check::new(definition, health) }
}
