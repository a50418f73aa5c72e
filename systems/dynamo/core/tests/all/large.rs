//! Keys that travel in parts, and changes that are smaller than their keys.

use dynamo::key::{Key, Layout};
use dynamo::node::{Message, Mutant, Settings, Transfer};
use dynamo::store::{Record, Staging, Store};
use dynamo_types::{Content, Field, Kind};
use model::NodeId;
use serde::Serialize;

use crate::cluster::{CALM, Cluster, USUAL};

/// About ten members of the set.
const PART_BYTES: usize = 1_000;
const MEMBERS: usize = 300;
const ALONE: (u8, u8) = (1, 1);
const ALL: (u8, u8) = (3, 3);

fn size(value: &impl Serialize) -> usize {
    postcard::serialized_size(value).unwrap()
}

fn members(range: std::ops::Range<usize>) -> String {
    Vec::from_iter(range.map(|number| format!("{number:020}"))).join(" ")
}

/// Returns a cluster with a large set `k`, and the primaries of that.
fn with_set(mutant: Option<Mutant>) -> (Cluster, Vec<NodeId>) {
    let settings = Settings { part_bytes: PART_BYTES, ..Settings::default() };
    let mut cluster = Cluster::new(3, settings, mutant);
    let primaries = cluster.preference("k");
    assert_eq!(cluster.ask(primaries[0], ALL, &format!("sadd k {}", members(0..MEMBERS))), "300");
    cluster.sent.clear();
    (cluster, primaries)
}

fn is_part(message: &Message) -> bool {
    matches!(message, Message::Transfer(it) if matches!(**it, Transfer::Part(_)))
}

fn parts(cluster: &Cluster) -> impl Iterator<Item = &Message> {
    cluster.sent.iter().filter(|it| is_part(it))
}

fn run_until_parts(cluster: &mut Cluster, count: usize) {
    while parts(cluster).count() < count {
        cluster.run(1);
    }
}

/// Returns the number of members that a node stores.
fn stored(store: &Store) -> usize {
    let object = store.get(&Key::new(0, "k".into())).0;
    object.map_or(0, |it| it.length(Kind::Set))
}

/// Returns the size of the records and of the largest message that a write causes.
fn cost(cluster: &mut Cluster, line: &str) -> usize {
    let (frames, sent) = (cluster.frames.len(), cluster.sent.len());
    let reply = cluster.ask(cluster.preference("k")[0], ALL, line);
    assert!(!reply.contains("Err"), "{reply}");
    let largest = cluster.sent[sent..].iter().map(size).max().unwrap();
    cluster.frames[frames..].iter().map(size).sum::<usize>() + largest
}

#[test]
fn a_new_disk_gets_a_key_in_small_steps_and_no_prefix_of_its_log_has_half_of_it() {
    let (mut cluster, primaries) = with_set(None);
    cluster.wipe(primaries[2]);
    cluster.run(CALM);
    cluster.assert_is_at_rest();
    assert!(cluster.sent.iter().all(|message| size(message) < 2 * PART_BYTES));
    let mut store = Store::new(Layout::SMALL, Default::default());
    for (_, records) in cluster.frames.iter().filter(|(node, _)| *node == primaries[2]) {
        assert!(size(records) < 2 * PART_BYTES);
        records.iter().for_each(|record| store.apply(record));
        assert!([0, MEMBERS].contains(&stored(&store)));
    }
    assert_eq!(stored(&store), MEMBERS);
}

#[test]
fn a_checkpoint_or_a_restart_in_the_middle_of_a_transfer_loses_nothing() {
    for restarted in [None, Some(0), Some(2)] {
        let (mut cluster, primaries) = with_set(None);
        cluster.wipe(primaries[2]);
        run_until_parts(&mut cluster, 5);
        cluster.checkpoint(primaries[2]);
        if let Some(index) = restarted {
            cluster.restart(primaries[index]);
        }
        cluster.run(CALM);
        cluster.restart(primaries[2]);
        assert_eq!(stored(cluster.node(primaries[2]).store()), MEMBERS);
        cluster.heal();
    }
}

#[test]
fn a_replica_that_has_missed_two_changes_saves_only_those() {
    let (mut cluster, primaries) = with_set(None);
    cluster.isolated = Some(primaries[2]);
    assert_eq!(
        cluster.ask(primaries[0], USUAL, &format!("srem k {} & sadd k x", members(7..8))),
        "1"
    );
    cluster.run(10);
    cluster.isolated = None;
    cluster.frames.clear();
    cluster.heal();
    let changes = cluster.frames.iter().flat_map(|(_, all)| all).filter_map(|it| match it {
        Record::Staging(_, step) if matches!(**step, Staging::Change(_)) => Some(size(step)),
        _ => None,
    });
    assert!((1..200).contains(&changes.sum::<usize>()));
    assert!(parts(&cluster).map(size).sum::<usize>() < MEMBERS * 10);
}

