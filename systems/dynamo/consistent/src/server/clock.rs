//! Reads [the clocks of the other nodes](dynamo_types::clocks), so that a leader with a wrong clock
//! ends no key early.
//!
//! The question is a `Forward` without commands. The answer is one with stamped entries of an
//! incarnation that no node has: the sender's clock, and perhaps a third one. It never reaches the
//! log.

use alloc::vec::Vec;

use model::order::Order;
use model::{Moment, NodeId, Out};
use replica::{Message, Origin, ReplicatedCommand};

use super::state::{Ordered, Server};
use crate::machine::{Change, Command, Entry, Stamp};

/// The incarnation of an answer. Those of nodes count from 1.
const ANSWER: u64 = u64::MAX;

const NANOS_PER_MILLI: u64 = 1_000_000;

impl<O: Order<Command = Ordered>> Server<O> {
    /// Returns the milliseconds since 1970.
    pub(super) fn millis(&self, out: &Out<Self>) -> u64 {
        self.millis_at(out.time_of_day(), out.now())
    }

    /// Returns the milliseconds since 1970, given its own time of day and its monotonic clock.
    /// While the cluster follows a Redis, only the log has the time.
    pub(crate) fn millis_at(&self, own: Moment, now: Moment) -> u64 {
        if self.store().is_following() {
            return self.store().time();
        }
        self.clock_millis(own, now)
    }

    /// Returns the time for the stamp of an entry. That is never the time of a followed Redis,
    /// because the entry may run after the take-over.
    pub(super) fn clock_millis(&self, own: Moment, now: Moment) -> u64 {
        self.clocks.time_of_day(own, now).0 / NANOS_PER_MILLI
    }

    /// Asks the connected nodes whose readings are due.
    pub(super) fn read_clocks(&mut self, out: &mut Out<Self>) {
        for node in &self.connected {
            if self.clocks.begin_question(*node, out.now()) {
                out.send(*node, Message::Forward(Vec::new()));
            }
        }
    }

    /// Takes the commands of a `Forward` if that is a question or an answer. Returns whether it is.
    pub(super) fn take_clock_message(
        &mut self,
        from: NodeId,
        commands: &[Ordered],
        out: &mut Out<Self>,
    ) -> bool {
        let Some(first) = commands.first() else {
            self.tell_time(from, out);
            return true;
        };
        let Some(time) = time_in(first) else { return false };
        self.clocks.take_answer(from, time, out.now());
        if let Some(third) = commands.get(1).and_then(time_in) {
            self.clocks.take_third_clock(third, out.now());
        }
        true
    }

    fn tell_time(&mut self, to: NodeId, out: &mut Out<Self>) {
        let origin = Origin { node: self.member.replica().id(), incarnation: ANSWER, number: 0 };
        let entry = |time: Moment| {
            let stamp = Stamp { now: time.0 / NANOS_PER_MILLI, is_full: false };
            let command = Command::Change(Entry { stamp, change: Change::Sweep });
            Ordered { origin, time: 0, body: ReplicatedCommand::Machine(command) }
        };
        let times = [out.time_of_day()].into_iter().chain(self.clocks.third_clock(to, out.now()));
        out.send(to, Message::Forward(times.map(entry).collect()));
        // An earlier answer is lost if the other has only just connected. This one precedes its
        // vote, so a new leader has read the clocks of its voters.
        if self.clocks.begin_question(to, out.now()) {
            out.send(to, Message::Forward(Vec::new()));
        }
    }
}

/// Returns the time in an entry of an answer.
pub(crate) fn time_in(command: &Ordered) -> Option<Moment> {
    match &command.body {
        ReplicatedCommand::Machine(Command::Change(entry))
            if command.origin.incarnation == ANSWER =>
        {
            Some(Moment(entry.stamp.now.saturating_mul(NANOS_PER_MILLI)))
        }
        _ => None,
    }
}
