//! Compares a replica before and after a patch, with the help of the undamaged files.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use files::Files;
use model::NodeId;
use served::Output;
use simulator::InterfaceEvent;

use super::operation::Event;
use crate::key::Key;
use crate::node::Reply;
use crate::store::{Replica, Store};

const EVENT: &str = "given-up";

/// The keys that nodes have given up, by their names. Each of those nodes counts as a lost disk.
#[derive(Default)]
pub struct Losses(BTreeMap<String, BTreeSet<NodeId>>);

impl Losses {
    pub fn observe(&mut self, event: &Event) {
        if let InterfaceEvent::Indication(node, Output::Warning { event, text }) = event
            && event == EVENT
        {
            self.0.entry(text.clone()).or_default().insert(*node);
        }
    }

    /// Returns the number of nodes that have given up a key.
    pub fn of_key(&self, key: &Key) -> usize {
        self.0.get(&key.to_string()).map_or(0, BTreeSet::len)
    }

    /// Returns the highest such number.
    pub fn most(&self) -> usize {
        self.0.values().map(BTreeSet::len).max().unwrap_or(0)
    }
}

/// Returns a report for each key that a patch has changed at a condemned place. It gets the damaged
/// replica with its files, and the whole stores before and after. Fails if a readable key changes.
pub fn check_patch(
    places: RangeInclusive<u64>,
    (damaged, files): (&Replica, &impl Files),
    stores: [&Store; 2],
) -> Result<Vec<Output<Reply>>, String> {
    let replicas = stores.iter().filter_map(|store| store.replica(*places.start()));
    let slots = replicas.flat_map(|replica| replica.slots(*places.start()));
    let keys = slots.map(|slot| &slot.key).filter(|key| places.contains(&key.place()));
    let mut reports = Vec::new();
    for key in BTreeSet::from_iter(keys) {
        let [before, after] = stores.map(|store| store.state(key));
        if before.entries == after.entries && after.context.covers(&before.context) {
            continue;
        }
        if damaged.can_read(key, files) {
            return Err(format!("changes {key} in a repair, although it could read that"));
        }
        if damaged.layers.is_condemned(key.place()) {
            reports.push(Output::Warning { event: EVENT.into(), text: key.to_string() });
        }
    }
    Ok(reports)
}
