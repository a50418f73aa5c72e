//! `flock` and `fcntl`: the programs that wait for locks, and the thread that claims their files.
//!
//! If two holders of a shared lock wait for an exclusive one, one of them gets `EDEADLK`. Callers
//! of `flock` take turns instead. If a process closes one of several read-only descriptors, its
//! `fcntl` locks may last until the last one closes.

use std::sync::MutexGuard;
use std::thread;
use std::time::{Duration, Instant};

use coda::Venus;
use coda::claim::{LEASE, LockMode};
use coda::interface::{Query, Reply};
use coda::object::Link;
use coda::venus::{Error, Lock, Locks, Moment, Verdict};
use coda::version::Id;
use fuser::{Errno, FileHandle, INodeNo, LockOwner, LockType, ReplyLock, RequestId};
use node::event_loop::since_boot;
use replica::Operation;

use super::caller::Program;
use super::client::{Client, Shared};
use super::disk::Disk;
use super::lock_state::{Failure, LockState};
use super::posix::errno;
use crate::remote::BACKOFF;

/// The time for which a lock waits for servers that fail, before the client counts as offline. It
/// outlasts an election.
const PATIENCE: Duration = Duration::from_secs(5);

/// The time for which a lock that must not wait tries a file that another client has. That client
/// may just be sending what it wrote under a lock that has ended.
const GRACE: Duration = Duration::from_secs(1);

/// The time between two steps while a claim is changing, and while all of them rest.
const BUSY_TICK: Duration = Duration::from_millis(10);
const CALM_TICK: Duration = Duration::from_millis(250);

/// The time after which a program that waits looks at its deadlines, if it has had no news.
const WAIT_TICK: Duration = Duration::from_millis(50);

/// Whether a request waits for a conflicting lock, and in which call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Blocking {
    Never,
    Fcntl,
    Flock,
}

/// The request of a program.
pub struct Locking {
    pub node: INodeNo,
    pub lock: Lock,
    pub blocking: Blocking,
    pub id: RequestId,
    /// The program, if it can write in place through this handle.
    pub overwriter: Option<Program>,
}

/// A request that the table knows.
struct Waiter {
    request: Locking,
    file: Id,
    began: Instant,
    refused: Option<Instant>,
}

/// Returns the file that a node stands for. Detached readers lock the file, too.
fn file_of(client: &Client, shared: &Shared, node: INodeNo) -> Id {
    let id = client.nodes.id(node);
    if id.is_spare() { shared.venus.attributes(id).map_or(id, |it| it.id) } else { id }
}

/// Grants a lock if that needs no wait. Returns whether it has.
pub fn try_lock(client: &Client, request: &Locking) -> bool {
    let mut shared = client.lock();
    let (file, moment) = (file_of(client, &shared, request.node), moment(&shared, Instant::now()));
    let Shared { venus, locks, .. } = &mut *shared;
    let is_free = locks.table.judge(venus, file, request.lock, moment) == Verdict::Free
        && (!moment.is_offline || may_lock_offline(venus, locks))
        && !venus.is_outdated(client.nodes.id(request.node))
        && !locks.stale.contains(&request.node)
        && !request.overwriter.is_some_and(|it| venus.note_writer(file, &it))
        && locks.table.request(venus, file, request.lock).is_ok();
    if is_free {
        locks.table.grant(file, request.lock, moment.now);
        locks.table.withdraw(file, request.lock);
        locks.nodes.entry(file).or_default().insert(request.node);
        client.notify();
    }
    is_free
}

/// Waits until a program has its lock, or cannot get it.
pub fn lock(client: &Client, request: Locking) -> Result<(), Errno> {
    let mut shared = client.lock();
    let (file, node) = (file_of(client, &shared, request.node), request.node);
    let Shared { venus, locks, .. } = &mut *shared;
    locks.table.request(venus, file, request.lock).map_err(|_| Errno::ENOLCK)?;
    locks.waiters += 1;
    client.notify();
    let mut waiter = Waiter { request, file, began: Instant::now(), refused: None };
    let (mut shared, result) = waiter.wait(client, shared);
    shared.locks.table.withdraw(file, waiter.request.lock);
    shared.locks.waiters -= 1;
    let is_stale = shared.locks.stale.contains(&node);
    drop(shared);
    client.notify();
    if is_stale && let Some(kernel) = client.kernel.get() {
        _ = kernel.inval_inode(node, 0, 0);
        client.lock().locks.stale.remove(&node);
    }
    result
}

