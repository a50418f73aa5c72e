//! The duplicate request cache, for clients that know no sessions (Juszczak 1989).
//!
//! Their xids have no order, so the server can only remember each call. It remembers a call longer
//! than its reply: a duplicate whose reply was evicted is refused, and not executed again.

use alloc::collections::{BTreeMap, VecDeque};
use core::net::SocketAddr;
use core::time::Duration;

use model::Moment;

use super::{Admission, Limits, State};
use crate::message::Call;

/// The time after its last copy for which a call is remembered: five times the 25 s for which the C
/// library repeats one. After it, a new client may use the same port and xid.
const MEMORY: Duration = Duration::from_secs(125);

/// The number of bytes at each end of the arguments that a fingerprint covers.
const COVERED: usize = 256;

/// The identity of a call without a stamp.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Fingerprint {
    xid: u32,
    /// It tells apart the calls of two clients that have had the same port and xid.
    checksum: u64,
    client: SocketAddr,
}

impl Fingerprint {
    /// Returns the fingerprint of a call from `client`.
    pub fn new(client: SocketAddr, call: &Call, arguments: &[u8]) -> Fingerprint {
        let header = [call.program, call.version, call.procedure, arguments.len() as u32];
        let (first, rest) = arguments.split_at(arguments.len().min(COVERED));
        let bytes = first.iter().chain(&rest[rest.len().saturating_sub(COVERED)..]);
        // FNV-1a.
        let mix = |sum: u64, word: u32| (sum ^ u64::from(word)).wrapping_mul(0x0100_0000_01b3);
        let words = header.into_iter().chain(bytes.map(|byte| u32::from(*byte)));
        Fingerprint { xid: call.xid, checksum: words.fold(0xcbf2_9ce4_8422_2325, mix), client }
    }
}

/// Invariant: `finished` lists each call that is not running once, and `bytes` is the sum of the
/// replies. The first `evicted` of `finished` have no reply.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Duplicates<R> {
    /// Each call with the time of its last copy.
    calls: BTreeMap<Fingerprint, (State<R>, Moment)>,
    /// The calls in the order in which they are forgotten, with the earliest time for that.
    finished: VecDeque<(Fingerprint, Moment)>,
    evicted: usize,
    bytes: usize,
    limits: Limits,
}

impl<R: Clone> Duplicates<R> {
    pub(super) fn new(limits: Limits) -> Duplicates<R> {
        let (calls, finished) = (BTreeMap::new(), VecDeque::new());
        Duplicates { calls, finished, evicted: 0, bytes: 0, limits }
    }

    pub(super) fn admit(
        &mut self,
        call: Fingerprint,
        now: Moment,
        lease: Moment,
        has_room: bool,
    ) -> Admission<R> {
        self.forget(now);
        if let Some((state, seen)) = self.calls.get_mut(&call) {
            *seen = now;
            return state.admit_duplicate(lease);
        }
        if !has_room {
            return Admission::Drop;
        }
        self.calls.insert(call, (State::Running(lease), now));
        Admission::Execute
    }

    pub(super) fn finish(&mut self, call: Fingerprint, reply: R, bytes: usize, now: Moment) {
        let Some(state @ State::Running(_)) = self.state(call) else { return };
        *state = State::Replied(reply, bytes);
        self.bytes += bytes;
        self.finished.push_back((call, now + MEMORY));
        while self.bytes > self.limits.reply_bytes
            && let Some(&(oldest, _)) = self.finished.get(self.evicted)
        {
            let state = self.state(oldest).map(|state| core::mem::replace(state, State::Evicted));
            self.bytes -= state.map_or(0, |state| state.bytes());
            self.evicted += 1;
        }
        assert!(self.bytes <= self.limits.reply_bytes, "Every cached reply can be evicted.");
    }

    pub(super) fn state(&mut self, call: Fingerprint) -> Option<&mut State<R>> {
        self.calls.get_mut(&call).map(|(state, _)| state)
    }

    pub(super) fn usage(&self) -> (usize, usize) {
        (self.calls.len(), self.bytes)
    }

    /// Forgets the calls that are too old or too many. A call that was repeated since it entered
    /// the queue enters it again, because its client may still be waiting.
    fn forget(&mut self, now: Moment) {
        while let Some(&(call, end)) = self.finished.front()
            && (end <= now || self.finished.len() > self.limits.plain_calls)
        {
            self.finished.pop_front();
            self.evicted = self.evicted.saturating_sub(1);
            let (state, seen) = self.calls.remove(&call).expect("A call is in the queue once.");
            assert!(!matches!(state, State::Running(_)), "A running call is never forgotten.");
            if seen + MEMORY > end.max(now) {
                self.finished.push_back((call, seen + MEMORY));
                self.calls.insert(call, (state, seen));
            } else {
                self.bytes -= state.bytes();
            }
        }
    }
}
