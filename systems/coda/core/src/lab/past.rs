//! What earlier merges oblige the servers to do. A crash forgets it, which only skips some checks.

use std::collections::{BTreeMap, BTreeSet};

use super::merge_effects::Merged;
use crate::object::Blob;
use crate::version::Id;
use crate::volume::Policy;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Past {
    /// The blobs that have left a file, each with that file and the time at which it is garbage.
    former: BTreeMap<Blob, (Id, u64)>,
    /// The directories that a rename has given their names.
    renamed: BTreeSet<Id>,
}

impl Past {
    /// Checks a merge against the earlier ones, and notes it.
    pub fn add(&mut self, merged: &Merged<'_>, policy: Policy, time: u64) -> Result<(), String> {
        if let Some((_, host)) = merged.joins.iter().find(|(_, it)| self.renamed.contains(it)) {
            return Err(format!("A new directory joins {host}, which was renamed."));
        }
        self.former.retain(|_, (_, end)| *end + policy.grace > time);
        for (blob, (id, end)) in self.former.iter_mut().filter(|(_, (_, end))| *end > time) {
            let Some(returned) = merged.new.get(*id) else { continue };
            *end = time;
            let is_written = merged.changes.get(id).is_some_and(|change| {
                change.before.as_ref().map(|it| &it.contents)
                    != change.after.as_ref().map(|it| &it.contents)
            });
            if !is_written && returned.contents.blob() != Some(*blob) {
                return Err(format!("{id} returns without the contents that it had last."));
            }
        }
        for old in merged.old.objects() {
            let new = merged.new.get(old.id);
            if let Some(blob) = old.contents.blob()
                && new.as_ref().and_then(|it| it.contents.blob()) != Some(blob)
            {
                let end = if new.is_none() { time + policy.retention } else { time };
                self.former.insert(blob, (old.id, end));
            }
            let wanted = merged.changes.get(&old.id).and_then(|it| it.after.as_ref());
            match new {
                None => _ = self.renamed.remove(&old.id),
                Some(new) if new.is_folder() && new.links != old.links => {
                    if wanted.is_some_and(|it| it.links == new.links) {
                        self.renamed.insert(old.id);
                    }
                }
                Some(_) => {}
            }
        }
        Ok(())
    }

    /// Returns the blobs that a download in flight or a late rename may still need.
    pub fn needed(&self, policy: Policy, time: u64) -> impl Iterator<Item = Blob> {
        let needed = self.former.iter().filter(move |(_, (_, end))| end + policy.grace > time);
        needed.map(|(blob, _)| *blob)
    }
}
