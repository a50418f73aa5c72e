//! Chooses between a deferred and a logged OPEN, keeps the two kinds apart, and takes back an open
//! that fails midway.
//!
//! All opens of a file by one owner must share a stateid (RFC 8881 §9.9). So a logged OPEN first
//! reports the deferred ones that it may join, and an OPEN is not deferred while a logged one of
//! the same file may be in flight.

use core::time::Duration;

use gfs_names::FileId;
use gfs_names::inodes::sharing::{self, Open, Request, Share, renewal_interval};
use gfs_names::inodes::{self, Change, Error, Outcome, Read};

use super::deferrals::Phase;
use super::{Compound, Context, Object, Step, Stepped, ask, outcome};
use crate::requests::Admission;
use crate::results::Results;
use crate::wire::v4::{OpenArguments, StateId, Status};

/// The bytes of the name of an owner whose opens are deferred. Those of Linux have 24.
const MAX_DEFERRED_OWNER: usize = 64;

/// The attempt to defer an OPEN.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Attempt {
    None,
    /// A query checks it under the permit with this serial number.
    Asked(u64),
    /// It must be logged. The query may have found its file.
    Failed(Option<FileId>),
}

/// The progress of an OPEN that has its state, and must still set the length of its file.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Resizing {
    Asked(sharing::StateId),
    /// That has failed with this status, and the state is being closed.
    Failed(Status),
}

impl Compound {
    pub(super) fn plan_open(
        &mut self,
        open: Open,
        is_reclaim: bool,
        admission: Admission,
        cx: &mut Context<'_>,
    ) -> Stepped {
        let slot = self.slot.clone().expect("`decode` admits an OPEN only in a session.");
        // GFS has no record of a deferred open, so this late copy would open the file again.
        if cx.sessions.is_answered(&slot) {
            return Err(Status::Delay);
        }
        let only_reads = open.share == Share::READING && open.creation.is_none();
        if only_reads
            && slot.may_defer
            && open.owner.len() <= MAX_DEFERRED_OWNER
            && self.running.attempt == Attempt::None
        {
            let interval = Duration::from_millis(renewal_interval(slot.lease).into());
            match cx.deferrals.prepare(open.client, interval, cx.settings.max_entries) {
                Phase::Reporting => return Ok(Step::Wait),
                Phase::Refused => {}
                Phase::Permitted(permit) => {
                    self.running.attempt = Attempt::Asked(permit.serial);
                    cx.sessions.note_query(&slot);
                    let read = Read::MayDefer(self.request_id(), open.into(), permit.serial);
                    return ask(admission.plan(inodes::Operation::Query(read)));
                }
            }
        }
        if !open.is_exclusive() {
            let file = match self.running.attempt {
                _ if open.name.is_none() => Some(admission.handle.file),
                Attempt::Failed(found) => found,
                Attempt::None | Attempt::Asked(_) => None,
            };
            // Any open of the client keeps the handle of a removed file valid for its next one.
            let is_concerned = |it: &sharing::DeferredOpen| match file {
                Some(file) => it.file == file,
                None => it.owner == open.owner,
            };
            if cx.deferrals.log_first(open.client, is_concerned) {
                return Ok(Step::Wait);
            }
            cx.sessions.note_logged_open(&slot, file);
        }
        let request = if is_reclaim { Request::Reclaim } else { Request::Open };
        Ok(Step::Ask(admission.share(request(open.into()))))
    }

    /// Defers an OPEN that its query allows, or begins it again as a logged one.
    pub(super) fn conclude_attempt(
        &mut self,
        it: &OpenArguments,
        serial: u64,
        results: &Results<'_>,
        cx: &mut Context<'_>,
    ) -> Stepped {
        self.running.attempt = Attempt::Failed(None);
        if let Outcome::Found(file) = *outcome(results)? {
            self.running.attempt = Attempt::Failed(Some(file));
            let slot = self.slot.as_ref().expect("`decode` admits an OPEN only in a session.");
            let (permit, capacity) = ((self.client_id(), serial), cx.settings.max_entries);
            if cx.sessions.is_unrivalled(slot, file)
                && let Some(state) =
                    cx.deferrals.open(permit, (file, &it.owner.name), capacity, cx.now)
            {
                self.move_to(file, results);
                return Ok(Step::Done(self.opened(state, 0, results)));
            }
        }
        self.open(it, cx)
    }

    /// Ends an OPEN that sets a length. After a failure its client has no stateid to close.
    pub(super) fn conclude_resizing(
        &mut self,
        resizing: Resizing,
        results: &Results<'_>,
        cx: &mut Context<'_>,
    ) -> Stepped {
        let state = match resizing {
            Resizing::Asked(state) => state,
            Resizing::Failed(status) => return Err(status),
        };
        let status = match (outcome(results), results.error) {
            (Ok(_), _) => {
                self.describe(results.own.after.as_ref(), results);
                return Ok(Step::Done(core::mem::take(&mut self.running.result)));
            }
            // GFS does not record this error, so a copy of the call at another gateway could still
            // succeed, and return the closed state. A change that always fails uses up its id.
            (_, Some(Error::Busy)) => {
                self.running.replies -= 1;
                let failure = Change::Set(inodes::Settings::default(), Some(u64::MAX));
                return ask(self.admit(Status::ServerFault, cx)?.change(failure));
            }
            (_, Some(Error::Changed)) => Status::Delay,
            (Err(status), _) => status,
        };
        // The owner has had the file open before, and closes it itself.
        if state.version > 1 {
            return Err(status);
        }
        self.running.resizing = Some(Resizing::Failed(status));
        self.forget_access(cx);
        self.share_file(Request::Close(state), cx)
    }

    /// Returns the present id of a deferred open of the current file.
    pub(super) fn find_deferred(
        &self,
        state: sharing::StateId,
        cx: &Context<'_>,
    ) -> Option<sharing::StateId> {
        let Object::File(handle) = self.current.as_ref()?.object else { return None };
        cx.deferrals.find(state).filter(|open| open.file == handle.file).map(|open| open.state)
    }

    /// Returns whether a request must wait until the log has some of its states.
    pub(super) fn must_log_first(&self, states: &[StateId], cx: &mut Context<'_>) -> bool {
        cx.deferrals.log_first(self.client_id(), |open| {
            let mut own = states.iter().filter_map(|state| self.own_state(*state).ok());
            own.any(|state| state.number == open.state.number)
        })
    }
}
