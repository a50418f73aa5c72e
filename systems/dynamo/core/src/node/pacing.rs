//! An origin limits the large writes that it has in progress, and further ones wait their turn.
//!
//! Without that *window*, a burst overflows the queues of its connections. The writes then take
//! seconds, are repeated meanwhile, and some end with an unknown outcome.
//!
//! Later writes of a key wait behind a waiting one, so they keep their order at this node. A write
//! that has waited for long begins without room, instead of being refused: it may be a step of a
//! move or of a restore, and the platform refuses calls early if too many are pending.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use core::mem;

use dynamo_types::commands::passes_hold;
use model::Out;

use super::Node;
use super::interface::Reply;
use crate::request::{Failure, Request};

/// The size from which a write is large. Most scripts and shared increments are smaller.
const LARGE_BYTES: usize = 16 << 10;

/// The writes that the window takes at least, so that one slow write does not stop all others.
const MIN_WRITES: usize = 4;

/// The ticks after which a write no longer waits. With those of a request, they are the 7 s for
/// which the platform waits.
const WAIT_TICKS: u64 = 20;

/// The large writes in progress, and the writes that wait.
///
/// Invariants: `bytes` is the sum over `running`, and `places` counts the writes in `waiting`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Pacing {
    /// The bytes that each call takes of the window.
    running: BTreeMap<u64, usize>,
    bytes: usize,
    /// The writes in the order of their arrival.
    waiting: VecDeque<Waiting>,
    /// How many of them have a key at each place.
    places: BTreeMap<u64, usize>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Waiting {
    call: u64,
    request: Arc<Request>,
    /// The tick of its arrival.
    since: u64,
}

impl Pacing {
    pub fn is_idle(&self) -> bool {
        self.running.is_empty() && self.waiting.is_empty()
    }

    /// Returns whether a write of a key at this place waits.
    pub fn delays(&self, place: u64) -> bool {
        self.places.contains_key(&place)
    }

    /// Notes that a call has ended.
    pub fn end(&mut self, call: u64) {
        self.bytes -= self.running.remove(&call).unwrap_or(0);
    }

    /// Drops the calls below a number.
    pub fn forget(&mut self, before: u64) {
        let ended = self.running.extract_if(..before, |_, _| true);
        self.bytes -= ended.map(|(_, bytes)| bytes).sum::<usize>();
        self.places.clear();
        for write in mem::take(&mut self.waiting) {
            if write.call >= before {
                self.push(write);
            }
        }
    }

    fn push(&mut self, write: Waiting) {
        *self.places.entry(write.request.place()).or_default() += 1;
        self.waiting.push_back(write);
    }

    fn pop(&mut self) -> Option<Waiting> {
        let write = self.waiting.pop_front()?;
        let place = write.request.place();
        let count = self.places.get_mut(&place).expect("Each waiting write is counted.");
        *count -= 1;
        if *count == 0 {
            self.places.remove(&place);
        }
        Some(write)
    }
}

impl Node {
    /// Begins the request of a client, unless it is a write that must wait. The deletion of a
    /// rename never waits, because the writes in the window may be waiting for it.
    pub(super) fn pace_call(&mut self, call: u64, request: Arc<Request>, out: &mut Out<Self>) {
        let is_busy = !self.pacing.waiting.is_empty() || self.is_window_full();
        if is_busy
            && request.action.writes()
            && (self.share_of(&request).is_some() || self.pacing.delays(request.place()))
            && !passes_hold(request.action.commands())
        {
            self.pacing.push(Waiting { call, request, since: self.ticks });
        } else {
            self.enter_window(call, request, out);
        }
    }

    /// Begins the waiting writes whose turn has come.
    pub(super) fn advance_window(&mut self, out: &mut Out<Self>) {
        while let Some(first) = self.pacing.waiting.front()
            && (!self.is_window_full()
                || self.share_of(&first.request).is_none()
                || self.ticks - first.since >= WAIT_TICKS)
            && let Some(Waiting { call, request, .. }) = self.pacing.pop()
        {
            self.enter_window(call, request, out);
        }
    }

    /// Refuses the waiting writes, which could not all end before this node stops.
    pub(super) fn refuse_waiting_writes(&mut self, out: &mut Out<Self>) {
        while let Some(Waiting { call, .. }) = self.pacing.pop() {
            self.reply(call, Reply::Outcome(Err(Failure::Unavailable)), out);
        }
    }

    fn enter_window(&mut self, call: u64, request: Arc<Request>, out: &mut Out<Self>) {
        if let Some(bytes) = self.share_of(&request) {
            self.pacing.running.insert(call, bytes);
            self.pacing.bytes += bytes;
        }
        self.submit(call, request, out);
    }

    fn is_window_full(&self) -> bool {
        self.pacing.bytes >= self.settings.window_bytes
    }

    /// Returns the bytes that a request takes of the window, if it is a large write.
    fn share_of(&self, request: &Request) -> Option<usize> {
        let (bytes, most) =
            (request.action.bytes(), self.settings.window_bytes.div_ceil(MIN_WRITES));
        (bytes >= LARGE_BYTES.min(most) && request.action.writes()).then_some(bytes.min(most))
    }
}
