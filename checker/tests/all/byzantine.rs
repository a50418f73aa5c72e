//! Byzantine nodes send any forged messages. An algorithm that tolerates one of four nodes does not
//! tolerate one of three.

use crate::naive;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

use checker::{Bounds, Exploration, Flushing, ProtocolSystem, Report, Verdict};
use model::{Never, NodeId, NodeSet, Out, Process};
use monitors::Monitor;
use naive::Naive;
use serde::{Deserialize, Serialize};
use simulator::rename::Symmetry;
use simulator::{Subject, story};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Send(u8),
    Echo(u8),
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Authenticated echo broadcast (Cachin, Guerraoui and Rodrigues 2011, algorithm 3.16). The last
/// node is the sender. A node delivers a value once a quorum has sent echoes of it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Echo {
    members: NodeSet,
    sender: NodeId,
    quorum: usize,
    has_echoed: bool,
    echoes: BTreeMap<NodeId, u8>,
    has_delivered: bool,
}

impl Process for Echo {
    type Request = Never;
    type Indication = u8;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn recover(&mut self, record: Never) {
        match record {}
    }

    fn records(&self) -> Vec<Never> {
        Vec::new()
    }

    fn start(&mut self, _: &mut Out<Self>) {}

    fn request(&mut self, request: Never, _: &mut Out<Self>) {
        match request {}
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Send(value) if from == self.sender && !self.has_echoed => {
                self.has_echoed = true;
                self.members.iter().for_each(|node| out.send(node, Message::Echo(value)));
            }
            Message::Send(_) => {}
            Message::Echo(value) => {
                self.echoes.entry(from).or_insert(value);
                let count = self.echoes.values().filter(|other| **other == value).count();
                if count >= self.quorum && !self.has_delivered {
                    self.has_delivered = true;
                    out.indicate(value);
                }
            }
        }
    }

    fn timer(&mut self, timer: Never, _: &mut Out<Self>) {
        match timer {}
    }
}

/// Consistency: no two nodes deliver different values.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Consistent(BTreeSet<u8>);

impl Monitor<Never, u8> for Consistent {
    fn indicated(&mut self, node: NodeId, value: &u8) -> Result<(), String> {
        self.0.insert(*value);
        match self.0.iter().find(|other| *other != value) {
            Some(other) => Err(format!("{node} delivers {value}, but {other} was delivered.")),
            None => Ok(()),
        }
    }
}

#[derive(Clone)]
struct SmallEcho {
    nodes: usize,
    quorum: usize,
    forgeries: Vec<Message>,
    is_symmetric: bool,
}

impl SmallEcho {
    fn new(nodes: usize, quorum: usize) -> SmallEcho {
        let forgeries =
            vec![Message::Send(0), Message::Send(1), Message::Echo(0), Message::Echo(1)];
        SmallEcho { nodes, quorum, forgeries, is_symmetric: false }
    }

    fn sender(&self) -> NodeId {
        NodeId(self.nodes as u16 - 1)
    }
}

impl Subject for SmallEcho {
    type Process = Echo;
    type Monitor = Consistent;

    fn name(&self) -> &'static str {
        "echo"
    }

    fn nodes(&self) -> usize {
        self.nodes
    }

    fn process(&self, _: NodeId) -> Echo {
        Echo {
            members: NodeSet::first(self.nodes),
            sender: self.sender(),
            quorum: self.quorum,
            has_echoed: false,
            echoes: BTreeMap::new(),
            has_delivered: false,
        }
    }

    fn monitor(&self) -> Consistent {
        Consistent::default()
    }

    fn byzantine(&self) -> NodeSet {
        [self.sender()].into_iter().collect()
    }

    fn forgeries(&self, _: NodeId, _: NodeId) -> Vec<Message> {
        self.forgeries.clone()
    }

    fn symmetry(&self) -> Option<Symmetry<SmallEcho>> {
        self.is_symmetric.then(|| Symmetry::of(&[NodeSet::first(self.nodes - 1)]))
    }
}

fn bounds(forgeries: Option<u16>) -> Bounds {
    let (flushing, timeouts) = (Flushing::Eager, Some(0));
    Bounds { forgeries, flushing, timeouts, ..Bounds::default() }
}

fn explore(subject: &SmallEcho, forgeries: Option<u16>) -> Report {
    Exploration::new(&ProtocolSystem::new(&subject.clone().into(), bounds(forgeries))).run()
}

#[test]
fn one_byzantine_node_of_four_is_tolerated_and_one_of_three_is_not() {
    // A quorum is more than half of all nodes and the Byzantine ones: 3 of 4. Of three nodes it
    // would be all.
    let sound = SmallEcho { is_symmetric: true, ..SmallEcho::new(4, 3) };
    let report = explore(&sound, None);
    assert_eq!(report.verdict, Verdict::Holds, "{report}");
    assert!(report.bounds.iter().any(|bound| bound == "Byzantine nodes: {n3}"));
    for unsafe_variant in [SmallEcho::new(4, 2), SmallEcho::new(3, 2)] {
        let report = explore(&unsafe_variant, None);
        // Expected: two Sends, and at each of the two receivers a forged Echo in addition to its
        // own.
        assert_eq!((report.verdict, report.steps), (Verdict::Violated, 4), "{report}");
        story::check(&unsafe_variant.clone().into(), &report.story)
            .expect("the story can be replayed");
        assert!(report.story.contains("violation: "), "{}", report.story);
        assert!(report.story.contains("\nforge "), "{}", report.story);
        // It takes four forged messages.
        assert_eq!(explore(&unsafe_variant, Some(3)).verdict, Verdict::Holds);
        assert_eq!(explore(&unsafe_variant, Some(4)).verdict, Verdict::Violated);
    }
}

#[test]
fn forged_messages_lead_to_the_states_of_the_reference() {
    for (nodes, forgeries) in [(3, None), (3, Some(2)), (3, Some(4)), (4, Some(2))] {
        let subject = SmallEcho::new(nodes, 3);
        let bounds = bounds(forgeries);
        let naive = Naive::new(&subject, &bounds).count();
        let report = explore(&subject, forgeries);
        assert_eq!(report.verdict, Verdict::Holds, "{report}");
        assert_eq!((report.distinct, report.generated), naive, "{forgeries:?}: {report}");
        let folded = explore(&SmallEcho { is_symmetric: true, ..subject }, forgeries);
        assert!(folded.distinct < report.distinct && folded.verdict == Verdict::Holds);
    }
}
