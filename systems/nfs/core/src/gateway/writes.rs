//! Unstable writes (RFC 1813 §3.3.7, §3.3.21).
//!
//! A write is answered when a node of GFS has accepted it. Both that node and the gateway then have
//! its bytes, so the crash of either loses nothing. That matters for clients that never compare
//! verifiers, such as those of libnfs.

use alloc::format;

use bytes::Bytes;
use gfs_names::FileId;
use gfs_names::inodes::{Error, Operation, Reply, RequestId};

use super::{Effect, Gateway, Pending, Response};
use crate::requests::Role;
use crate::results::status;
use crate::wire::Status;

/// The number of errors that wait for a COMMIT. Beyond it, only the verifier tells.
const MAX_ERRORS: usize = 4096;

/// The error of a write that was answered already.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct WriteError {
    status: Status,
    /// The COMMIT that has reported it. Its client may miss the reply, and repeat the call.
    pub reporter: Option<RequestId>,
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

    /// Answers accepted writes while few enough are unstable.
    pub(super) fn answer_accepted(&mut self) {
        while self.unstable.len() < self.settings.max_unstable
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
        let max_errors = MAX_ERRORS.min(self.settings.max_entries);
        if self.errors.len() == max_errors {
            self.errors.retain(|_, it| it.reporter.is_none());
        }
        if self.errors.len() == max_errors {
            self.errors.pop_first();
        }
        let old = self.errors.insert((file, client), WriteError { status: error, reporter: None });
        if old.is_none_or(|it| it.reporter.is_some()) {
            let text = format!("an unstable write of file {file} has failed with {error:?}");
            self.effects.push(Effect::Warn(text));
        }
    }

    /// Returns the error that a COMMIT must report.
    pub(super) fn report_error(&mut self, file: FileId, commit: RequestId) -> Option<Status> {
        let error = self.errors.get_mut(&(file, commit.client))?;
        if *error.reporter.get_or_insert(commit) == commit {
            return Some(error.status);
        }
        self.errors.remove(&(file, commit.client));
        None
    }
}