/// Ends the wait of a request for a lock, whose program has got a signal. Other requests go on.
pub fn interrupt(client: &Client, request: RequestId) {
    if let Some(is_interrupted) = client.lock().locks.is_interrupted.get_mut(&request) {
        *is_interrupted = true;
        client.notify();
    }
}

/// Makes a call that takes a name, once the cache has all that other clients have done under a
/// claim of that name. The claim lasts until the servers have the result.
///
/// Offline, the call goes ahead without a claim, since programs could hardly work without `mkdir`
/// and `mkstemp`. If another client takes the name too, the merge keeps both objects.
pub fn with_name(client: &Client, link: &Link, call: impl FnOnce(Result<(), Errno>)) {
    let lock = describe(FileHandle(0), LockOwner(0), [0, u64::MAX], LockType::Write, 0);
    let (began, mut shared) = (Instant::now(), client.lock());
    let mut requested = None;
    let mut last_progress = began;
    shared.locks.waiters += 1;
    let result = loop {
        // The kernel has locked the directory, so it cannot take the invalidations of a pull now.
        let moment = Moment { shown: shared.venus.version(), ..moment(&shared, began) };
        let Shared { venus, locks, outage, .. } = &mut *shared;
        if venus.names().lookup(link).is_some() {
            break Err(Errno::EEXIST);
        }
        let outage = outage.as_ref().filter(|it| it.since.elapsed() >= PATIENCE);
        // The servers may grant claims while the log cannot be sent, as when GFS is down.
        if moment.is_offline || outage.is_some_and(|it| !it.is_of_download) {
            break if locks.is_strict { Err(Errno::ENETDOWN) } else { Ok(()) };
        }
        // The table is full while thousands of earlier names wait for the log.
        if requested.is_none()
            && let Ok(id) = locks.table.request_name(venus, link, lock)
        {
            requested = Some(id);
            client.notify();
        }
        let verdict = requested.map(|id| locks.table.judge(venus, id, lock, moment));
        if let (Some(id), Some(Verdict::Free)) = (requested, verdict) {
            locks.table.grant(id, lock, moment.now);
            break Ok(());
        }
        // A dead holder loses its claim with its lease. This client's own transfers need no limit.
        if verdict != Some(Verdict::Refused) && outage.is_none() {
            last_progress = Instant::now();
        } else if last_progress.elapsed() > Duration::from_millis(LEASE) + PATIENCE {
            break Err(Errno::ENOLCK);
        }
        shared = client.wait(shared, WAIT_TICK);
    };
    shared.locks.waiters -= 1;
    if let Some(id) = requested {
        shared.locks.table.withdraw(id, lock);
    }
    drop(shared);
    call(result);
    if let Some(id) = requested {
        client.lock().locks.table.close(id, lock.handle, clock());
        client.notify();
    }
}

/// Changes the locks of a file, if it has any.
pub fn unlock(client: &Client, node: INodeNo, change: impl FnOnce(&mut Locks, Id, u64)) {
    let mut shared = client.lock();
    let file = file_of(client, &shared, node);
    if shared.locks.table.is_held(file) {
        change(&mut shared.locks.table, file, clock());
        if !shared.locks.table.is_held(file) {
            shared.locks.nodes.remove(&file);
        }
        client.notify();
    }
}

/// Replies to `F_GETLK`.
pub fn report_blocker(client: &Client, node: INodeNo, lock: Lock, reply: ReplyLock) {
    let Some(Lock { first, last, mode, process, .. }) = find_blocker(client, node, lock) else {
        return reply.locked(lock.first, lock.last, LockType::Unlock, 0);
    };
    let kind = if mode == LockMode::Shared { LockType::Read } else { LockType::Write };
    reply.locked(first, last, kind, process);
}

