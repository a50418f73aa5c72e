//! Faults between the staging of a bundle and its end.

use dynamo::key::{Key, Layout};
use dynamo::node::{BundleMessage, Call, Message, Settings};
use dynamo::request::BundleOutcome::{Stored, Unknown};
use dynamo::request::{Action, Consistency, Request};
use dynamo::store::Record;
use model::NodeId;

use crate::bundles::{
    ORIGIN, OTHERS, RIVAL, STAGED, THIRD, ask_within, bundle_of, get, is_store, key_at, offer,
    outcome, set_all, stage, three_nodes,
};
use crate::cluster::{CALM, Cluster, USUAL};
use crate::stored::{self, NODES};

/// Returns the name of another key in the same partition.
fn neighbour_of(name: &str) -> String {
    let partition = |it: &str| Layout::SMALL.partition(Key::new(0, it.to_string().into()).place());
    let mut names = (0..1_000).map(|number| format!("{name}-{number}"));
    names.find(|other| partition(other) == partition(name)).unwrap()
}

#[test]
fn a_bundle_is_forced_if_one_replica_refuses_it_and_the_disk_of_the_other_hangs() {
    let mut cluster = three_nodes(None);
    let contested = key_at(&cluster, &OTHERS);
    let other = key_at(&cluster, &[ORIGIN]);
    let call = stage(&mut cluster, &[&contested, &other], "1");
    cluster.unsynced = Some(THIRD);
    assert_eq!(cluster.ask(RIVAL, (1, 1), &format!("set {contested} rival")), "OK");
    cluster.held_links.clear();
    assert_eq!(ask_within(&mut cluster, 1_000, ORIGIN, &format!("get {other}")), "1");
    assert_eq!(outcome(&mut cluster, call), Unknown(2));
}

#[test]
fn the_origin_by_itself_has_an_acknowledged_bundle_after_a_power_loss() {
    for is_commit_durable in [false, true] {
        let mut cluster = Cluster::new(2, Settings::default(), None);
        let call = offer(&mut cluster, &["a", "b"], "1");
        cluster.run(STAGED);
        cluster.unsynced = (!is_commit_durable).then_some(ORIGIN);
        cluster.run(10);
        let is_acknowledged = cluster.bundle_outcomes.remove(&call) == Some(Stored(2));
        cluster.unsynced = None;
        cluster.restart(ORIGIN);
        cluster.split(&[ORIGIN]);
        assert_eq!(cluster.ask(ORIGIN, (1, 2), "get a") == "1", is_acknowledged);
        assert_eq!(is_acknowledged, is_commit_durable);
    }
}

#[test]
fn an_origin_that_stops_first_replies_to_its_bundle() {
    let mut cluster = three_nodes(None);
    let call = offer(&mut cluster, &["a", "b"], "1");
    cluster.run(STAGED);
    cluster.ask_to_stop(ORIGIN);
    while cluster.exited.is_empty() {
        cluster.run(1);
    }
    assert_eq!(cluster.bundle_outcomes.remove(&call), Some(Stored(2)));
}

/// A bundle that the origin has just aborted.
struct Abort {
    /// The key of the bundle, which has the value 0.
    name: String,
    /// Another such key in its partition.
    neighbour: String,
    /// The origin's log while the bundle was staged.
    copy: Vec<(NodeId, Vec<Record>)>,
}

fn abort_bundle(cluster: &mut Cluster) -> Abort {
    let name = key_at(cluster, &OTHERS);
    abort_bundle_of(cluster, name)
}

fn abort_bundle_of(cluster: &mut Cluster, name: String) -> Abort {
    let neighbour = neighbour_of(&name);
    for key in [&name, &neighbour] {
        assert_eq!(cluster.ask(RIVAL, (2, 3), &format!("set {key} 0")), "OK");
    }
    let call = stage(cluster, &[&name], "aborted");
    let copy = cluster.frames.iter().filter(|(node, _)| *node == ORIGIN).cloned().collect();
    assert_eq!(cluster.ask(RIVAL, USUAL, &format!("setnx {name} rival")), "0");
    cluster.held_links.clear();
    assert_eq!(outcome(cluster, call), Stored(0));
    Abort { name, neighbour, copy }
}

