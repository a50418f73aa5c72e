//! Faults of the network that concern one kind of messages.
//!
//! The simulator's own faults hit whole links, so they stop a node's clock, its logs and its
//! commits together. These faults keep one step of a commit, a merge or a transfer open while all
//! else goes on, so that other requests and crashes meet it.

use std::fmt::{self, Display};
use std::time::Duration;

use model::{NodeId, Out, Process, Random};
use serde::{Deserialize, Serialize};

use super::interface::{Message, Timer};
use super::server::Server;
use crate::message::RangeRequest;

/// A temporary fault of some of the messages that arrive at a server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Disturbance {
    traffic: Traffic,
    fate: Fate,
    millis: u16,
}

/// A kind of messages.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Traffic {
    /// The first phase of commits.
    Pieces,
    /// Their second phase.
    Decisions,
    /// The pieces, and the logs of the ranges. A leader still serves reads, until it is deposed.
    Writes,
    /// The log of every other range, and the routes. Its replica lags, or leads in vain.
    SomeLogs,
    Reads,
    Answers,
    /// The messages that end the locks of a transaction.
    Releases,
    /// The states in transfers and in merges.
    States,
    Routes,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Fate {
    Lose,
    /// They arrive at the end of the disturbance.
    Delay,
    /// They arrive at once, and again at the end.
    Repeat,
}

/// A disturbance in progress, and the messages for its end with the addresses of their senders.
pub(super) type Disturbed = (Disturbance, Vec<(NodeId, Message)>);

impl Disturbance {
    /// Repeats the messages that end locks, once their transactions have gone on.
    pub(super) const LATE_RELEASES: Disturbance =
        Disturbance { traffic: Traffic::Releases, fate: Fate::Repeat, millis: 100 };

    pub(super) fn draw(random: &mut Random) -> Disturbance {
        use Traffic::{
            Answers, Decisions, Pieces, Reads, Releases, Routes, SomeLogs, States, Writes,
        };
        let kinds = [
            Pieces, Decisions, Writes, Writes, SomeLogs, SomeLogs, Reads, Answers, Releases,
            States, Routes,
        ];
        Disturbance {
            traffic: kinds[random.below(kinds.len() as u64) as usize],
            fate: [Fate::Lose, Fate::Delay, Fate::Repeat][random.below(3) as usize],
            // An election takes up to a second.
            millis: [100, 500, 1_500, 1_500][random.below(4) as usize],
        }
    }
}

impl Traffic {
    fn includes(self, message: &Message) -> bool {
        use crate::Message::{Answer, Chase, Interrupt, Ranges, Request, Routes, Wounded};
        use RangeRequest::{Absorb, Ended, Inquire, Piece, Read, Release, Resolve, Resolved, Try};
        use groups::Message::{Missing, Part, Raft, Stored};
        let Message::Node(from, to, message) = message else { return false };
        match message {
            Request(.., Piece(_)) => matches!(self, Traffic::Pieces | Traffic::Writes),
            Request(.., Resolve(..) | Resolved(..) | Inquire(..))
            | Request(.., RangeRequest::Poll(..) | RangeRequest::Polled(..)) => {
                self == Traffic::Decisions
            }
            Request(.., Read(_) | Try(..)) => self == Traffic::Reads,
            Answer(..) => self == Traffic::Answers,
            Request(.., Release(_) | Ended(_)) | Wounded(_) => self == Traffic::Releases,
            Request(.., RangeRequest::Withdraw(_) | RangeRequest::Chase(..))
            | Request(.., RangeRequest::Unlock(..) | RangeRequest::Downgrade(..))
            | Chase(..)
            | Interrupt(..) => self == Traffic::Releases,
            Request(.., Absorb(..)) | Ranges(Part(_) | Stored { .. } | Missing(_)) => {
                self == Traffic::States
            }
            // A node tells itself that its entries are durable, and no network carries that.
            Ranges(Raft(range, _)) if self == Traffic::SomeLogs => range.0 % 2 == 0 && from != to,
            Ranges(_) => self == Traffic::Writes && from != to,
            Routes(_) => matches!(self, Traffic::Routes | Traffic::SomeLogs),
            _ => false,
        }
    }
}

impl Server {
    /// Begins a disturbance, unless one is in progress.
    pub(super) fn disturb(&mut self, disturbance: Disturbance, out: &mut Out<Self>) {
        if self.disturbed.is_none() {
            self.disturbed = Some((disturbance, Vec::new()));
            let time = Duration::from_millis(disturbance.millis.into());
            out.set(Timer::Calm, time..time);
        }
    }

    /// Returns whether a message arrives now, and keeps a copy if it arrives later.
    pub(super) fn lets_pass(&mut self, address: NodeId, message: &Message) -> bool {
        let disturbed = self.disturbed.as_mut().filter(|(it, _)| it.traffic.includes(message));
        let Some((Disturbance { fate, .. }, held)) = disturbed else { return true };
        held.extend((*fate != Fate::Lose).then(|| (address, message.clone())));
        *fate == Fate::Repeat
    }

    pub(super) fn end_disturbance(&mut self, out: &mut Out<Self>) {
        for (address, message) in self.disturbed.take().into_iter().flat_map(|(_, held)| held) {
            self.message(address, message, out);
        }
    }
}

impl Display for Disturbance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Disturbance { traffic, fate, millis } = self;
        f.write_str(&format!("{fate:?} {traffic:?} for {millis}ms").to_lowercase())
    }
}
