//! A write is stamped after all that its node has stored or heard, whatever its own clock says.

use std::collections::BTreeMap;

use dynamo_types::Change;
use model::{Moment, NodeId};

use super::Step;
use crate::Node;
use crate::node::Message;
use crate::store::{Record, Staging};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Stamps {
    /// The latest time in a version or a heartbeat.
    latest: u64,
    /// The clock in the last heartbeat of each member, and the time of its arrival.
    clocks: BTreeMap<NodeId, (u64, Moment)>,
}

impl Stamps {
    pub fn note_record(&mut self, record: &Record) {
        let change = match record {
            Record::Update(update) | Record::Removal(update, _) => &update.change,
            Record::Staging(_, step) => match &**step {
                Staging::Change(change) => change,
                _ => return,
            },
            _ => return,
        };
        self.latest = self.latest.max(time_of(change).unwrap_or(0));
    }

    pub fn receive(&mut self, node: &Node, from: NodeId, message: &Message, now: Moment) {
        if let Message::Heartbeat { clock, .. } = message
            && node.store().roster().members().any(|(member, _)| member == from)
        {
            self.latest = self.latest.max(*clock);
            self.clocks.insert(from, (*clock, now));
        }
    }

    pub(super) fn check(&mut self, step: &Step<'_>) -> Result<(), String> {
        for record in step.records() {
            if let Some(update) = step.own_write(record)
                && let Some(time) = time_of(&update.change)
            {
                let least = self.latest_unreachable_clock(step).max(self.latest + 1);
                if time < least {
                    return Err(format!("stamps {update} with {time}, but knows of {least}"));
                }
            }
            self.note_record(record);
        }
        Ok(())
    }

    /// Returns the latest stamp that a member which cannot be reached may have made by now.
    fn latest_unreachable_clock(&self, Step { node, now, .. }: &Step<'_>) -> u64 {
        let unreachable = node.store().roster().holders().filter(|it| !node.reaches(*it));
        let clocks = unreachable.filter_map(|member| self.clocks.get(&member));
        clocks.map(|(clock, arrival)| clock + (now.0 - arrival.0) / 1_000).max().unwrap_or(0)
    }
}

fn time_of(change: &Change) -> Option<u64> {
    change.added.iter().map(|entry| entry.version.stamp.time).max()
}
