//! Open files and their share reservations (RFC 8881 §9.7, §18.16).

use alloc::vec::Vec;

use super::rows::{Held, Kind, Row, State};
use super::{Answer, MAY_READ, MAY_WRITE, Open, SessionId, Share, StateId};
use crate::acl::{EXECUTE, READ, WRITE};
use crate::command::Caller;
use crate::contents::{Contents, FileId};
use crate::deleted::Clock;
use crate::inode::Inode;
use crate::inodes::settings::check_resizable;
use crate::inodes::{Change, Command, Creation, Error, Outcome, Result, View};
use crate::store::Namespace;

impl Namespace {
    /// Opens a file again for a client that has been told to reclaim its state.
    pub(super) fn reclaim(
        &mut self,
        command: &Command,
        open: &Open,
        time: u64,
        contents: &mut impl Contents,
    ) -> Result<Answer> {
        let session = SessionId::of(&command.id).ok_or(Error::UnknownSession)?;
        self.open_shared(command, open, Some(session), time, contents)
    }

    /// Finds or creates a file, and opens it, in one step. A reclaim has its session.
    pub(super) fn open_shared(
        &mut self,
        command: &Command,
        open: &Open,
        reclaim: Option<SessionId>,
        time: u64,
        contents: &mut impl Contents,
    ) -> Result<Answer> {
        let view = self.view(&command.scope, contents)?;
        let (start, layout) = (command.file, command.layout);
        let clock = Clock { now: command.now, log: time };
        self.make_room_for_state(open.client)?;
        let inode = self.open_in(view, start)?;
        let found = open.name.as_ref().map_or(Ok(start), |it| self.look_up_in(view, &inode, it));
        let (file, is_new) = match (found, &open.name, &open.creation) {
            (Ok(file), ..) if self.repeats_creation(view, file, open) => (file, true),
            (Ok(_), ..) if open.is_exclusive() => {
                return Err(Error::Exists);
            }
            (Err(Error::NotFound), Some(name), Some((creation, settings))) => {
                let (kind, umask) = match creation.unmasked() {
                    (exclusive @ Creation::ExclusiveFile(_), umask) => (exclusive.clone(), umask),
                    (_, umask) => (Creation::NewFile, umask),
                };
                let creation = Creation::Masked(umask, kind.into());
                let change = Change::Create(name.clone(), creation, settings.clone());
                match self.execute_change(view, start, &change, (layout, clock), contents)? {
                    Outcome::Created(file) => (file, true),
                    _ => return Err(Error::Exists),
                }
            }
            (found, ..) => (found?, false),
        };
        let known = self.state_of_owner((open.client, &open.owner), file, false);
        let is_held = known.as_ref().is_some_and(|it| it.covers(open.share));
        // The creator may use its file whatever the mode, as in POSIX. So may a client that has
        // opened it under an earlier mode.
        if !(is_new || (reclaim.is_some() && is_held)) {
            self.admit_open(view, file, open.share, reclaim.is_some(), time)?;
        }
        self.check_reservations(file, open, known.as_ref(), clock.log)?;
        // That may have revoked the last holder of an orphan.
        let inode = self.open_in(view, file)?;
        // The truncation follows in a second request.
        let truncates = open.creation.as_ref().is_some_and(|(_, new)| new.length == Some(0));
        if truncates && !is_new && self.keeps_orphans() {
            check_resizable(view.caller, &inode, contents)?;
        }
        self.note_open(&inode);
        let mut state = match known {
            Some(state) => state,
            None => self.new_state((open.client, &open.owner), file, Kind::Open(open.share))?,
        };
        if let Kind::Open(share) = &mut state.kind {
            share.access |= open.share.access;
            share.deny |= open.share.deny;
        }
        // Linux expects a reclaimed open to begin anew, and waits 5 s for any other version.
        let key = Row::Reclaimed.key(&[open.client, state.id.number.into()], &[]);
        if let Some(SessionId { number, .. }) = reclaim
            && self.get(&key) != Some(number)
        {
            self.put(&key, &number);
            state.id.version = 0;
        }
        Ok(Answer::Opened { file, is_new, state: self.save_state(state) })
    }

    pub(super) fn downgrade(&mut self, file: FileId, id: StateId, new: Share) -> Result<Answer> {
        let (state, old) = self.open_state(file, id)?;
        if new.access & !old.access != 0 || new.deny & !old.deny != 0 {
            return Err(Error::Invalid);
        }
        Ok(Answer::State(self.save_state(State { kind: Kind::Open(new), ..state })))
    }

