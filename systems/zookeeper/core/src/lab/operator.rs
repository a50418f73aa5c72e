//! The client that sends `reconfig`, and stops the servers that are removed.

use std::collections::BTreeMap;

use model::{NodeId, NodeSet, Random};

use super::founder;
use crate::database::Command;
use crate::reconfiguration::{Plan, Reconfiguration, line};
use crate::response::{Outcome, Response, Zxid};
use crate::server::Call;

/// Whether each server votes.
pub type Roles = BTreeMap<NodeId, bool>;

#[derive(Default)]
pub struct Operator {
    /// The nodes that are up in the end. They must have a majority in every configuration.
    core: NodeSet,
    /// The last configuration that a client has read, with its version.
    known: (Zxid, Roles),
    /// The last plan.
    pub plan: Option<Plan>,
    /// The voters of the last configuration in the journal.
    voters: NodeSet,
    /// The nodes that an intent promotes, if the journal ends with one.
    promoted: Option<NodeSet>,
}

/// Parses the lines of servers.
pub fn roles(lines: &str) -> Roles {
    let parse = |line: &str| {
        let (id, rest) = line.strip_prefix("server.")?.split_once('=')?;
        Some((node(id)?, !rest.contains("observer")))
    };
    lines.lines().filter_map(parse).collect()
}

/// Returns the servers after a request.
pub fn apply_request(mut servers: Roles, request: &Reconfiguration) -> Roles {
    if !request.members.is_empty() {
        return roles(&request.members);
    }
    for leaving in request.leaving.split(',').filter_map(node) {
        servers.remove(&leaving);
    }
    servers.extend(roles(&request.joining));
    servers
}

/// Returns the servers after a request, or `None` if it must fail.
pub fn goal(servers: &Roles, request: &Reconfiguration) -> Option<Roles> {
    for text in request.members.lines().chain(request.joining.lines()) {
        let (node, votes) = roles(text).pop_first()?;
        if !spellings(node, votes).contains(&text.into()) || (*servers.get(&node)? && !votes) {
            return None;
        }
    }
    let after = apply_request(servers.clone(), request);
    let is_well_formed = request.leaving.split_terminator(',').all(|id| node(id).is_some());
    (is_well_formed && after.values().any(|votes| *votes)).then_some(after)
}

impl Operator {
    pub fn new(core: NodeSet) -> Operator {
        Operator { core, ..Operator::default() }
    }

    /// Returns whether the configuration omits a node, so that it may be stopped.
    pub fn is_removed(&self, node: NodeId) -> bool {
        !self.known.1.is_empty() && !self.known.1.contains_key(&node)
    }

    /// Draws a request that promotes and removes some servers.
    pub fn draw(&self, random: &mut Random) -> Option<Reconfiguration> {
        let mut request = Reconfiguration { version: self.known.0, ..Reconfiguration::default() };
        let mut voters = NodeSet::EMPTY;
        for (&node, &has_voted) in &self.known.1 {
            if random.chance(1, 3) {
                request.leaving += &format!("{},", node.0 + 1);
                continue;
            }
            let votes = has_voted || random.chance(2, 3);
            request.joining += &spellings(node, votes)[random.below(2) as usize];
            request.joining.push('\n');
            if votes {
                voters.insert(node);
            }
        }
        if random.chance(1, 2) {
            request.members = std::mem::take(&mut request.joining);
            request.leaving.clear();
            // A whole list keeps its majority, whatever the configuration is by now.
            if random.chance(1, 2) {
                request.version = -1;
            }
        }
        if random.chance(1, 8) {
            request.version = self.known.0;
            return Some(spoil(request, random)).filter(|it| goal(&self.known.1, it).is_none());
        }
        // Without client addresses, an outdated list adds no server that the run lacks.
        if request.version == -1 {
            let servers = request.members.lines().filter_map(|line| line.split(';').next());
            request.members = Vec::from_iter(servers).join("\n");
        }
        let lasting = voters.iter().filter(|it| self.core.contains(*it)).count();
        (2 * lasting > voters.len()).then_some(request)
    }

    /// Returns the call that asks for the result of the last plan.
    pub fn poll(&self) -> Option<Call> {
        self.plan.clone().map(|plan| Call::PlanResult(plan.into()))
    }

    /// Learns from the next command of the journal.
    pub fn follow(&mut self, command: &Command) {
        let Command::Configure(version, text) = command else { return };
        if *version == 0 {
            let numbers = text.split(' ').filter_map(|it| it.strip_prefix('+')?.parse().ok());
            self.promoted = Some(numbers.map(NodeId).collect());
        } else {
            self.promoted = None;
            let voters = roles(text).into_iter().filter(|(_, votes)| *votes);
            self.voters = voters.map(|(node, _)| node).collect();
        }
    }

    /// Returns whether the journal ends with an intent that the core can complete. The
    /// configuration waits for a new voter until that has caught up.
    pub fn awaits_change(&self) -> bool {
        self.promoted.is_some_and(|nodes| nodes.iter().all(|it| self.core.contains(it)))
    }

    /// Lets only these nodes count as up. A lasting fault takes one end of a link from the core.
    pub fn set_core(&mut self, core: NodeSet) {
        self.core = core;
    }

    /// Returns whether the core has no majority of the known voters.
    pub fn lacks_majority(&self) -> bool {
        !self.voters.is_empty()
            && 2 * self.voters.intersection(self.core).len() <= self.voters.len()
    }

    /// Learns from any response.
    pub fn observe(&mut self, outcome: &Outcome) {
        match outcome {
            Ok(Response::Data(Some(data), stat))
                if data.starts_with(b"server.") && stat.mzxid > self.known.0 =>
            {
                self.known = (stat.mzxid, roles(&String::from_utf8_lossy(data)));
                self.plan = None;
            }
            Ok(Response::Plan(plan)) => self.plan = Some(plan.clone()),
            _ => {}
        }
    }
}

/// Returns the line of a server with its client address, and without.
fn spellings(node: NodeId, votes: bool) -> [String; 2] {
    let whole = line(node, &founder(node, !votes)).expect("A founder has addresses.");
    let (server, _) = whole.split_once(';').expect("A line has a client address.");
    [whole.trim_end().into(), server.into()]
}

/// Adds a mistake to a request. It cannot become right later, since no voter becomes an observer.
fn spoil(mut request: Reconfiguration, random: &mut Random) -> Reconfiguration {
    let mistakes = [
        (":participant", ":observer"),
        (":2182", ":2192"),
        (":2181", ":2191"),
        ("server.", "server"),
    ];
    if let Some((right, wrong)) = mistakes.get(random.below(6) as usize) {
        request.joining = request.joining.replacen(right, wrong, 1);
        request.members = request.members.replacen(right, wrong, 1);
    } else if random.chance(1, 2) {
        request.leaving += "first,";
    }
    request
}

fn node(id: &str) -> Option<NodeId> {
    id.parse::<u16>().ok()?.checked_sub(1).map(NodeId)
}
