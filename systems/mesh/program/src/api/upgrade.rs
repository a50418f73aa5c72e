//! The refusal of changes that an agent of an earlier release would overlook.

use super::reply::Refusal;
use crate::agent::Running;
use crate::memberlist::decode_tags;

/// The tag in gossip with which an agent says that it knows checks of nodes and external nodes.
pub const TAG: (&str, &str) = ("catalog", "2");

/// Fails while a live agent lacks that tag. `what` names the change.
pub fn require(running: &Running, what: &str) -> Result<(), Refusal> {
    running.read(|agent| {
        for (member, _) in agent.gossip().members().filter(|(_, state)| state.is_live()) {
            let tags = decode_tags(&member.meta);
            if tags.get("role").is_some_and(|role| role == "mesh") && !tags.contains_key(TAG.0) {
                let name = &member.name;
                return Err(
                    format!("{name} would overlook {what}: upgrade all agents first").into()
                );
            }
        }
        Ok(())
    })
}
