//! The journal: the latest committed commands, from which continuous backups read.
//!
//! A backup has a *base*, which is a state, and the commands after it. Its agent asks any node for
//! either. The node first makes a linearizable read, and then answers from a [`Capture`].
//!
//! **Labels.** The log needs a name and a time of day. Each is the session of a node that does not
//! exist, and is set by a command from that node which changes nothing else. So every release
//! executes, stores and transfers labels, and no format changes.
//!
//! - The *name* is a random number, which the first base draws. A new or restored cluster has none,
//!   and a survivor that goes on alone drops it. Nodes keep a journal only while the name is fresh,
//!   and an agent's requests renew it. So one agent keeps all nodes ready, also those that restart:
//!   they fill their journals from their logs.
//! - The *clock* is the time of day at which the time of the log was 0. A leader sets it before its
//!   first proposal, and whenever it is wrong. So all nodes know when a command was proposed.
//!
//! **Positions.** A position is a slot, followed by 16 bits of a hash of the clock and the log's
//! time there. They expose a cluster whose nodes have all returned to older copies of their
//! directories. It has kept its name but repeats slots, so it gets a new name.
//!
//! **Format 1** of what backups store, in postcard's encoding:
//!
//! | | content |
//! |---|---|
//! | first record of a base | the slot, the time of the log, and the sessions |
//! | each further record | a part of the machine |
//! | a change | a slot, and then an optional command for it and for each following slot |

mod capture;
mod labels;
mod replay;
mod window;

use model::Out;
use model::order::{self, Order};

pub use capture::{Answer, Capture, Pieces, Question};
pub use replay::{Change, Damaged, Replay, changes_in};
pub(super) use window::Journal;

use super::Replica;
use super::interface::{Command, Message};
use crate::Machine;
use labels::{CLOCK, Label, NAME, NO_NAME, Upkeep};

/// The version of bases and changes.
pub const FORMAT: u64 = 1;

/// The error of the clock label at which a leader replaces it, in microseconds. The time of the log
/// has whole milliseconds, which accounts for half of it.
const CLOCK_TOLERANCE: u64 = 2_000;

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Returns this replica with a journal that keeps so many bytes of commands.
    pub fn with_journal_bytes(self, journal_bytes: usize) -> Self {
        Replica { journal_bytes, ..self }
    }

    /// Returns the state and the journal as of now. It takes little time, because both share their
    /// memory with this replica.
    pub fn capture(&self) -> Capture<M> {
        Capture { state: self.state.clone(), journal: self.journal.clone() }
    }

    /// Sends the leader a name, if this update is one of [`Capture::upkeep`]. The update itself
    /// follows it, so its reply shows that the name has arrived, unless it was lost.
    pub(super) fn keep_name(&mut self, update: &M::Command, out: &mut Out<Self>) {
        let Some(upkeep) = Upkeep::of::<M>(update) else { return };
        let Some(leader) = self.leadership.leader else { return };
        if self.is_distrusting() {
            return;
        }
        let mut half = || u64::from(out.choose(u32::MAX)) + 1;
        let value = match (upkeep, self.journal.end.name()) {
            (Upkeep::Renew, Some(name)) => name,
            _ => half() << 32 | half(),
        };
        let label = Label { slot: self.delivered(), value };
        let Some(command) = label.command::<M>(NAME) else { return };
        if leader == self.me {
            self.propose(command, out);
        } else {
            // Harmless to forget: the agent asks again.
            out.send(leader, Message::Forward([command].into()));
        }
    }

    /// Proposes the clock before a command with this time of the log, if a journal needs it.
    pub(super) fn keep_clock(&mut self, time: u64, out: &mut Out<Self>) {
        if !self.journal.end.is_recorded() || self.leadership.leader != Some(self.me) {
            return;
        }
        let micros = out.time_of_day().0 / 1_000;
        // A command with the number 0 would set no session.
        let value = micros.saturating_sub(time.saturating_mul(1_000)).max(1);
        if self.leadership.clock.is_some_and(|clock| clock.abs_diff(value) <= CLOCK_TOLERANCE) {
            return;
        }
        let slot = self.order.last_slot();
        let Some(command) = Label { slot, value }.command::<M>(CLOCK) else { return };
        let request = order::Request::Propose(Command { time, ..command });
        self.with_order(out, |order, out| order.request(request, out));
        if self.order.last_slot() > slot {
            self.leadership.clock = Some(value);
        }
    }

    /// Returns a command that only carries the time of the log: a clock that replaces no other.
    pub(super) fn time_record() -> Option<Command<M::Command>> {
        Label { slot: 0, value: 1 }.command::<M>(CLOCK)
    }

    /// Returns the command with which a survivor drops the name, if the log has one.
    pub(crate) fn drop_name(&self) -> Option<Command<M::Command>> {
        self.journal.end.name()?;
        Label { slot: self.delivered(), value: NO_NAME }.command::<M>(NAME)
    }
}
