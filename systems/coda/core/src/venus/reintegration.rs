//! The work with the servers: sending the log, and pulling the changes of others.
//!
//! A driver asks for the next [`Step`], carries it out, and passes the result back. After a failure
//! it simply asks again. It has one request in flight, and passes on no reply to an older one.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use files::Files;
use replica::Operation;

use super::state::{Objects, Record};
use super::{Error, Venus};
use crate::interface::{Command, Cursor, Page, Query, Refusal, Reply};
use crate::merge::{Counters, merge};
use crate::mutant::Mutant;
use crate::object::{Blob, Link, Object, Piece};
use crate::transaction::{Change, Identity, TransactionId};
use crate::version::Id;

/// The number of pieces in one step.
const UPLOADS_AT_ONCE: usize = 256;

/// The next thing that a driver must do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// Send [`Command::Register`].
    Register,
    /// Sync the disk.
    Sync,
    /// Execute this at the servers, and pass the reply to [`Venus::receive`].
    Call(Operation<Command, Query>),
    /// Store these pieces in GFS in any order, and pass each to [`Venus::note_uploaded`].
    Upload(TransactionId, Vec<Piece>),
    /// Wait for a change or a callback.
    Wait,
}

/// The names and attributes that a pull or a repair has changed, which the kernel must forget.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Invalidations {
    /// The objects.
    pub objects: Vec<Id>,
    /// The names that have come or gone.
    pub links: Vec<Link>,
}

/// The place in the work with the servers. A crash loses it, which only repeats some steps.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Progress {
    /// The length of the journal that must be durable before the sealed transaction may leave.
    unsynced_seal: Option<u64>,
    /// The number of its parts that are staged.
    staged: u32,
    /// Its pieces that GFS may lack, once they are listed.
    uploads: Option<BTreeSet<Piece>>,
    /// The newest version that the volume is known to have, or `None` if it has to be asked.
    newest: Option<u64>,
    pull: Option<Pull>,
    /// Whether a pull has ended since the last transaction. The two take turns.
    has_pulled: bool,
    /// Whether that pull was dropped, because it conflicts with the log.
    is_blocked: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Pull {
    cursor: Cursor,
    /// Whether it has all objects, and not only the changed ones.
    is_complete: bool,
    objects: Objects,
}

impl Invalidations {
    pub(super) fn add(&mut self, id: Id, old: &Option<Object>, new: &Option<Object>) {
        let links =
            |it: &Option<Object>| it.as_ref().map(|it| it.links.clone()).unwrap_or_default();
        self.links.extend(links(old).symmetric_difference(&links(new)).cloned());
        self.objects.push(id);
    }
}

impl Progress {
    pub fn new() -> Progress {
        let (unsynced_seal, staged, uploads, newest, pull, has_pulled, is_blocked) =
            Default::default();
        Progress { unsynced_seal, staged, uploads, newest, pull, has_pulled, is_blocked }
    }

    pub fn note_durable(&mut self, length: u64) {
        self.unsynced_seal.take_if(|needed| *needed <= length);
    }
}

impl Pull {
    fn after(version: u64) -> Pull {
        let cursor = Cursor { after: version, floor: (version > 0).then_some(version) };
        Pull { cursor, is_complete: version == 0, objects: Objects::new() }
    }
}

impl<F: Files> Venus<F> {
    /// Returns the next step. Unless `may_send`, the log waits, so that more changes cancel.
    ///
    /// # Errors
    /// Fails if the journal cannot be written.
    pub fn step(&mut self, may_send: bool) -> Result<Step, Error> {
        let Some(identity) = self.identity() else { return Ok(Step::Register) };
        let (has_log, is_behind) = (!self.state.log.is_empty(), !self.is_current());
        let Progress { has_pulled, is_blocked, .. } = self.progress;
        if self.state.sealed.is_none() && self.progress.pull.is_none() {
            if has_log && may_send && (has_pulled || !is_behind) {
                self.record(Record::Sealed(self.settings.part_bytes))?;
                // A power cut must not make the client forget a transaction that the servers have.
                let needed = Some(self.journal.length).filter(|_| !self.has(Mutant::SendsUnsynced));
                self.progress = Progress { unsynced_seal: needed, ..Progress::new() };
            } else if is_behind && !(is_blocked && has_log) {
                self.progress.pull = Some(Pull::after(self.state.version));
            }
        }
        Ok(self.transaction_step().unwrap_or_else(|| match &self.progress.pull {
            Some(pull) => Step::Call(Operation::Read(Query::Changes(identity, pull.cursor))),
            None => Step::Wait,
        }))
    }

    /// Handles the reply to a step, or a callback, which is a [`Reply::Version`].
    ///
    /// # Errors
    /// Fails if the servers refuse this cache, or if the journal cannot be written.
    pub fn receive(&mut self, reply: Reply) -> Result<Invalidations, Error> {
        match reply {
            Reply::Refused(refusal) => return Err(Error::Refused(refusal)),
            Reply::Page(page) => return self.receive_page(page),
            Reply::Registered(identity) if self.identity().is_none() => {
                self.record(Record::Registered(identity))?;
            }
            Reply::Version(version) => {
                self.progress.newest = self.progress.newest.map(|it| it.max(version))
            }
            Reply::Staged(parts) => self.progress.staged = parts,
            Reply::Committed => self.acknowledge()?,
            Reply::TooOld => self.progress.pull = self.progress.pull.take().map(|_| Pull::after(0)),
            _ => {}
        }
        Ok(Invalidations::default())
    }

    /// Notes that GFS has a piece.
    pub fn note_uploaded(&mut self, piece: Piece) {
        self.progress.uploads.iter_mut().for_each(|uploads| _ = uploads.remove(&piece));
    }

