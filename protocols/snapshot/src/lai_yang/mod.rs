//! Snapshots without markers, for channels that do not keep their order (Lai and Yang, "On
//! Distributed Snapshots", 1987; cited as `LY`).
//!
//! For each snapshot, a node is *white* until it has recorded its state, and *red* from then on. It
//! gives its colour to every message that it sends. A white node can record its state whenever it
//! likes, but at the latest when a red message arrives, before it receives that message.
//!
//! Each node also keeps a history of the messages that it has sent and received on every channel.
//! When it turns red, it sends the others the white messages of their channels. The recorded state
//! of a channel consists of the white messages that its sender has sent and its receiver has not
//! received while it was white.
//!
//! Why it is consistent: the colour says what the order of a [marker](super::chandy_lamport) says
//! in a channel that keeps it. A message that was sent after its sender had recorded its state is
//! red, so its receiver has recorded its own before it receives the message. Hence no recorded
//! state contains the effect of a message whose sending is not recorded.
//!
//! Cost: one history per channel, n(n-1) messages in all. That is as many as there are markers, but
//! they contain every message since the beginning, and each message carries its colour.
//!
//! Model: no faults, perfect links in any order, asynchronous. Nodes do not crash, so plain `send`
//! is enough for every message. No quorum.
//!
//! Addition to the paper: snapshots are numbered, and any number of them can be in progress at the
//! same time. So a message names the snapshots for which it is red, apart from those that all nodes
//! have recorded.
//!
//! Left out: shorter histories. A node may forget what was sent and received before the last
//! snapshot, or send only numbers of messages if receivers keep late ones (Mattern 1993).

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::{NodeId, NodeMap, NodeSet, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::{Application, Indication, Part, Request, pass_to_application};

/// A message in a channel.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Message<M> {
    /// A message of the application, which is red for these snapshots.
    Application { message: M, red: BTreeSet<u64> },
    /// The white messages that the sender has sent to the receiver. The message itself is red.
    History { snapshot: u64, sent: Vec<M> },
}

/// One node of the algorithm, with its part of the application.
///
/// Invariant: a snapshot is in `recordings` from the step in which this node records its state
/// until all histories have arrived, and in `finished` from then on.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LaiYang<A: Application> {
    others: NodeSet,
    me: NodeId,
    application: A,
    /// The messages sent to each node, and those received from it, oldest first.
    sent: NodeMap<Vec<A::Message>>,
    received: NodeMap<Vec<A::Message>>,
    /// The snapshots that this node is recording, by number.
    recordings: BTreeMap<u64, Recording<A::State, A::Message>>,
    /// The snapshots whose part this node has indicated.
    finished: BTreeSet<u64>,
    mutant: Option<Mutant>,
}

/// A snapshot in progress at one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Recording<S, M> {
    state: S,
    /// The number of messages that had been received from each node when the state was recorded.
    received: NodeMap<usize>,
    /// The states of the channels whose history has arrived, by sender.
    channels: NodeMap<Vec<M>>,
}

impl<A: Application> Process for LaiYang<A> {
    type Request = Request<A::Request>;
    type Indication = Indication<A::Indication, A::State, A::Message>;
    type Message = Message<A::Message>;
    type Timer = A::Timer;
    type Record = A::Record;

    pass_to_application!();

    fn request(&mut self, request: Self::Request, out: &mut Out<Self>) {
        match request {
            Request::Application(request) => {
                self.with_application(out, |application, out| application.request(request, out));
            }
            // LY §3: a white process may record its state at any time.
            Request::Record(snapshot) => self.record(snapshot, out),
        }
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        match message {
            // LY §3: a white process records its state before it receives a red message.
            Message::Application { message, red } => {
                for snapshot in red {
                    if self.mutant != Some(Mutant::IgnoreColour) {
                        self.record(snapshot, out);
                    }
                }
                if from != self.me {
                    self.received.get_or_default(from).push(message.clone());
                }
                self.with_application(out, |application, out| {
                    application.message(from, message, out);
                });
            }
            Message::History { snapshot, sent } => {
                self.record(snapshot, out);
                self.complete_channel(from, snapshot, sent, out);
            }
        }
    }
}

