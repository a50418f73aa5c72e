//! The bounds within which a protocol is explored.

use std::time::Duration;

/// By how much time passes in one step of an exploration.
pub const TICK: Duration = Duration::from_millis(1);

/// The bounds within which a protocol is explored. The report lists all of them.
///
/// Together with [`Subject::within`](simulator::Subject::within), the bounds must leave finitely
/// many states. Two things grow without end most easily: terms and retransmissions that timers
/// cause, and, in a network that duplicates, responses to copies of one message that all wait for
/// the same frame.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// How the network treats messages.
    pub network: Network,
    /// The maximum number of crashes in a run, over all nodes.
    pub crashes: u16,
    /// Whether a crashed node may restart, at any time.
    pub recovery: bool,
    /// Whether a node that restarts may find its whole log damaged, except for its
    /// [`summary`](model::Process::summary).
    pub repairs: bool,
    /// The maximum number of timers that fire in a run, over all nodes; `None` for any number.
    pub timeouts: Option<u16>,
    /// When timers fire.
    pub timing: Timing,
    /// How often time passes on all clocks in a run, by [`TICK`] each time. Clocks run equally
    /// fast, but need not agree; see [`Subject::clock`](simulator::Subject::clock). Only processes
    /// that read their clocks need it. It has no effect with a timing other than [`Timing::Free`].
    pub ticks: u16,
    /// The maximum number of forged messages that arrive in a run, over all Byzantine nodes; `None`
    /// for any number.
    pub forgeries: Option<u16>,
    /// When nodes flush.
    pub flushing: Flushing,
    /// Symmetry reduction: states that differ only by renaming interchangeable nodes count as one,
    /// if the subject declares any.
    pub symmetry: bool,
    /// Partial-order reduction: of several orders of commuting steps, only one is explored. Neither
    /// the verdict nor the visited states change, only the number of steps that lead to them. For
    /// Raft it halves that number, but takes longer anyway, because a step that was computed before
    /// costs little. It has no effect together with symmetry, or with a timing other than
    /// [`Timing::Free`].
    pub reduction: bool,
}

impl Default for Bounds {
    /// Returns a lossy network with at most one copy of a message in flight, no crash, any number
    /// of timeouts, flushes as steps of their own, symmetry reduction if the subject declares any,
    /// and no partial-order reduction.
    fn default() -> Bounds {
        Bounds {
            network: Network::Lossy { copies: 1 },
            crashes: 0,
            recovery: true,
            repairs: false,
            timeouts: None,
            timing: Timing::Free,
            ticks: 0,
            forgeries: None,
            flushing: Flushing::Free,
            symmetry: true,
            reduction: false,
        }
    }
}

impl Bounds {
    /// Returns the bounds of protocols that detect crashes by the clock: nodes go in synchronous
    /// rounds over reliable links, and do not return after a crash.
    pub fn synchronous() -> Bounds {
        Bounds {
            network: Network::Reliable { copies: 1 },
            timing: Timing::Synchronous,
            flushing: Flushing::Eager,
            recovery: false,
            ..Bounds::default()
        }
    }

    /// Describes the bounds, for a subject with this many requests.
    pub(super) fn describe(&self, requests: u32) -> Vec<String> {
        let recovery = match (self.recovery, self.repairs) {
            (false, _) => ", without recovery",
            (true, true) => ", each of which may damage the log",
            (true, false) => "",
        };
        let mut bounds = vec![
            self.network.describe(),
            format!("crashes: at most {}{recovery}", self.crashes),
            match self.timing {
                Timing::Free => "timers: fire at any time, whatever their duration".into(),
                Timing::Ordered => "timers: fire in every order that perfect clocks allow".into(),
                Timing::Synchronous => "timing: synchronous rounds".into(),
                Timing::Lockstep => "timing: synchronous rounds in lockstep, with one order of \
                                     messages, and faults only between rounds"
                    .into(),
            },
            format!("timeouts: {}", at_most(self.timeouts)),
            format!("requests: {requests}, each at most once"),
            match self.flushing {
                Flushing::Free => "flushes: at any time".into(),
                Flushing::Eager => "flushes: right after each event".into(),
            },
        ];
        if self.ticks > 0 {
            bounds.push(format!("time: passes by {TICK:?}, at most {} times", self.ticks));
        }
        bounds
    }
}

/// Describes a bound.
pub(super) fn at_most(count: Option<u16>) -> String {
    count.map_or("any number".into(), |count| format!("at most {count}"))
}

/// How the network treats messages. Every network but [`Network::Fifo`] reorders them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Network {
    /// A message arrives once or never.
    Lossy {
        /// The maximum number of equal messages in flight: further copies are lost.
        copies: u8,
    },
    /// A message arrives any number of times, or never.
    Duplicating,
    /// A message arrives exactly once, after any time, if its receiver is up for long enough. A
    /// message to a crashed node waits.
    Reliable {
        /// The maximum number of equal messages in flight: a state with more is outside the bounds.
        copies: u8,
    },
    /// Reliable, and messages from one node to another arrive in the order in which they were sent,
    /// even across crashes.
    Fifo {
        /// The maximum number of equal messages in flight: a state with more is outside the bounds.
        copies: u8,
    },
}

impl Network {
    fn describe(self) -> String {
        let copies = |copies: u8| format!("copies of a message in flight: at most {copies}");
        match self {
            Network::Lossy { copies: max } => {
                format!("network: loses and reorders messages; {}", copies(max))
            }
            Network::Duplicating => "network: loses, reorders and duplicates messages".into(),
            Network::Reliable { copies: max } => {
                format!("network: reliable, reorders messages; {}", copies(max))
            }
            Network::Fifo { copies: max } => format!("network: reliable, FIFO; {}", copies(max)),
        }
    }

    /// Returns whether every message to a node that stays up arrives.
    pub(super) fn is_reliable(self) -> bool {
        matches!(self, Network::Reliable { .. } | Network::Fifo { .. })
    }
}

/// When timers fire.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Timing {
    /// At any time, whatever their duration. What holds then does not depend on clocks.
    Free,
    /// In every order that their durations allow on perfect clocks. Messages and disks take any
    /// time.
    Ordered,
    /// Synchronous rounds: as `Ordered`, but a timer fires only when no message is in flight to a
    /// node that is up, no frame waits for its disk and no flush is due. Needs a reliable network.
    Synchronous,
    /// A round is one step, as in textbooks. Timers that are due at the same moment fire together;
    /// then all messages arrive, ordered by receiver and sender; everything else, forged messages
    /// included, happens between rounds. There are far fewer states than with `Synchronous`. Runs
    /// end in the same states if the protocol depends neither on the order of the messages of a
    /// round, nor on whether one arrives just before the round begins. Needs a reliable network.
    Lockstep,
}

impl Timing {
    /// Returns whether time passes only when nothing but requests and faults can happen.
    pub(super) fn has_rounds(self) -> bool {
        matches!(self, Timing::Synchronous | Timing::Lockstep)
    }
}

/// When nodes flush.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Flushing {
    /// At any time: a flush is a step of its own.
    Free,
    /// Right after each event. This gives fewer states, and no run in which two events share a
    /// flush.
    Eager,
}
