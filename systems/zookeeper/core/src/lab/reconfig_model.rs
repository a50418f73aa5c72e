//! The reference model of `reconfig`: which requests and plans succeed, and what they change.

use std::collections::BTreeMap;
use std::ops::Range;

use model::NodeId;
use replica::joiner::MemberCall;

use super::operator::{Roles, goal, roles};
use super::timeline::Timeline;
use crate::reconfiguration::{Plan, Reconfiguration};
use crate::request::Request;
use crate::response::{Error, Outcome, Response, Zxid};
use crate::server::Call;

#[derive(Default)]
pub struct ReconfigModel {
    /// The plans that a leader may have begun for a client that got no error, by their calls.
    pub begun: BTreeMap<u64, Plan>,
    leaders: BTreeMap<NodeId, Leadership>,
}

/// A node that takes itself for the leader.
struct Leadership {
    since: u64,
    /// Whether it has committed a write, and so has applied all that earlier leaders have left.
    has_written: bool,
    /// The configuration for which it has begun a plan.
    changes: Option<Zxid>,
}

/// `/zookeeper/config` at the moment of a response.
struct Configuration {
    version: Zxid,
    servers: Roles,
    /// Whether the members are surely these, because no plan for them is decided.
    is_settled: bool,
}

impl ReconfigModel {
    pub fn note_leader(&mut self, node: NodeId, leader: Option<NodeId>, now: u64) {
        self.leaders.remove(&node);
        if leader == Some(node) {
            self.leaders.insert(node, Leadership { since: now, has_written: false, changes: None });
        }
    }

    /// Checks any response, if the timeline reaches its zxid.
    pub fn check_response(
        &mut self,
        timeline: &Timeline<'_>,
        (node, time, call): (NodeId, Range<u64>, &Call),
        zxid: Zxid,
        outcome: &Outcome,
    ) -> Result<(), String> {
        let configuration = || Configuration::at(timeline, zxid);
        let leader = self.leaders.get_mut(&node);
        match call {
            Call::Request(_, _, Request::Transaction(_)) if outcome.is_ok() => {
                if let Some(leader) = leader {
                    leader.has_written |= time.start > leader.since;
                }
                Ok(())
            }
            Call::Request(_, _, Request::Reconfigure(wanted)) => {
                configuration().map_or(Ok(()), |it| it.check_plan(wanted, outcome))
            }
            Call::BeginPlan(plan, connected) => {
                let Some(current) = configuration() else { return Ok(()) };
                if let Some(leader) = leader {
                    let is_idle = leader.has_written && leader.changes != Some(current.version);
                    if is_idle && current.is_settled && *outcome == Err(Error::ReconfigInProgress) {
                        return Err("no other change is in progress".into());
                    }
                    if outcome.is_ok() {
                        leader.changes = Some(plan.base);
                    }
                }
                current.check_beginning(plan, connected, outcome)
            }
            Call::PlanResult(plan) => {
                configuration().map_or(Ok(()), |it| it.check_result(plan, outcome))
            }
            _ => Ok(()),
        }
    }

    /// Checks that the servers change only as a `reconfig` has asked that was not refused.
    pub fn check_changes(&self, timeline: &Timeline<'_>) -> Result<(), String> {
        for pair in timeline.configurations.windows(2) {
            let [(base, before), (zxid, servers)] = pair else { continue };
            let explains = |plan: &Plan| {
                plan.base == *base && apply(roles(before), &plan.changes) == roles(servers)
            };
            if !self.begun.values().any(explains) {
                return Err(format!(
                    "No reconfig has asked for the servers {servers:?} at {zxid:#x}."
                ));
            }
        }
        Ok(())
    }
}

impl Configuration {
    fn at(timeline: &Timeline<'_>, zxid: Zxid) -> Option<Configuration> {
        timeline.at(zxid)?;
        let &(version, servers) = timeline.configurations.iter().rfind(|it| it.0 <= zxid)?;
        // An intent has no zxid, so only the next transaction shows that none has come.
        let is_settled = timeline.at(zxid + 1).is_some()
            && timeline.intents.get(&version).is_none_or(|decided| *decided > zxid);
        Some(Configuration { version, servers: roles(servers), is_settled })
    }

    fn check_plan(&self, wanted: &Reconfiguration, outcome: &Outcome) -> Result<(), String> {
        let has_version = [-1, self.version].contains(&wanted.version);
        let goal = if has_version { goal(&self.servers, wanted) } else { None };
        let is_right = match outcome {
            Ok(Response::Plan(plan)) => {
                plan.base == self.version
                    && Some(apply(self.servers.clone(), &plan.changes)) == goal
            }
            // The model of the connection checks these.
            Err(Error::NoAuth | Error::NotReadOnly) => true,
            Err(Error::ReconfigInProgress) => !self.is_settled,
            Err(Error::BadVersion) => !has_version,
            _ => has_version && goal.is_none(),
        };
        if is_right { Ok(()) } else { Err(format!("{wanted:?} leads to {goal:?}")) }
    }

    fn check_beginning(
        &self,
        plan: &Plan,
        connected: &[NodeId],
        outcome: &Outcome,
    ) -> Result<(), String> {
        let has_quorum = |changes: &[MemberCall]| {
            let mut voters = apply(self.servers.clone(), changes);
            voters.retain(|_, votes| *votes);
            2 * connected.iter().filter(|it| voters.contains_key(it)).count() > voters.len()
        };
        let promoted = Vec::from_iter(plan.changes.iter().filter_map(|change| match change {
            MemberCall::Promote(node) => Some(node),
            _ => None,
        }));
        let why = match outcome {
            Err(Error::ReconfigInProgress) => return Ok(()),
            Err(Error::BadVersion) if plan.base != self.version => return Ok(()),
            _ if plan.base != self.version => "the configuration has another version",
            // An observer may lag behind.
            Err(Error::NewConfigNoQuorum) if !has_quorum(&plan.changes) || !promoted.is_empty() => {
                return Ok(());
            }
            Ok(Response::Changes(_)) if !has_quorum(&plan.changes) => {
                "the new voters lack a connected majority"
            }
            Ok(Response::Changes(_)) if !promoted.iter().all(|it| connected.contains(it)) => {
                "a new voter is not connected"
            }
            Ok(Response::Changes(order)) => {
                if (0..=order.len()).map(|count| has_quorum(&order[..count])).is_sorted() {
                    return Ok(());
                }
                "the voters lose their connected majority between two changes"
            }
            _ => "nothing is wrong with the plan",
        };
        Err(why.into())
    }

    fn check_result(&self, plan: &Plan, outcome: &Outcome) -> Result<(), String> {
        let is_complete = apply(self.servers.clone(), &plan.changes) == self.servers;
        match outcome {
            Ok(Response::Data(_, stat)) if is_complete && stat.mzxid == self.version => Ok(()),
            Ok(_) => Err("the configuration lacks its changes".into()),
            Err(_) if is_complete && self.is_settled => Err("the plan is complete".into()),
            Err(_) => Ok(()),
        }
    }
}

fn apply(mut servers: Roles, changes: &[MemberCall]) -> Roles {
    for change in changes {
        match change {
            MemberCall::Promote(node) => _ = servers.insert(*node, true),
            MemberCall::Remove(node) => _ = servers.remove(node),
            MemberCall::List | MemberCall::Add(_) => {}
        }
    }
    servers
}