fn restore_origin(cluster: &mut Cluster, copy: Vec<(NodeId, Vec<Record>)>) {
    cluster.frames.retain(|(node, _)| *node != ORIGIN);
    cluster.frames.extend(copy);
    cluster.restart(ORIGIN);
}

/// Restores the origin from a copy with a bundle that it has aborted since.
fn restore_aborted_bundle(later_bundles: usize, is_cut_off: bool) {
    let mut cluster = three_nodes(None);
    let Abort { name, neighbour, copy } = abort_bundle(&mut cluster);
    cluster.heal();
    for value in 1..=later_bundles {
        assert_eq!(set_all(&mut cluster, &[&neighbour], &value.to_string()), Stored(1));
    }
    cluster.heal();
    restore_origin(&mut cluster, copy);
    if is_cut_off {
        cluster.split(&[ORIGIN]);
    }
    cluster.delay = |message| (!matches!(message, Message::Pull { .. })).then_some(1);
    cluster.split(&[]);
    cluster.heal();
    assert_eq!(get(&mut cluster, &neighbour), later_bundles.to_string());
    assert_eq!(get(&mut cluster, &name), "0");
    assert!(cluster.warnings[0].contains("older copy"));
}

#[test]
fn an_older_copy_of_a_directory_does_not_force_an_aborted_bundle() {
    for later_bundles in [2, 1, 0] {
        restore_aborted_bundle(later_bundles, false);
    }
}

#[test]
fn an_older_copy_that_hears_nobody_at_first_does_not_force_an_aborted_bundle() {
    for later_bundles in [2, 1, 0] {
        restore_aborted_bundle(later_bundles, true);
    }
}

#[test]
fn an_older_copy_that_reaches_only_a_replica_which_missed_the_abort_loses_no_key() {
    let mut cluster = three_nodes(None);
    let Abort { name, neighbour, copy } = abort_bundle(&mut cluster);
    cluster.isolated = Some(THIRD);
    cluster.run(CALM);
    cluster.isolated = Some(RIVAL);
    restore_origin(&mut cluster, copy);
    cluster.run(2 * CALM);
    // These two cannot tell this from a power loss, so they must not wait for the other node.
    assert_eq!(get(&mut cluster, &name), "aborted");
    // With this write, their side has news for the other node, which then merges their keys.
    assert_eq!(cluster.ask(ORIGIN, USUAL, &format!("set {neighbour} 1")), "OK");
    cluster.isolated = None;
    assert_heals_with(&mut cluster, &name, "aborted");
}

#[test]
fn an_older_copy_that_reaches_only_a_wiped_replica_loses_no_key() {
    for is_force_late in [false, true] {
        let mut cluster = three_nodes(None);
        let Abort { name, neighbour, copy } = abort_bundle(&mut cluster);
        cluster.heal();
        assert_eq!(set_all(&mut cluster, &[&neighbour], "1"), Stored(1));
        cluster.heal();
        cluster.isolated = Some(RIVAL);
        cluster.wipe(THIRD);
        restore_origin(&mut cluster, copy);
        cluster.delay = |message| (!is_force(message)).then_some(1);
        cluster.run(2 * CALM);
        let force = cluster.sent.iter().rfind(|it| is_force(it)).unwrap().clone();
        if is_force_late {
            // The wiped replica learns of the abort after its offers to the origin.
            cluster.isolated = Some(ORIGIN);
            cluster.run(CALM);
            cluster.isolated = None;
        }
        cluster.step(THIRD, |node, out| model::Process::message(node, ORIGIN, force, out));
        cluster.run(CALM);
        cluster.isolated = None;
        assert_heals_with(&mut cluster, &name, "0");
        assert_eq!(get(&mut cluster, &neighbour), "1");
    }
}

fn invite(cluster: &mut Cluster, nodes: std::ops::Range<usize>) {
    for node in NodeId::first(nodes.end).skip(nodes.start) {
        cluster.call(RIVAL, Call::Invite(format!("http://{node}"), node));
        cluster.run(2 * CALM);
    }
}

/// Returns three members, and nodes that can join them.
fn three_members_among(count: usize) -> Cluster {
    let mut cluster = Cluster::with_sole_founder(count);
    invite(&mut cluster, 1..3);
    cluster
}

/// Lets a later bundle use the dots of an aborted one.
fn reuse_dots(cluster: &mut Cluster, abort: &Abort) {
    cluster.run(2 * CALM);
    assert_eq!(set_all(cluster, &[&abort.neighbour], "1"), Stored(1));
}

