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

use alloc::vec::Vec;

use crate::instance::{Check, Instance, Kind, Revisions};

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
