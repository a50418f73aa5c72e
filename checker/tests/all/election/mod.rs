//! A small election among interchangeable nodes, with several flaws.
#![allow(dead_code)]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::time::Duration;

use model::{ByNode, Event, NodeId, NodeSet, Out, Process};
use monitors::Monitor;
use serde::{Deserialize, Serialize};
use simulator::rename::{Renaming, Symmetry};
use simulator::{Mark, Subject};

use crate::naive::{Node, State};

/// A deliberate bug in the election, or in its declared symmetry.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Flaw {
    None,
    /// A voter forgets its vote in a crash.
    VoteNotSaved,
    /// One vote less than a majority is enough.
    FewerVotes,
    /// A voter records the lower of its own name and the candidate's.
    LowerIsBetter,
    /// A voter stores its own name as a plain number.
    Ranked,
    /// The monitor observes only n0.
    PartialMonitor,
    /// Only n0 may campaign.
    UnequalRequests,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    RequestVote,
    Vote(NodeId),
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::RequestVote => f.write_str("RequestVote"),
            Message::Vote(node) => write!(f, "Vote({node})"),
        }
    }
}

/// The only request, indication and timer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Again;

impl Display for Again {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Again")
    }
}

/// Votes for the first candidate that requests a vote. Leads when a majority has voted for it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Voter {
    flaw: Flaw,
    me: NodeId,
    members: NodeSet,
    rank: u16,
    vote: Option<NodeId>,
    votes: NodeSet,
    /// How often each node has requested a vote, up to 2.
    campaigns: ByNode<u8>,
    /// The nodes that have requested a vote since the last flush.
    fresh: BTreeMap<NodeId, ()>,
    /// With [`Flaw::LowerIsBetter`]: the lower of this node's name and each candidate's.
    lower_names: Vec<NodeId>,
}

impl Voter {
    fn campaign(&mut self, out: &mut Out<Self>) {
        for node in self.members.iter() {
            out.send(node, Message::RequestVote);
        }
    }
}

impl Process for Voter {
    type Request = Again;
    type Indication = Again;
    type Message = Message;
    type Timer = Again;
    type Record = NodeId;

    fn recover(&mut self, vote: NodeId) {
        self.vote = Some(vote);
    }

    fn records(&self) -> Vec<NodeId> {
        self.vote.into_iter().collect()
    }

    fn start(&mut self, _: &mut Out<Self>) {}

    fn request(&mut self, _: Again, out: &mut Out<Self>) {
        out.set(Again, Duration::from_secs(1)..Duration::from_secs(2));
        self.campaign(out);
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::RequestVote => {
                self.campaigns[from] = (self.campaigns[from] + 1).min(2);
                self.fresh.insert(from, ());
            }
            Message::Vote(node) if node == self.me => {
                let is_first = self.votes.insert(from);
                let less = usize::from(self.flaw == Flaw::FewerVotes);
                if is_first && self.votes.len() + less == self.members.majority() {
                    out.indicate(Again);
                    out.cancel(Again);
                }
            }
            Message::Vote(_) => {}
        }
    }

    fn timer(&mut self, _: Again, out: &mut Out<Self>) {
        self.campaign(out);
    }

    /// Responds to all candidates; one of them, chosen at random, gets the vote.
    fn flush(&mut self, out: &mut Out<Self>) {
        let fresh = std::mem::take(&mut self.fresh);
        if fresh.is_empty() {
            return;
        }
        if self.vote.is_none() {
            let lot = out.choose(fresh.len() as u32) as usize;
            self.vote = fresh.keys().nth(lot).copied();
            if self.flaw != Flaw::VoteNotSaved {
                self.vote.into_iter().for_each(|vote| out.save(vote));
            }
        }
        if self.flaw == Flaw::LowerIsBetter {
            self.lower_names = fresh.keys().map(|&node| node.min(self.me)).collect();
        }
        for node in fresh.into_keys() {
            out.send_durable(node, Message::Vote(self.vote.expect("it has just voted")));
        }
    }
}

/// At most one node leads.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct OneLeader {
    leaders: BTreeSet<NodeId>,
    is_partial: bool,
}

impl Monitor<Again, Again> for OneLeader {
    fn indicated(&mut self, node: NodeId, _: &Again) -> Result<(), String> {
        if !self.is_partial || node == NodeId(0) {
            self.leaders.insert(node);
        }
        match self.leaders.iter().find(|other| **other != node) {
            Some(other) => Err(format!("{node} leads, and {other} too.")),
            None => Ok(()),
        }
    }
}

