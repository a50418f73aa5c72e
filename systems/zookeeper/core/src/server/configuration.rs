//! The leader keeps `/zookeeper/config` current.
//!
//! Curator replaces its connection string with the client addresses in that znode, and keeps its
//! own if there are none. An unreachable address is therefore worse than a missing one.

use alloc::string::String;
use alloc::vec::Vec;

use model::order::Order;
use replica::Directory;

use super::{Ordered, Server};
use crate::database::Command;
use crate::path::CONFIG;
use crate::reconfiguration::{is_loopback, line};

/// The versions of the members and of the znode. No flush compares the two until one changes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Versions {
    members: u64,
    znode: u64,
}

impl<O: Order<Command = Ordered>> Server<O> {
    /// Returns whether nothing has changed since the znode was last found to be current.
    pub(super) fn is_configuration_checked(&self) -> bool {
        self.checked_configuration == self.versions()
    }

    /// Returns the command that brings the znode up to date.
    pub(super) fn missing_configuration(&mut self) -> Option<Command> {
        let directory = self.member.directory()?;
        let versions = self.versions()?;
        if self.database().totals().is_importing {
            return None;
        }
        // An operator may stop a server as soon as the znode omits it.
        let unstarted = directory.unstarted();
        let voters = directory.voters().iter().filter(|it| !unstarted.contains(*it)).collect();
        if self.member.settled_voters() != Some(voters) {
            return None;
        }
        let wanted = self.server_lines(directory);
        let stored = self.database().znode_with_data(CONFIG)?.1.unwrap_or_default();
        let rest = stored.strip_prefix(wanted.as_bytes());
        let is_same = rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(b"version="));
        // A newer version also keeps out the delayed command of an earlier leader. A standalone
        // server does without it, since any command would write into its empty znode.
        if is_same && (versions.znode >= versions.members || self.is_unlisted()) {
            self.checked_configuration = Some(versions);
            return None;
        }
        Some(Command::Configure(versions.members.max(versions.znode + 1), wanted))
    }

    /// Returns whether the znode is empty while this node is the only member.
    fn is_unlisted(&self) -> bool {
        self.settings.is_standalone && !self.settings.has_reconfig
    }

    fn versions(&self) -> Option<Versions> {
        let members = self.member.directory()?.changes();
        Some(Versions { members, znode: self.database().totals().configuration })
    }

    fn server_lines(&self, directory: &Directory) -> String {
        let is_alone = directory.members().count() == 1;
        if is_alone && self.is_unlisted() {
            return String::new();
        }
        let addresses = directory.members().filter_map(|(_, member)| member.clients.first());
        let are_loopback = Vec::from_iter(addresses.map(|address| is_loopback(address)));
        // A loopback address helps only to find the other nodes of a cluster on one machine.
        let misleads = are_loopback.contains(&true) && (is_alone || are_loopback.contains(&false));
        let hides = misleads || self.settings.hides_client_addresses;
        let lines = directory.members().filter_map(|(number, member)| line(number, member));
        let shown = lines.map(|line| match line.split_once(';') {
            Some((server, _)) if hides => [server, "\n"].concat(),
            _ => line,
        });
        shown.collect()
    }
}
