//! Opens and byte-range locks (RFC 8881 §8, §9). GFS keeps them, and decides on their conflicts.
//!
//! A restart loses only deferred opens. Only their client may reclaim, and it reclaims all its
//! state. GFS has kept the rest, so a reclaim is an ordinary request that meets no conflict.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use gfs_names::inodes::sharing::{self, Answer, MAY_READ, MAY_WRITE, Request, Share};
use gfs_names::inodes::{self, Change, Creation, Outcome};
use xdr::Encoded;

use super::attributes::{NewAttributes, SIZE, Set, bitmap};
use super::callbacks::{Waiter, WaiterId};
use super::files::transition;
use super::opens::Resizing;
use super::slots::Slot;
use super::{
    Compound, Context, Step, Stepped, ask, component, convert, done, outcome, result, status,
};
use crate::requests::Plan;
use crate::results::{Results, encode};
use crate::wire::v4::*;

/// The special stateids (§8.2.3).
pub(super) const ANONYMOUS: StateId = StateId { version: 0, client: 0, number: 0 };
pub(super) const BYPASS: StateId =
    StateId { version: u32::MAX, client: u64::MAX, number: u32::MAX };
const CURRENT: StateId = StateId { version: 1, ..ANONYMOUS };
const INVALID: StateId = StateId { version: u32::MAX, ..ANONYMOUS };

/// The bits of an open's access that are no wish for a delegation. A gateway gives none.
pub(super) const ACCESS_BITS: u32 = 0xff;

/// The length of the name of an owner.
const MAX_OWNER: usize = 1024;

impl Compound {
    pub(super) fn open(&mut self, it: &OpenArguments, cx: &mut Context<'_>) -> Stepped {
        let of_pseudo = if it.creation.is_some() { Status::ReadOnly } else { Status::IsDirectory };
        let admission = self.admit(of_pseudo, cx)?;
        let name = match (&it.claim, &it.creation) {
            (Claim::ByName(name), _) => Some(component(name)?),
            (Claim::ByHandle, None) => None,
            (Claim::ByHandle, Some(_)) => return Err(Status::Invalid),
            (Claim::Previous(_), None) if self.must_reclaim() => None,
            (Claim::Previous(_), _) => return Err(Status::NoGrace),
            (Claim::Default(_), _) => return Err(Status::NotSupported),
        };
        let creation = self.creation(it, cx)?.map(|(creation, new)| (creation, new.settings));
        let mut share = share(it.access, it.deny)?;
        // A truncation must pass the mode and the reservations of others, as a write does.
        if creation.as_ref().is_some_and(|(_, new)| new.length == Some(0)) {
            share.access |= MAY_WRITE;
        }
        if (share.access & MAY_WRITE != 0 || creation.is_some()) && !admission.options.is_writable {
            return Err(Status::ReadOnly);
        }
        let (client, owner) = (self.client_id(), it.owner.name.clone());
        let open = sharing::Open { client, owner, share, name, creation };
        self.plan_open(open, matches!(it.claim, Claim::Previous(_)), admission, cx)
    }

    /// Ends an OPEN. A length needs a second request, which waits for the writes of the file.
    pub(super) fn conclude_open(
        &mut self,
        it: &OpenArguments,
        results: &Results<'_>,
        cx: &mut Context<'_>,
    ) -> Stepped {
        if let Some(resizing) = self.running.resizing {
            return self.conclude_resizing(resizing, results, cx);
        }
        let Outcome::Shared(Answer::Opened { file, is_new, state }) = *outcome(results)? else {
            return Err(Status::ServerFault);
        };
        self.move_to(file, results);
        self.note_access(state, share(it.access, it.deny)?.access, cx);
        let new = self.creation(it, cx)?.map(|(_, new)| new).unwrap_or_default();
        // §18.16.3: a file that exists takes no attribute but the size 0.
        let length = new.settings.length;
        let resizes = length.is_some_and(|length| is_new == (length > 0));
        let set = match (is_new, resizes) {
            (true, _) => new.present,
            (false, true) => SIZE,
            (false, false) => 0,
        };
        let result = self.opened(state, set, results);
        if !resizes {
            return Ok(Step::Done(result));
        }
        self.running.result = result;
        self.running.resizing = Some(Resizing::Asked(state));
        let resize = Change::Set(inodes::Settings { length, ..Default::default() }, None);
        ask(self.admit(Status::ServerFault, cx)?.change(resize))
    }

    /// Returns how an OPEN creates its file.
    fn creation(
        &self,
        it: &OpenArguments,
        cx: &Context<'_>,
    ) -> Result<Option<(Creation, NewAttributes)>, Status> {
        let exclusive = |verifier| Creation::ExclusiveFile(u64::from_be_bytes(verifier));
        let (creation, new) = match it.creation.as_deref() {
            None => return Ok(None),
            Some(How::Unchecked(given)) => (Creation::AnyFile, self.initial_attributes(given, cx)?),
            Some(How::Guarded(given)) => (Creation::NewFile, self.initial_attributes(given, cx)?),
            Some(How::ExclusiveFull(full)) => {
                let mut new = self.initial_attributes(&full.attributes, cx)?;
                new.settings.mode.get_or_insert(0o644);
                (exclusive(full.verifier), new)
            }
            Some(How::ExclusivePlain(verifier)) => {
                // The client sets the mode next. Nobody else should open the file before that.
                let mut private = NewAttributes::default();
                private.settings.mode = Some(0o600);
                (exclusive(*verifier), private)
            }
        };
        Ok(Some((new.masked(creation), new)))
    }