#[derive(Clone)]
pub struct Voters {
    pub nodes: usize,
    pub flaw: Flaw,
    pub groups: Vec<NodeSet>,
    /// The nodes that may campaign.
    pub candidates: NodeSet,
}

impl Voters {
    pub fn new(nodes: usize) -> Voters {
        let all = NodeSet::first(nodes);
        Voters { nodes, flaw: Flaw::None, groups: vec![all], candidates: all }
    }
}

impl Subject for Voters {
    type Process = Voter;
    type Monitor = OneLeader;

    fn name(&self) -> &'static str {
        "voters"
    }

    fn nodes(&self) -> usize {
        self.nodes
    }

    fn process(&self, me: NodeId) -> Voter {
        Voter {
            flaw: self.flaw,
            me,
            members: NodeSet::first(self.nodes),
            rank: if self.flaw == Flaw::Ranked { me.0 } else { 0 },
            vote: None,
            votes: NodeSet::EMPTY,
            campaigns: ByNode::filled(self.nodes, 0),
            fresh: BTreeMap::new(),
            lower_names: Vec::new(),
        }
    }

    fn monitor(&self) -> OneLeader {
        let is_partial = self.flaw == Flaw::PartialMonitor;
        OneLeader { is_partial, ..OneLeader::default() }
    }

    fn requests(&self, node: NodeId) -> Vec<Again> {
        let is_excluded = self.flaw == Flaw::UnequalRequests && node.0 > 0;
        let is_candidate = self.candidates.contains(node);
        if is_candidate && !is_excluded { vec![Again] } else { Vec::new() }
    }

    fn marks(&self) -> Vec<Mark<Voter>> {
        vec![Mark {
            name: "a node leads",
            seen: |event: &Event<Voter>, voter| {
                let has_won = voter.votes.len() == voter.members.majority();
                has_won && matches!(event, Event::Message(..))
            },
        }]
    }

    fn symmetry(&self) -> Option<Symmetry<Voters>> {
        Some(Symmetry::of(&self.groups))
    }
}

fn renamed_voter(voter: &Voter, to: &Renaming) -> Voter {
    let back = to.inverse();
    let nodes = NodeId::first(voter.campaigns.len());
    Voter {
        me: to.node(voter.me),
        members: to.nodes(voter.members),
        vote: voter.vote.map(|node| to.node(node)),
        votes: to.nodes(voter.votes),
        campaigns: nodes.map(|node| voter.campaigns[back.node(node)]).collect(),
        fresh: voter.fresh.keys().map(|node| (to.node(*node), ())).collect(),
        lower_names: voter.lower_names.iter().map(|node| to.node(*node)).collect(),
        ..voter.clone()
    }
}

fn renamed_message(message: Message, to: &Renaming) -> Message {
    match message {
        Message::RequestVote => Message::RequestVote,
        Message::Vote(node) => Message::Vote(to.node(node)),
    }
}

/// Returns a node of the reference implementation after a renaming.
fn renamed_node(node: &Node<Voter>, to: &Renaming) -> Node<Voter> {
    let frames = node.frames.iter();
    let host = node.host.as_ref().map(|host| {
        let process = to.of(host.process());
        assert_eq!(process, renamed_voter(host.process(), to));
        let message = |message: &Message| renamed_message(*message, to);
        let mut host = host.renamed(|node| to.node(node), process, message);
        host.sort_held_messages();
        host
    });
    Node {
        host,
        timers: node.timers.clone(),
        frames: frames.map(|f| f.iter().map(|node| to.node(*node)).collect()).collect(),
        disk: renamed_voter(&node.disk, to),
    }
}

/// Returns a state whose nodes are renamed field by field.
pub fn renamed_state(state: &State<Voters>, to: &Renaming) -> State<Voters> {
    let back = to.inverse();
    let nodes = NodeId::first(state.nodes.len());
    let mut renamed = State {
        nodes: nodes.map(|n| renamed_node(&state.nodes[back.node(n).index()], to)).collect(),
        flight: state
            .flight
            .iter()
            .map(|(from, target, message)| {
                (to.node(*from), to.node(*target), renamed_message(*message, to))
            })
            .collect(),
        monitor: OneLeader {
            leaders: state.monitor.leaders.iter().map(|node| to.node(*node)).collect(),
            ..state.monitor.clone()
        },
        requests: state.requests.iter().map(|(node, index)| (to.node(*node), *index)).collect(),
        ..*state
    };
    renamed.sort_flight();
    renamed
}