/// Checks the keys of an aborted bundle and of a later one, after their replicas have merged.
#[track_caller]
fn assert_both_keys_stay(cluster: &mut Cluster, name: &str, neighbour: &str) {
    // With this write, the copy has news for the others, which then merge its keys.
    let write = format!("set {} news", neighbour_of(neighbour));
    assert_eq!(cluster.ask(ORIGIN, (1, 1), &write), "OK");
    cluster.delay = |_| Some(1);
    cluster.split(&[]);
    cluster.run(2 * CALM);
    for (key, value) in [(name, "0"), (neighbour, "1")] {
        assert_eq!(cluster.ask(ORIGIN, (3, 2), &format!("get {key}")), value);
    }
}

#[test]
fn an_older_copy_whose_replicas_have_both_been_replaced_loses_no_key() {
    let mut cluster = three_members_among(5);
    let abort = abort_bundle(&mut cluster);
    reuse_dots(&mut cluster, &abort);
    invite(&mut cluster, 3..5);
    for node in OTHERS {
        cluster.call(ORIGIN, Call::Remove(node));
        cluster.run(2 * CALM);
    }
    // The copy knows only the old members, and hears of the new ones before their offers.
    cluster.delay = |message| (!matches!(message, Message::Offers { .. })).then_some(1);
    restore_origin(&mut cluster, abort.copy);
    cluster.run(2 * CALM);
    cluster.split(&[ORIGIN]);
    assert_both_keys_stay(&mut cluster, &abort.name, &abort.neighbour);
}

#[test]
fn an_older_copy_that_reaches_only_a_replica_which_has_handed_the_key_over_loses_no_key() {
    let mut cluster = three_members_among(6);
    let mut grown = cluster.clone();
    invite(&mut grown, 3..6);
    let has_moved = |name: &String| {
        let primaries = &grown.preference(name)[..3];
        !primaries.contains(&ORIGIN) && !primaries.contains(&THIRD)
    };
    let mut names = (0..1_000).map(|number| format!("k{number}"));
    let name = names.find(|it| has_moved(it) && cluster.preference(it)[0] != ORIGIN).unwrap();
    let abort = abort_bundle_of(&mut cluster, name);
    reuse_dots(&mut cluster, &abort);
    invite(&mut cluster, 3..6);
    cluster.side = vec![ORIGIN, THIRD];
    restore_origin(&mut cluster, abort.copy);
    cluster.run(2 * CALM);
    assert_both_keys_stay(&mut cluster, &abort.name, &abort.neighbour);
    cluster.heal();
}

#[test]
fn a_bundle_from_before_a_crash_is_forced_although_a_member_has_joined_since() {
    let mut cluster = three_members_among(4);
    stage(&mut cluster, &["a", "b"], "1");
    cluster.isolated = Some(ORIGIN);
    cluster.delay = |message| (!is_store(message)).then_some(1);
    cluster.held_links.clear();
    invite(&mut cluster, 3..4);
    cluster.isolated = None;
    cluster.restart(THIRD);
    cluster.restart(ORIGIN);
    cluster.heal();
    assert_eq!([get(&mut cluster, "a"), get(&mut cluster, "b")], ["1", "1"]);
}

#[test]
fn three_origins_in_doubt_do_not_wait_for_each_other_after_a_join() {
    let mut cluster = three_members_among(6);
    let origins = Vec::from_iter(NodeId::first(3));
    let names = |origin: &NodeId| Vec::from_iter((0..20).map(|index| format!("{origin}-{index}")));
    cluster.delay = |message| (!is_store(message)).then_some(1);
    for origin in &origins {
        let names = names(origin);
        let names = Vec::from_iter(names.iter().map(String::as_str));
        cluster.call(*origin, bundle_of(Consistency::default(), &names, "1"));
    }
    cluster.run(2 * STAGED);
    origins.iter().for_each(|origin| cluster.restart(*origin));
    invite(&mut cluster, 3..6);
    cluster.delay = |_| Some(1);
    cluster.run(4 * CALM);
    for name in origins.iter().flat_map(names) {
        assert_eq!(cluster.ask(ORIGIN, USUAL, &format!("get {name}")), "1");
    }
    cluster.heal();
}

