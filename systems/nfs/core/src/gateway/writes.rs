//! Unstable writes (RFC 1813 §3.3.7, §3.3.21).
//!
//! A write is answered when a node of GFS has accepted it. Both that node and the gateway then have
//! its bytes, so the crash of either loses nothing. That matters for clients that never compare
//! verifiers, such as those of libnfs. If GFS then fails the write, they learn of that only from
//! the error of their next COMMIT. So a write is answered early only if its error has room.

use alloc::format;
use core::time::Duration;

use bytes::Bytes;
use gfs_names::FileId;
use gfs_names::inodes::{Error, Operation, Reply, RequestId};

use super::{Effect, Gateway, Pending, Response};
use crate::requests::Role;
use crate::results::status;
use crate::wire::Status;

/// The number of errors that wait for a COMMIT, including those that unstable writes may yet have.
const MAX_ERRORS: usize = 4096;

/// The time for which a COMMIT can be retransmitted. GFS keeps the results of changes as long.
const RETRANSMISSION_WINDOW: Duration = Duration::from_secs(300);

/// The error of a write that was answered already.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct WriteError {
    status: Status,
    /// The COMMIT that has reported it. Its client may miss the reply, and repeat the call.
    pub report: Option<Report>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Report {
    commit: RequestId,
    time: Duration,
}

impl Gateway {
    /// Notes that GFS has accepted a write. A stable one is answered only when it is durable.
    pub(super) fn accept(&mut self, ticket: u64, reply: &Reply) {
        let Some(Pending::Task(task)) = self.pending.get(&ticket) else { return };
        let is_unstable = matches!(task.plan.role, Role::Write { is_stable: false, .. });
        let is_known =
            self.unstable.contains_key(&ticket) || self.accepted.iter().any(|it| it.0 == ticket);
        if is_unstable && !is_known {
            self.accepted.push_back((ticket, reply.clone()));
            self.answer_accepted();
        }
    }

    /// Returns whether one more write may be answered before it is durable.
    pub(super) fn may_answer_early(&self) -> bool {
        self.unstable.len() < self.settings.max_unstable && self.has_room_for_error()
    }

    fn has_room_for_error(&self) -> bool {
        self.errors.len() + self.unstable.len() < MAX_ERRORS.min(self.settings.max_entries)
    }

    /// Answers accepted writes while there is room. The others are answered with their results.
    pub(super) fn answer_accepted(&mut self) {
        if !self.accepted.is_empty() && !self.has_room_for_error() {
            let is_recent = |report: Report| self.now < report.time + RETRANSMISSION_WINDOW;
            self.errors.retain(|_, error| error.report.is_none_or(is_recent));
        }
        while self.may_answer_early()
            && let Some((ticket, reply)) = self.accepted.pop_front()
            && let Some(Pending::Task(task)) = self.pending.get(&ticket).cloned()
            && let Operation::Write(_, offset, count) = task.plan.request.operation
        {
            self.unstable.insert(ticket, (task.plan.request.file, offset + u64::from(count)));
            self.finish(*task, reply, Bytes::new());
        }
    }

    /// Takes the result of a write that is answered already. After a failure, a new verifier makes
    /// clients send their writes again, and the writer's next COMMIT of the file fails.
    pub(super) fn settle(&mut self, file: FileId, client: u128, response: &Response) {
        let error = match response {
            Response::Reply(reply, _) => match reply.result {
                // Nobody can miss the bytes of a file that is gone.
                Ok(_) | Err(Error::Stale) => return,
                // A client repeats a COMMIT that it must try later, and would miss the loss.
                Err(Error::Busy) => Status::Io,
                Err(error) => status(error),
            },
            Response::Failed => Status::Io,
        };
        self.losses += 1;
        assert!(self.has_room_for_error(), "An unstable write has room for its error.");
        let old = self.errors.insert((file, client), WriteError { status: error, report: None });
        if old.is_none_or(|it| it.report.is_some()) {
            let text = format!("an unstable write of file {file} has failed with {error:?}");
            self.effects.push(Effect::Warn(text));
        }
    }

    /// Returns the error that a COMMIT must report.
    pub(super) fn report_error(&mut self, file: FileId, commit: RequestId) -> Option<Status> {
        let error = self.errors.get_mut(&(file, commit.client))?;
        if error.report.get_or_insert(Report { commit, time: self.now }).commit == commit {
            return Some(error.status);
        }
        self.errors.remove(&(file, commit.client));
        None
    }
}
