//! Makes reads, writes and truncations obey share reservations (RFC 8881 §9.1.2), which GFS checks
//! only for an open.
//!
//! - A query settles the usual cases. The commands below are for a conflict, whose client may have
//!   expired.
//! - Without an open, the gateway first opens and closes the file. Clients rarely work that way.
//! - With a stateid, its open must allow the access. The gateway remembers the stateids that it has
//!   issued or checked, until it renews the lease, or a gap in a slot's sequence shows that the
//!   client was elsewhere.
//! - It checks an unknown stateid with an exclusive lock of no bytes. GFS refuses that as invalid,
//!   but only after it has found the open and checked its mode.
//!
//! Any open allows reads, because a client reads the rest of a page that it writes.

use alloc::format;

use bytes::Bytes;
use gfs_names::inodes::sharing::{self, Answer, MAY_READ, MAY_WRITE, Request, Share};
use gfs_names::inodes::{Error, Outcome, Read};

use super::states::{ANONYMOUS, BYPASS};
use super::{Compound, Context, Object, Step, Stepped};
use crate::results::Results;
use crate::wire::v4::*;

const EMPTY_LOCK: sharing::Lock =
    sharing::Lock { span: sharing::Span { first: 1, last: 0 }, is_exclusive: true };

/// The stateids that a gateway remembers for a session: about 512 KiB.
const MAX_KNOWN_STATES: usize = 1 << 14;

/// A check whose request is in flight.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Probe {
    pub phase: Phase,
    state: sharing::StateId,
    access: u8,
}

/// The requests of a check. The number is part of a request's id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Phase {
    Open = 1,
    Close = 2,
    /// It takes the stateid for that of an open.
    OpenMode = 3,
    /// It takes the stateid for that of a lock owner.
    LockMode = 4,
    Query = 5,
}

impl Probe {
    fn has_state(self) -> bool {
        self.state != ANONYMOUS.into()
    }
}

impl Compound {
    /// Checks the stateid of a READ, a WRITE or a truncation, and returns the step that must come
    /// first. The stateid must not be from an earlier lease, because its client may believe that
    /// it still holds a lock.
    pub(super) fn check_access(
        &mut self,
        state: StateId,
        access: u8,
        cx: &Context<'_>,
    ) -> Result<Option<Step>, Status> {
        if self.running.has_probed || (state == BYPASS && access == MAY_READ) {
            return Ok(None);
        }
        if state == ANONYMOUS || state == BYPASS {
            let probe = Probe { phase: Phase::Query, state: ANONYMOUS.into(), access };
            return self.send_probe(probe, cx).map(Some);
        }
        // Version 0 stands for the latest one.
        let state = sharing::StateId { version: 0, ..self.own_state(state)? };
        if self.find_deferred(state, cx).is_some() {
            return if access == MAY_READ { Ok(None) } else { Err(Status::OpenMode) };
        }
        if self.known_access(state, cx).is_some_and(|known| known & access != 0) {
            return Ok(None);
        }
        self.send_probe(Probe { phase: Phase::Query, state, access }, cx).map(Some)
    }

    /// Continues a check. The operation itself reports all other errors.
    pub(super) fn conclude_probe(
        &mut self,
        mut probe: Probe,
        operation: &Operation,
        results: &Results<'_>,
        cx: &mut Context<'_>,
    ) -> Stepped {
        if let Ok(Outcome::Shared(Answer::Opened { state, .. })) = results.outcome() {
            return self.send_probe(Probe { phase: Phase::Close, state: *state, ..probe }, cx);
        }
        if probe.phase == Phase::Query {
            if results.result != Ok(Outcome::Done) {
                probe.phase = if probe.has_state() { Phase::OpenMode } else { Phase::Open };
                return self.send_probe(probe, cx);
            }
            if probe.has_state() {
                self.note_access(probe.state, probe.access, cx);
            }
        }
        let asks_mode = matches!(probe.phase, Phase::OpenMode | Phase::LockMode);
        match results.error {
            Some(Error::ShareDenied) => return Err(Status::Locked),
            Some(Error::OpenMode) if probe.access == MAY_WRITE => return Err(Status::OpenMode),
            Some(Error::OpenMode) => self.note_access(probe.state, MAY_READ, cx),
            Some(Error::Invalid) if asks_mode => self.note_access(probe.state, MAY_WRITE, cx),
            Some(Error::BadState) if asks_mode => {
                // A stateid of neither kind counts as no open.
                probe.phase =
                    if probe.phase == Phase::OpenMode { Phase::LockMode } else { Phase::Open };
                return self.send_probe(probe, cx);
            }
            _ => {}
        }
        self.running.probe = None;
        self.running.has_probed = true;
        self.begin(operation, cx)
    }

    /// Remembers that a stateid of the current file allows reads and this access.
    pub(super) fn note_access(&self, state: sharing::StateId, access: u8, cx: &mut Context<'_>) {
        if let Some((session, file)) = self.session_and_file()
            && let Some(known) = cx.sessions.states_mut(session)
        {
            if known.len() >= MAX_KNOWN_STATES.min(cx.settings.max_entries) {
                known.clear();
            }
            *known.entry((file, state.number)).or_default() |= MAY_READ | access;
        }
    }

    /// Forgets the stateids of the current file, because one of its opens ends or allows less.
    pub(super) fn forget_access(&self, cx: &mut Context<'_>) {
        if let Some((session, file)) = self.session_and_file()
            && let Some(known) = cx.sessions.states_mut(session)
        {
            known.extract_if((file, 0)..=(file, u32::MAX), |_, _| true).for_each(drop);
        }
    }

    fn known_access(&self, state: sharing::StateId, cx: &Context<'_>) -> Option<u8> {
        let (session, file) = self.session_and_file()?;
        cx.sessions.states(session)?.get(&(file, state.number)).copied()
    }

    fn session_and_file(&self) -> Option<(sharing::SessionKey, gfs_names::FileId)> {
        let Object::File(handle) = self.current.as_ref()?.object else { return None };
        Some((self.slot.as_ref()?.key, handle.file))
    }

    fn send_probe(&mut self, probe: Probe, cx: &Context<'_>) -> Stepped {
        self.running.probe = Some(probe);
        let lock = |owner| Request::Lock { owner, lock: EMPTY_LOCK, waits: false };
        let request = match probe.phase {
            Phase::Query => {
                let state = probe.has_state().then_some(probe.state);
                return self.query(Read::MayAccess(state, probe.access), cx);
            }
            Phase::Open => self.trial_open(probe.access),
            Phase::Close => Request::Close(probe.state),
            Phase::OpenMode => lock(sharing::Owner::OfOpen(probe.state, Bytes::new())),
            Phase::LockMode => lock(sharing::Owner::Known(probe.state)),
        };
        self.share_file(request, cx)
    }

    fn trial_open(&self, access: u8) -> Request {
        // Each check has an owner of its own, so that it closes no other open.
        let id = self.request_id();
        let owner = format!("gateway {:x} {:x} {:x}", id.client, id.number, id.digest).into();
        let share = Share { access, deny: 0 };
        let open =
            sharing::Open { client: self.client_id(), owner, share, name: None, creation: None };
        Request::Open(open.into())
    }
}