#[test]
fn a_replica_catches_up_with_a_key_that_changes_during_every_transfer() {
    let (mut cluster, primaries) = with_set(None);
    cluster.wipe(primaries[2]);
    cluster.delay = |it| if matches!(it, Message::Offers { .. }) { Some(50) } else { Some(1) };
    for number in 0..250 {
        let line = format!("srem k {} & sadd k x{number}", members(number..number + 1));
        assert_eq!(cluster.ask(primaries[0], USUAL, &line), "1");
    }
    cluster.run(1);
    let key = Key::new(0, "k".into());
    let [first, last] = [0, 2].map(|at| cluster.node(primaries[at]).store().state(&key).entries);
    assert!(first == last, "The replica is still behind.");
}

#[test]
fn the_writes_of_a_receiver_during_a_transfer_stay() {
    for (mutant, replies) in [(None, "[0 1 1]"), (Some(Mutant::IgnoresOwnChanges), "[1 0 1]")] {
        let (mut cluster, primaries) = with_set(mutant);
        cluster.split(&primaries[2..]);
        assert_eq!(cluster.ask(primaries[2], ALONE, "sadd k stranded"), "1");
        cluster.delay = |it| Some(if is_part(it) { 20 } else { 1 });
        cluster.side.clear();
        cluster.sent.clear();
        run_until_parts(&mut cluster, 10);
        let removed = members(5..6);
        assert_eq!(
            cluster.ask(primaries[0], ALONE, &format!("srem k {removed} & sadd k new")),
            "1"
        );
        cluster.run(CALM);
        let question = format!("smismember k {removed} new stranded");
        assert_eq!(cluster.ask(primaries[0], ALONE, &question), replies);
    }
}

#[test]
fn a_transfer_does_not_bring_back_what_its_receiver_has_seen_deleted_meanwhile() {
    let (mut cluster, primaries) = with_set(None);
    cluster.wipe(primaries[2]);
    run_until_parts(&mut cluster, 5);
    assert_eq!(cluster.ask(primaries[0], ALL, "del k"), "1");
    cluster.heal();
    assert!(primaries.iter().all(|primary| !cluster.stores(*primary, "k")));
}

#[test]
fn the_end_of_a_large_key_does_not_name_its_members() {
    for line in ["del k", "set k v", "pexpire k 1"] {
        let (mut cluster, primaries) = with_set(None);
        cluster.isolated = Some(primaries[2]);
        cluster.frames.clear();
        cluster.ask(primaries[0], USUAL, line);
        cluster.run(CALM);
        cluster.isolated = None;
        cluster.heal();
        assert!(cluster.frames.iter().all(|frame| size(frame) < 300), "{line}");
        assert!(primaries.iter().all(|it| stored(cluster.node(*it).store()) == 0), "{line}");
    }
}

#[test]
fn a_change_that_no_message_can_hold_is_acknowledged_after_a_transfer() {
    let (mut cluster, primaries) = with_set(None);
    let reply = cluster.ask(primaries[0], ALL, &format!("sadd k {}", members(MEMBERS..1_000)));
    assert_eq!(reply, "700");
    assert!(primaries.iter().all(|it| stored(cluster.node(*it).store()) == 1_000));
    assert!(cluster.sent.iter().all(|message| size(message) < 2 * PART_BYTES));
}

#[test]
fn a_change_of_a_string_costs_what_it_changes_and_survives_a_restart() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let primaries = cluster.preference("k");
    let sketch = format!("del k & pfadd k {}", members(0..5_000));
    let edits = ["append k b", "setrange k 7 c & append k d", "setbit k 9 1", "setbit k 99999 1"];
    for (first, lines) in [
        (format!("set k {}", "a".repeat(10_000)), &edits[..]),
        (sketch, &["pfadd k a b c d e f g h"]),
    ] {
        assert!(cost(&mut cluster, &first) > 10_000);
        for line in lines {
            assert!(cost(&mut cluster, line) < 1_000, "{line}");
        }
        let state = |cluster: &Cluster, at: usize| {
            cluster.node(primaries[at]).store().state(&Key::new(0, "k".into())).entries
        };
        let expected = state(&cluster, 0);
        cluster.restart(primaries[0]);
        assert!((0..3).all(|at| state(&cluster, at) == expected));
        cluster.run(2 * CALM);
    }
}

