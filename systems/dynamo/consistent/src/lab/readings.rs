//! What a node must have learnt from the messages about clocks: the times of the other nodes.

use dynamo_types::clocks::Clocks;
use model::{Moment, NodeId, Out};
use replica::Message;
use simulator::timed::MILLIS;

use super::node::Node;
use crate::Ordered;
use crate::server::time_in;

/// The answers that a node has got since its start.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Readings {
    clocks: Clocks,
}

impl Readings {
    /// Returns the milliseconds since 1970 by which the node must go, given its own time of day.
    pub fn millis(&self, own: Moment, now: Moment) -> u64 {
        self.clocks.time_of_day(own, now).0 / MILLIS
    }

    /// Takes the commands of a `Forward`. Returns whether they are an answer.
    pub fn take(&mut self, from: NodeId, commands: &[Ordered], now: Moment) -> bool {
        let mut times = commands.iter().map_while(time_in);
        let Some(time) = times.next() else { return false };
        self.clocks.take_answer(from, time, now);
        times.for_each(|third| self.clocks.take_third_clock(third, now));
        true
    }

    /// Notes the questions that a step has sent, and checks its answers.
    pub fn check_sent(&mut self, own: Moment, out: &Out<Node>) -> Result<(), String> {
        for (to, message) in out.sent() {
            let Message::Forward(commands) = message else { continue };
            if commands.is_empty() {
                self.clocks.begin_question(to, out.now());
            } else if time_in(&commands[0]).is_some() {
                let known = [own].into_iter().chain(self.clocks.third_clock(to, out.now()));
                let told = commands.iter().filter_map(time_in);
                if !told.map(|time| time.0 / MILLIS).eq(known.map(|time| time.0 / MILLIS)) {
                    return Err(format!("it tells {to} other times than it knows"));
                }
            }
        }
        Ok(())
    }
}
