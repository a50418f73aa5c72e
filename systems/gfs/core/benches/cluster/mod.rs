//! Three seated nodes and any number of workers in this process, on a simulated clock. Their disks
//! store nothing.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use bytes::Bytes;
use files::Space;
use gfs::disk::{Done, Job};
use gfs::metadata::{Applied, Command};
use gfs::node::{Call, Ordered, Reply};
use gfs::task::{StreamId, Target, Task};
use gfs::{Metadata, Settings};
use gfs_names::{FileId, Layout};
use model::{Choices, Effect, Moment, NodeId, NodeSet, Out, Process, Random};
use protocols_order::raft::{self, Raft};
use replica::workers::{FIRST_WORKER, Role, WorkerChange};
use replica::{Limits, Machine, Member, Membership, Replica, Replicated, ReplicatedReply, Setup};
use served::{Connection, Input, Output};

type Node = gfs::Node<Raft<Ordered>>;

const NODES: usize = 3;
pub const MASTER: NodeId = NodeId(0);

/// The content of each file.
const CONTENT: Bytes = Bytes::from_static(&[b'x'; 4096]);

const FILES_PER_FOLDER: u64 = 10_000;

/// The pause after which all leases have ended.
pub const PAUSE: Duration = Duration::from_secs(30);

/// The weight of the commands that a node keeps for others. It is low, because that buffer has a
/// fixed limit and would hide the cost of a file.
const KEPT_WEIGHT: usize = 64 << 10;

enum Event {
    Message(NodeId, <Node as Process>::Message),
    /// A call, with the number of the file that it belongs to, or 0.
    Call(u64, Call),
    Connected(Vec<NodeId>),
}

type Timer = <Node as Process>::Timer;

pub struct Cluster {
    pub nodes: BTreeMap<NodeId, Node>,
    out: Out<Node>,
    now: Moment,
    timers: BTreeMap<(NodeId, Timer), Moment>,
    /// The same timers, by their time.
    due: BTreeSet<(Moment, NodeId, Timer)>,
    events: VecDeque<(NodeId, Event)>,
    /// The files that are being written, by their number.
    open: BTreeMap<u64, (FileId, StreamId)>,
    pub closed: u64,
    /// The number of events that wait for each node.
    waiting: BTreeMap<NodeId, usize>,
    /// The messages that each node has sent and received.
    pub messages: BTreeMap<NodeId, u64>,
    /// The time that the steps of the master have taken.
    pub busy: Duration,
}

impl Cluster {
    pub fn start(workers: u16) -> Cluster {
        let seated = NodeId::first(NODES).map(|node| (node, new_node(node, workers)));
        let numbers = (0..workers).map(|index| NodeId(FIRST_WORKER.0 + index));
        let mut cluster = Cluster {
            nodes: seated.chain(numbers.map(|node| (node, new_worker(node)))).collect(),
            out: Out::new(Choices::Seeded(Random::new(1))),
            now: Moment::ZERO,
            timers: BTreeMap::new(),
            due: BTreeSet::new(),
            events: VecDeque::new(),
            open: BTreeMap::new(),
            closed: 0,
            waiting: BTreeMap::new(),
            messages: BTreeMap::new(),
            busy: Duration::ZERO,
        };
        for node in Vec::from_iter(cluster.nodes.keys().copied()) {
            cluster.step(node, Node::start);
        }
        cluster
    }

    /// Writes the file with this number through a node.
    pub fn create(&mut self, node: NodeId, number: u64) {
        let path = format!("/{}/part-{number:015}", number / FILES_PER_FOLDER);
        let layout = Layout { replication: NODES as u8, chunk_size: 64 << 20 };
        let create = Call::command(Command::Names(gfs_names::Command::create(&path, layout)));
        self.queue(node, Event::Call(number, create));
    }

    pub fn run_for(&mut self, time: Duration) {
        let end = self.now + time;
        while self.now < end {
            while let Some((to, event)) = self.events.pop_front() {
                *self.waiting.entry(to).or_default() -= 1;
                self.step(to, |node, out| match event {
                    Event::Message(from, message) => node.message(from, message, out),
                    Event::Call(id, call) => node.request(Input::Call { id, call }, out),
                    Event::Connected(peers) => {
                        node.request(Input::Connection(Connection::Connected(peers)), out);
                    }
                });
            }
            let (due, node, timer) = self.due.pop_first().expect("Nodes tick.");
            self.timers.remove(&(node, timer));
            self.now = due;
            self.step(node, |node, out| node.timer(timer, out));
        }
    }

    fn queue(&mut self, to: NodeId, event: Event) {
        *self.waiting.entry(to).or_default() += 1;
        self.events.push_back((to, event));
    }

    fn cancel(&mut self, node: NodeId, timer: Timer) {
        if let Some(due) = self.timers.remove(&(node, timer)) {
            self.due.remove(&(due, node, timer));
        }
    }

