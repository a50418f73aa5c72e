//! Faults that are aimed at single steps of transactions, merges and transfers.
//!
//! Such a step takes a few milliseconds, so a fault at a random time rarely meets it. A *race*
//! begins when a message of the step arrives. That message may be lost, late or repeated, and
//! something else happens to its transaction or its range meanwhile.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

use model::{Moment, NodeId, Out};
use spanner_keys::Timestamp;

use super::interface::{Message, Response, Timer};
use super::script::keys_of;
use super::server::Server;
use crate::message::{Answer, RangeRequest, Reads, Step};
use crate::{RangeId, TransactionId};

/// The times after which a message arrives: within its own step, within the next ones, after its
/// repetition, or after an election.
const DELAYS: [Range<Duration>; 4] =
    [millis(0, 3), millis(0, 50), millis(100, 400), millis(400, 1_200)];
/// The time for which the log of a range stands still. It outlasts a poll and some repetitions.
const STALL: Duration = Duration::from_millis(300);
/// The time for which a gateway hears no other clock. It outlasts its time, and a short patience.
const DEAFNESS: Duration = Duration::from_millis(1_500);
/// The messages that a server keeps, to repeat one of them.
const KEPT_MESSAGES: usize = 6;
/// The microseconds by which the clock of another gateway may be ahead.
const MAX_LEAD_MICROS: u32 = 30_000;
/// The ranges miss the announcement of one in this many commits.
const POLLED_SHARE: u64 = 3;
/// One in this many of the rare messages begins a race, if any message does.
const RARE_ODDS: u32 = 3;

/// A message, and the address of its sender.
type Delivery = (NodeId, Message);

/// The races at a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Races {
    recent: VecDeque<Delivery>,
    /// The messages that wait for their timers.
    delayed: BTreeMap<u64, Delivery>,
    last_number: u64,
    /// The times until which the messages of some logs wait.
    stalls: BTreeMap<RangeId, Moment>,
    /// The time until which the messages of other clocks are lost.
    deaf_until: Moment,
}

impl Server {
    /// May begin a race, and returns whether the message arrives now.
    pub(super) fn race(&mut self, address: NodeId, message: &Message, out: &mut Out<Self>) -> bool {
        let Message::Node(from, to, inner) = message else { return true };
        if self.deployment.races == 0 || self.has_healed || self.is_resting {
            return true;
        }
        if let crate::Message::Ranges(groups::Message::Raft(range, _)) = inner
            && let Some(&end) = self.races.stalls.get(range)
            && from != to
            && out.now() < end
        {
            let rest = end - out.now();
            self.deliver_after(rest..rest, (address, message.clone()), out);
            return false;
        }
        if matches!(inner, crate::Message::Clock(_)) {
            return out.now() >= self.races.deaf_until;
        }
        if let crate::Message::Request(range, _, request) = inner {
            if is_lost_announcement(*from, request) {
                return false;
            }
            self.read_ahead(*to, *range, request, out);
        }
        let Some(odds) = odds(inner, self.deployment.races) else { return true };
        if self.races.recent.len() == KEPT_MESSAGES {
            self.races.recent.pop_front();
        }
        self.races.recent.push_back((address, message.clone()));
        if out.choose(odds) != odds - 1 {
            return true;
        }
        self.interfere(*to, inner, out);
        let delay = DELAYS[out.choose(DELAYS.len() as u32) as usize].clone();
        match out.choose(6) {
            0 | 1 => true,
            2 => false,
            3 => {
                self.deliver_after(delay, (address, message.clone()), out);
                false
            }
            4 => {
                self.deliver_after(delay, (address, message.clone()), out);
                true
            }
            _ => {
                let place = out.choose(self.races.recent.len() as u32) as usize;
                self.deliver_after(DELAYS[0].clone(), self.races.recent[place].clone(), out);
                true
            }
        }
    }

    pub(super) fn deliver_delayed(&mut self, number: u64, out: &mut Out<Self>) {
        if let Some((address, message)) = self.races.delayed.remove(&number) {
            self.deliver(address, message, out);
        }
    }

