//! Locks that exclude programs on other clients, too.
//!
//! A client grants a lock only under a [claim](crate::claim) of the file, and once it shows every
//! change that the volume had when it got that. It gives up an exclusive claim only after the
//! servers have its log. So a program that gets a lock sees all that the last holder has closed.
//!
//! A claim outlasts its last lock for a moment, so a program that locks again and again does not
//! wait for the servers. Times are milliseconds on a clock that goes on while the machine sleeps.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use files::Files;

use super::ranges::{Lock, Ranges};
use super::{Error, Venus};
use crate::claim::{Claim, Grant, LEASE, LockMode, MAX_CLAIMS};
use crate::interface::{Command, Reply};
use crate::mutant::Mutant;
use crate::object::Link;
use crate::version::Id;

/// The time for which a claim outlasts its locks.
const LINGER: u64 = 50;

/// The time between two requests: while locks rest, while they come and go, and at least while a
/// claim is refused. The replies tell a holder that others wait.
const RESTING: u64 = LEASE / 6;
const ACTIVE: u64 = 250;
const POLLING: u64 = 20;

/// The time for which a client trusts its lease. The rest allows for clocks that differ in rate.
const TRUSTED: u64 = LEASE - LEASE / 6;

/// The locks of one client. A crash loses them, as it ends the programs that hold them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Locks {
    files: BTreeMap<Id, File>,
    /// The last serial number that the servers are known to have taken.
    serial: u64,
    /// The claims and the time of the last request, and whether it lacks its answer.
    sent: Vec<Claim>,
    sent_at: u64,
    is_unsure: bool,
    /// The time of the last request that has taken effect.
    renewed: Option<u64>,
    /// Whether a program has got a lock since the last request.
    is_active: bool,
}

/// The circumstances of an attempt at a lock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Moment {
    /// The time.
    pub now: u64,
    /// The version of the volume up to which programs see all changes.
    pub shown: u64,
    /// Whether the client works offline. Locks then exclude only its own programs.
    pub is_offline: bool,
}

/// The result of an attempt at a lock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// The program may have the lock.
    Free,
    /// A program on this client has one that excludes it.
    Busy,
    /// Another client has the file.
    Refused,
    /// The servers have not answered yet, or changes are in flight.
    Pending,
    /// A wait would never end.
    Deadlock,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct File {
    name: u32,
    held: Ranges,
    waiting: Vec<Lock>,
    /// The mode that the servers have granted, and their version at that time.
    granted: Option<LockMode>,
    version: u64,
    /// The last time at which programs have needed that mode.
    used_at: u64,
    surrender: Option<Surrender>,
    is_contended: bool,
    /// The time since which the servers refuse a stronger mode, and whether they always will.
    refused_at: Option<u64>,
    is_deadlock: bool,
}

/// The weakening of a claim.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Surrender {
    to: Option<LockMode>,
    /// The number of transactions that the servers must have first, once that is known.
    transactions: Option<u64>,
    /// Whether they may have heard of it.
    is_sent: bool,
}

impl File {
    fn need(&self) -> Option<LockMode> {
        self.held.strongest().max(self.waiting.iter().map(|it| it.mode).max())
    }

    fn begin_surrender(&mut self, to: Option<LockMode>) {
        if self.surrender.is_none() && to < self.granted {
            self.surrender = Some(Surrender { to, transactions: None, is_sent: false });
        }
    }