    fn step(&mut self, node: NodeId, run: impl FnOnce(&mut Node, &mut Out<Node>)) {
        self.out.set_now(self.now);
        let (process, began) = (self.nodes.get_mut(&node).expect("It exists."), Instant::now());
        run(process, &mut self.out);
        // The events that wait for a node share one flush, as they do in the program.
        if self.waiting.get(&node).is_none_or(|count| *count == 0) {
            process.flush(&mut self.out);
        }
        if node == MASTER {
            self.busy += began.elapsed();
        }
        for effect in Vec::from_iter(self.out.drain()) {
            match effect {
                Effect::Send(to, message) | Effect::SendDurable(to, message) => {
                    *self.messages.entry(node).or_default() += 1;
                    *self.messages.entry(to).or_default() += 1;
                    self.queue(to, Event::Message(node, message));
                }
                Effect::Set(timer, range) => {
                    self.cancel(node, timer);
                    let due = self.now + if node == MASTER { range.start } else { range.end };
                    self.timers.insert((node, timer), due);
                    self.due.insert((due, node, timer));
                }
                Effect::Cancel(timer) => self.cancel(node, timer),
                Effect::Indicate(Output::Peers(peers)) => {
                    let listed = peers.members.iter().map(|peer| peer.member).collect();
                    self.queue(node, Event::Connected(listed));
                }
                Effect::Indicate(output) => {
                    if let Some((to, id, call)) = self.next_call(node, output) {
                        self.queue(to, Event::Call(id, call));
                    }
                }
                Effect::Save(_) => {}
            }
        }
    }

    /// Returns the call with which a disk, a link or a client answers an output.
    fn next_call(&mut self, node: NodeId, output: Output<Reply>) -> Option<(NodeId, u64, Call)> {
        match output {
            Output::Notice(Reply::Send(to, bulk)) => Some((to, 0, Call::Received(node, bulk))),
            Output::Notice(Reply::Run(id, job)) => {
                let done = match job {
                    Job::List => Done::Listed(Vec::new()),
                    Job::Measure => Done::Measured(Space { capacity: 1 << 40, free: 1 << 40 }),
                    Job::Read { .. } => Done::Read(CONTENT),
                    _ => Done::Length(0),
                };
                Some((node, 0, Call::Finished(id, Ok(done))))
            }
            Output::Notice(Reply::Done(number, result)) => {
                let (file, stream) = result.map(|_| self.open[&number]).expect("No write fails.");
                let (length, time_of_day) = (CONTENT.len() as u64, 0);
                let close = Command::Extend { file, stream, length, closes: true, time_of_day };
                Some((node, number, Call::command(close)))
            }
            Output::Reply { id, reply: Reply::Master(ReplicatedReply::Machine(applied)) } => {
                Some((node, id, self.continue_file(id, applied)?))
            }
            _ => None,
        }
    }

    fn continue_file(&mut self, number: u64, applied: Applied) -> Option<Call> {
        match applied {
            Applied::Names(reply, _) => {
                let file = reply.file().expect("The name is new.");
                self.open.insert(number, (file, 0));
                Some(Call::command(Command::Open { file, idle: PAUSE.as_millis() as u64 }))
            }
            Applied::Opened(stream, offset) => {
                let (file, own) = self.open.get_mut(&number)?;
                *own = stream;
                let write = Task::Mutate(*file, Target::Stream(stream, offset), CONTENT);
                Some(Call::Start(number, write))
            }
            other => {
                assert_eq!(other, Applied::Done);
                self.closed += u64::from(self.open.remove(&number).is_some());
                None
            }
        }
    }
}

fn member(node: NodeId) -> Member {
    Member {
        name: node.to_string(),
        peers: vec![format!("http://{node}:9871")],
        clients: vec![format!("{node}:9870")],
        is_learner: false,
    }
}

fn new_worker(me: NodeId) -> Node {
    let seated = NodeId::first(NODES).map(|node| (node, member(node))).collect();
    Node::with_role(Role::worker(me, member(me), seated), Settings::default(), None)
}

/// Returns a seated node whose first state has numbered the workers.
fn new_node(me: NodeId, workers: u16) -> Node {
    let founders = NodeSet::first(NODES);
    let mut state = Replicated::<Metadata>::default();
    for _ in 0..workers {
        state.inner_mut().apply(Command::Workers(WorkerChange::Allocate), 0);
    }
    let order = Raft::new(raft::Setup {
        weight_of: |command: &Ordered| Replicated::<Metadata>::weight(&command.body),
        ..raft::Setup::new(me, NODES)
    });
    let setup = Setup::founder(me, founders.iter().map(member).collect());
    let limits = Limits { kept_weight: KEPT_WEIGHT, ..Limits::default() };
    let replica = Replica::with_limits(me, founders, order, state, limits);
    Node::new(Membership::new(setup, replica), Settings::default(), None)
}