    /// Notes that callbacks may have been lost, so that the next step asks the servers.
    pub fn doubt(&mut self) {
        self.progress.newest = None;
    }

    /// Returns whether it has every change of the volume that it has heard of.
    pub fn is_current(&self) -> bool {
        self.progress.newest.is_some_and(|newest| newest <= self.state.version)
    }

    /// Returns the number of transactions that the servers have acknowledged, and the number that
    /// it takes until they have all changes so far.
    pub fn transactions(&self) -> (u64, u64) {
        let state = &self.state;
        let open = u64::from(state.sealed.is_some()) + u64::from(!state.log.is_empty());
        (state.transactions, state.transactions + open)
    }

    /// Returns the bytes that the sealed transaction has yet to upload.
    pub fn bytes_to_upload(&self) -> u64 {
        self.progress.uploads.iter().flatten().map(|piece| piece.size() as u64).sum()
    }

    /// Stages first: the servers then refuse a copy of this cache before it uploads anything.
    fn transaction_step(&mut self) -> Option<Step> {
        let transaction = self.state.sealed.as_ref()?;
        if self.progress.unsynced_seal.is_some() {
            return Some(Step::Sync);
        }
        if let Some(stage) = transaction.stage(self.progress.staged) {
            return Some(Step::Call(Operation::Update(stage)));
        }
        let all =
            || transaction.changes().filter_map(Change::new_blob).flat_map(Blob::pieces).collect();
        let uploads = self.progress.uploads.get_or_insert_with(all);
        Some(match Vec::from_iter(uploads.iter().copied().take(UPLOADS_AT_ONCE)) {
            pieces if pieces.is_empty() || self.has(Mutant::CommitsEarly) => {
                Step::Call(Operation::Update(Command::Commit(transaction.id)))
            }
            pieces => Step::Upload(transaction.id, pieces),
        })
    }

    fn acknowledge(&mut self) -> Result<(), Error> {
        let Some(transaction) = &self.state.sealed else { return Ok(()) };
        let blobs = Vec::from_iter(transaction.changes().filter_map(Change::new_blob));
        self.record(Record::Acknowledged)?;
        blobs.iter().for_each(|blob| self.release(blob.id));
        self.progress = Progress::new();
        Ok(())
    }

    fn receive_page(&mut self, page: Page) -> Result<Invalidations, Error> {
        let (Some(identity), Some(mut pull)) = (self.identity(), self.progress.pull.take()) else {
            return Ok(Invalidations::default());
        };
        if page.transactions != self.state.transactions {
            return Err(Error::Refused(Refusal::Forked));
        }
        pull.cursor = page.next;
        pull.objects.extend(page.objects);
        if !page.is_last {
            self.progress.pull = Some(pull);
            return Ok(Invalidations::default());
        }
        let version = pull.cursor.after;
        let rebased = self.rebase(identity, pull);
        self.progress.newest = self.progress.newest.max(Some(version));
        (self.progress.has_pulled, self.progress.is_blocked) = (true, rebased.is_none());
        match rebased.filter(|_| version != self.state.version) {
            Some((objects, log)) => self.install(version, objects, log),
            None => Ok(Invalidations::default()),
        }
    }

    /// Merges the log into the new state of the volume, as the servers would. Returns the objects
    /// that may change, and the new log. Only the servers handle conflicts, so with one it returns
    /// `None`, and the pull is repeated after the log has been sent.
    fn rebase(&self, identity: Identity, pull: Pull) -> Option<(Objects, Objects)> {
        let mut base = self.state.log.clone();
        if pull.is_complete {
            base.values_mut().for_each(|object| *object = None);
            base.extend(self.names().objects().map(|object| (object.id, None)));
        }
        base.extend(pull.objects);
        let mut names = self.names().clone();
        names.update(base.iter().map(|(id, object)| (*id, object.as_ref())));
        let changes = self.state.changes();
        let outcome = merge(&mut names, identity.client, changes, &mut Counters::default(), None);
        if outcome.has_conflicts {
            return None;
        }
        let log = outcome.former.into_iter().filter(|(id, former)| names.get(*id) != *former);
        let objects = base.into_keys().map(|id| (id, names.get(id)));
        Some((objects.filter(|(id, new)| self.names().get(*id) != *new).collect(), log.collect()))
    }

    fn install(
        &mut self,
        version: u64,
        objects: Objects,
        log: Objects,
    ) -> Result<Invalidations, Error> {
        let (former, ids) = (self.names().clone(), Vec::from_iter(objects.keys().copied()));
        self.record(Record::Pulled { version, objects, log })?;
        let (mut changed, mut blobs) = (Invalidations::default(), Vec::new());
        for id in ids {
            let (old, new) = (former.get(id), self.names().get(id));
            changed.add(id, &old, &new);
            let blob = |object: &Option<Object>| object.as_ref().and_then(|it| it.contents.blob());
            // A version that has become a conflict copy stays in the cache.
            if let Some(entry) = blob(&new).and_then(|it| self.cache.entries.get_mut(&it.id)) {
                entry.cached.object = id;
            }
            blobs.extend(blob(&old));
            match (old, new) {
                (Some(old), None) => self.note_removal(old, false),
                (Some(old), Some(new)) if old.contents == new.contents => {}
                // The kernel may still have pages of a file that was removed and has returned.
                (None, Some(new)) if new.conflicts.is_empty() => {}
                _ => _ = self.rewritten.insert(id),
            }
        }
        blobs.iter().for_each(|blob| self.release(blob.id));
        Ok(changed)
    }
}
