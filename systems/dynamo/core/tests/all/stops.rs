//! Before a node stops, it finishes the writes that it coordinates.

use dynamo::node::{Message, Settings};

use crate::cluster::{Cluster, USUAL};

#[test]
fn the_clients_of_other_nodes_notice_no_orderly_stop() {
    let delays: [fn(&Message) -> Option<u64>; 3] = [
        |_| Some(1),
        |message| Some(if matches!(message, Message::Result(..)) { 7 } else { 1 }),
        |message| Some(if matches!(message, Message::Stopping { .. }) { 9 } else { 2 }),
    ];
    for (delay, moment) in delays.into_iter().flat_map(|it| (10..18).map(move |at| (it, at))) {
        let mut cluster = Cluster::new(3, Settings::default(), None);
        cluster.delay = delay;
        let nodes = cluster.preference("k");
        let mut calls = Vec::new();
        for millisecond in 0..80 {
            if millisecond == moment {
                cluster.ask_to_stop(nodes[0]);
            }
            if !cluster.exited.is_empty() && cluster.side.is_empty() {
                cluster.disconnect(nodes[0]);
            }
            calls.push(cluster.send(nodes[1 + millisecond % 2], USUAL, "incr k"));
            cluster.run(1);
        }
        assert_eq!(cluster.exited, [nodes[0]]);
        let replies = Vec::from_iter(calls.into_iter().map(|call| cluster.reply(call)));
        let mut counts = Vec::from_iter(replies.iter().filter_map(|it| it.parse::<u64>().ok()));
        counts.sort_unstable();
        assert_eq!(counts, Vec::from_iter(1..=80), "{replies:?}");
    }
}

#[test]
fn a_stop_without_releases_ends_soon_and_refuses_the_writes_that_have_waited_long() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    cluster.delay = |message| (!matches!(message, Message::Released { .. })).then_some(1);
    let nodes = cluster.preference("k");
    cluster.ask_to_stop(nodes[0]);
    cluster.run(5);
    let early = cluster.send(nodes[1], USUAL, "incr k");
    cluster.run(395);
    let late = cluster.send(nodes[1], USUAL, "incr k");
    assert_eq!(cluster.exited, [nodes[0]]);
    cluster.run(10);
    assert!(!cluster.has_outcome(late));
    // It is back before the others have missed it.
    cluster.restart(nodes[0]);
    assert_eq!([early, late].map(|call| cluster.reply(call)), ["Err(Unavailable)", "1"]);
}
