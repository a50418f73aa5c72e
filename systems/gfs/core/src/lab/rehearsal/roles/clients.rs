//! The clients of a rehearsal: one session of a run, whose changes are read back and retried.

use std::collections::BTreeMap;
use std::ops::Range;

use model::{NodeId, Random};
use monitors::Monitor;

use super::plan::{Plan, Severity, Shape};
use crate::lab::CHUNK_SIZE;
use crate::lab::actions::{self, MIXES, SESSION_LENGTH};
use crate::lab::interface::{Action, Answer, Change, Request, Response};
use crate::lab::regions::Regions;
use crate::witness::{Checked, require};

/// The ticks after which a client stops waiting for a response.
const TIMEOUT: u64 = 3;

/// The ticks within which a calm cluster answers. Its timeouts are much longer.
const CALM_TICKS: u64 = 100;

/// The factor of the offsets in a sparse file, which then has up to 24 chunks.
const SPARSENESS: u64 = 8;

pub struct Clients {
    /// The numbers of the session's remaining requests.
    ids: Range<u64>,
    last_id: u64,
    /// The reads and retries that follow from earlier requests.
    planned: Vec<Action>,
    /// The requests without a response, each with its tick.
    open: BTreeMap<u64, (Action, u64)>,
    regions: Regions,
}

impl Clients {
    pub fn new(random: &mut Random) -> Clients {
        let first = random.below(MIXES) * SESSION_LENGTH;
        Clients {
            ids: first..first + SESSION_LENGTH,
            last_id: MIXES * SESSION_LENGTH,
            planned: Vec::new(),
            open: BTreeMap::new(),
            regions: Regions::default(),
        }
    }

    pub fn is_ready(&self, plan: &Plan, now: u64) -> bool {
        !(self.ids.is_empty() && self.planned.is_empty()) && self.count_waiting(now) < plan.clients
    }

    pub fn is_done(&self, plan: &Plan) -> bool {
        self.ids.is_empty() && (plan.severity != Severity::Calm || self.open.is_empty())
    }

    pub fn plan(&mut self, action: Action) {
        self.planned.push(action);
    }

    /// Returns the next request, which is made at a node.
    pub fn next(&mut self, plan: &Plan, node: NodeId, now: u64, random: &mut Random) -> Request {
        let follows = random.chance(self.planned.len() as u64, self.planned.len() as u64 + 2);
        let request = if !follows && let Some(id) = self.ids.next() {
            let action =
                reshape(actions::draw(&plan.tuning, plan.nodes, node, id, random), plan.shape);
            if matches!(action, Action::Change { change: Change::WriteOnce(_), .. }) {
                self.planned.push(action);
            }
            Request { id, action }
        } else {
            self.last_id += 1;
            let action = self.planned.swap_remove(random.below(self.planned.len() as u64) as usize);
            Request { id: self.last_id, action }
        };
        let request = if plan.severity == Severity::Calm && request.action.is_fault() {
            Request { action: Action::Assess { server: node }, ..request }
        } else {
            request
        };
        self.regions.requested(node, &request);
        self.open.insert(request.id, (request.action, now));
        request
    }

    pub fn take(
        &mut self,
        plan: &Plan,
        node: NodeId,
        response: &Response,
        random: &mut Random,
    ) -> Checked {
        if let (Some((Action::Change { file, .. }, _)), Answer::Written(offset)) =
            (self.open.remove(&response.id), &response.answer)
            && random.chance(1, 2)
        {
            let founders = plan.tuning.founders(plan.nodes) as u64;
            let only = random.chance(1, 2).then(|| NodeId(random.below(founders) as u16));
            self.planned.push(Action::Read { file, offset: offset.saturating_sub(8), only });
        }
        let result = self.regions.indicated(node, response);
        if plan.severity == Severity::Excessive { Ok(()) } else { result }
    }

    /// Checks that no request of a calm cluster waits for a timeout.
    pub fn check_progress(&self, now: u64) -> Checked {
        for (action, since) in self.open.values() {
            require!(
                now < since + CALM_TICKS,
                "`{action}` needs a timeout, although nothing fails"
            );
        }
        Ok(())
    }

    fn count_waiting(&self, now: u64) -> usize {
        self.open.values().filter(|(_, since)| now < since + TIMEOUT).count()
    }
}

fn reshape(mut action: Action, shape: Shape) -> Action {
    let Action::Change { change, length, .. } = &mut action else { return action };
    if shape == Shape::Tiny {
        *length = 1;
    }
    if let Change::Write(offset) | Change::WriteOnce(offset) = change {
        match shape {
            Shape::Usual => {}
            Shape::Tiny => *offset -= *offset % CHUNK_SIZE,
            Shape::Sparse => *offset *= SPARSENESS,
        }
    }
    action
}
