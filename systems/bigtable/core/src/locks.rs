//! The locks (§5.2). Each server holds one, and one server also holds the master's. Both end with
//! the server's lease. A node learns who holds them by reading them all at every tick.
//!
//! A node gives up a lease that it has not renewed in time, even if the lock service still has it.
//! The lock may have ended meanwhile, and a restored backup may have brought it back.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use core::time::Duration;

use bytes::Bytes;
use model::{Moment, NodeId};
use serde::{Deserialize, Serialize};

use crate::METADATA_FORMAT;
use crate::context::{Context, Outcome, Purpose, RETRY_TICKS};
use crate::descriptor::Session;
use crate::format::{LOG_VERSION, VERSION};
use crate::job::{Done, Fault, Job, Key, LeaseId};
use crate::overview::Member;
use crate::settings::Description;

const PREFIX: &str = "locks/";

/// The renewals in the time of one lease. Each is an entry in the log of the lock service. The
/// lease counts for four fifths of its time, so an outage of half a lease costs no lock.
const RENEWALS_PER_LEASE: u32 = 4;

/// The key of the master's lock. Its value is the session of its holder.
pub const MASTER: &str = "locks/master";

/// The locks at one revision.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct View {
    pub revision: u64,
    pub servers: BTreeMap<Session, Holder>,
    /// The master's session, and the revision of its lock.
    pub master: Option<(Session, u64)>,
}

/// The value of a server's lock. Three bytes follow it: the newest versions of SSTables, of
/// METADATA and of logs that the server reads. Only release 5 looks at them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Holder {
    pub node: NodeId,
    pub lease: LeaseId,
    pub description: Description,
}

/// A job of this module. A moment is the time at which it began.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    Grant(Moment),
    KeepAlive(LeaseId, Moment),
    Acquire,
    Poll,
}

/// The lease of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Locks {
    pub description: Description,
    lease: Option<LeaseId>,
    valid_until: Moment,
    /// The time from which the node asks for a renewal at every tick, until one succeeds.
    next_renewal: Moment,
    /// The lease of the last lock that the node has given up. Its revocation may have been lost.
    former: Option<LeaseId>,
    /// The tick before which the node does not ask for a lease or a lock again.
    next_attempt: u64,
}

/// Returns the key of a server's lock.
pub fn server_key(node: NodeId) -> String {
    format!("{PREFIX}servers/{:05}", node.0)
}

/// Returns the bytes of a value for the lock service or for METADATA.
pub fn encode(value: &impl Serialize) -> Bytes {
    postcard::to_vec(value).expect("Every sequence has a known length.").into()
}

impl View {
    /// Returns whether a session has ended. One that is newer than the view has not.
    pub fn has_ended(&self, session: Session) -> bool {
        session <= self.revision && !self.servers.contains_key(&session)
    }

    pub fn session_of(&self, node: NodeId) -> Option<Session> {
        self.servers.iter().find(|(_, holder)| holder.node == node).map(|(session, _)| *session)
    }

    pub fn members(&self) -> impl Iterator<Item = (Session, Member)> {
        self.servers.iter().map(|(session, Holder { node, description, .. })| {
            let is_master = self.master.is_some_and(|(master, _)| master == *session);
            (*session, Member { node: *node, description: description.clone(), is_master })
        })
    }

    fn parse(revision: u64, keys: &[Key]) -> View {
        let mut view = View { revision, ..View::default() };
        for key in keys {
            if key.name == MASTER {
                view.master = Some((postcard::from_bytes(&key.value).unwrap_or(0), key.revision));
            } else if let Ok(holder) = postcard::from_bytes::<Holder>(&key.value) {
                view.servers.insert(key.revision, holder);
            }
        }
        view
    }
}

impl Locks {
    /// Returns the node's session, if a view shows a lock with its lease.
    pub fn session(&self, me: NodeId, view: &View) -> Option<Session> {
        view.session_of(me).filter(|session| Some(view.servers[session].lease) == self.lease)
    }

    /// Returns whether the lease may have ended.
    pub fn has_lapsed(&self, now: Moment) -> bool {
        self.lease.is_some() && self.valid_until <= now
    }

    /// Gives up the lease.
    pub fn abandon(&mut self, cx: &mut Context<'_>) {
        if self.session(cx.me, cx.view).is_some() {
            self.former = self.lease;
        }
        if let Some(lease) = self.lease.take() {
            cx.run(Purpose::Nothing, Job::Revoke(lease));
        }
    }

