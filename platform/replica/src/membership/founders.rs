//! Compares the founders that a node is started with to those that its log has.
//!
//! The founders are the voters until the log has a configuration. With a shorter list, a node would
//! elect itself and commit what the others never see. With a longer one, it would welcome empty
//! nodes that can outvote those with data. The log shows both mistakes: it has the founders that
//! the node has met, and the directory has every number that a member has ever had.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::order::Order;
use model::{NodeId, NodeSet};

use super::setup::Setup;
use crate::directory::Directory;
use crate::machine::Machine;
use crate::replica::{Command, Replica};

impl Setup {
    /// Checks the founders against a replica that has recovered from its log, and has not started.
    /// Their addresses may be new. The list may lack removed members, and have later ones.
    ///
    /// # Errors
    /// Returns how the list contradicts the log. The node must not start then.
    pub fn check_founders<M, O>(&self, replica: &Replica<O, M>) -> Result<(), String>
    where
        M: Machine,
        O: Order<Command = Command<M::Command>>,
    {
        let configurations = replica.order().configurations();
        // Some orders apply nothing during recovery.
        let directories = [replica.machine().directory(), self.saved.as_ref()];
        let latest = directories.into_iter().flatten().max_by_key(|it| it.changes());
        let empty = Directory::default();
        // A liar may have written the directory.
        let directory = if replica.is_distrusting() { &empty } else { latest.unwrap_or(&empty) };
        let log = Evidence {
            met: replica.met_founders(),
            directory,
            has_configuration: configurations.is_some_and(|it| it.last_slot > 0),
            restored_voters: match configurations {
                Some(it) if it.last_slot > 0 && !replica.is_introduced() => Some(it.voters),
                _ => None,
            },
        };
        self.compare(&log).map_err(|contradiction| {
            format!(
                "{contradiction}. A founder starts again with the same list of founders, in the \
                 same order. Members are added and removed while the cluster runs"
            )
        })
    }

    fn compare(&self, log: &Evidence) -> Result<(), String> {
        // In both cases the node has taken its place from its files, and not from its flags.
        if self.founders.is_empty() || !self.has_current_addresses {
            return Ok(());
        }
        let given = NodeSet::first(self.founders.len());
        if let Some(voters) = log.restored_voters
            && voters != given
        {
            return Err(format!("it was restored for {} nodes, not {}", voters.len(), given.len()));
        }
        if let Some(node) = log.met.iter().find(|it| !given.contains(*it) && log.may_vote(*it)) {
            return Err(format!("its cluster has the founder {node}, which the list lacks"));
        }
        if let Some(node) = given.iter().find(|node| log.is_stranger(*node)) {
            return Err(format!("its cluster has never had the member {node}, which the list has"));
        }
        if self.is_reordered(log.directory) {
            return Err("its cluster has the addresses of the list in another order".into());
        }
        Ok(())
    }

    /// Returns whether the founders only have each other's URLs for peers. After a move, at least
    /// one URL is new.
    fn is_reordered(&self, directory: &Directory) -> bool {
        let mut given = Vec::new();
        let mut stored = Vec::new();
        for (node, founder) in NodeId::first(self.founders.len()).zip(&self.founders) {
            if let Some(member) = directory.get(node) {
                given.push(&founder.peers);
                stored.push(&member.peers);
            }
        }
        given != stored && given.iter().all(|urls| stored.contains(urls))
    }
}

/// What a log says about the founders.
struct Evidence<'a> {
    /// The other founders that have introduced themselves. None takes part before that.
    met: NodeSet,
    /// The members; empty if the log does not show them.
    directory: &'a Directory,
    /// Whether the order takes its voters from the log.
    has_configuration: bool,
    /// The voters, if a restore has written the log and the cluster has not begun.
    restored_voters: Option<NodeSet>,
}

impl Evidence<'_> {
    /// Returns whether this node is known never to have been a member.
    fn is_stranger(&self, node: NodeId) -> bool {
        let directory = self.directory;
        !directory.is_empty() && directory.get(node).is_none() && !directory.is_removed(node)
    }

    fn may_vote(&self, founder: NodeId) -> bool {
        let has_left = self.has_configuration && self.directory.is_removed(founder);
        !has_left && !self.is_stranger(founder)
    }
}