/// Checks the value of a key once a read has merged all its replicas.
#[track_caller]
fn assert_heals_with(cluster: &mut Cluster, name: &str, value: &str) {
    cluster.delay = |_| Some(1);
    cluster.run(CALM);
    assert_eq!(cluster.ask(ORIGIN, (3, 2), &format!("get {name}")), value);
    cluster.heal();
}

fn is_force(message: &Message) -> bool {
    matches!(message, Message::Bundle(it) if it.to_string().starts_with("Force"))
}

#[test]
fn no_bundle_reuses_aborted_dots_while_a_replica_lacks_the_marker_even_after_a_restart() {
    let mut cluster = three_nodes(None);
    let Abort { name, neighbour, .. } = abort_bundle(&mut cluster);
    // The third node misses a write, and so adopts no vector without a pull.
    cluster.delay = |message| (!matches!(message, Message::Pull { .. })).then_some(1);
    cluster.isolated = Some(THIRD);
    assert_eq!(cluster.ask(RIVAL, USUAL, &format!("set {name} missed")), "OK");
    cluster.isolated = None;
    for _ in 0..2 {
        cluster.run(CALM);
        assert_eq!(set_all(&mut cluster, &[&neighbour], "1"), Stored(0));
        cluster.restart(ORIGIN);
    }
    cluster.heal();
    assert_eq!(set_all(&mut cluster, &[&neighbour], "1"), Stored(1));
    cluster.heal();
    assert_eq!(cluster.warnings, Vec::<String>::new());
}

#[test]
fn a_bundle_is_forced_although_both_replicas_are_wiped() {
    let mut cluster = three_nodes(None);
    stage(&mut cluster, &["a", "b"], "1");
    OTHERS.iter().for_each(|node| cluster.wipe(*node));
    cluster.restart(ORIGIN);
    cluster.heal();
    assert_eq!([get(&mut cluster, "a"), get(&mut cluster, "b")], ["1", "1"]);
}

#[test]
fn a_write_that_has_waited_long_for_a_bundle_does_not_undo_a_later_one() {
    let mut cluster = three_nodes(None);
    let name = key_at(&cluster, &OTHERS);
    cluster.delay = |message| Some(if is_store(message) { 3_000 } else { 1 });
    offer(&mut cluster, &[&name, "other"], "0");
    cluster.run(STAGED);
    let held = cluster.send(ORIGIN, USUAL, &format!("set {name} 1"));
    cluster.run(1_000);
    assert_eq!(cluster.ask(RIVAL, USUAL, &format!("set {name} 2")), "OK");
    let reply = cluster.reply(held);
    cluster.heal();
    assert_eq!(get(&mut cluster, &name), "2");
    assert_eq!(reply, "Err(Unavailable)");
}

#[test]
fn a_late_force_does_not_bring_back_a_key_that_was_deleted_in_the_outage() {
    for restarted in [&[ORIGIN, THIRD][..], &[THIRD]] {
        let mut cluster = three_nodes(None);
        let name = key_at(&cluster, &OTHERS);
        assert_eq!(cluster.ask(RIVAL, (2, 3), &format!("set {name} 0")), "OK");
        stage(&mut cluster, &[&name, "other"], "1");
        cluster.held_links.clear();
        cluster.split(&[ORIGIN]);
        assert_eq!(cluster.ask(RIVAL, USUAL, &format!("del {name}")), "1");
        restarted.iter().for_each(|node| cluster.restart(*node));
        cluster.delay = |message| (!is_store(message)).then_some(1);
        cluster.split(&[]);
        cluster.heal();
        assert_eq!([get(&mut cluster, &name), get(&mut cluster, "other")], ["nil", "1"]);
    }
}

#[test]
fn a_watch_from_an_earlier_start_of_the_origin_does_not_end_its_bundles() {
    let mut cluster = three_nodes(None);
    let watch = BundleMessage::Watch { bundle: u64::MAX, view: 0, keys: Vec::new() };
    cluster.step(THIRD, |node, out| model::Process::message(node, ORIGIN, watch.into(), out));
    cluster.run(2 * CALM);
    assert_eq!(set_all(&mut cluster, &["a", "b"], "1"), Stored(2));
}

