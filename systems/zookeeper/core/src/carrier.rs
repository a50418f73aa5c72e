//! Carries a client's `reconfig` from its node to the leader, and waits for its result.
//!
//! The client learns one of three things. A success means that the members have changed. An error
//! means that nothing has. If neither is certain, its connection ends without a response.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use model::NodeId;

use crate::reconfiguration::{Plan, Reconfiguration};
use crate::request::Request;
use crate::response::{Error, Outcome, Response, Zxid};
use crate::server::{Call, ConnectionId, Mutant};

/// The time within which a plan must complete.
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// The pause before a witness is asked again.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// One `reconfig` at the node of its client. That node reads no further request meanwhile.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Carrier {
    me: NodeId,
    connection: ConnectionId,
    /// Whether the request names a version of the configuration.
    is_conditional: bool,
    /// The last transaction that the node had when it made the plan.
    zxid: Zxid,
    phase: Phase,
    mutant: Option<Mutant>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Planning,
    Beginning(Plan),
    Waiting(Plan),
    Announcing(Response),
    Ended,
}

/// What the driver of a carrier does next. It passes each result to [`Carrier::advance`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    /// Calls its own node.
    Call(Call),
    /// Sends [`Call::BeginPlan`] to the leader, once.
    Begin(Plan),
    /// Sends [`Call::PlanResult`] to each of [`Carrier::witnesses`], until one answers with a
    /// success or [`TIMEOUT`] has passed.
    Await(Plan),
    /// Responds to the client. If the last field is true, the connection then ends.
    Respond(Zxid, Outcome, bool),
    /// Ends the connection without a response.
    Disconnect,
}

impl Carrier {
    /// Begins to carry a request of a connection to the node `me`.
    pub fn start(
        me: NodeId,
        connection: ConnectionId,
        wanted: Box<Reconfiguration>,
        mutant: Option<Mutant>,
    ) -> (Carrier, Step) {
        let is_conditional = wanted.version != -1;
        let carrier =
            Carrier { me, connection, is_conditional, zxid: 0, phase: Phase::Planning, mutant };
        (carrier, Step::Call(Call::Request(connection, 0, Request::Reconfigure(wanted))))
    }

    /// Returns the members that will see the end of a plan. A removed node does not.
    pub fn witnesses(&self, plan: &Plan, members: impl Iterator<Item = NodeId>) -> Vec<NodeId> {
        if plan.removes(self.me) {
            members.filter(|it| !plan.removes(*it)).collect()
        } else {
            Vec::from([self.me])
        }
    }

    /// Takes the result of the last step, or `None` if it has none. Only the zxid of the first one
    /// matters.
    ///
    /// # Panics
    /// That step has responded or disconnected.
    pub fn advance(&mut self, result: Option<(Zxid, Outcome)>) -> Step {
        let phase = core::mem::replace(&mut self.phase, Phase::Ended);
        assert!(phase != Phase::Ended, "A request has at most one response.");
        let Some((zxid, outcome)) = result else {
            if self.mutant == Some(Mutant::RefusesUnknownPlan) && phase != Phase::Planning {
                return self.refuse(Error::ReconfigInProgress);
            }
            return Step::Disconnect;
        };
        match (phase, outcome) {
            (Phase::Planning, Ok(Response::Plan(plan))) => {
                self.zxid = zxid;
                self.phase = Phase::Beginning(plan.clone());
                Step::Begin(plan)
            }
            (Phase::Planning, Err(error)) => Step::Respond(zxid, Err(error), false),
            // The version is that of the plan, which the client has never named.
            (Phase::Beginning(_), Err(Error::BadVersion)) if !self.is_conditional => {
                self.refuse(Error::ReconfigInProgress)
            }
            (Phase::Beginning(_), Err(error)) => self.refuse(error),
            (Phase::Beginning(plan), Ok(_)) => {
                self.phase = Phase::Waiting(plan.clone());
                Step::Await(plan)
            }
            (Phase::Waiting(plan), Ok(response)) if !plan.removes(self.me) => {
                Step::Respond(self.zxid, Ok(response), false)
            }
            (Phase::Waiting(_), Ok(response)) if self.mutant != Some(Mutant::SilentRemoval) => {
                self.phase = Phase::Announcing(response);
                Step::Call(Call::AnnounceRemoval(self.connection))
            }
            (Phase::Waiting(_), Ok(response)) | (Phase::Announcing(response), Ok(_)) => {
                Step::Respond(self.zxid, Ok(response), true)
            }
            _ => Step::Disconnect,
        }
    }

    fn refuse(&self, error: Error) -> Step {
        Step::Respond(self.zxid, Err(error), false)
    }
}
