//! The client port of a simulated node, for one connection. It does the I/O for the served
//! [`Window`] and [`Carrier`].

use std::collections::{BTreeSet, VecDeque};

use model::{NodeId, NodeSet};

use super::operator::{apply_request, roles};
use crate::carrier::{CHECK_INTERVAL, Carrier, Step};
use crate::path::CONFIG;
use crate::reconfiguration::{Plan, Reconfiguration};
use crate::request::{Read, Request};
use crate::response::{Error, Outcome, Response, Zxid};
use crate::server::{Call, ConnectionId, Mutant};
use crate::window::Window;

/// One request in this many is larger than a whole window.
const LARGE_REQUESTS: u32 = 50;

pub struct Port {
    node: NodeId,
    connection: ConnectionId,
    mutant: Option<Mutant>,
    size: u32,
    window: Window,
    /// The requests in the socket.
    unread: VecDeque<Request>,
    /// The numbers of the requests that were read, and of those without a response.
    read: u32,
    outstanding: u32,
    pub reconfig: Option<Reconfig>,
    /// Whether the client has a watch on the configuration that has not fired.
    pub watches_config: bool,
}

/// A `reconfig` without a response.
pub struct Reconfig {
    carrier: Carrier,
    wanted: Reconfiguration,
    plan: Option<Plan>,
    /// The calls of its present step.
    pub awaited: BTreeSet<u64>,
    /// The call that has taken its plan to the leader.
    pub begun: Option<u64>,
    /// The time at which its witnesses are asked, once the leader has begun.
    pub polls_at: Option<u64>,
}

impl Port {
    pub fn new(node: NodeId, connection: ConnectionId, size: u32, mutant: Option<Mutant>) -> Port {
        Port {
            node,
            connection,
            mutant,
            size,
            window: Window::new(size, mutant),
            unread: VecDeque::new(),
            read: 0,
            outstanding: 0,
            reconfig: None,
            watches_config: false,
        }
    }

    pub fn write(&mut self, request: Request) {
        self.unread.push_back(request);
    }

    /// Returns the call for the next request, if the node reads one.
    pub fn read(&mut self, time_of_day: i64) -> Option<Call> {
        if self.reconfig.is_some() {
            return None;
        }
        let is_large = (self.read + 1).is_multiple_of(LARGE_REQUESTS);
        let weight = if is_large { 2 * self.size } else { 1 };
        let request = self.unread.pop_front_if(|it| self.window.admit(it, weight))?;
        self.read += 1;
        self.outstanding += 1;
        let Request::Reconfigure(wanted) = request else {
            return Some(Call::Request(self.connection, time_of_day, request));
        };
        let (carrier, step) =
            Carrier::start(self.node, self.connection, wanted.clone(), self.mutant);
        let Step::Call(call) = step else { unreachable!("The node of the client makes the plan.") };
        let (plan, awaited, begun, polls_at) = Default::default();
        self.reconfig = Some(Reconfig { carrier, wanted: *wanted, plan, awaited, begun, polls_at });
        Some(call)
    }

    /// Notes that the oldest request has its response.
    pub fn respond(&mut self) {
        self.window.release(1);
        self.outstanding -= 1;
    }

    /// Checks that the node holds a bounded number of requests, and does not wait for nothing.
    pub fn check_flow(&self) -> Result<(), String> {
        let (node, connection) = (self.node, self.connection);
        match self.unread.front() {
            _ if self.outstanding > self.size => {
                Err(format!("{node} holds {} requests of c{connection}.", self.outstanding))
            }
            Some(request) if self.outstanding == 0 => {
                Err(format!("{node} owes c{connection} no response, but never reads `{request}`."))
            }
            _ => Ok(()),
        }
    }

    /// Checks the response to a `reconfig`. The audit checks that an error has changed nothing.
    pub fn check_response(&self, reconfig: &Reconfig, outcome: &Outcome) -> Result<(), String> {
        let why = match outcome {
            Err(Error::BadVersion) if reconfig.wanted.version == -1 => "it has named no version",
            Ok(Response::Data(data, _)) => {
                let servers = roles(&String::from_utf8_lossy(data.as_deref().unwrap_or_default()));
                let goal = apply_request(servers.clone(), &reconfig.wanted);
                let has_changed = reconfig.plan.as_ref().is_some_and(|it| !it.changes.is_empty());
                // A later request may have promoted or removed further servers.
                if servers.iter().any(|(node, votes)| goal.get(node).is_none_or(|it| it > votes)) {
                    "the configuration lacks its changes"
                } else if has_changed && self.watches_config {
                    "the watch on the configuration has not fired"
                } else {
                    return Ok(());
                }
            }
            _ => return Ok(()),
        };
        Err(format!("{} responds to the reconfig of c{}, but {why}.", self.node, self.connection))
    }
}

impl Reconfig {
    pub fn advance(&mut self, result: Option<(Zxid, Outcome)>, now: u64) -> Step {
        let step = self.carrier.advance(result);
        self.awaited.clear();
        self.polls_at = None;
        if let Step::Await(plan) = &step {
            self.plan = Some(plan.clone());
            self.polls_at = Some(now);
        }
        step
    }

    /// Returns the calls for its witnesses.
    pub fn poll(&mut self, now: u64, members: NodeSet) -> Vec<(NodeId, Call)> {
        self.polls_at = Some(now + CHECK_INTERVAL.as_nanos() as u64);
        let plan = self.plan.as_ref().expect("Witnesses are asked about a plan.");
        let witnesses = self.carrier.witnesses(plan, members.iter());
        witnesses.into_iter().map(|it| (it, Call::PlanResult(plan.clone().into()))).collect()
    }
}

/// Returns the znode on which a call leaves a watch that no other request of its client removes.
pub fn watched_znode(call: &Call) -> Option<String> {
    let Call::Request(_, _, Request::Read(Read::GetData(path, true))) = call else { return None };
    (path == CONFIG || !super::requests::is_contended(path)).then(|| path.clone())
}