    /// Gives up the lock, and takes no new one for the time of a lease. Another node then becomes
    /// the master first.
    pub fn resign(&mut self, cx: &mut Context<'_>) {
        let tick = cx.settings.tick.as_millis().max(1) as u64;
        self.next_attempt = cx.ticks + cx.settings.lease_seconds * 1_000 / tick;
        self.abandon(cx);
    }

    pub fn tick(&mut self, cx: &mut Context<'_>) {
        cx.run(Purpose::Locks(Step::Poll), Job::Range(PREFIX.into()));
        if let Some(lease) = self.lease
            && self.next_renewal <= cx.now
        {
            cx.run(Purpose::Locks(Step::KeepAlive(lease, cx.now)), Job::KeepAlive(lease));
        }
        self.acquire(cx);
    }

    /// Asks for what the node lacks: a lease, its own lock, or the master's if that is free.
    pub fn acquire(&mut self, cx: &mut Context<'_>) {
        if cx.ticks < self.next_attempt {
            return;
        }
        let former = self.former.filter(|old| cx.view.servers.values().any(|it| it.lease == *old));
        if let (Some(_), Some(former)) = (self.lease, former) {
            self.next_attempt = cx.ticks + RETRY_TICKS;
            return cx.run(Purpose::Locks(Step::Acquire), Job::Revoke(former));
        }
        let (key, value) = match (self.lease, self.session(cx.me, cx.view)) {
            (None, _) => {
                self.next_attempt = cx.ticks + RETRY_TICKS;
                let job = Job::Grant(cx.settings.lease_seconds);
                return cx.run(Purpose::Locks(Step::Grant(cx.now)), job);
            }
            (Some(lease), None) if cx.view.session_of(cx.me).is_none() => {
                let description = self.description.clone();
                let holder = Holder { node: cx.me, lease, description };
                (server_key(cx.me), encode(&(holder, VERSION, METADATA_FORMAT, LOG_VERSION)))
            }
            (_, Some(session)) if cx.view.master.is_none() => (MASTER.into(), encode(&session)),
            _ => return,
        };
        self.next_attempt = cx.ticks + RETRY_TICKS;
        let conditions = vec![(key.clone(), 0)];
        cx.run(
            Purpose::Locks(Step::Acquire),
            Job::Swap { conditions, key, value, lease: self.lease },
        );
    }

    /// Takes the outcome of a job. Returns a view that replaces the last.
    pub fn finish(&mut self, step: Step, outcome: Outcome, cx: &mut Context<'_>) -> Option<View> {
        // The lease ends no sooner than its time after the request began. The fifth that is left
        // out allows for clocks that are a tenth too slow here and too fast at the lock service.
        let span = Duration::from_secs(cx.settings.lease_seconds) * 4 / 5;
        // A restored lock service can have other locks at the revision of the view.
        let has_lock = self.session(cx.me, cx.view).is_some();
        let least_revision = cx.view.revision + u64::from(has_lock);
        match (step, outcome) {
            (Step::Poll, Ok(Done::Keys(revision, keys))) if revision >= least_revision => {
                return Some(View::parse(revision, &keys));
            }
            (Step::Grant(began), Ok(Done::Lease(lease)))
                if self.lease.is_none() && cx.now < began + span =>
            {
                self.lease = Some(lease);
                self.valid_until = began + span;
                self.next_renewal = began;
                self.next_attempt = 0;
                self.acquire(cx);
            }
            (Step::KeepAlive(lease, began), Ok(_)) if self.lease == Some(lease) => {
                self.valid_until = self.valid_until.max(began + span);
                let pause = Duration::from_secs(cx.settings.lease_seconds) / RENEWALS_PER_LEASE;
                self.next_renewal = self.next_renewal.max(began + pause);
            }
            (Step::KeepAlive(lease, _), Err(Fault::NotFound)) if self.lease == Some(lease) => {
                self.lease = None;
            }
            (Step::Acquire, Ok(_)) => {
                self.next_attempt = 0;
                cx.run(Purpose::Locks(Step::Poll), Job::Range(PREFIX.into()));
            }
            (Step::Acquire, Err(Fault::Failed(why))) if cx.ticks > 10 * RETRY_TICKS => {
                cx.warn("lock_service_fails", format!("This server cannot take a lock: {why}."));
            }
            (_, Err(Fault::Failed(why))) if cx.ticks > 10 * RETRY_TICKS => {
                cx.warn("lock_service_fails", format!("The lock service fails: {why}."));
            }
            _ => {}
        }
        None
    }
}
