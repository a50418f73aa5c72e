//! Compares everything that clients have received with the reference model.

use std::collections::BTreeMap;
use std::ops::Range;

use model::NodeId;
use served::{Input, Output};
use simulator::InterfaceEvent;
use simulator::timed::MILLIS;

use super::connection_model::ConnectionModel;
use super::operator::{Roles, apply_request, roles};
use super::timeline::Timeline;
use super::{Event, WRONG_PASSWORD};
use crate::database::{GRACE, JournalEntry};
use crate::reconfiguration::Plan;
use crate::request::Request;
use crate::response::{Response, Zxid};
use crate::server::{Call, ConnectionId, Reply};

/// The age of the oldest state that a node may show: the grace, on a clock that is a tenth slow.
const MAX_STALENESS: u64 = GRACE * MILLIS * 10 / 9;

struct Audit<'a> {
    timeline: Timeline<'a>,
    connections: BTreeMap<(NodeId, ConnectionId), ConnectionModel>,
    /// The time at which a client first saw each zxid that was then the highest.
    first_seen: BTreeMap<Zxid, u64>,
    /// The servers that the `reconfig` behind each plan has asked for.
    goals: Vec<(&'a Plan, Roles)>,
}

/// Checks a run as far as its clients have fetched the journal. `refused` has the calls that have
/// taken a plan to a leader, for a client that has then got an error.
pub fn check(events: &[(u64, Event)], refused: &[u64]) -> Result<(), String> {
    let journal = journal(events)?;
    let (connections, first_seen, goals) = Default::default();
    let mut audit = Audit { timeline: Timeline::of(&journal)?, connections, first_seen, goals };
    let mut calls = BTreeMap::new();
    let mut begun = BTreeMap::new();
    for (now, event) in events {
        match event {
            InterfaceEvent::Request(node, Input::Call { id, call }) => {
                calls.insert((node, id), (*now, call));
                if let Call::BeginPlan(plan, _) = call
                    && !refused.contains(id)
                {
                    begun.insert(id, &**plan);
                }
            }
            InterfaceEvent::Indication(node, Output::Reply { id, reply }) => {
                let Some((sent, call)) = calls.remove(&(node, id)) else { continue };
                if matches!(reply, Reply::Response(_, Err(_))) {
                    begun.remove(id);
                }
                let checked = audit.check_reply(*node, sent..*now, call, reply);
                checked
                    .map_err(|why| format!("{node} answers `{call}` with `{reply}`, but {why}."))?;
            }
            InterfaceEvent::Indication(node, Output::Notice(Reply::Event(owners, event))) => {
                for owner in owners {
                    if let Some(connection) = audit.connections.get_mut(&(*node, *owner)) {
                        connection.received.push_back(event.clone());
                    }
                }
            }
            _ => {}
        }
    }
    audit.goals.retain(|(plan, _)| begun.values().any(|it| it == plan));
    audit.check_configurations()
}

fn journal(events: &[(u64, Event)]) -> Result<Vec<JournalEntry>, String> {
    let mut journal = Vec::new();
    for (_, event) in events {
        let InterfaceEvent::Indication(node, Output::Reply { reply, .. }) = event else { continue };
        let Reply::Journal(first, entries) = reply else { continue };
        for (index, entry) in (*first as usize..).zip(entries) {
            if index == journal.len() {
                journal.push(entry.clone());
            } else if journal.get(index).is_some_and(|known| known != entry) {
                return Err(format!("{node} differs from another node at `{}`.", entry.command));
            }
        }
    }
    Ok(journal)
}

impl<'a> Audit<'a> {
    fn check_reply(
        &mut self,
        node: NodeId,
        time: Range<u64>,
        call: &Call,
        reply: &'a Reply,
    ) -> Result<(), String> {
        match (call, reply) {
            (Call::Connect(id, greeting), Reply::Connected(welcome)) => {
                if greeting.handshake.password == WRONG_PASSWORD {
                    return Err("the password is wrong".into());
                }
                let logins = greeting.identity.logins.clone();
                let connection = ConnectionModel::new(*welcome, greeting.handshake.seen, logins);
                self.connections.insert((node, *id), connection);
            }
            (Call::Request(id, _, request), Reply::Response(zxid, outcome)) => {
                let Some(connection) = self.connections.get_mut(&(node, *id)) else {
                    return Ok(());
                };
                connection.check(&self.timeline, request, *zxid, outcome)?;
                match self.first_seen.range(zxid + 1..).next() {
                    None => _ = self.first_seen.entry(*zxid).or_insert(time.end),
                    Some(_) if connection.welcome.is_read_only => {}
                    Some((later, seen)) if seen + MAX_STALENESS < time.start => {
                        return Err(format!("a client saw {later:#x} more than the grace before"));
                    }
                    Some(_) => {}
                }
                if let (Request::Reconfigure(wanted), Ok(Response::Plan(plan))) = (request, outcome)
                {
                    if ![-1, plan.base].contains(&wanted.version) {
                        return Err("the configuration has another version".into());
                    }
                    let base = self.timeline.configurations.iter().find(|it| it.0 == plan.base);
                    self.goals.extend(base.map(|it| (plan, apply_request(roles(it.1), wanted))));
                }
            }
            (Call::PlanResult(plan), Reply::Response(_, Ok(Response::Data(_, stat))))
                if stat.mzxid <= plan.base && !plan.changes.is_empty() =>
            {
                return Err("the configuration has not changed".into());
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks that the servers change only as a `reconfig` has asked that was not refused.
    fn check_configurations(&self) -> Result<(), String> {
        for pair in self.timeline.configurations.windows(2) {
            let [(base, _), (zxid, servers)] = pair else { continue };
            let after = roles(servers);
            if !self.goals.iter().any(|(plan, goal)| plan.base == *base && *goal == after) {
                return Err(format!(
                    "No reconfig has asked for the servers {servers:?} at {zxid:#x}."
                ));
            }
        }
        Ok(())
    }
}
