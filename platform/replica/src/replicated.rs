//! A state machine with a directory of members, made from one without.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use model::NodeId;
use serde::{Deserialize, Serialize};

use crate::directory::{Directory, MemberChange, MemberError};
use crate::machine::Machine;

/// The machine `M` and the members of its cluster. With it, [`Membership`](crate::Membership) adds
/// and removes the nodes of a system whose own machine knows nothing about them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Replicated<M> {
    machine: M,
    directory: Directory,
}

/// A command of a [`Replicated`] machine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ReplicatedCommand<C> {
    /// A command of the inner machine.
    Machine(C),
    /// A change of the members.
    Member(MemberChange),
}

/// A query of a [`Replicated`] machine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ReplicatedQuery<Q> {
    /// A query of the inner machine.
    Machine(Q),
    /// Asks for the members.
    Members,
}

/// A reply of a [`Replicated`] machine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ReplicatedReply<R> {
    /// A reply of the inner machine.
    Machine(R),
    /// The number of the member that a change concerns, and the members after the change.
    Changed(Result<NodeId, MemberError>, Directory),
    /// The members.
    Members(Directory),
}

/// A part of the state of a [`Replicated`] machine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct ReplicatedPart<P> {
    /// The members, in the first part.
    directory: Option<Directory>,
    machine: P,
}

impl<M> Replicated<M> {
    /// Returns the inner machine.
    pub fn inner(&self) -> &M {
        &self.machine
    }

    /// Returns the inner machine; see [`Replica::machine_mut`](crate::Replica::machine_mut).
    pub fn inner_mut(&mut self) -> &mut M {
        &mut self.machine
    }
}

impl<M: Machine> Machine for Replicated<M> {
    type Command = ReplicatedCommand<M::Command>;
    type Query = ReplicatedQuery<M::Query>;
    type Reply = ReplicatedReply<M::Reply>;
    type Part = ReplicatedPart<M::Part>;

    fn part(&self, from: &Bytes) -> (Self::Part, Option<Bytes>) {
        let (machine, next) = self.machine.part(from);
        let directory = from.is_empty().then(|| self.directory.clone());
        (ReplicatedPart { directory, machine }, next)
    }

    fn add_part(&mut self, part: Self::Part) {
        if let Some(directory) = part.directory {
            self.directory = directory;
        }
        self.machine.add_part(part.machine);
    }

    fn apply(&mut self, command: Self::Command, time: u64) -> Self::Reply {
        match command {
            ReplicatedCommand::Machine(command) => {
                ReplicatedReply::Machine(self.machine.apply(command, time))
            }
            ReplicatedCommand::Member(change) => {
                ReplicatedReply::Changed(self.directory.apply(change), self.directory.clone())
            }
        }
    }

    fn query(&self, query: &Self::Query) -> Self::Reply {
        match query {
            ReplicatedQuery::Machine(query) => ReplicatedReply::Machine(self.machine.query(query)),
            ReplicatedQuery::Members => ReplicatedReply::Members(self.directory.clone()),
        }
    }

    fn prefetch<'a>(&self, commands: impl Iterator<Item = &'a Self::Command>) {
        self.machine.prefetch(commands.filter_map(ReplicatedCommand::inner));
    }

    fn prefetch_reads<'a>(&self, queries: impl Iterator<Item = &'a Self::Query>) {
        self.machine.prefetch_reads(queries.filter_map(ReplicatedQuery::inner));
    }

    fn is_long(&self, command: &Self::Command) -> bool {
        command.inner().is_some_and(|command| self.machine.is_long(command))
    }

    fn is_long_read(&self, query: &Self::Query) -> bool {
        query.inner().is_some_and(|query| self.machine.is_long_read(query))
    }

    fn items(reply: &Self::Reply) -> usize {
        match reply {
            ReplicatedReply::Machine(reply) => M::items(reply),
            ReplicatedReply::Changed(..) | ReplicatedReply::Members(_) => 1,
        }
    }

    fn due(&self) -> Option<(u64, Self::Command)> {
        self.machine.due().map(|(time, command)| (time, ReplicatedCommand::Machine(command)))
    }

    fn skip_lost_history(&mut self, time: u64) -> Option<&'static str> {
        self.machine.skip_lost_history(time)
    }

    fn directory(&self) -> Option<&Directory> {
        Some(&self.directory)
    }

    fn awaits_member_changes(&self, members: &Directory) -> bool {
        self.machine.awaits_member_changes(members)
    }

    fn member_change(change: MemberChange) -> Option<Self::Command> {
        Some(ReplicatedCommand::Member(change))
    }

    fn move_hint(urls: &str) -> Option<String> {
        M::move_hint(urls)
    }

    fn changed_member(reply: &Self::Reply) -> Option<Result<NodeId, MemberError>> {
        let ReplicatedReply::Changed(result, _) = reply else { return None };
        Some(*result)
    }

    fn weight(command: &Self::Command) -> usize {
        command.inner().map_or(1, M::weight)
    }

    fn size(&self) -> u64 {
        self.machine.size()
    }

    fn gauges(&self) -> Vec<(&'static str, &'static str, i64)> {
        self.machine.gauges()
    }
}

impl<C> ReplicatedCommand<C> {
    fn inner(&self) -> Option<&C> {
        match self {
            ReplicatedCommand::Machine(command) => Some(command),
            ReplicatedCommand::Member(_) => None,
        }
    }
}

impl<Q> ReplicatedQuery<Q> {
    fn inner(&self) -> Option<&Q> {
        match self {
            ReplicatedQuery::Machine(query) => Some(query),
            ReplicatedQuery::Members => None,
        }
    }
}

impl<C: Display> Display for ReplicatedCommand<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplicatedCommand::Machine(command) => write!(f, "{command}"),
            ReplicatedCommand::Member(change) => write!(f, "{change}"),
        }
    }
}

impl<Q: Display> Display for ReplicatedQuery<Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplicatedQuery::Machine(query) => write!(f, "{query}"),
            ReplicatedQuery::Members => f.write_str("list members"),
        }
    }
}

impl<R: Display> Display for ReplicatedReply<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplicatedReply::Machine(reply) => write!(f, "{reply}"),
            ReplicatedReply::Changed(Ok(member), _) => write!(f, "member {member}"),
            ReplicatedReply::Changed(Err(error), _) => write!(f, "{error}"),
            ReplicatedReply::Members(directory) => {
                f.write_str("members")?;
                directory.members().try_for_each(|(member, _)| write!(f, " {member}"))
            }
        }
    }
}

impl<P: Display> Display for ReplicatedPart<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.machine)
    }
}