    /// Returns the mode that the client claims now.
    fn claim<F: Files>(&mut self, venus: &mut Venus<F>, id: Id, now: u64) -> Option<LockMode> {
        if self.need() >= self.granted {
            self.used_at = now;
        } else if self.is_contended || now.abs_diff(self.used_at) >= LINGER {
            self.begin_surrender(self.need());
        }
        // Two clients that each keep a shared claim while they wait for more would wait forever.
        if self.is_contended && self.refused_at.is_some() {
            self.begin_surrender(self.held.strongest());
        }
        let need = self.need();
        let Some(surrender) = &mut self.surrender else { return self.granted.max(need) };
        let has_written =
            self.granted == Some(LockMode::Exclusive) && !venus.has(Mutant::UnlocksEarly);
        if has_written && surrender.transactions.is_none() {
            // A store that fails keeps its draft, whose version later conflicts.
            _ = venus.store(id);
            surrender.transactions = Some(venus.transactions().1);
        }
        let is_behind = surrender.transactions.is_some_and(|it| it > venus.transactions().0);
        surrender.is_sent |= !is_behind || venus.is_clean();
        if surrender.is_sent { surrender.to.max(self.held.strongest()) } else { self.granted }
    }

    fn note_grant(&mut self, grant: Grant, claim: &Claim, version: u64, now: u64) {
        if grant.mode > self.granted {
            self.version = version;
            self.used_at = now;
        }
        self.granted = grant.mode;
        self.is_contended = grant.is_contended;
        self.is_deadlock = grant.is_deadlock;
        let is_refused = grant.mode < Some(claim.mode);
        self.refused_at = if is_refused { self.refused_at.or(Some(now)) } else { None };
    }
}

impl Locks {
    /// Returns whether a program has or awaits a lock on a file.
    pub fn is_locked(&self, file: Id) -> bool {
        self.files.get(&file).is_some_and(|it| it.need().is_some())
    }

    /// Returns whether the client claims no more than its programs need.
    pub fn is_settled(&self) -> bool {
        !self.is_unsure
            && self.files.values().all(|it| it.granted <= it.need() && it.surrender.is_none())
    }

    /// Returns whether the servers neither have nor need any claim of this client.
    pub fn is_idle(&self) -> bool {
        self.files.is_empty() && !self.is_unsure
    }

    /// Returns whether a lock waits for the log to be sent, or for a pull that the log may delay.
    pub fn awaits_log(&self, shown: u64) -> bool {
        self.files.values().any(|it| it.surrender.is_some() || it.version > shown)
    }

    /// Notes that a program asks for a lock, until it [withdraws](Locks::withdraw).
    ///
    /// # Errors
    /// Fails if the client has locks on too many files.
    pub fn request<F: Files>(&mut self, venus: &Venus<F>, id: Id, lock: Lock) -> Result<(), Error> {
        if !self.files.contains_key(&id) {
            if self.files.len() >= MAX_CLAIMS {
                return Err(Error::NoSpace);
            }
            self.files.insert(id, File { name: name_of(venus, id), ..File::default() });
        }
        let file = self.files.get_mut(&id).expect("The file is known now.");
        file.waiting.push(lock);
        if !file.is_contended {
            file.surrender.take_if(|it| !it.is_sent);
        }
        Ok(())
    }

    /// Asks for a lock on a name that has no file yet. Returns the id that stands for it.
    ///
    /// # Errors
    /// Fails if half of all claims are in use. The others are left to the locks of programs.
    pub fn request_name<F: Files>(
        &mut self,
        venus: &Venus<F>,
        link: &Link,
        lock: Lock,
    ) -> Result<Id, Error> {
        if self.files.len() >= MAX_CLAIMS / 2 {
            return Err(Error::NoSpace);
        }
        let name = crc32c::crc32c(&venus.names().path(link));
        let id = Id::spare(name.into());
        self.request(venus, id, lock)?;
        self.files.entry(id).and_modify(|file| file.name = name);
        Ok(id)
    }

    /// Ends a request, whether or not it was granted.
    pub fn withdraw(&mut self, id: Id, lock: Lock) {
        let Some(file) = self.files.get_mut(&id) else { return };
        if let Some(place) = file.waiting.iter().position(|it| *it == lock) {
            file.waiting.remove(place);
        }
    }

