//! The answers about this agent, the group and the store.

use mesh::gossip::{Member, State};
use mesh::{Agent, Kind};
use serde_json::{Value, json};

use super::excerpt::Excerpt;
use super::reply::Refusal;
use crate::agent::Running;
use crate::memberlist::decode_tags;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Returns the members. Consul's command line, which alone names a segment, shows only those with
/// its own roles, so it gets that of a client for an agent.
pub fn list(agent: &Agent, names_segment: bool) -> Vec<Value> {
    let describe = |(member, state)| {
        let mut member = describe(member, state);
        let tags = &mut member["Tags"];
        if names_segment && tags["role"] == "mesh" {
            tags["role"] = "node".into();
            tags["vsn"] = "2".into();
        }
        member
    };
    agent.gossip().members().map(describe).collect()
}

/// Returns `agent/self`. `consul info` prints its `Stats`, all of which are texts.
pub fn own(agent: &Agent, running: &Running) -> Value {
    let name = agent.name();
    let datacenter = running.zone.datacenter();
    let members = |wanted| agent.gossip().members().filter(|(_, it)| *it == wanted).count();
    let checks = || agent.catalog().with_node(name).flat_map(|instance| &instance.checks);
    let ttls = checks().filter(|check| matches!(check.definition.kind, Kind::Ttl(_)));
    let stats = json!({
        "agent": {
            "services": agent.catalog().count(name).to_string(),
            "checks": checks().count().to_string(), "check_ttls": ttls.count().to_string(),
        },
        "build": { "version": VERSION },
        "consul": {
            "acl": "disabled", "server": "false",
            "known_servers": running.store.nodes.len().to_string(),
        },
        "serf_lan": {
            "members": agent.gossip().members().count().to_string(),
            "failed": members(State::Failed).to_string(), "left": members(State::Left).to_string(),
        },
    });
    let config = json!({
        "Datacenter": datacenter, "NodeName": name, "NodeID": "", "Server": false,
        "Version": VERSION,
    });
    json!({
        "Config": config, "Member": describe(agent.gossip().me(), State::Alive), "Stats": stats,
        "Meta": Excerpt::of(agent, name, false, datacenter).node.meta,
    })
}

/// Returns the members of the store as Consul's servers.
pub async fn raft_configuration(running: &Running) -> Result<Value, Refusal> {
    let (members, leader) = running.shared.pool.members().await.map_err(Refusal::of_store)?;
    let servers = members.iter().map(|member| {
        let url = member.peer_ur_ls.first().map_or("", String::as_str);
        json!({
            "ID": format!("{:x}", member.id), "Node": member.name, "Leader": member.id == leader,
            "Address": url.split_once("://").map_or(url, |(_, address)| address),
            "Voter": !member.is_learner, "ProtocolVersion": "",
        })
    });
    Ok(json!({ "Servers": Value::from_iter(servers), "Index": 0 }))
}

fn describe(member: &Member, state: State) -> Value {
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
