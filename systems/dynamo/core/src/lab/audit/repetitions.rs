//! A coordinator writes the value of a request again only if nothing has been built on it.
//!
//! A plain `SET` hides the value before it, so nobody can tell if that is written twice. Any other
//! write may have read that value, and the repetition would erase its result.

use std::collections::BTreeMap;

use dynamo_types::commands;

use super::{REQUEST_BITS, Step};
use crate::Node;
use crate::key::Key;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Repetitions {
    /// Whether a write has built on each executed `SET`, by its key and its tag.
    sets: BTreeMap<(Key, u64), bool>,
}

impl Repetitions {
    pub(super) fn check(&mut self, step: &Step<'_>) -> Result<(), String> {
        for update in step.own_writes() {
            let added = update.change.added.iter();
            let mut tags = added.map(|it| it.version.stamp.tag & REQUEST_BITS);
            let Some((tag, request)) = tags.find_map(|tag| Some((tag, step.node.tagged(tag)?)))
            else {
                continue;
            };
            let key = &update.key;
            if commands::skips_queue(request.action.commands()) {
                // A fence reads no value.
                continue;
            }
            if !request.action.is_plain_set() {
                let earlier = self.sets.range_mut((key.clone(), 0)..=(key.clone(), u64::MAX));
                earlier.for_each(|(_, is_built_on)| *is_built_on = true);
            } else if self.sets.insert((key.clone(), tag), false) == Some(true) {
                return Err(format!("repeats {update} after a write that may have read it"));
            }
        }
        Ok(())
    }

    pub fn forget_ended(&mut self, node: &Node) {
        self.sets.retain(|(_, tag), _| node.tagged(*tag).is_some());
    }
}
