//! An agent's copy of all instances.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};

use crate::instance::{CONFIGURED_NODE, Instance, NODE};

/// Instances by service and by agent. Those that stand for nodes have the empty name of a service,
/// and are left out unless a function says otherwise.
///
/// Invariant: both maps have the same instances, and no empty inner map.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Catalog {
    /// By the service's name in lower case, and then by agent and ID.
    services: BTreeMap<String, BTreeMap<(String, String), Instance>>,
    /// The key in `services` of each instance, by agent and then by ID.
    agents: BTreeMap<String, BTreeMap<String, String>>,
}

impl Catalog {
    /// Iterates over the names of the services, in lower case.
    pub fn services(&self) -> impl ExactSizeIterator<Item = &str> {
        self.services.keys().skip(self.services.contains_key("").into()).map(String::as_str)
    }

    /// Iterates over the agents that have instances, or checks or metadata of their nodes.
    pub fn agents(&self) -> impl Iterator<Item = &str> {
        self.agents.keys().map(String::as_str).filter(|agent| self.has_agent(agent))
    }

    /// Iterates over the instances of a service, each with its agent.
    pub fn of_service(&self, service: &str) -> impl Iterator<Item = (&str, &Instance)> + use<'_> {
        let name = service.to_ascii_lowercase();
        let instances = if name.is_empty() { None } else { self.services.get(&name) };
        instances.into_iter().flatten().map(|((agent, _), instance)| (agent.as_str(), instance))
    }

    /// Iterates over the instances of an agent.
    pub fn of_agent<'a>(&'a self, agent: &'a str) -> impl Iterator<Item = &'a Instance> {
        self.with_node(agent).filter(|instance| !instance.is_node())
    }

    /// Iterates over the instances that hold the checks and the metadata of an agent's node.
    pub fn of_node<'a>(&'a self, agent: &'a str) -> impl Iterator<Item = &'a Instance> {
        [CONFIGURED_NODE, NODE].into_iter().filter_map(|id| self.get(agent, id))
    }

    /// Iterates over both.
    pub fn with_node<'a>(&'a self, agent: &'a str) -> impl Iterator<Item = &'a Instance> {
        self.agents.get(agent).into_iter().flatten().filter_map(|(id, _)| self.get(agent, id))
    }

    /// Returns the number of an agent's instances.
    pub fn count(&self, agent: &str) -> usize {
        self.agents.get(agent).map_or(0, BTreeMap::len) - self.of_node(agent).count()
    }

    /// Returns whether an agent has an instance, or checks or metadata of its node. An address
    /// alone does not count, so that a node with nothing else ends with its membership.
    pub(crate) fn has_agent(&self, agent: &str) -> bool {
        let Some(ids) = self.agents.get(agent) else { return false };
        let is_bare = |node: &Instance| node.meta.is_empty() && node.checks.is_empty();
        ids.len() > 1 || !self.get(agent, CONFIGURED_NODE).is_some_and(is_bare)
    }

    /// Returns one instance.
    pub fn get(&self, agent: &str, id: &str) -> Option<&Instance> {
        self.services.get(self.agents.get(agent)?.get(id)?)?.get(&(agent.into(), id.into()))
    }

    pub(crate) fn get_mut(&mut self, agent: &str, id: &str) -> Option<&mut Instance> {
        let instances = self.services.get_mut(self.agents.get(agent)?.get(id)?)?;
        instances.get_mut(&(agent.into(), id.into()))
    }

    /// Replaces or removes an instance. `changed` gets the services whose answers may differ.
    pub(crate) fn set(
        &mut self,
        agent: &str,
        id: &str,
        instance: Option<Instance>,
        mut changed: impl FnMut(String),
    ) {
        let key = (agent.to_string(), id.to_string());
        let ids = self.agents.entry(agent.into()).or_default();
        let old = ids.remove(id);
        if let Some(service) = &old {
            let instances = self.services.get_mut(service).expect("Both maps have it.");
            let removed = instances.remove(&key);
            assert!(removed.is_some(), "Both maps have the same instances.");
            if instances.is_empty() {
                self.services.remove(service);
            }
        }
        if let Some(instance) = instance {
            let service = instance.service.to_ascii_lowercase();
            ids.insert(id.into(), service.clone());
            self.services.entry(service.clone()).or_default().insert(key, instance);
            if old.as_ref() != Some(&service) {
                changed(service);
            }
        } else if ids.is_empty() {
            self.agents.remove(agent);
        }
        old.into_iter().for_each(changed);
    }

    /// Removes the instances of all other agents.
    pub(crate) fn keep_only(&mut self, agent: &str) {
        self.agents.retain(|name, _| name == agent);
        self.services.retain(|_, instances| {
            instances.retain(|(name, _), _| name == agent);
            !instances.is_empty()
        });
    }
}
