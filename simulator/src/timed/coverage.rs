//! The situations that a run reaches, for a campaign that is guided by coverage.

use std::collections::BTreeSet;

use model::{Epoch, Fingerprint};

use super::Simulation;
use crate::any::AnyEvent;

/// Epochs that are further apart than this count as equally far apart.
const MAX_DISTANCE: i64 = 2;

/// The situations of one run so far.
#[derive(Default)]
pub(super) struct Coverage {
    /// The epoch in which each message was sent, by its number.
    sent_in: Vec<u64>,
    /// A hash of each situation.
    reached: BTreeSet<u64>,
}

impl Simulation<'_> {
    /// Records the situations of the run from now on. Call it before the run starts.
    pub(crate) fn keep_coverage(&mut self) {
        self.coverage = Some(Box::default());
    }

    /// Returns a hash of every situation and mark that the run has reached, if it records them.
    pub(crate) fn coverage(&self) -> Vec<u64> {
        let Some(coverage) = &self.coverage else { return Vec::new() };
        let marks = (0..).zip(self.marks()).filter(|(_, is_reached)| *is_reached);
        marks.map(|(number, _)| number).chain(coverage.reached.iter().copied()).collect()
    }

    /// Records the situation in which a node handles an event: the kind of the event, whether the
    /// node leads, whether it has restarted, and how far ahead the sender of message `number` was.
    pub(super) fn cover(&mut self, index: usize, event: &AnyEvent, number: u64) {
        let epoch = self.cover_sent(index);
        let Some(coverage) = &mut self.coverage else { return };
        let sent_in = if number > 0 { coverage.sent_in[number as usize] } else { epoch.number };
        let ahead = sent_in.wrapping_sub(epoch.number).cast_signed();
        let ahead = ahead.clamp(-MAX_DISTANCE, MAX_DISTANCE);
        let has_restarted = self.nodes[index].hardware.incarnation > 0;
        let situation = (self.subject.kind_of(event), epoch.leads, has_restarted, ahead);
        coverage.reached.insert(Fingerprint::of(&situation));
    }

    /// Records that a node has sent all messages since the last call. Returns its epoch.
    pub(super) fn cover_sent(&mut self, index: usize) -> Epoch {
        let epoch = self.subject.epoch(self.nodes[index].process());
        let epoch = epoch.unwrap_or(Epoch { number: 0, leads: false });
        if let Some(coverage) = &mut self.coverage {
            coverage.sent_in.resize(self.env.messages() as usize + 1, epoch.number);
        }
        epoch
    }
}