    /// Returns the result of an OPEN that has set some attributes.
    pub(super) fn opened(
        &mut self,
        state: sharing::StateId,
        set: Set,
        results: &Results<'_>,
    ) -> Encoded {
        let mut directory = transition(&results.own);
        // A query changes nothing, and has only one state of the directory.
        if matches!(results.result, Ok(Outcome::Found(_))) {
            directory = Transition { is_atomic: true, before: directory.after, ..directory };
        }
        let (state, set) = (self.note_state(state), bitmap(set));
        let flags = HAS_POSIX_LOCKS | if self.has_back_channel() { MAY_NOTIFY_LOCK } else { 0 };
        encode(&Opened { state, directory, flags, set, delegation: 0 })
    }

    pub(super) fn downgrade(&self, it: &DowngradeArguments, cx: &mut Context<'_>) -> Stepped {
        let share = share(it.access, it.deny)?;
        if self.must_log_first(&[it.state], cx) {
            return Ok(Step::Wait);
        }
        self.share_file(Request::Downgrade(self.own_state(it.state)?, share), cx)
    }

    pub(super) fn close(&mut self, it: &CloseArguments, cx: &mut Context<'_>) -> Stepped {
        let state = self.own_state(it.state)?;
        let Some(present) = self.find_deferred(state, cx) else {
            return self.share_file(Request::Close(state), cx);
        };
        match state.version {
            0 => {}
            version if version < present.version => return Err(Status::OldState),
            version if version > present.version => return Err(Status::BadState),
            _ => {}
        }
        if cx.deferrals.close(state) { self.closed() } else { Ok(Step::Wait) }
    }

    pub(super) fn lock(&self, it: &LockArguments, cx: &mut Context<'_>) -> Stepped {
        if it.reclaims && !self.must_reclaim() {
            return Err(Status::NoGrace);
        }
        let owner = match &it.locker {
            Locker::True(new) if self.must_log_first(&[new.open], cx) => return Ok(Step::Wait),
            Locker::True(new) => {
                sharing::Owner::OfOpen(self.own_state(new.open)?, new.owner.name.clone())
            }
            Locker::False(known) => sharing::Owner::Known(self.own_state(known.state)?),
        };
        let waits = is_waiting(it.kind) && !self.has_back_channel();
        self.share_file(Request::Lock { owner, lock: lock(it.kind, it.range)?, waits }, cx)
    }

    pub(super) fn test_lock(&self, it: &TestArguments, cx: &Context<'_>) -> Stepped {
        let owner = sharing::Owner::Named(self.client_id(), it.owner.name.clone());
        self.share_file(Request::Test(owner, lock(it.kind, it.range)?), cx)
    }

    pub(super) fn unlock(&self, it: &UnlockArguments, cx: &Context<'_>) -> Stepped {
        let owner = sharing::Owner::Known(self.own_state(it.state)?);
        self.share_file(Request::Unlock(owner, lock(it.kind, it.range)?.span), cx)
    }

    pub(super) fn free_state(&self, state: StateId, cx: &mut Context<'_>) -> Stepped {
        if self.must_log_first(&[state], cx) {
            return Ok(Step::Wait);
        }
        self.share(Request::Free(self.own_state(state)?), cx)
    }

    pub(super) fn test_states(&self, it: &StateIds, cx: &mut Context<'_>) -> Stepped {
        if self.must_log_first(&it.all, cx) {
            return Ok(Step::Wait);
        }
        let own = it.all.iter().filter(|state| state.client == self.client_id());
        self.share(Request::Check(own.map(|state| (*state).into()).collect()), cx)
    }

    pub(super) fn conclude_state(
        &mut self,
        operation: &Operation,
        results: &Results<'_>,
        cx: &mut Context<'_>,
    ) -> Stepped {
        if matches!(operation, Operation::ReclaimComplete(_)) {
            cx.sessions.note_reclaimed(self.client_id());
        }
        let Outcome::Shared(answer) = outcome(results)? else { return Err(Status::ServerFault) };
        match (operation, answer) {
            (Operation::Close(_) | Operation::OpenDowngrade(_), _) => self.forget_access(cx),
            (Operation::Lock(it), Answer::Conflict(_))
                if is_waiting(it.kind) && self.has_back_channel() =>
            {
                self.add_waiter(it, cx)?;
            }
            (Operation::Lock(it), Answer::State(state)) => {
                let is_exclusive = lock(it.kind, it.range)?.is_exclusive;
                self.note_access(*state, if is_exclusive { MAY_WRITE } else { MAY_READ }, cx);
            }
            _ => {}
        }
        match (operation, answer) {
            (_, Answer::Conflict(conflict)) => Ok(Step::Conflict(conflict.into())),
            (_, Answer::State(state)) => done(&self.note_state(*state)),
            (Operation::Close(_), _) => self.closed(),
            (Operation::TestStateid(it), Answer::Checked(errors)) => {
                let mut own = errors.iter().map(|error| error.map_or(Status::Ok, status));
                let status = |state: &StateId| match state.client == self.client_id() {
                    true => own.next().unwrap_or(Status::BadState),
                    false => Status::BadState,
                };
                done(&Statuses { all: Vec::from_iter(it.all.iter().map(status)) })
            }
            _ => done(&()),
        }
    }

