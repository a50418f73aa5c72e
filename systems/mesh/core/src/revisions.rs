//! The revisions at which the parts of the catalogue were created and last changed: Consul's
//! `CreateIndex` and `ModifyIndex`.
//!
//! One key of the store has an instance with its checks, and each of these has its own revisions.
//! A writer does not know the revision of its write, so it stores 0 for that, and every reader
//! *settles* it. A new version *inherits* the revisions of the parts that it leaves as they were.
//! An earlier release stores no revisions, so all parts of its instances have that of their key.
//!
//! An agent's own instances are ahead of the store. Until it has confirmed a change, that agent
//! answers with [`Agent::next_revision`](crate::Agent::next_revision) instead.
//!
//! Each start of an agent counts as a change of all its parts. Otherwise their indexes could go
//! back: a crash may have undone an unconfirmed change, or an external node may have had its name.
//!
//! An agent's node is created with its guard, which only a removal deletes. Its last change is that
//! of the instance with its address and its labels.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::instance::{Check, Instance, Kind, Revisions};

/// The revisions that have created the nodes of agents.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Creations {
    by_agent: BTreeMap<String, u64>,
    /// The revision of the last snapshot or removal. It stands in for a guard that gossip is ahead
    /// of: it is after every index of an earlier node with that name, and before the new guard.
    floor: u64,
}

impl Creations {
    /// Returns those of a snapshot at this revision, before its guards are added.
    pub fn at(revision: u64) -> Creations {
        Creations { by_agent: BTreeMap::new(), floor: revision }
    }

    /// Notes the revision that has created a guard. Returns whether that is news.
    pub fn add(&mut self, agent: &str, created: u64) -> bool {
        self.by_agent.insert(agent.into(), created) != Some(created)
    }

    /// Notes that a guard is removed, once the copy has reached this revision.
    pub fn remove(&mut self, agent: &str, reached: u64) {
        self.by_agent.remove(agent);
        self.floor = reached;
    }

    /// Returns the revisions of an agent's node, given the instance with its address and labels.
    pub fn of_node(&self, agent: &str, configured: Option<&Instance>) -> Revisions {
        let created = self.by_agent.get(agent).copied().unwrap_or(self.floor).max(1);
        let modified = match configured.map(|instance| instance.revisions.modified) {
            Some(0) => 0,
            // A live agent that was removed writes its instances again with their old revisions.
            Some(modified) => modified.max(created),
            None => created,
        };
        Revisions { created, modified }
    }
}

impl Revisions {
    /// Returns them with this revision in the place of 0.
    #[must_use]
    pub fn or(self, revision: u64) -> Revisions {
        let known = |own: u64| if own == 0 { revision } else { own };
        Revisions { created: known(self.created), modified: known(self.modified) }
    }

    /// Takes the revisions of an earlier version. That of its last change holds only if both are
    /// alike.
    pub(crate) fn inherit(&mut self, earlier: Revisions, is_alike: bool) {
        self.created = earlier.created;
        self.modified = if is_alike { earlier.modified } else { 0 };
    }

    /// Takes back a revision before `shown`, with which the agent has answered while it was 0.
    fn keep_pending(&mut self, before: Revisions, shown: u64) {
        if before.created == 0 && self.created < shown {
            self.created = 0;
        }
        if before.modified == 0 && self.modified < shown {
            self.modified = 0;
        }
    }
}

impl Instance {
    /// Returns it as it is in a key with this revision.
    pub(crate) fn settled(mut self, revision: u64) -> Instance {
        self.revisions = self.revisions.or(revision);
        settle_checks(&mut self.checks, revision);
        self
    }

    /// Marks it and its checks as changed, so that its next write gives them a new revision.
    pub(crate) fn touch(&mut self) {
        self.revisions.modified = 0;
        for check in &mut self.checks {
            check.revisions.modified = 0;
        }
    }

    /// Takes the revisions of an earlier version. A change of a check is none of the instance.
    pub(crate) fn inherit(&mut self, earlier: &Instance) {
        let bare = |instance: &Instance| Instance {
            checks: Vec::new(),
            revisions: Revisions::default(),
            ..instance.clone()
        };
        let is_alike = bare(self) == bare(earlier);
        self.revisions.inherit(earlier.revisions, is_alike);
        inherit_checks(&mut self.checks, &earlier.checks);
    }

    /// Takes the revisions of its version in the store. A part that has changed and then changed
    /// back needs a new revision all the same, because the agent has answered with `shown`.
    pub(crate) fn adopt(&mut self, stored: &Instance, shown: u64) {
        let before = self.clone();
        self.inherit(stored);
        self.revisions.keep_pending(before.revisions, shown);
        for (check, before) in self.checks.iter_mut().zip(&before.checks) {
            check.revisions.keep_pending(before.revisions, shown);
        }
    }
}

pub(crate) fn settle_checks(checks: &mut [Check], revision: u64) {
    for check in checks {
        check.revisions = check.revisions.or(revision);
    }
}

/// Gives checks the revisions of the earlier ones with their IDs. The new output of an agent's
/// check counts as a change only when the agent writes it.
pub(crate) fn inherit_checks(checks: &mut [Check], earlier: &[Check]) {
    for check in checks {
        match earlier.iter().find(|old| old.definition.id == check.definition.id) {
            Some(old) => {
                let is_external = matches!(check.definition.kind, Kind::External(_));
                let is_alike = old.definition == check.definition
                    && old.health == check.health
                    && (!is_external || old.output == check.output);
                check.revisions.inherit(old.revisions, is_alike);
            }
            None => check.revisions = Revisions::default(),
        }
    }
}
