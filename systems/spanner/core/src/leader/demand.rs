//! The gateway that sends nearly all small requests of a range, if there is one.
//!
//! A leader on that node saves each such request a round trip between nodes. Scans and large
//! commits do not count, because they gain from leaders on several nodes.

use alloc::collections::BTreeMap;

use model::NodeId;
use spanner_keys::Read;

use crate::message::RangeRequest;
use crate::settings::{Settings, Ticks};

/// The time over which requests are counted: half a second.
const WINDOW: Ticks = 10;

/// This share of the requests that attract a leader keeps it. They are fewer, so that it does not
/// go back and forth at the threshold.
const KEEPING_DIVISOR: u64 = 4;

/// The time for which the leader stays after such a window: half a minute.
const STAY: Ticks = 60 * WINDOW;

/// The other gateways may send one in this many requests.
const OTHERS_DIVISOR: u64 = 8;

/// The most keys of a small request.
const SMALL_KEYS: usize = 16;

/// The recent small requests of a range.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Demand {
    /// The start of the current window, and the requests of each gateway in it.
    since: Ticks,
    counts: BTreeMap<NodeId, u64>,
    /// The attracting gateways of the last window and of the one before it.
    attractors: [Option<NodeId>; 2],
    /// The tick before which the leader does not leave for the balance.
    stays_until: Ticks,
}

impl Demand {
    /// Creates the demand of a new leader. That may have come for its own gateway, so it stays
    /// until it has seen a whole window.
    pub fn new(now: Ticks) -> Demand {
        Demand {
            since: now,
            counts: BTreeMap::new(),
            attractors: [None; 2],
            stays_until: now + WINDOW + 1,
        }
    }

    pub fn note(&mut self, from: NodeId, request: &RangeRequest) {
        let is_small = match request {
            RangeRequest::Read(it) | RangeRequest::Try(it, _) => {
                it.reads.len() <= SMALL_KEYS && matches!(it.reads.first(), Some(Read::Get(_)))
            }
            RangeRequest::Piece(piece) => piece.writes.changes.len() <= SMALL_KEYS,
            _ => false,
        };
        if is_small {
            *self.counts.entry(from).or_default() += 1;
        }
    }

    /// Ends the window if it is over. An idle leader gets few ticks, so that can be long.
    pub fn review(&mut self, me: NodeId, now: Ticks, settings: &Settings) {
        let length = now - self.since;
        if length < WINDOW {
            return;
        }
        let counts = core::mem::take(&mut self.counts);
        let total: u64 = counts.values().sum();
        let main = counts.into_iter().find(|(_, count)| total - count <= total / OTHERS_DIVISOR);
        let main = main.map(|(node, _)| node);
        let rate = total * WINDOW / length;
        let attracting = settings.batches.attracting_requests as u64;
        if main == Some(me) && rate >= attracting / KEEPING_DIVISOR {
            self.stays_until = now + STAY;
        }
        let attractor = if rate >= attracting { main } else { None };
        self.attractors = [attractor, self.attractors[0]];
        self.since = now;
    }

    /// Returns the node that should lead the range.
    pub fn attractor(&self) -> Option<NodeId> {
        let [last, earlier] = self.attractors;
        if last == earlier { last } else { None }
    }

    /// Returns whether the leader should stay, although its node leads more ranges than others.
    pub fn keeps_leader(&self, now: Ticks) -> bool {
        now < self.stays_until
    }
}
