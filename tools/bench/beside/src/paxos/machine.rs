//! The state machine of a server or a client. It does not depend on either checker.
//!
//! Each client writes one value. When it learns that its value was chosen, it reads from the next
//! server. A server proposes the first value that a client sends to it, in one ballot of its own.
//! It answers reads once it knows the chosen value, and never answers later writes. Messages are
//! neither lost nor sent again, and a proposer processes its messages to itself at once.
//!
//! Source: L. Lamport, Paxos Made Simple, 2001, section 2. The clients behave as in
//! stateright's own example of Paxos, and a server ignores a read that it cannot answer, as there.
//! The comparison thus uses the kind of system that stateright demonstrates.

use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use super::SERVERS;

/// The number of a node. Servers come first.
pub type NodeNumber = u8;

/// A ballot, ordered by round and then by the server that leads it.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Ballot {
    round: u8,
    leader: NodeNumber,
}

/// A value that a client wants to write.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Proposal {
    client: NodeNumber,
    pub value: u8,
}

/// A proposal that a server has accepted, with its ballot.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Vote {
    ballot: Ballot,
    pub proposal: Proposal,
}

/// A message between a client and a server, or between servers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A client requests a write.
    Put(u8),
    /// The client's value was chosen.
    PutOk,
    /// A client requests the chosen value.
    Get,
    /// The chosen value.
    GetOk(u8),
    /// Phase 1a.
    Prepare(Ballot),
    /// Phase 1b, with the proposal that the server has accepted at the highest ballot so far, if
    /// any.
    Promise(Ballot, Option<Vote>),
    /// Phase 2a.
    Accept(Vote),
    /// Phase 2b.
    Accepted(Ballot),
    /// A majority has accepted this proposal.
    Chosen(Vote),
}

/// A server or a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Node {
    Server(Server),
    Client(Client),
}

/// A server, which is proposer, acceptor and learner.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Server {
    me: NodeNumber,
    /// The highest ballot that this server has promised or leads.
    ballot: Ballot,
    /// The proposal of a client, and later the one that this server's ballot proposes.
    proposal: Option<Proposal>,
    /// For each server that has promised this server's ballot, the proposal that it had accepted,
    /// if any.
    promises: [Option<Option<Vote>>; SERVERS as usize],
    /// One bit for each server that has accepted this server's proposal.
    accepts: u8,
    vote: Option<Vote>,
    is_chosen: bool,
}

/// A client, which writes a value and then reads.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    me: NodeNumber,
    waiting: Waiting,
}

/// The response that a client waits for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Waiting {
    ForWrite,
    ForRead,
    ForNothing,
}

impl Node {
    /// Returns a node in its initial state.
    pub fn new(me: NodeNumber) -> Node {
        if me >= SERVERS {
            return Node::Client(Client { me, waiting: Waiting::ForWrite });
        }
        Node::Server(Server {
            me,
            ballot: Ballot::default(),
            proposal: None,
            promises: [None; SERVERS as usize],
            accepts: 0,
            vote: None,
            is_chosen: false,
        })
    }

    /// Sends the first message of a client.
    pub fn start(&self, mut send: impl FnMut(NodeNumber, Message)) {
        if let Node::Client(client) = self {
            send(client.me % SERVERS, Message::Put(client.me));
        }
    }

    /// Returns whether a message changes the node or gets a response.
    pub fn accepts_message(&self, message: &Message) -> bool {
        match self {
            Node::Server(server) => server.accepts_message(message),
            Node::Client(client) => matches!(
                (client.waiting, message),
                (Waiting::ForWrite, Message::PutOk) | (Waiting::ForRead, Message::GetOk(_))
            ),
        }
    }

    /// Handles a message that the node accepts.
    pub fn handle(
        &mut self,
        from: NodeNumber,
        message: Message,
        mut send: impl FnMut(NodeNumber, Message),
    ) {
        match self {
            Node::Server(server) => server.handle(from, message, &mut send),
            Node::Client(client) if client.waiting == Waiting::ForWrite => {
                client.waiting = Waiting::ForRead;
                send((client.me + 1) % SERVERS, Message::Get);
            }
            Node::Client(client) => client.waiting = Waiting::ForNothing,
        }
    }

