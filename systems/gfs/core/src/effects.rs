//! The inputs and effects of a node's roles.

use alloc::collections::VecDeque;
use alloc::string::String;

use model::NodeId;
use replica::workers::{HasWorkers, is_worker};
use replica::{Directory, Member};

use crate::chunk::ChunkId;
use crate::disk::{Job, JobId};
use crate::hosts;
use crate::message::{Attempt, Bulk, Message, ToAgent, ToChunkserver, ToMaster};
use crate::metadata::{Command, Metadata, Query};
use crate::mutant::Mutant;
use crate::settings::{Settings, Ticks};
use crate::task::{Failure, Outcome, Ticket};

/// A request of a role to its node.
pub(crate) enum Effect {
    Send(NodeId, Message),
    SendBulk(NodeId, Bulk),
    Run(JobId, Job),
    /// Passes a command through the log.
    Propose(Asker, Command),
    /// Asks a query that sees every command which has been answered anywhere.
    Ask(Asker, Query),
    Finish(Ticket, Result<Outcome, Failure>),
    Warn(&'static str, String),
    /// A disk with replicas has become slow, or none is any more.
    SlowDisk(bool),
}

impl Effect {
    /// Returns a query whose reply only shows that this node has every answered command.
    pub fn catch_up(asker: Asker) -> Effect {
        Effect::Ask(asker, Query::Draining)
    }
}

/// The role that waits for the reply to a command or a query.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Asker {
    /// The caller of the node, with the number of its call.
    Caller(u64),
    /// The client, with the number of its attempt.
    Agent(u64),
    /// The master of this epoch, about a chunk.
    Master(u32, ChunkId),
    /// The node, in order to become the master.
    Candidate,
    /// The chunkserver, which needs all of the log from before its start.
    Chunkserver,
    /// A worker, about a page of its replicas.
    Replicas,
    /// A worker, about the snapshot of this call.
    Snapshot(u64),
    /// No role waits.
    Nobody,
}

/// The surroundings of a role during one step.
pub(crate) struct Context<'a> {
    pub me: NodeId,
    pub boot: u32,
    pub now: Ticks,
    /// The time of day in milliseconds since 1970.
    pub time_of_day: u64,
    pub leader: Option<NodeId>,
    pub settings: &'a Settings,
    /// This node's replica, which may lag behind the log. A worker has only excerpts of it.
    pub metadata: &'a Metadata,
    /// The members with a seat, unless this node is a worker.
    pub members: Option<&'a Directory>,
    pub mutant: Option<Mutant>,
    pub effects: &'a mut VecDeque<Effect>,
}

impl<'a> Context<'a> {
    pub fn emit(&mut self, effect: Effect) {
        self.effects.push_back(effect);
    }

    pub fn is(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    /// Returns whether a chunkserver is being drained. If all are, their replicas have nowhere to
    /// go, and none counts as that. A member that is being removed, or has been, always counts.
    pub fn is_draining(&self, server: NodeId) -> bool {
        let any_stays = || self.servers().any(|(it, _)| !self.metadata.is_draining(it));
        let leaves =
            || self.server(server).is_none() || self.metadata.table.is_being_removed(server);
        self.metadata.is_draining(server) && (any_stays() || leaves())
    }

    pub fn is_worker(&self) -> bool {
        is_worker(self.me)
    }

    /// Returns the members with a seat, and then the workers. Each is a chunkserver.
    pub fn servers(&self) -> impl Iterator<Item = (NodeId, &'a Member)> + use<'a> {
        let workers = self.metadata.workers().iter().map(|(node, it)| (node, &it.member));
        self.members.into_iter().flat_map(Directory::members).chain(workers)
    }

    pub fn server(&self, node: NodeId) -> Option<&'a Member> {
        let worker = || self.metadata.workers().get(node).map(|it| &it.member);
        self.members?.get(node).or_else(worker)
    }

    /// Returns the host of a member.
    pub fn host(&self, node: NodeId) -> Option<&str> {
        self.server(node).map(hosts::host)
    }

    /// Returns the attempt of this node with this number.
    pub fn attempt(&self, number: u64) -> Attempt {
        Attempt { node: self.me, boot: self.boot, number }
    }

    /// Sends a message to the master. Without a leader it is lost, as any message may be.
    pub fn tell_master(&mut self, message: ToMaster) {
        if let Some(leader) = self.leader {
            self.emit(Effect::Send(leader, Message::Master(message)));
        }
    }

    pub fn tell(&mut self, server: NodeId, message: ToChunkserver) {
        self.emit(Effect::Send(server, Message::Chunkserver(message)));
    }

    pub fn answer(&mut self, attempt: Attempt, answer: ToAgent) {
        self.emit(Effect::Send(attempt.node, Message::Agent(attempt, answer)));
    }
}