#[test]
fn concurrent_appends_leave_whole_siblings() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let primaries = cluster.preference("k");
    assert_eq!(cluster.ask(primaries[0], ALL, "set k start"), "OK");
    cluster.split(&primaries[2..]);
    assert_eq!(cluster.ask(primaries[2], ALONE, "append k -early"), "11");
    assert_eq!(cluster.ask(primaries[0], USUAL, "append k -late"), "10");
    cluster.heal();
    let object =
        cluster.node(primaries[1]).store().get(&Key::new(0, "k".into())).0.unwrap().clone();
    let string = Field::first(Kind::String);
    assert_eq!(object.siblings(&string), ["start-late", "start-early"]);
}

#[test]
fn one_write_adds_at_most_30_mib() {
    let mut cluster = Cluster::new(1, Settings::default(), None);
    let names = ["a", "b", "c"].map(|letter| letter.repeat(12 << 20));
    let all = names.each_ref().map(|name| format!("rpush list {name}")).join(" & ");
    assert_eq!(cluster.ask(NodeId(0), ALONE, &all), "1");
    assert_eq!(cluster.ask(NodeId(0), ALONE, "llen list"), "2");
}

/// The removal of a counter to which an earlier actor has added stores its name in a tally.
#[test]
fn a_write_whose_markers_would_exceed_a_frame_changes_nothing() {
    let mut cluster = Cluster::new(2, Settings::default(), None);
    let primaries = cluster.preference("k");
    let names = ["a", "b"].map(|letter| letter.repeat((17 << 20) + 1));
    cluster.split(&primaries[1..]);
    for name in &names {
        assert_eq!(cluster.ask(primaries[1], ALONE, &format!("hset k {name} 1")), "1");
        assert_eq!(cluster.ask(primaries[1], ALONE, &format!("hincrby k {name} 1")), "2");
    }
    // Without the answer of the other member, a restart changes the actor.
    cluster.restart(primaries[1]);
    cluster.run(CALM);
    let removal = format!("hdel k {}", names.join(" "));
    assert_eq!(cluster.ask(primaries[1], ALONE, &removal), "Err(TooLarge)");
    assert_eq!(cluster.ask(primaries[1], ALONE, "hlen k"), "2");
}

#[test]
fn a_long_string_changes_in_place_at_all_primaries() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let primaries = cluster.preference("k");
    let addresses = |cluster: &Cluster| {
        let states =
            primaries.iter().map(|it| cluster.node(*it).store().state(&Key::new(0, "k".into())));
        Vec::from_iter(states.map(|state| match &state.entries[0].version.content {
            Content::Value(value) => value.as_ptr(),
            other => panic!("{other:?}"),
        }))
    };
    cost(&mut cluster, &format!("setrange k {} x", 17 << 20));
    cost(&mut cluster, "append k x");
    let before = addresses(&cluster);
    cost(&mut cluster, "append k x & setbit k 9 1");
    assert_eq!(addresses(&cluster), before);
}

#[test]
fn a_fallback_node_takes_no_key_beyond_its_room_for_hints() {
    for (max_bytes, is_taken) in [(1 << 30, true), (40_000, false)] {
        let settings = Settings { part_bytes: PART_BYTES, max_bytes, ..Settings::default() };
        let mut cluster = Cluster::new(4, settings, None);
        let nodes = cluster.preference("k");
        assert_eq!(cluster.ask(nodes[0], ALL, &format!("sadd k {}", members(0..MEMBERS))), "300");
        cluster.split(&nodes[2..3]);
        assert_eq!(cluster.ask(nodes[0], USUAL, &format!("srem k {}", members(0..1))), "1");
        cluster.run(CALM);
        assert_eq!(cluster.stores(nodes[3], "k"), is_taken);
    }
}

#[test]
fn a_pop_whose_reply_would_be_too_large_removes_nothing() {
    let mut cluster = Cluster::new(1, Settings::default(), None);
    let elements = ["a", "b"].map(|letter| letter.repeat(25 << 20));
    for [add, pop, count] in [
        ["rpush list", "lpop list 2", "llen list"],
        ["sadd set", "spop set 2", "scard set"],
        ["zadd ranks 1", "zpopmin ranks 2", "zcard ranks"],
    ] {
        for element in &elements {
            cluster.ask(NodeId(0), ALONE, &format!("{add} {element}"));
        }
        assert!(cluster.ask(NodeId(0), ALONE, pop).contains("TOOLARGE"), "{pop}");
        assert_eq!(cluster.ask(NodeId(0), ALONE, count), "2");
    }
}