    /// Returns the chosen proposal, if this node knows it.
    pub fn chosen(&self) -> Option<Proposal> {
        match self {
            Node::Server(Server { is_chosen: true, vote, .. }) => vote.map(|vote| vote.proposal),
            _ => None,
        }
    }
}

impl Server {
    fn accepts_message(&self, message: &Message) -> bool {
        match *message {
            Message::Get => self.is_chosen,
            _ if self.is_chosen => false,
            Message::Put(_) => self.proposal.is_none(),
            Message::Prepare(ballot) => self.ballot < ballot,
            Message::Promise(ballot, _) | Message::Accepted(ballot) => self.ballot == ballot,
            Message::Accept(vote) => self.ballot <= vote.ballot,
            Message::Chosen(_) => true,
            Message::PutOk | Message::GetOk(_) => false,
        }
    }

    fn handle(
        &mut self,
        from: NodeNumber,
        message: Message,
        send: &mut impl FnMut(NodeNumber, Message),
    ) {
        match message {
            Message::Get => {
                let vote = self.vote.expect("A server accepts a proposal before it is chosen.");
                send(from, Message::GetOk(vote.proposal.value));
            }
            Message::Put(value) => {
                self.proposal = Some(Proposal { client: from, value });
                self.ballot = Ballot { round: self.ballot.round + 1, leader: self.me };
                self.promises[usize::from(self.me)] = Some(self.vote);
                self.broadcast(Message::Prepare(self.ballot), send);
            }
            Message::Prepare(ballot) => {
                self.ballot = ballot;
                send(from, Message::Promise(ballot, self.vote));
            }
            Message::Promise(_, vote) => self.handle_promise(from, vote, send),
            Message::Accept(vote) => {
                self.ballot = vote.ballot;
                self.vote = Some(vote);
                send(from, Message::Accepted(vote.ballot));
            }
            Message::Accepted(_) => self.handle_accepted(from, send),
            Message::Chosen(vote) => {
                self.ballot = vote.ballot;
                self.vote = Some(vote);
                self.is_chosen = true;
            }
            Message::PutOk | Message::GetOk(_) => {}
        }
    }

    fn handle_promise(
        &mut self,
        from: NodeNumber,
        vote: Option<Vote>,
        send: &mut impl FnMut(NodeNumber, Message),
    ) {
        self.promises[usize::from(from)] = Some(vote);
        // Promises after those of the majority change nothing.
        if self.promises.iter().flatten().count() != usize::from(SERVERS / 2 + 1) {
            return;
        }
        let latest = self.promises.iter().flatten().flatten().max();
        let proposal = latest.map(|vote| vote.proposal).or(self.proposal);
        let proposal = proposal.expect("A server starts a ballot when a client writes.");
        let vote = Vote { ballot: self.ballot, proposal };
        self.proposal = Some(proposal);
        self.vote = Some(vote);
        self.accepts = 1 << self.me;
        self.broadcast(Message::Accept(vote), send);
    }

    fn handle_accepted(&mut self, from: NodeNumber, send: &mut impl FnMut(NodeNumber, Message)) {
        self.accepts |= 1 << from;
        if self.accepts.count_ones() != u32::from(SERVERS / 2 + 1) {
            return;
        }
        let vote = self.vote.expect("The leader of a ballot accepts its own proposal first.");
        self.is_chosen = true;
        self.broadcast(Message::Chosen(vote), send);
        send(vote.proposal.client, Message::PutOk);
    }

    /// Sends a message to all other servers.
    fn broadcast(&self, message: Message, send: &mut impl FnMut(NodeNumber, Message)) {
        (0..SERVERS).filter(|&to| to != self.me).for_each(|to| send(to, message));
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}