    /// Lets any of three things meet a request: its range's log stalls, clients change that range,
    /// and its transaction is given up. The gateway of an outcome may lose the time instead.
    fn interfere(&mut self, me: NodeId, message: &crate::Message, out: &mut Out<Self>) {
        if matches!(message, crate::Message::Answer(_, Answer::Outcome(_))) && out.choose(8) == 1 {
            self.races.deaf_until = out.now() + DEAFNESS;
        }
        let crate::Message::Request(id, _, request) = message else { return };
        let Some(group) = self.running().and_then(|node| node.groups.get(*id)) else { return };
        let keys = match request {
            RangeRequest::Piece(piece) if out.choose(2) == 1 => keys_of(&piece.span),
            _ => keys_of(group.machine().span()),
        };
        if out.choose(3) == 1 {
            out.indicate(Response::Stalls(keys));
        }
        if out.choose(3) == 1 {
            self.races.stalls.insert(*id, out.now() + STALL);
        }
        let Some(owner) = owner_of(request) else { return };
        match out.choose(6) {
            // A leader does the same once a gateway has been silent for a while.
            1 | 2 => {
                let ended = crate::Message::Request(*id, None, RangeRequest::Ended(vec![owner]));
                let delivery = (self.deployment.address, Message::Node(me, me, ended));
                let delay = DELAYS[out.choose(2) as usize].clone();
                self.deliver_after(delay, delivery, out);
            }
            3 if !owner.is_patient() => {
                let wound = Message::Node(me, owner.gateway, crate::Message::Wounded(owner));
                out.send(self.deployment.address_of(owner.gateway), wound);
            }
            _ => {}
        }
    }

    /// Lets a gateway with a later clock read the range of some pieces first. Otherwise nearly all
    /// pieces of a commit would get the same timestamp, which would have passed by its end.
    fn read_ahead(&mut self, me: NodeId, id: RangeId, request: &RangeRequest, out: &mut Out<Self>) {
        let RangeRequest::Piece(piece) = request else { return };
        if out.choose(4) != 1 {
            return;
        }
        let at = Timestamp(piece.now.0 + u64::from(out.choose(MAX_LEAD_MICROS)));
        let reads = Reads { locker: None, at, now: at, known: at, reads: Vec::new() };
        let read = crate::Message::Request(id, None, RangeRequest::Read(reads.into()));
        self.deliver(self.deployment.address, Message::Node(me, me, read), out);
    }

    fn deliver_after(&mut self, delay: Range<Duration>, delivery: Delivery, out: &mut Out<Self>) {
        self.races.last_number += 1;
        self.races.delayed.insert(self.races.last_number, delivery);
        out.set(Timer::Deliver(self.races.last_number), delay);
    }
}

/// Returns the number of such messages among which one begins a race, or `None` if none does.
fn odds(message: &crate::Message, usual: u32) -> Option<u32> {
    use crate::Message::{
        ConfirmedAnswer, ConfirmingRead, Interrupt, Ranges, Request, StaleRead, Wounded,
    };
    use RangeRequest::{Absorb, Advise, Downgrade, Inquire, Poll, Polled, Resolve, Split, Unlock};
    use groups::Message::{Part, Stored};
    match message {
        Request(.., Advise(_) | Split(_)) | crate::Message::Answer(_, Answer::Waiting) => None,
        Request(.., RangeRequest::Piece(piece)) if matches!(piece.step, Step::Vote(..)) => {
            Some(usual.min(2 * RARE_ODDS))
        }
        // It only advances the safe time.
        Request(.., Resolve(commit, ..)) if commit.boot == 0 => None,
        Request(
            ..,
            Poll(..) | Polled(..) | Inquire(..) | Absorb(..) | Unlock(..) | Downgrade(..),
        )
        | ConfirmedAnswer(..)
        | ConfirmingRead(..) => Some(usual.min(RARE_ODDS)),
        Request(..) | crate::Message::Answer(..) | StaleRead(..) | Wounded(_) | Interrupt(..) => {
            Some(usual)
        }
        // A transfer has many parts.
        Ranges(Part(_) | Stored { .. }) => Some(usual.saturating_mul(4)),
        _ => None,
    }
}

/// Returns whether a gateway announces one of the commits whose outcomes are left to polls.
fn is_lost_announcement(from: NodeId, request: &RangeRequest) -> bool {
    let RangeRequest::Resolve(commit, Some(_), None) = request else { return false };
    commit.gateway == from && commit.sequence % POLLED_SHARE == 1
}

fn owner_of(request: &RangeRequest) -> Option<TransactionId> {
    match request {
        RangeRequest::Piece(piece) => Some(piece.owner.id),
        RangeRequest::Read(reads) | RangeRequest::Try(reads, _) => Some(reads.locker?.0.id),
        _ => None,
    }
}

const fn millis(least: u64, most: u64) -> Range<Duration> {
    Duration::from_millis(least)..Duration::from_millis(most)
}
