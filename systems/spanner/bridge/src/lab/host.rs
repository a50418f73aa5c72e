//! The served node as a process of the simulator.

use std::convert::identity;
use std::fmt::{self, Display};

use model::{Event, Mark, Never, NodeId, NodeSet, Out, Process, Protocol};
use protocols_order::raft::{self, Raft};
use replica::{Member, Membership, Replica, Setup};
use serde::{Deserialize, Serialize};
use served::{Connection, Input, Output};
use spanner::{Call, Message, Node, Record, Reply, Settings, Timer};
use spanner_sql::RowFilters;

/// A founder of the cluster, with SQL's filters of scans.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Host(Node);

/// What the sessions of a node pass to it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// A call with its number.
    Call(u64, Box<Call>),
    /// A statement or an answer, for traces. The node ignores it.
    Line(String),
    /// A moment at which faults are aimed. The node ignores it.
    Reached(Situation),
}

/// A rare moment of a session.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Situation {
    SchemaCommit,
    SequenceStep,
    FencedRead,
    FencedCommit,
    TakenKey,
    RepeatedCommit,
    CancelledCommit,
    UnknownOutcome,
    FullQueue,
    RollbackAfterConflict,
    CommitInParts,
    Batch,
    PackedIndex,
}

impl Host {
    pub fn new(me: NodeId, nodes: usize, settings: Settings) -> Host {
        let entry = |it: NodeId| Member {
            name: it.to_string(),
            peers: vec![format!("http://{it}:5433")],
            clients: Vec::new(),
            is_learner: false,
        };
        let order =
            raft::Setup { has_pre_vote: true, saves_commit: true, ..raft::Setup::new(me, nodes) };
        let replica = Replica::new(me, NodeSet::first(nodes), Raft::new(order));
        let setup = Setup::founder(me, NodeId::first(nodes).map(entry).collect());
        Host(Node::new::<RowFilters>(Membership::new(setup, replica), settings, true, None))
    }

    fn run(&mut self, out: &mut Out<Host>, handler: impl FnOnce(&mut Node, &mut Out<Node>)) {
        let outputs = out.run_child((identity, identity, identity), |it| handler(&mut self.0, it));
        for output in outputs {
            match output {
                Output::Reply { .. } | Output::Unknown { .. } => out.indicate(output),
                Output::Peers(peers) => {
                    let members = peers.members.iter().map(|it| it.member).collect();
                    self.pass(Input::Connection(Connection::Connected(members)), out);
                }
                _ => {}
            }
        }
    }

    fn pass(&mut self, input: Input<Call>, out: &mut Out<Host>) {
        self.run(out, |node, out| node.request(input, out));
    }
}

impl Process for Host {
    type Request = Request;
    type Indication = Output<Reply>;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        self.0.recover(record);
    }

    fn records(&self) -> Vec<Record> {
        self.0.records()
    }

    fn check_disk(&self, disk: &Host) -> Result<(), String> {
        self.0.check_disk(&disk.0)
    }

    fn start(&mut self, out: &mut Out<Host>) {
        self.run(out, Node::start);
    }

    fn request(&mut self, request: Request, out: &mut Out<Host>) {
        if let Request::Call(id, call) = request {
            self.pass(Input::Call { id, call: *call }, out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Host>) {
        self.run(out, |node, out| node.message(from, message, out));
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Host>) {
        self.run(out, |node, out| node.timer(timer, out));
    }

    fn flush(&mut self, out: &mut Out<Host>) {
        self.run(out, Node::flush);
    }
}

macro_rules! mark {
    ($situation:ident, $name:literal) => {
        Mark {
            name: $name,
            seen: |it, _| matches!(it, Event::Request(Request::Reached(Situation::$situation))),
        }
    };
}

impl Protocol for Host {
    type Mutant = Never;

    const MARKS: &'static [Mark<Host>] = &[
        mark!(SchemaCommit, "a change of the schema commits"),
        mark!(SequenceStep, "a sequence takes a step"),
        mark!(FencedRead, "a read meets a fence"),
        mark!(FencedCommit, "a commit meets a fence"),
        mark!(TakenKey, "a commit finds a unique key taken"),
        mark!(RepeatedCommit, "a session repeats a commit"),
        mark!(CancelledCommit, "a commit in flight is aborted"),
        mark!(UnknownOutcome, "a client does not learn the outcome of its commit"),
        mark!(FullQueue, "the node's queue refuses a call"),
        mark!(RollbackAfterConflict, "a client returns to a savepoint after a conflict"),
        mark!(CommitInParts, "a commit reads its writes from files, and sends them in parts"),
        mark!(Batch, "a batch of a new index or column commits"),
        mark!(PackedIndex, "a commit has the packed entries of a new index"),
    ];
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Call(id, call) => write!(f, "#{id} {call}"),
            Request::Line(text) => f.write_str(text),
            Request::Reached(situation) => write!(f, "{situation:?}"),
        }
    }
}