#[test]
fn listings_succeed_between_steady_bundles() {
    let mut cluster = three_nodes(None);
    // A bundle can overtake a probe.
    cluster.delay = |message| Some(if matches!(message, Message::Probe { .. }) { 3 } else { 1 });
    let names = [[ORIGIN, THIRD], [RIVAL, ORIGIN], OTHERS].map(|nodes| key_at(&cluster, &nodes));
    let names = names.each_ref().map(String::as_str);
    assert_eq!(set_all(&mut cluster, &names, "0"), Stored(3));
    for (node, name) in NodeId::first(3).flat_map(|node| names.map(|name| (node, name))) {
        let key = Key::new(0, name.to_string().into());
        let consistency = Consistency::default();
        let request = Request { action: Action::Count(key.place()), key, consistency, past: None };
        let listing = cluster.call(node, Call::Execute(request.into()));
        while !cluster.has_outcome(listing) {
            assert_eq!(set_all(&mut cluster, &names, "1"), Stored(3));
        }
        assert!(cluster.reply(listing).starts_with("Ok(Count("));
    }
}

/// Returns nodes with files, whose origin has a bundle that it must force. While it was down, each
/// key but `last` has got a command, and has moved to a file. The bundle's messages are still lost.
fn overwritten(count: usize, command: impl Fn(&str) -> String) -> stored::Cluster {
    let mut cluster = stored::Cluster::new(64 << 10);
    let names = Vec::from_iter((0..count).map(|number| format!("k{number}")));
    let keys = Vec::from_iter(names.iter().map(String::as_str).chain(["last"]));
    cluster.is_lost = is_store;
    cluster.call(ORIGIN, bundle_of(Consistency::default(), &keys, "bundled"));
    cluster.run(10);
    cluster.crash(&[ORIGIN]);
    for name in &names {
        assert!(!cluster.ask(RIVAL, USUAL, &command(name)).starts_with("Err"));
    }
    cluster.crash(&[THIRD]);
    cluster.start(&[ORIGIN, THIRD]);
    cluster.run(CALM);
    for key in 0..64 {
        assert_eq!(cluster.ask(RIVAL, (2, 3), &format!("set {key} {}", "x".repeat(1_000))), "OK");
    }
    cluster.run(1_000);
    cluster
}

/// Checks the replies of each node by itself after a crash of all.
fn assert_outlasts_crash(cluster: &mut stored::Cluster, dialogue: &[(&str, &str)]) {
    cluster.crash(&NODES);
    for node in NODES {
        cluster.start(&[node]);
        for (line, reply) in dialogue {
            assert_eq!(cluster.ask(node, (1, 1), line), *reply, "{node}: {line}");
        }
        cluster.crash(&[node]);
    }
}

#[test]
fn a_forced_bundle_whose_keys_have_grown_is_merged_in_small_frames() {
    let mut cluster = overwritten(60, |name| format!("set {name} {}", "x".repeat(2_000)));
    cluster.largest_step = 0;
    cluster.is_lost = |_| false;
    cluster.run(2_000);
    assert!(cluster.largest_step < 20_000, "{} bytes", cluster.largest_step);
    assert_eq!(cluster.gauge(ORIGIN, "bundled_writes"), 61);
    assert_outlasts_crash(&mut cluster, &[("strlen k59", "2000"), ("get last", "bundled")]);
}

#[test]
fn a_forced_bundle_amends_the_collections_that_its_keys_have_become() {
    let fields = String::from_iter((0..12).map(|field| format!(" {field} {}", "x".repeat(1_000))));
    let mut cluster = overwritten(4, |name| format!("hset {name}{fields}"));
    cluster.is_lost = |_| false;
    cluster.wait_for("the commit", |cluster| cluster.gauge(ORIGIN, "bundled_writes") == 5);
    assert!(NODES.iter().all(|node| cluster.gauge(*node, "amended_bytes") > 0));
    assert_outlasts_crash(&mut cluster, &[("hlen k0", "12"), ("get last", "bundled")]);
    cluster.start(&NODES);
    // Such a key joins no bundle.
    for _ in 0..2 {
        cluster.call(ORIGIN, bundle_of(Consistency::default(), &["k1", "k2"], "again"));
        cluster.run(CALM);
    }
    assert_eq!(cluster.gauge(ORIGIN, "bundled_writes"), 0);
    assert_eq!(cluster.ask(ORIGIN, (2, 3), "set k1 alone"), "OK");
    assert_outlasts_crash(&mut cluster, &[("get k1", "alone"), ("hlen k2", "12")]);
}
