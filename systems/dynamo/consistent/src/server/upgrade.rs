//! Keeps from the log what a member of release 4 would execute in another way.

use alloc::sync::Arc;

use dynamo_types::Reply;
use dynamo_types::commands::{NOT_UPGRADED, needs_upgrade};
use model::order::Order;

use super::state::{Ordered, Server};
use crate::batch::{Action, Batch, Outcome};
use crate::machine::{Change, following};

const CANNOT_FOLLOW: &str = "ERR To begin following a Redis, all members must be up, and run a \
    later program than release 4 without --hold-upgrade.";

impl<O: Order<Command = Ordered>> Server<O> {
    /// Returns whether a batch needs format 2, which this node has not applied yet.
    pub(super) fn awaits_upgrade(&self, batch: &Batch) -> bool {
        !self.store().keyspace().is_upgraded && batch.commands().any(|words| needs_upgrade(words))
    }

    /// Fails if a batch needs what not all members are known to have. A pipeline ends before such a
    /// command instead, unless that is its first.
    pub(super) fn check_members(&self, batch: &mut Batch) -> Result<(), Outcome> {
        let keyspace = self.store().keyspace();
        if keyspace.is_upgraded || self.are_all_upgraded() {
            return Ok(());
        }
        if following::is_guarded(batch) {
            return Err(Outcome::Aborted(Reply::Error(CANNOT_FOLLOW.into())));
        }
        let refusal = || Reply::Error(NOT_UPGRADED.into());
        let is_new = |it: &Action| matches!(it, Action::Command(words) if needs_upgrade(words));
        match batch.actions.iter().position(is_new) {
            Some(_) if batch.is_transaction => return Err(Outcome::Aborted(refusal())),
            Some(0) => {
                let replies = [refusal()].into();
                return Err(Outcome::Done { replies, writes: keyspace.clock.writes });
            }
            Some(place) => batch.actions.truncate(place),
            None => {}
        }
        Ok(())
    }

    /// Returns the change for a batch that has passed that check.
    pub(super) fn change_of(&self, batch: Arc<Batch>) -> Change {
        let is_upgraded = self.store().keyspace().is_upgraded;
        if !is_upgraded && (self.are_all_upgraded() || self.awaits_upgrade(&batch)) {
            Change::Upgrade(batch)
        } else {
            Change::Batch(batch)
        }
    }

    /// Returns whether this node keeps the store at format 1.
    pub(super) fn holds_upgrade(&self) -> bool {
        self.settings.holds_upgrade && !self.store().keyspace().is_upgraded
    }

    fn are_all_upgraded(&self) -> bool {
        if self.holds_upgrade() {
            return false;
        }
        let Some(directory) = self.member.directory() else { return false };
        let me = self.member.id();
        // A node that has not applied the founding of its cluster knows no member at all.
        directory.members().next().is_some()
            && directory.members().all(|(node, _)| node == me || self.upgraded.contains(&node))
    }
}