    /// Returns whether a request can be [granted](Locks::grant) now.
    pub fn judge<F: Files>(&self, venus: &Venus<F>, id: Id, lock: Lock, moment: Moment) -> Verdict {
        let Some(file) = self.files.get(&id) else { return Verdict::Pending };
        if self.blocker(venus, id, lock).is_some() {
            return if self.closes_cycle(id, lock) { Verdict::Deadlock } else { Verdict::Busy };
        }
        let usable = file.surrender.map_or(file.granted, |it| it.to.min(file.granted));
        let is_ready = self.is_trusted(moment.now) && file.version <= moment.shown;
        if moment.is_offline || (usable >= Some(lock.mode) && is_ready) {
            Verdict::Free
        } else if file.refused_at.is_none() || usable >= Some(lock.mode) {
            Verdict::Pending
        } else if file.is_deadlock && file.held.0.iter().any(|it| it.owner == lock.owner) {
            Verdict::Deadlock
        } else {
            Verdict::Refused
        }
    }

    /// Gives a program the lock that it has requested.
    pub fn grant(&mut self, id: Id, lock: Lock, now: u64) {
        self.is_active = true;
        self.change(id, now, |held| held.add(lock));
    }

    /// Returns whether a program has a lock on a file.
    pub fn is_held(&self, id: Id) -> bool {
        self.files.get(&id).is_some_and(|it| it.held.strongest().is_some())
    }

    /// Returns the processes for which a read of some others counts. If one of those holds a lock,
    /// it counts for all holders: they read at the same time, and the kernel reports a page once.
    pub fn readers_with(&self, id: Id, readers: &[u32]) -> Vec<u32> {
        let locks = self.files.get(&id).into_iter().flat_map(|it| &it.held.0);
        let holders = Vec::from_iter(locks.map(|it| it.process));
        if readers.iter().any(|it| holders.contains(it)) {
            [readers, &holders].concat()
        } else {
            readers.to_vec()
        }
    }

    /// Removes the locks of an owner from some bytes.
    pub fn unlock(&mut self, id: Id, owner: u64, [first, last]: [u64; 2], now: u64) {
        self.change(id, now, |held| held.remove(owner, first, last));
    }

    /// Removes the locks that were taken through a handle.
    pub fn close(&mut self, id: Id, handle: u64, now: u64) {
        self.change(id, now, |held| held.0.retain(|it| it.handle != handle));
    }

    /// Returns a lock on this client that excludes another one.
    pub fn blocker<F: Files>(&self, venus: &Venus<F>, id: Id, lock: Lock) -> Option<Lock> {
        let file = self.files.get(&id);
        let name = file.map_or_else(|| name_of(venus, id), |it| it.name);
        // If two clients create a lock file, one replaces the other, which may be locked already.
        let counts = |other: Id, it: &File| {
            other == id || (it.name == name && (venus.is_replaced(other) || venus.is_replaced(id)))
        };
        let files = self.files.iter().filter(|(other, it)| counts(**other, it));
        files.flat_map(|(_, it)| it.held.blockers(lock)).next()
    }

    /// Returns the claim about which the servers must be asked, to find out whether another client
    /// excludes a mode. Returns `None` if this client's own claim shows that none does.
    pub fn doubt<F: Files>(
        &self,
        venus: &Venus<F>,
        id: Id,
        mode: LockMode,
        now: u64,
    ) -> Option<Claim> {
        let is_known =
            self.is_trusted(now) && self.files.get(&id).is_some_and(|it| it.granted >= Some(mode));
        if is_known { None } else { Some(Claim { object: id, name: name_of(venus, id), mode }) }
    }

