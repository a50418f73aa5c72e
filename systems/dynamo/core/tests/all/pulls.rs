//! Writes that overlap with a pull of anti-entropy.

use dynamo::key::{Key, Layout};
use dynamo::node::{Message, Settings};
use model::NodeId;

use crate::cluster::{CALM, Cluster, USUAL};

/// Returns three keys of one partition, in the order of a pull.
fn neighbours() -> [String; 3] {
    let place = |name: &String| Key::new(0, name.clone().into()).place();
    let names = (0..).map(|number| format!("k{number}"));
    let mut names =
        Vec::from_iter(names.filter(|it| Layout::SMALL.partition(place(it)) == 0).take(3));
    names.sort_by_key(place);
    names.try_into().unwrap()
}

#[test]
fn replicas_converge_if_a_removal_during_a_pull_is_lost_with_its_disk() {
    let names = neighbours();
    let mut start = Cluster::new(3, Settings { page_bytes: 1, ..Settings::default() }, None);
    let [source, other, puller]: [NodeId; 3] = start.preference(&names[0]).try_into().unwrap();
    start.split(&[puller]);
    for name in &names {
        assert_eq!(start.ask(source, (1, 1), &format!("set {name} v")), "OK");
    }
    start.run(CALM);
    start.side = vec![other];
    start.delay = |it| (!matches!(it, Message::Update { .. })).then_some(1);
    start.sent.clear();
    for pulls in [1, 2] {
        let mut cluster = start.clone();
        while cluster.sent.iter().filter(|it| matches!(it, Message::Pull { .. })).count() < pulls {
            cluster.run(1);
        }
        cluster.send(source, (1, 1), &format!("del {}", names[2]));
        cluster.run(20);
        assert!(!cluster.stores(source, &names[2]));
        cluster.wipe(source);
        cluster.heal();
        assert_eq!(cluster.ask(puller, USUAL, &format!("get {}", names[0])), "v");
    }
}