    pub(super) fn close(&mut self, file: FileId, id: StateId) -> Result<Answer> {
        let (open, _) = self.open_state(file, id)?;
        for number in Vec::from_iter(self.values(Row::Owner, &[id.client, file, true.into()])) {
            let locks = self.numbered_state(id.client, number).expect("The index has only states.");
            if matches!(locks.kind, Kind::Locks(Some(it)) if it == id.number) {
                self.remove_state(&locks);
            }
        }
        self.remove_state(&open);
        Ok(Answer::Done)
    }

    /// Returns whether a state allows an access, or without a state whether no open denies it.
    pub(in crate::inodes) fn allows(&self, file: FileId, id: Option<StateId>, access: u8) -> bool {
        let Some(mut id) = id else {
            let mut denying = self.values::<Held<Share>>(Row::Open, &[file, true.into()]);
            return !denying.any(|other| other.value.deny & access != 0);
        };
        if let Ok(State { kind: Kind::Locks(Some(open)), .. }) = self.state(id) {
            id.number = open;
        }
        self.open_state(file, id).is_ok_and(|(_, share)| (share.access | MAY_READ) & access != 0)
    }

    /// Returns an open of a file, with its reservation.
    pub(super) fn open_state(&self, file: FileId, id: StateId) -> Result<(State, Share)> {
        let state = self.state(id)?;
        match state.kind {
            Kind::Open(share) if state.file == file => Ok((state, share)),
            _ => Err(Error::BadState),
        }
    }

    /// Returns whether an exclusive open has created this file before (§18.16.4). Its owner must
    /// still have that open, because two hosts may choose the same verifier.
    fn repeats_creation(&self, view: View<'_>, file: FileId, open: &Open) -> bool {
        let creation = open.creation.as_ref().map(|(it, _)| it.unmasked().0);
        let Some(&Creation::ExclusiveFile(verifier)) = creation else { return false };
        let is_own = |it: Inode| it.unix.verifier == Some(verifier) && view.caller.owns(&it);
        self.open_in(view, file).is_ok_and(is_own)
            && self.state_of_owner((open.client, &open.owner), file, false).is_some()
    }

    /// Checks an open of a file that exists against its mode, and against the deferred opens.
    fn admit_open(
        &mut self,
        view: View<'_>,
        file: FileId,
        share: Share,
        is_reclaim: bool,
        time: u64,
    ) -> Result<()> {
        let inode = self.open_in(view, file)?;
        match check_access(view.caller, &inode, share.access) {
            // An owner can read a file that it has open, even after a change of the mode.
            Err(Error::Denied) if is_reclaim && view.caller.owns(&inode) => {}
            result => result?,
        }
        // The handle of a file that only lingers must lead no client past its successor.
        if !is_reclaim && !self.has_logged_open(file) && !self.has_name_within(&inode, view.top) {
            return Err(Error::Stale);
        }
        if share.deny & MAY_READ == 0 { Ok(()) } else { self.await_reports(time) }
    }

    /// Checks that no other open denies what this one wants, or has what it denies.
    fn check_reservations(
        &mut self,
        file: FileId,
        open: &Open,
        own: Option<&State>,
        time: u64,
    ) -> Result<()> {
        // Most opens deny nothing, and then need not look at each other.
        let numbers: &[u64] = if open.share.deny == 0 { &[file, true.into()] } else { &[file] };
        let is_in_the_way = |other: &Held<Share>| {
            let Held { client, number, value } = *other;
            let is_own = own.is_some_and(|it| (it.id.client, it.id.number) == (client, number));
            !is_own && (value.deny & open.share.access) | (value.access & open.share.deny) != 0
        };
        let others = self.values(Row::Open, numbers).filter(is_in_the_way);
        let others = Vec::from_iter(others.map(|other| other.client));
        match self.displace(&others, Some(open.client), time) {
            Some(_) => Err(Error::ShareDenied),
            None => Ok(()),
        }
    }
}

pub(super) fn check_access(caller: &Caller, file: &Inode, access: u8) -> Result<()> {
    if file.layout().is_none() {
        return Err(if file.is_directory() { Error::IsDirectory } else { Error::IsSpecial });
    }
    let (reads, writes) = (access & MAY_READ != 0, access & MAY_WRITE != 0);
    if writes && file.origin.is_some() {
        return Err(Error::ReadOnly);
    }
    // A client must read a program to run it.
    let may_read = caller.may(READ, file) || caller.may(EXECUTE, file);
    if (reads && !may_read) || (writes && !caller.may(WRITE, file)) {
        return Err(Error::Denied);
    }
    Ok(())
}