    /// Returns the command that the servers need now, if any. A driver calls it often, passes on
    /// only the reply to the last command, and after a failure simply calls it again.
    pub fn step<F: Files>(&mut self, venus: &mut Venus<F>, now: u64) -> Option<Command> {
        let (identity, is_trusted) = (venus.identity()?, self.is_trusted(now));
        let mut claims = Vec::new();
        self.files.retain(|id, file| {
            let mode = file.claim(venus, *id, now);
            claims.extend(mode.map(|mode| Claim { object: *id, name: file.name, mode }));
            // The servers may act on this command although its reply never arrives.
            file.granted = file.granted.min(mode);
            file.surrender.take_if(|it| it.is_sent);
            mode.is_some() || file.need().is_some()
        });
        let refused_at = self.files.values().filter_map(|it| it.refused_at).max();
        let pause = match refused_at {
            Some(time) => (now.abs_diff(time) / 8).clamp(POLLING, ACTIVE),
            None if self.is_active || self.files.values().any(|it| it.surrender.is_some()) => {
                ACTIVE
            }
            None => RESTING,
        };
        let is_due = !claims.is_empty() && (!is_trusted || now.abs_diff(self.sent_at) >= pause);
        if !is_due && !self.is_unsure && claims == self.sent {
            return None;
        }
        self.sent = claims.clone();
        self.sent_at = now;
        self.is_unsure = true;
        self.is_active = false;
        Some(Command::Claim { identity, serial: self.serial + 1, claims })
    }

    /// Takes the reply to the last command.
    ///
    /// # Errors
    /// Fails if the servers refuse this cache.
    pub fn receive<F: Files>(
        &mut self,
        venus: &mut Venus<F>,
        reply: Reply,
        now: u64,
    ) -> Result<(), Error> {
        let (version, grants) = match reply {
            Reply::Granted(version, grants) => (version, grants),
            Reply::Superseded(serial) => {
                self.serial = serial;
                return Ok(());
            }
            Reply::Refused(refusal) => return Err(Error::Refused(refusal)),
            _ => return Ok(()),
        };
        let has_lapsed = !self.is_trusted(now);
        for (grant, claim) in grants.into_iter().zip(&self.sent) {
            let Some(file) = self.files.get_mut(&grant.object) else { continue };
            // Another client may have had the file meanwhile.
            if has_lapsed {
                file.granted = None;
            }
            file.note_grant(grant, claim, version, now);
        }
        self.serial += 1;
        self.is_unsure = false;
        self.renewed = Some(self.sent_at);
        venus.receive(Reply::Version(version)).map(drop)
    }

    fn is_trusted(&self, now: u64) -> bool {
        self.renewed.is_some_and(|time| now.abs_diff(time) < TRUSTED)
    }

    fn change(&mut self, id: Id, now: u64, change: impl FnOnce(&mut Ranges)) {
        let Some(file) = self.files.get_mut(&id) else { return };
        let before = file.held.strongest();
        change(&mut file.held);
        if before >= file.granted {
            file.used_at = now;
        }
        // The programs that wait here must not keep the file from other clients forever.
        if file.is_contended && file.held.strongest() < before {
            file.begin_surrender(file.held.strongest());
        }
    }

    /// Returns whether the owners that block a lock wait, perhaps through others, for its owner.
    fn closes_cycle(&self, id: Id, lock: Lock) -> bool {
        let (mut pending, mut seen) = (Vec::from([(id, lock)]), BTreeSet::new());
        while let Some((id, wanted)) = pending.pop() {
            for blocker in self.files[&id].held.blockers(wanted) {
                if blocker.owner == lock.owner {
                    return true;
                }
                if seen.insert(blocker.owner) {
                    let all = self
                        .files
                        .iter()
                        .flat_map(|(id, it)| it.waiting.iter().map(|it| (*id, *it)));
                    pending.extend(all.filter(|(_, it)| it.owner == blocker.owner));
                }
            }
        }
        false
    }
}

/// Returns the checksum of the path of a file, or else of its id.
fn name_of<F: Files>(venus: &Venus<F>, id: Id) -> u32 {
    let removed =
        || if venus.is_replaced(id) { Some(venus.open.get(&id)?.object.clone()) } else { None };
    let link = venus.names().get(id).or_else(removed).and_then(|mut it| it.links.pop_first());
    crc32c::crc32c(&link.map_or(id.0.to_be_bytes().into(), |link| venus.names().path(&link)))
}
