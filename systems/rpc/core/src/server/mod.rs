//! The server's side of a call: whether it is executed, and whether it is an orphan.
//!
//! A driver passes every copy of a call to [`Server::admit`]. If it may execute the call, it
//! reports the result to [`Server::finish`].
//!
//! An *orphan* is a call that runs although its caller no longer waits. Each copy gives the call a
//! lease. It is an orphan when the lease has ended, or when its session has gone on to the next
//! call (expiration and extermination in Nelson 1981).

mod duplicates;
mod sessions;

use core::time::Duration;

pub use duplicates::Fingerprint;
use model::Moment;

use crate::Mutant;
use crate::message::Session;

/// The bounds of a server's memory.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Limits {
    /// The number of sessions. A new one evicts the idle one that was used least recently.
    pub sessions: usize,
    /// The number of calls without a session whose duplicates the server recognises.
    pub plain_calls: usize,
    /// The size of the cached replies in bytes, for sessions and again for other calls.
    pub reply_bytes: usize,
}

impl Default for Limits {
    /// A session and a plain call take about 300 bytes each, so these are 60 MB beside the replies.
    fn default() -> Limits {
        Limits { sessions: 1 << 16, plain_calls: 1 << 17, reply_bytes: 64 << 20 }
    }
}

/// The identity of a call, which all its copies share.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum CallId {
    /// The session and the sequence number of its stamp.
    Stamped(Session, u64),
    /// A call of a client that knows no sessions.
    Plain(Fingerprint),
}

/// What a server does with a copy of a call.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Admission<R> {
    /// Executes it.
    Execute,
    /// Does nothing yet, because an earlier copy is running.
    Running,
    /// Sends this reply again.
    Repeat(R),
    /// Drops it: its caller has gone on to a later call, or will repeat it when there is room.
    Drop,
    /// Refuses it, because it may have been executed and its reply is gone.
    Forgotten,
}

/// The calls that one incarnation of a server remembers. `R` is a reply.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server<R> {
    sessions: sessions::Sessions<R>,
    plain: duplicates::Duplicates<R>,
    mutant: Option<Mutant>,
}

/// The state of a call.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum State<R> {
    /// It is running, with a lease until then.
    Running(Moment),
    /// It has this reply, which holds this many bytes.
    Replied(R, usize),
    /// It has no reply any more.
    Evicted,
}

impl<R: Clone> Server<R> {
    /// Creates a server. No earlier server at its address may have had the same `incarnation`.
    pub fn new(incarnation: u64, limits: Limits, mutant: Option<Mutant>) -> Server<R> {
        let sessions = sessions::Sessions::new(incarnation, limits, mutant);
        Server { sessions, plain: duplicates::Duplicates::new(limits), mutant }
    }

    /// Returns `session` if the server has it, and otherwise a new one.
    pub fn open(&mut self, session: Session) -> Session {
        self.sessions.open(session)
    }

    /// Decides about a copy of a call. Without room, the server executes no new call, but still
    /// repeats replies and renews leases.
    pub fn admit(
        &mut self,
        call: CallId,
        now: Moment,
        lease: Duration,
        has_room: bool,
    ) -> Admission<R> {
        let admission = match call {
            CallId::Stamped(session, sequence) => {
                self.sessions.admit(session, sequence, now + lease, has_room)
            }
            CallId::Plain(call) => self.plain.admit(call, now, now + lease, has_room),
        };
        match (admission, self.mutant) {
            (Admission::Repeat(_), Some(Mutant::NoReplyCache))
            | (Admission::Running, Some(Mutant::ExecuteWhileRunning)) => Admission::Execute,
            (admission, _) => admission,
        }
    }

    /// Caches the reply of a call that was executed. It holds `bytes` of memory.
    pub fn finish(&mut self, call: CallId, reply: R, bytes: usize, now: Moment) {
        match call {
            CallId::Stamped(session, sequence) => {
                self.sessions.finish(session, sequence, reply, bytes);
            }
            CallId::Plain(call) => self.plain.finish(call, reply, bytes, now),
        }
    }

    /// Ends the lease of a running call at `end`, unless another copy arrives. A driver calls it
    /// when the caller's connection has closed.
    pub fn shorten_lease(&mut self, call: CallId, end: Moment) {
        if let Some(State::Running(lease)) = self.state(call) {
            *lease = end.min(*lease);
        }
    }

    /// Returns whether a call that is being executed is an orphan.
    pub fn is_orphan(&mut self, call: CallId, now: Moment) -> bool {
        let is_wanted = matches!(self.state(call), Some(State::Running(lease)) if now < *lease);
        !is_wanted && self.mutant != Some(Mutant::KeepOrphans)
    }

    /// Returns the number of sessions, the number of plain calls, and the bytes of all replies.
    pub fn usage(&self) -> (usize, usize, usize) {
        let (sessions, plain) = (self.sessions.usage(), self.plain.usage());
        (sessions.0, plain.0, sessions.1 + plain.1)
    }

    fn state(&mut self, call: CallId) -> Option<&mut State<R>> {
        match call {
            CallId::Stamped(session, sequence) => self.sessions.state(session, sequence),
            CallId::Plain(call) => self.plain.state(call),
        }
    }
}

impl<R: Clone> State<R> {
    /// Decides about a further copy of the call, whose lease ends at `end`.
    fn admit_duplicate(&mut self, end: Moment) -> Admission<R> {
        match self {
            State::Running(lease) => {
                *lease = end.max(*lease);
                Admission::Running
            }
            State::Replied(reply, _) => Admission::Repeat(reply.clone()),
            State::Evicted => Admission::Forgotten,
        }
    }

    fn bytes(&self) -> usize {
        if let State::Replied(_, bytes) = self { *bytes } else { 0 }
    }
}