impl<A: Application> LaiYang<A> {
    /// Returns node `me` of `n0` to `n(nodes-1)`, with its part of the application.
    pub fn new(me: NodeId, nodes: usize, application: A, mutant: Option<Mutant>) -> Self {
        let mut others = NodeSet::first(nodes);
        assert!(others.remove(me), "The node must be a member of its cluster.");
        let (sent, received) = (NodeMap::new(), NodeMap::new());
        let (recordings, finished) = (BTreeMap::new(), BTreeSet::new());
        LaiYang { others, me, application, sent, received, recordings, finished, mutant }
    }

    /// Runs a handler of the application. Colours its messages and adds them to the histories.
    fn with_application(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut A, &mut Out<A>)) {
        let red: BTreeSet<u64> = self.recordings.keys().copied().collect();
        let colour = |message| Message::Application { message, red: red.clone() };
        let indications = out.run_child((colour, |timer| timer, |record| record), |child| {
            run(&mut self.application, child);
            child.sent().for_each(|(to, message)| self.note_sent(to, message));
        });
        for indication in indications {
            out.indicate(Indication::Application(indication));
        }
    }

    /// Adds a message to the history of its channel. A message from this node to itself arrives
    /// before the next event, so it is never in flight when a state is recorded.
    fn note_sent(&mut self, to: NodeId, message: &A::Message) {
        if to != self.me {
            self.sent.get_or_default(to).push(message.clone());
        }
    }

    /// Records the node's state, which turns it red, and sends the histories.
    fn record(&mut self, snapshot: u64, out: &mut Out<Self>) {
        if self.finished.contains(&snapshot) || self.recordings.contains_key(&snapshot) {
            return;
        }
        let received = self.received.iter().map(|(&from, messages)| (from, messages.len()));
        let (state, received) = (self.application.state(), received.collect());
        let recording = Recording { state, received, channels: NodeMap::new() };
        self.recordings.insert(snapshot, recording);
        for node in self.others.iter() {
            let sent = self.sent.get(&node).cloned().unwrap_or_default();
            out.send(node, Message::History { snapshot, sent });
        }
        self.finish_if_complete(snapshot, out);
    }

    /// Computes the state of the channel from a node: the white messages that it has sent, less
    /// those that this node received before it turned red (LY §3).
    fn complete_channel(
        &mut self,
        from: NodeId,
        snapshot: u64,
        mut sent: Vec<A::Message>,
        out: &mut Out<Self>,
    ) {
        let Some(recording) = self.recordings.get_mut(&snapshot) else {
            return;
        };
        let received = self.received.get(&from).map_or(&[][..], |messages| messages);
        let count = match self.mutant {
            Some(Mutant::LateHistory) => received.len(),
            Some(Mutant::IgnoreReceived) => 0,
            _ => recording.received.get(&from).copied().unwrap_or(0),
        };
        for message in &received[..count] {
            // Two equal messages are interchangeable, so any of them may be the one that arrived.
            if let Some(index) = sent.iter().position(|sent| sent == message) {
                sent.remove(index);
            }
        }
        recording.channels.insert(from, sent);
        self.finish_if_complete(snapshot, out);
    }

    /// Indicates this node's part of the snapshot once all histories have arrived. All nodes are
    /// red by then.
    fn finish_if_complete(&mut self, snapshot: u64, out: &mut Out<Self>) {
        let is_complete =
            |recording: &Recording<_, _>| recording.channels.len() == self.others.len();
        if !self.recordings.get(&snapshot).is_some_and(is_complete) {
            return;
        }
        if let Some(Recording { state, channels, .. }) = self.recordings.remove(&snapshot) {
            self.finished.insert(snapshot);
            out.indicate(Indication::Recorded(Part { snapshot, state, channels }));
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A white node receives red messages without recording its state.
        IgnoreColour,
        /// A node subtracts what it has received by the end of the snapshot, instead of what it had
        /// received when it recorded its state.
        LateHistory,
        /// A node records all messages that were sent in a channel, even if they have arrived.
        IgnoreReceived,
    }
}

impl<M: Display> Display for Message<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Application { message, red } if red.is_empty() => write!(f, "{message}"),
            Message::Application { message, red } => {
                let red: Vec<String> = red.iter().map(|snapshot| format!("#{snapshot}")).collect();
                write!(f, "{message} red for {}", red.join(", "))
            }
            Message::History { snapshot, sent } => {
                let sent: Vec<String> = sent.iter().map(|message| format!("{message}")).collect();
                write!(f, "History #{snapshot} [{}]", sent.join(", "))
            }
        }
    }
}
