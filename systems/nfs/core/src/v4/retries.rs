//! Keeps a COMPOUND from reporting a failure if another copy of it has made a change.
//!
//! A copy at another gateway runs its reads again. One of them may fail now, even because of the
//! change after it: an append first verifies the size. No gateway can tell whether a call is such a
//! copy. So before a failure skips a change, the gateway *withdraws* that change. GFS then returns
//! its recorded result, or else records that it must never run.

use alloc::collections::VecDeque;

use gfs_names::inodes::sharing::{MAY_READ, Request};
use gfs_names::inodes::{Error, RequestId};
use xdr::Decoder;

use super::states::ACCESS_BITS;
use super::{Compound, Next, Stepped, done};
use crate::requests::Plan;
use crate::results::Results;
use crate::wire::v4::{Opcode, Operation, Status};

/// A failure that waits until the changes which it skips are withdrawn.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Failure {
    status: Status,
    /// The changes that are not being withdrawn yet.
    skipped: VecDeque<RequestId>,
    has_withdrawn: bool,
}

impl Compound {
    /// Ends the running operation with a status, or first withdraws the changes that it skips.
    pub(super) fn fail(&mut self, status: Status) -> Option<Next> {
        let skipped = self.skipped_changes();
        self.withdraw_next(Failure { status, skipped, has_withdrawn: false })
    }

    pub(super) fn conclude_withdrawal(
        &mut self,
        failure: Failure,
        results: &Results<'_>,
    ) -> Option<Next> {
        let is_guard = matches!(self.running.opcode, Opcode::Verify | Opcode::Nverify);
        let step: Stepped = match results.error {
            Some(Error::Withdrawn) => {
                return self.withdraw_next(Failure { has_withdrawn: true, ..failure });
            }
            Some(Error::Revoked) => Err(Status::Expired),
            // The other copy has passed this operation, whose result is only a status.
            None if is_guard && !failure.has_withdrawn => done(&()),
            _ => Err(Status::UncachedRetry),
        };
        self.note(step)
    }

    fn withdraw_next(&mut self, mut failure: Failure) -> Option<Next> {
        let Some(id) = failure.skipped.pop_front() else { return self.note(Err(failure.status)) };
        self.running.failure = Some(failure);
        Some(Next::Ask(id, Plan::without_file(id, Request::Withdraw)))
    }

    /// Returns the id of the first change of each operation that a failure would skip.
    fn skipped_changes(&self) -> VecDeque<RequestId> {
        let (Some(slot), Some(running)) = (&self.slot, &self.running.operation) else {
            return VecDeque::new();
        };
        let id = |place, operation: &Operation| {
            makes_change(operation).then(|| slot.request_id(place, 0, None))
        };
        let mut skipped = VecDeque::new();
        // The check of a stateid precedes the change of its own operation.
        if self.running.probe.is_some() {
            skipped.extend(id(self.results.len(), running));
        }
        let mut input = Decoder::new(self.rest.clone());
        for place in self.results.len() + 1..self.head.count as usize {
            let Ok(operation) = input.value() else { break };
            skipped.extend(id(place, &operation));
        }
        skipped
    }
}

fn makes_change(operation: &Operation) -> bool {
    use Operation::*;
    match operation {
        // Reading logs nothing.
        Open(it)
            if it.access & ACCESS_BITS == u32::from(MAY_READ)
                && it.deny == 0
                && it.creation.is_none() =>
        {
            false
        }
        Setattr(_) | Write(_) | Create(_) | Link(_) | Remove(_) | Rename(_) | Deallocate(_)
        | Setxattr(_) | Removexattr(_) | Open(_) | OpenDowngrade(_) | Close(_) | Lock(_)
        | Locku(_) | FreeStateid(_) | ReclaimComplete(_) => true,
        _ => false,
    }
}