/// Returns the lock of a request. That of an unlock counts as shared.
pub fn describe(
    handle: FileHandle,
    owner: LockOwner,
    [first, last]: [u64; 2],
    kind: LockType,
    process: u32,
) -> Lock {
    let mode = mode(kind).unwrap_or(LockMode::Shared);
    Lock { owner: owner.0, handle: handle.0, process, first, last, mode }
}

/// Returns a lock that excludes another. That of another client covers the whole file.
fn find_blocker(client: &Client, node: INodeNo, lock: Lock) -> Option<Lock> {
    let shared = client.lock();
    let (file, table) = (file_of(client, &shared, node), &shared.locks.table);
    let local = table.blocker(&shared.venus, file, lock);
    if local.is_some() || shared.venus.is_disconnected() || shared.outage.is_some() {
        return local;
    }
    let claim = table.doubt(&shared.venus, file, lock.mode, clock())?;
    let query = Query::Rival(shared.venus.identity()?.client, claim);
    drop(shared);
    let Ok(Reply::Rival(mode)) = client.remote.call(Operation::Read(query)) else { return None };
    Some(Lock { process: 0, first: 0, last: i64::MAX as u64, mode: mode?, ..lock })
}

/// Waits until the servers know of all locks that have ended, unless they fail or take long.
pub fn settle(client: &Client) {
    let (began, mut shared) = (Instant::now(), client.lock());
    while !shared.locks.table.is_settled()
        && shared.locks.failure.is_none()
        && !shared.venus.is_disconnected()
        && began.elapsed() < PATIENCE
    {
        shared = client.wait(shared, BUSY_TICK);
    }
}

/// Sends the claims, for as long as the process runs.
pub fn keep_claims(client: &Client) {
    let (mut backoff, mut shared) = (BACKOFF, client.lock());
    loop {
        let Shared { venus, locks, shown, .. } = &mut *shared;
        let command = locks.table.step(venus, clock());
        let (Some(command), false) = (command, venus.is_disconnected()) else {
            let is_busy =
                !venus.is_disconnected() && (locks.waiters > 0 || !locks.table.is_settled());
            if is_busy && locks.table.awaits_log(*shown) {
                client.notify();
            }
            let rest = if locks.table.is_idle() { Duration::MAX } else { CALM_TICK };
            shared = client.wait(shared, if is_busy { BUSY_TICK } else { rest });
            continue;
        };
        drop(shared);
        let began = Instant::now();
        let reply = client.remote.call(Operation::Update(command));
        shared = client.lock();
        let since = shared.outage.as_ref().map_or(began, |it| it.since.min(began));
        let Shared { venus, locks, .. } = &mut *shared;
        let taken = reply
            .and_then(|it| locks.table.receive(venus, it, clock()).map_err(|it| it.to_string()));
        let former = locks.failure.take();
        client.notify();
        if taken.is_ok() {
            backoff.reset();
            continue;
        }
        let since = former.map_or(since, |it| it.since);
        locks.failure = Some(Failure { since, last: Instant::now() });
        drop(shared);
        thread::park_timeout(backoff.pause());
        shared = client.lock();
    }
}

/// Returns the mode of a lock's type, or `None` for an unlock.
pub fn mode(kind: LockType) -> Option<LockMode> {
    match kind {
        LockType::Read => Some(LockMode::Shared),
        LockType::Write => Some(LockMode::Exclusive),
        LockType::Unlock => None,
    }
}

