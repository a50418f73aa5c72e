//! Applies the log of a Byzantine cluster that began before release 5.
//!
//! The checkpoints of that time have no [rewrites](super::rewrites). Each member has its checkpoint
//! at another slot, so a replay that kept rewrites would leave each with another state. A member
//! that lags takes a state only if f + 1 copies are equal, and would never get one. So the log
//! marks the command from which rewrites are kept: every entry of the directory then lists its last
//! client URL twice. Release 5 applies a log by the same rule, so every member writes that mark.

use alloc::string::String;
use core::borrow::Borrow;

use bytes::Bytes;
use model::NodeId;
use replica::{Directory, Machine, Member, MemberChange, MemberError};

use super::rewrites::Rewrites;
use super::{Command, Etcd, Part, Query, Reply};

/// A store that has the same state on all correct members, whichever checkpoints they began with.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct UniformEtcd(Etcd);

/// Marks the entry of a member that keeps rewrites.
pub fn announce_uniform(member: &mut Member) {
    let last = member.clients.last().cloned();
    member.clients.extend(last);
}

/// Returns the client URLs of a member, without the mark of [`announce_uniform`].
pub fn client_urls(member: &Member) -> &[String] {
    match &member.clients[..] {
        [.., previous, last] if previous == last => &member.clients[..member.clients.len() - 1],
        all => all,
    }
}

/// Returns whether the entry of a member lacks the mark. One without client URLs has not started.
fn is_unmarked(member: &Member) -> bool {
    !member.clients.is_empty() && client_urls(member).len() == member.clients.len()
}

impl Borrow<Etcd> for UniformEtcd {
    fn borrow(&self) -> &Etcd {
        &self.0
    }
}

impl Machine for UniformEtcd {
    type Command = Command;
    type Query = Query;
    type Reply = Reply;
    type Part = Part;

    fn apply(&mut self, command: Command, time: u64) -> Reply {
        let reply = self.0.apply(command, time);
        let Etcd { store, directory, .. } = &mut self.0;
        if !store.rewrites.is_empty() && directory.members().any(|(_, it)| is_unmarked(it)) {
            store.rewrites = Rewrites::default();
        }
        reply
    }

    fn part(&self, from: &Bytes) -> (Part, Option<Bytes>) {
        self.0.part(from)
    }

    fn add_part(&mut self, part: Part) {
        self.0.add_part(part);
    }

    fn prefetch<'a>(&self, commands: impl Iterator<Item = &'a Command>) {
        self.0.prefetch(commands);
    }

    fn prefetch_reads<'a>(&self, queries: impl Iterator<Item = &'a Query>) {
        self.0.prefetch_reads(queries);
    }

    fn query(&self, query: &Query) -> Reply {
        self.0.query(query)
    }

    fn is_long(&self, command: &Command) -> bool {
        self.0.is_long(command)
    }

    fn is_long_read(&self, query: &Query) -> bool {
        self.0.is_long_read(query)
    }

    fn items(reply: &Reply) -> usize {
        Etcd::items(reply)
    }

    fn due(&self) -> Option<(u64, Command)> {
        self.0.due()
    }

    fn directory(&self) -> Option<&Directory> {
        self.0.directory()
    }

    fn member_change(change: MemberChange) -> Option<Command> {
        Etcd::member_change(change)
    }

    fn move_hint(urls: &str) -> Option<String> {
        Etcd::move_hint(urls)
    }

    fn changed_member(reply: &Reply) -> Option<Result<NodeId, MemberError>> {
        Etcd::changed_member(reply)
    }

    fn weight(command: &Command) -> usize {
        Etcd::weight(command)
    }

    fn size(&self) -> u64 {
        self.0.size()
    }
}
