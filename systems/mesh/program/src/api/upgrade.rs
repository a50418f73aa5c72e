//! The refusal of changes that an agent of an earlier release would overlook.

use mesh::{Instance, is_host};

use super::reply::Refusal;
use crate::agent::Running;
use crate::memberlist::decode_tags;

/// The tag in gossip with which an agent says what it knows: the last [`Feature`].
pub const TAG: (&str, &str) = ("catalog", "3");

/// The tag of release 4, and so of an agent that holds an upgrade.
pub const HELD_TAG: (&str, &str) = (TAG.0, "2");

#[derive(Clone, Copy)]
pub enum Feature {
    /// Checks of nodes, and external nodes.
    Nodes = 2,
    /// Any name for a service, any address, and the marks and tombstones of deletions.
    NamesAndMarks = 3,
}

/// Fails while this or another live agent lacks a feature. `what` names the change.
pub fn require(running: &Running, feature: Feature, what: &str) -> Result<(), Refusal> {
    running.read(|agent| {
        let me = agent.gossip().me();
        let others =
            agent.gossip().members().filter(|(it, state)| state.is_live() && it.meta != me.meta);
        for member in others.map(|(member, _)| member).chain([me]) {
            let tags = decode_tags(&member.meta);
            let known = tags.get(TAG.0).and_then(|level| level.parse::<u8>().ok());
            if tags.get("role").is_some_and(|role| role == "mesh") && known < Some(feature as u8) {
                let name = &member.name;
                let remedy = "upgrade all agents first, without --hold-upgrade";
                return Err(format!("{name} would overlook {what}: {remedy}").into());
            }
        }
        Ok(())
    })
}

/// Returns whether release 4 can read an instance.
pub fn suits_release_4(instance: &Instance) -> bool {
    instance.has_plain_name() && (instance.address.is_empty() || is_host(&instance.address))
}

/// Fails if a live agent cannot read an instance's address, or the name of its service.
pub fn check_instance(running: &Running, instance: &Instance) -> Result<(), Refusal> {
    check_address(running, &instance.address)?;
    if instance.has_plain_name() {
        return Ok(());
    }
    require(running, Feature::NamesAndMarks, "a service with such a name")
}

/// Fails if a live agent cannot read an address.
pub fn check_address(running: &Running, address: &str) -> Result<(), Refusal> {
    if address.is_empty() || is_host(address) {
        return Ok(());
    }
    require(running, Feature::NamesAndMarks, "an address that is not that of a host")
}