impl Waiter {
    fn wait<'a>(
        &mut self,
        client: &'a Client,
        mut shared: MutexGuard<'a, Shared>,
    ) -> (MutexGuard<'a, Shared>, Result<(), Errno>) {
        loop {
            match self.attempt(client, &mut shared) {
                Ok(None) if shared.locks.is_interrupted.get(&self.request.id) == Some(&true) => {
                    return (shared, Err(Errno::EINTR));
                }
                Ok(None) => shared = client.wait(shared, WAIT_TICK),
                Ok(Some(result)) => return (shared, result),
                Err(Error::NotCached(blob)) => {
                    drop(shared);
                    let downloaded = client.download_to_open(self.file, blob);
                    shared = client.lock();
                    if downloaded.is_err() {
                        return (shared, Err(Errno::ENOLCK));
                    }
                }
                Err(error) => return (shared, Err(errno(error))),
            }
        }
    }

    /// Returns the result for the program, or `None` if it must go on waiting.
    fn attempt(
        &mut self,
        client: &Client,
        shared: &mut Shared,
    ) -> Result<Option<Result<(), Errno>>, Error> {
        let Locking { node, lock, blocking, overwriter, .. } = self.request;
        let waits = blocking != Blocking::Never;
        let moment = moment(shared, self.began);
        let is_stuck = shared
            .outage
            .as_ref()
            .is_some_and(|it| it.since.max(self.began).elapsed() > 2 * PATIENCE);
        let Shared { venus, locks, .. } = shared;
        let error = match locks.table.judge(venus, self.file, lock, moment) {
            Verdict::Free if moment.is_offline && !may_lock_offline(venus, locks) => Errno::ENOLCK,
            Verdict::Free => {
                let id = client.nodes.id(node);
                let is_held = locks.table.is_held(self.file);
                if !is_held || !locks.nodes.get(&self.file).is_some_and(|it| it.contains(&node)) {
                    match venus.refresh(id, overwriter.as_ref()) {
                        Ok(true) => _ = locks.stale.insert(node),
                        Err(Error::NotCached(_)) if moment.is_offline => {}
                        other => _ = other?,
                    }
                }
                // The kernel reports its next read only if it lacks the page.
                if overwriter.is_some_and(|it| venus.note_writer(self.file, &it)) {
                    locks.stale.insert(node);
                }
                locks.table.grant(self.file, lock, moment.now);
                locks.nodes.entry(self.file).or_default().insert(node);
                return Ok(Some(Ok(())));
            }
            // `flock` gives up the old lock before it waits for the new one.
            Verdict::Deadlock if blocking == Blocking::Flock => {
                locks.table.unlock(self.file, lock.owner, [0, u64::MAX], moment.now);
                client.notify();
                return Ok(None);
            }
            Verdict::Deadlock if waits => Errno::EDEADLK,
            Verdict::Deadlock | Verdict::Busy if !waits => Errno::EAGAIN,
            Verdict::Refused
                if !waits && self.refused.get_or_insert_with(Instant::now).elapsed() >= GRACE =>
            {
                Errno::EAGAIN
            }
            Verdict::Pending
                if is_stuck && locks.failure.is_none() && locks.table.awaits_log(moment.shown) =>
            {
                Errno::ENOLCK
            }
            _ => return Ok(None),
        };
        Ok(Some(Err(error)))
    }
}

/// Returns whether a lock may exclude only local programs. A mount that has merely lost its servers
/// refuses it, because its user has not chosen that.
fn may_lock_offline(venus: &Venus<Disk>, locks: &LockState) -> bool {
    venus.is_disconnected() && !locks.is_strict
}

/// Returns the circumstances of a request that was made at some time.
fn moment(shared: &Shared, began: Instant) -> Moment {
    // An old failure counts only while the rest of the mount fails, too.
    let is_unreachable = shared.locks.failure.as_ref().is_some_and(|it| {
        it.since.elapsed() >= PATIENCE && (it.last > began || shared.outage.is_some())
    });
    Moment {
        now: clock(),
        shown: shared.shown,
        is_offline: shared.venus.is_disconnected() || is_unreachable,
    }
}

/// Returns the time since boot in milliseconds. The client would trust an expired lease if its
/// clock could be set back, or stopped while a laptop sleeps.
fn clock() -> u64 {
    since_boot().as_millis() as u64
}
