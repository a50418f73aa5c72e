//! A node tells one of release 5 all that this waits for. The numbers are those of that release.

use dynamo::node::{BundleMessage, FileMessage, Message, Settings, Stance};
use model::{NodeId, Process};

use crate::cluster::Cluster;

/// Returns the messages that a node sends when it gets one.
fn answers(cluster: &mut Cluster, message: Message) -> Vec<Message> {
    let earlier = cluster.sent.len();
    cluster.step(NodeId(0), |node, out| node.message(NodeId(1), message, out));
    cluster.sent[earlier..].into()
}

#[test]
fn a_node_announces_its_start_and_answers_each_question() {
    let mut cluster = Cluster::new(2, Settings::default(), None);
    let first_boot = cluster.sent.iter().find_map(|message| match message {
        Message::Heartbeat { boot, .. } => Some(*boot),
        _ => None,
    });
    let boot = first_boot.unwrap();
    assert_eq!(boot >> 35, 0x1f5a_c396);
    let greeting = |partition| Message::Probe { operation: 0, partition, root: 0 };
    assert_eq!(answers(&mut cluster, greeting(0xffff)), [FileMessage::Hello.into()]);
    assert_eq!(answers(&mut cluster, greeting(0xfffd)), [BundleMessage::Hello { boot }.into()]);
    assert_eq!(answers(&mut cluster, Message::Stance(Stance::Coordinates)), [Message::Understood]);
}