    pub(super) fn share_file(&self, request: Request, cx: &Context<'_>) -> Stepped {
        Ok(Step::Ask(self.admit(Status::IsDirectory, cx)?.share(request)))
    }

    /// Returns a stateid of the session's client.
    pub(super) fn own_state(&self, mut state: StateId) -> Result<sharing::StateId, Status> {
        if state == CURRENT {
            state = self.cursor()?.state.ok_or(Status::BadState)?;
        }
        if state.client == self.client_id() { Ok(state.into()) } else { Err(Status::BadState) }
    }

    /// Notes that the owner of a refused lock wants to hear when it is free.
    fn add_waiter(&mut self, it: &LockArguments, cx: &mut Context<'_>) -> Result<(), Status> {
        let slot = self.slot.as_ref().expect("`decode` admits a LOCK only in a session.");
        let client = slot.session.client;
        // The client that this flag reaches creates a new session, at this gateway.
        if !cx.callbacks.has_channel(client) {
            let body = encode(&slot.sequenced(BACK_CHANNEL_FAULT));
            self.results[0] = result(Opcode::Sequence, Status::Ok, &body);
        }
        let owner = match &it.locker {
            Locker::True(new) => {
                sharing::Owner::Named(client, Bytes::copy_from_slice(&new.owner.name))
            }
            Locker::False(known) => sharing::Owner::Known(sharing::StateId {
                version: 0,
                ..self.own_state(known.state)?
            }),
        };
        let read = inodes::Read::MayLock(owner.clone().into(), lock(it.kind, it.range)?);
        let plan = self.admit(Status::ServerFault, cx)?.plan(inodes::Operation::Query(read));
        let Plan { handle, request, .. } = plan.map_err(convert)?;
        let waiter = Waiter::new(handle, request, cx.now, Duration::from_millis(slot.lease.into()));
        let id = WaiterId { file: handle.file, client, owner };
        cx.callbacks.add(id, waiter, cx.settings.max_entries);
        Ok(())
    }

    fn has_back_channel(&self) -> bool {
        self.slot.as_ref().is_some_and(Slot::has_back_channel)
    }

    fn closed(&mut self) -> Stepped {
        self.current.iter_mut().for_each(|cursor| cursor.state = None);
        done(&INVALID)
    }

    fn must_reclaim(&self) -> bool {
        self.slot.as_ref().is_some_and(|slot| slot.must_reclaim)
    }

    /// Makes a stateid the current one, and returns it.
    fn note_state(&mut self, state: sharing::StateId) -> StateId {
        let state = StateId { version: state.version, client: state.client, number: state.number };
        self.current.iter_mut().for_each(|cursor| cursor.state = Some(state));
        state
    }
}

impl From<StateId> for sharing::StateId {
    fn from(StateId { version, client, number }: StateId) -> sharing::StateId {
        sharing::StateId { client, number, version }
    }
}

impl From<&sharing::Conflict> for Conflict {
    fn from(sharing::Conflict { client, owner, lock }: &sharing::Conflict) -> Conflict {
        let sharing::Span { first, last } = lock.span;
        let length = if last == u64::MAX { u64::MAX } else { last - first + 1 };
        Conflict {
            range: Range { offset: first, length },
            kind: if lock.is_exclusive { LockKind::Exclusive } else { LockKind::Shared },
            owner: Owner { client: *client, name: owner.slice(..owner.len().min(MAX_OWNER)) },
        }
    }
}

fn share(access: u32, deny: u32) -> Result<Share, Status> {
    let (access, both) = (access & ACCESS_BITS, u32::from(MAY_READ | MAY_WRITE));
    if !(1..=both).contains(&access) || deny > both {
        return Err(Status::Invalid);
    }
    Ok(Share { access: access as u8, deny: deny as u8 })
}

/// Returns a lock. The greatest length reaches to the end of any file (§18.10.3).
fn lock(kind: LockKind, Range { offset, length }: Range) -> Result<sharing::Lock, Status> {
    let last = match length {
        0 => return Err(Status::Invalid),
        u64::MAX => u64::MAX,
        _ => offset.checked_add(length).ok_or(Status::Invalid)? - 1,
    };
    let is_exclusive = matches!(kind, LockKind::Exclusive | LockKind::ExclusiveWait);
    Ok(sharing::Lock { span: sharing::Span { first: offset, last }, is_exclusive })
}

fn is_waiting(kind: LockKind) -> bool {
    matches!(kind, LockKind::SharedWait | LockKind::ExclusiveWait)
}
