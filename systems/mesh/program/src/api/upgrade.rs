//! Refuses changes while an agent is too old to see them.

use super::reply::Refusal;
use crate::agent::Running;
use crate::memberlist::decode_tags;

/// The tag in gossip with which an agent says which format of the catalogue it reads.
pub const TAG: (&str, &str) = ("catalog", "3");

/// Fails while a live agent reads only an earlier format.
pub fn check_agents(running: &Running) -> Result<(), Refusal> {
    running.read(|agent| {
        let me = agent.gossip().me();
        for (member, state) in agent.gossip().members() {
            if !state.is_live() || member.meta == me.meta {
                continue;
            }
            let tags = decode_tags(&member.meta);
            let is_agent = tags.get("role").is_some_and(|role| role == "mesh");
            if is_agent && tags.get(TAG.0).map(String::as_str) < Some(TAG.1) {
                return Err(node::version::describe_old_peer(&member.name).into());
            }
        }
        Ok(())
    })
}
