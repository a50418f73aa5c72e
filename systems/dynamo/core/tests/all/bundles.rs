//! `SET`s of different keys that share their rounds.

use std::collections::BTreeSet;

use dynamo::connection::{Bundling, NextWrites};
use dynamo::key::Key;
use dynamo::node::{BundleMessage, Call, Message, Mutant, Settings};
use dynamo::request::BundleOutcome::{self, Stored, Unknown};
use dynamo::request::{Action, Consistency, Quorum, Request};
use dynamo::store::Record;
use model::{NodeId, Random};

use crate::cluster::{CALM, Cluster, USUAL};

pub const ORIGIN: NodeId = NodeId(1);
pub const RIVAL: NodeId = NodeId(0);
pub const THIRD: NodeId = NodeId(2);
pub const OTHERS: [NodeId; 2] = [RIVAL, THIRD];

/// The milliseconds until the origin stages a bundle: two rounds.
pub const STAGED: u64 = 4;

/// Returns three nodes between two ticks, so that no message is in flight.
pub fn three_nodes(mutant: Option<Mutant>) -> Cluster {
    let mut cluster = Cluster::new(3, Settings::default(), mutant);
    cluster.run(10);
    cluster
}

fn offer_with(cluster: &mut Cluster, consistency: Consistency, names: &[&str], value: &str) -> u64 {
    cluster.call(ORIGIN, bundle_of(consistency, names, value))
}

pub fn bundle_of(consistency: Consistency, names: &[&str], value: &str) -> Call {
    let request = |name: &&str| {
        let words = ["set", name, value].map(|word| word.to_string().into());
        let key = Key::new(0, name.to_string().into());
        Request { key, action: Action::Commands(vec![words.into()]), consistency, past: None }
    };
    Call::Bundle(names.iter().map(request).collect())
}

pub fn offer(cluster: &mut Cluster, names: &[&str], value: &str) -> u64 {
    offer_with(cluster, Consistency::default(), names, value)
}

pub fn outcome(cluster: &mut Cluster, call: u64) -> BundleOutcome {
    for _ in 0..2 * CALM {
        if let Some(outcome) = cluster.bundle_outcomes.remove(&call) {
            return outcome;
        }
        cluster.run(1);
    }
    panic!("An offer has no reply.");
}

pub fn set_all(cluster: &mut Cluster, names: &[&str], value: &str) -> BundleOutcome {
    let call = offer(cluster, names, value);
    outcome(cluster, call)
}

/// Returns the name of a key whose preference list begins with these nodes.
pub fn key_at(cluster: &Cluster, nodes: &[NodeId]) -> String {
    let mut names = (0..1_000).map(|number| format!("k{number}"));
    names.find(|name| cluster.preference(name).starts_with(nodes)).unwrap()
}

pub fn is_store(message: &Message) -> bool {
    matches!(message, Message::Bundle(it) if matches!(**it, BundleMessage::Store { .. }))
}

/// Stages a bundle whose messages to the replicas then wait.
pub fn stage(cluster: &mut Cluster, names: &[&str], value: &str) -> u64 {
    let call = offer(cluster, names, value);
    cluster.run(STAGED);
    assert!(cluster.sent.last().is_some_and(is_store));
    cluster.held_links = vec![[ORIGIN, RIVAL], [ORIGIN, THIRD]];
    call
}

/// Sends the writes that a bundle has left one by one, as a connection does.
fn finish(cluster: &mut Cluster, call: u64, names: &[&str], value: &str) {
    let Stored(count) = outcome(cluster, call) else { panic!("A bundle is abandoned.") };
    for name in &names[count..] {
        assert_eq!(cluster.ask(ORIGIN, USUAL, &format!("set {name} {value}")), "OK");
    }
}

/// Returns the reply to a command, which must come within some milliseconds.
#[track_caller]
pub fn ask_within(cluster: &mut Cluster, millis: u64, node: NodeId, line: &str) -> String {
    let call = cluster.send(node, USUAL, line);
    cluster.run(millis);
    assert!(cluster.has_outcome(call), "{line} waits");
    cluster.reply(call)
}

pub fn get(cluster: &mut Cluster, name: &str) -> String {
    cluster.ask(ORIGIN, USUAL, &format!("get {name}"))
}

#[test]
fn a_hundred_sets_take_three_rounds_twelve_messages_and_four_frames() {
    let mut cluster = three_nodes(None);
    let names = Vec::from_iter((0..100).map(|number| format!("k{number}")));
    let names = Vec::from_iter(names.iter().map(String::as_str));
    for value in ["new", "replaced"] {
        let messages = cluster.sent.len();
        let frames = cluster.frames.len();
        let call = offer(&mut cluster, &names, value);
        cluster.run(6);
        assert!(cluster.bundle_outcomes.is_empty());
        cluster.run(1);
        assert_eq!(cluster.bundle_outcomes.remove(&call), Some(Stored(100)));
        // The origin also tells itself that the commit is durable.
        assert_eq!(cluster.sent.len() - messages, 12 + 1);
        let savers = Vec::from_iter(cluster.frames[frames..].iter().map(|(node, _)| node.0));
        assert_eq!(savers, [1, 0, 2, 1]);
    }
    // The replicas make up for a lost commit.
    cluster.frames.pop();
    NodeId::first(3).for_each(|node| cluster.restart(node));
    cluster.heal();
    for name in names {
        assert_eq!(get(&mut cluster, name), "replaced");
    }
}

/// Lets a replica increment a key of a bundle after a fault, while the watch at the other one is
/// late. Returns the reply to the increment, and the final value.
fn race_late_watch(mutant: Option<Mutant>, first: NodeId, fault: fn(&mut Cluster)) -> [String; 2] {
    let mut cluster = three_nodes(mutant);
    let name = key_at(&cluster, &[first]);
    assert_eq!(cluster.ask(ORIGIN, USUAL, &format!("set {name} 10")), "OK");
    // An increment undoes only a reset with an earlier stamp.
    cluster.ahead = Some(THIRD);
    cluster.held_links = vec![[ORIGIN, RIVAL]];
    let call = offer(&mut cluster, &[&name, "other"], "50");
    cluster.run(STAGED);
    fault(&mut cluster);
    cluster.held_links.push([THIRD, ORIGIN]);
    let increment = cluster.send(THIRD, USUAL, &format!("incr {name}"));
    cluster.run(2);
    cluster.held_links = vec![[THIRD, ORIGIN], [THIRD, RIVAL]];
    cluster.run(10);
    cluster.held_links.clear();
    cluster.announce_connections();
    finish(&mut cluster, call, &[&name, "other"], "50");
    let reply = cluster.reply(increment);
    cluster.heal();
    [reply, get(&mut cluster, &name)]
}

#[test]
fn an_increment_after_a_reset_or_a_restart_does_not_undo_an_acknowledged_set() {
    let reset: fn(&mut Cluster) = |cluster| {
        cluster.side = vec![ORIGIN];
        cluster.announce_connections_to(&[THIRD]);
        cluster.side.clear();
    };
    let restart: fn(&mut Cluster) = |cluster| {
        cluster.restart(THIRD);
        cluster.run(150);
    };
    for first in [ORIGIN, THIRD] {
        for fault in [reset, restart] {
            let [reply, value] = race_late_watch(None, first, fault);
            assert!(value == "50" || value == "51", "{reply}, then {value}");
        }
    }
    assert_eq!(race_late_watch(Some(Mutant::InspectsAtOnce), ORIGIN, reset), ["11", "11"]);
}

#[test]
fn a_replica_refuses_a_bundle_whose_key_was_read_for_a_write() {
    for (mutant, expected) in [(None, Stored(0)), (Some(Mutant::IgnoresChecks), Stored(2))] {
        let mut cluster = three_nodes(mutant);
        let name = key_at(&cluster, &OTHERS);
        let call = stage(&mut cluster, &[&name, "other"], "1");
        let rival = cluster.send(RIVAL, USUAL, &format!("setnx {name} 2"));
        cluster.run(2);
        cluster.held_links = vec![[RIVAL, THIRD]];
        assert_eq!(outcome(&mut cluster, call), expected);
        cluster.heal();
        assert_eq!(cluster.reply(rival), "1");
    }
}

/// Each link holds its messages at random times. A node that is slow but not suspected is no fault.
#[test]
fn on_slow_links_a_bundle_and_a_rival_have_a_serial_order() {
    let mut start = three_nodes(None);
    let names = [[ORIGIN, THIRD], [RIVAL, ORIGIN], OTHERS].map(|nodes| key_at(&start, &nodes));
    names.iter().for_each(|name| _ = start.ask(ORIGIN, USUAL, &format!("set {name} a")));
    start.run(5);
    let links = Vec::from_iter([[0, 1], [0, 2], [1, 0], [1, 2], [2, 0], [2, 1]]);
    let mut outcomes = BTreeSet::new();
    for seed in 0..budget::quick_or_long(300, 10_000) {
        let random = &mut Random::new(seed);
        let mut cluster = start.clone();
        let name = &*names[random.below(3) as usize];
        let quorums = if random.chance(1, 4) { (1, 2) } else { USUAL };
        let call = offer(&mut cluster, &[name, "other"], "set");
        let rival_time = random.below(16);
        let mut rival = None;
        for time in 0..30 {
            let [from, to] = links[random.below(6) as usize];
            let link = [NodeId(from), NodeId(to)];
            cluster.held_links.retain(|_| random.chance(3, 4));
            cluster.held_links.push(link);
            if time == rival_time {
                let node = NodeId(random.below(3) as u16);
                rival = Some(cluster.send(node, quorums, &format!("append {name} +")));
            }
            cluster.run(1);
        }
        cluster.held_links.clear();
        cluster.run(10);
        outcomes.insert(cluster.bundle_outcomes[&call] == Stored(2));
        finish(&mut cluster, call, &[name, "other"], "set");
        let length = cluster.reply(rival.unwrap());
        let value = cluster.ask(ORIGIN, (3, 2), &format!("get {name}"));
        let result = format!("{length}, then {value}");
        assert!(["2, then set", "4, then set+"].contains(&&*result), "seed {seed}: {result}");
    }
    assert_eq!(outcomes.len(), 2);
}

#[test]
fn an_origin_in_doubt_does_not_vote_even_after_a_restart() {
    let restarts: [fn(&mut Cluster); 3] = [
        |_| {},
        |cluster| cluster.restart(ORIGIN),
        |cluster| {
            cluster.checkpoint(ORIGIN);
            cluster.restart(ORIGIN);
        },
    ];
    for restart in restarts {
        for (mutant, expected) in [(None, "1"), (Some(Mutant::VotesInDoubt), "nil")] {
            let mut cluster = three_nodes(mutant);
            let earlier = key_at(&cluster, &[RIVAL, ORIGIN]);
            let later = key_at(&cluster, &[THIRD, ORIGIN]);
            stage(&mut cluster, &[&earlier, &later], "1");
            // Only the third node gets the bundle, and no node fetches it from there.
            cluster.held_links.clear();
            cluster.lost_direction = Some([ORIGIN, RIVAL]);
            cluster.delay = |message| match message {
                Message::Bundle(_) | Message::Pull { .. } => None,
                _ => Some(1),
            };
            cluster.run(1);
            cluster.lost_direction = None;
            assert_eq!(cluster.ask(THIRD, USUAL, &format!("get {later}")), "1");
            restart(&mut cluster);
            cluster.run(300);
            assert_eq!(cluster.ask(RIVAL, USUAL, &format!("get {earlier}")), expected);
            cluster.heal();
        }
    }
}

#[test]
fn a_listing_waits_for_an_origin_in_doubt() {
    for nodes in [[ORIGIN, THIRD], [RIVAL, ORIGIN]] {
        let mut cluster = three_nodes(None);
        let name = key_at(&cluster, &nodes);
        cluster.delay = |message| Some(if is_store(message) { 50 } else { 1 });
        let call = offer(&mut cluster, &[&name], "1");
        cluster.run(STAGED);
        let key = Key::new(0, name.into());
        let consistency = Consistency::default();
        let request = Request { action: Action::Count(key.place()), key, consistency, past: None };
        let listing = cluster.call(ORIGIN, Call::Execute(request.into()));
        assert_eq!(cluster.reply(listing), "Ok(Count(1))");
        assert_eq!(outcome(&mut cluster, call), Stored(1));
    }
}

#[test]
fn a_bundle_succeeds_at_once_although_a_replica_reads_its_key_and_crashes() {
    for nodes in [[RIVAL, THIRD], [RIVAL, ORIGIN], [THIRD, ORIGIN]] {
        let mut cluster = three_nodes(None);
        let name = key_at(&cluster, &nodes);
        let call = stage(&mut cluster, &[&name, "other"], "1");
        cluster.send(RIVAL, USUAL, &format!("get {name}"));
        cluster.run(5);
        cluster.disconnect(RIVAL);
        cluster.held_links.clear();
        cluster.run(3);
        assert_eq!(cluster.bundle_outcomes.remove(&call), Some(Stored(2)));
        assert_eq!(ask_within(&mut cluster, 10, THIRD, &format!("get {name}")), "1");
        assert_eq!(set_all(&mut cluster, &["a", "b"], "2"), Stored(0));
    }
}

#[test]
fn a_bundle_is_forced_soon_if_one_replica_refuses_it_and_the_other_is_lost() {
    let mut cluster = three_nodes(None);
    let name = key_at(&cluster, &OTHERS);
    let call = stage(&mut cluster, &[&name, "other"], "1");
    cluster.run(1);
    assert_eq!(cluster.ask(RIVAL, USUAL, &format!("set {name} rival")), "OK");
    cluster.disconnect(RIVAL);
    cluster.held_links.clear();
    cluster.run(300);
    assert_eq!(cluster.bundle_outcomes.remove(&call), Some(Unknown(2)));
    assert_eq!(get(&mut cluster, &name), "rival");
    assert_eq!(ask_within(&mut cluster, 20, ORIGIN, "del other"), "1");
    cluster.side.clear();
    cluster.announce_connections();
    cluster.heal();
    assert_eq!(get(&mut cluster, "other"), "nil");
}

#[test]
fn a_slow_link_delays_no_other_client_and_soon_ends_the_offers() {
    let mut cluster = three_nodes(None);
    let name = key_at(&cluster, &[RIVAL, ORIGIN]);
    cluster.held_links = vec![[ORIGIN, THIRD]];
    let call = offer(&mut cluster, &[&name, "other"], "1");
    for node in [ORIGIN, RIVAL] {
        assert_eq!(ask_within(&mut cluster, 10, node, &format!("set {name} 2")), "OK");
    }
    cluster.run(300);
    assert_eq!(cluster.bundle_outcomes.remove(&call), Some(Stored(0)));
    let call = offer(&mut cluster, &["a", "b"], "1");
    assert_eq!(cluster.bundle_outcomes.remove(&call), Some(Stored(0)));
    cluster.heal();
    assert_eq!(set_all(&mut cluster, &["a", "b"], "1"), Stored(2));
}

#[test]
fn a_later_write_at_the_origin_follows_a_slow_bundle_and_succeeds() {
    let mut cluster = three_nodes(None);
    let name = key_at(&cluster, &OTHERS);
    let call = stage(&mut cluster, &[&name, "other"], "earlier");
    let later = cluster.send(ORIGIN, USUAL, &format!("set {name} later"));
    cluster.run(150);
    cluster.held_links.clear();
    assert_eq!(outcome(&mut cluster, call), Stored(2));
    assert_eq!(cluster.reply(later), "OK");
    cluster.heal();
    assert_eq!(get(&mut cluster, &name), "later");
}

#[test]
fn a_later_write_at_the_origin_ends_a_bundle_that_is_not_staged() {
    let mut cluster = three_nodes(None);
    let name = key_at(&cluster, &OTHERS);
    cluster.delay = |message| Some(if matches!(message, Message::Bundle(_)) { 20 } else { 1 });
    let call = offer(&mut cluster, &["other", &name], "earlier");
    assert_eq!(cluster.ask(ORIGIN, USUAL, &format!("set {name} later")), "OK");
    assert_eq!(outcome(&mut cluster, call), Stored(1));
    cluster.heal();
    assert_eq!(get(&mut cluster, &name), "later");
}

#[test]
fn a_stalled_origin_blocks_no_key_and_its_bundle_then_yields() {
    for time in 1..=STAGED {
        let mut cluster = three_nodes(None);
        let name = key_at(&cluster, &OTHERS);
        let call = offer(&mut cluster, &[&name, "other"], "50");
        cluster.run(time);
        cluster.paused = Some(ORIGIN);
        cluster.held_links = vec![[ORIGIN, RIVAL], [ORIGIN, THIRD]];
        assert_eq!(ask_within(&mut cluster, 6, THIRD, &format!("incr {name}")), "1");
        cluster.run(CALM);
        cluster.heal();
        assert_eq!(outcome(&mut cluster, call), Stored(0));
        assert_eq!([get(&mut cluster, &name), get(&mut cluster, "other")], ["1", "nil"]);
        assert_eq!(set_all(&mut cluster, &["other", "more"], "1"), Stored(2));
        cluster.heal();
    }
}

#[test]
fn a_bundle_that_only_a_crashed_origin_has_ends_as_a_whole() {
    for (restarted, expected) in [(&[ORIGIN][..], "nil"), (&[ORIGIN, THIRD], "1")] {
        let mut cluster = three_nodes(None);
        stage(&mut cluster, &["a", "b", "c"], "1");
        cluster.held_links.clear();
        cluster.split(&[ORIGIN]);
        assert_eq!(cluster.ask(RIVAL, USUAL, "set a later"), "OK");
        restarted.iter().for_each(|node| cluster.restart(*node));
        cluster.heal();
        assert_eq!(["a", "b", "c"].map(|it| get(&mut cluster, it)), ["later", expected, expected]);
        assert_eq!(cluster.warnings, Vec::<String>::new());
    }
}

#[test]
fn a_bundle_ends_before_a_key_that_is_not_plain_or_differs_or_repeats() {
    for line in ["sadd c x", "incr c", "set c v ex 100"] {
        let mut cluster = three_nodes(None);
        cluster.ask(ORIGIN, USUAL, line);
        assert_eq!(set_all(&mut cluster, &["a", "b", "c", "d"], "1"), Stored(2), "{line}");
        assert_eq!(cluster.ask(ORIGIN, USUAL, "get d"), "nil");
        cluster.heal();
    }
    let mut cluster = three_nodes(None);
    assert_eq!(set_all(&mut cluster, &["a", "b", "a"], "1"), Stored(2));
    let name = key_at(&cluster, &OTHERS);
    cluster.lost_direction = Some([OTHERS[0], ORIGIN]);
    assert_eq!(cluster.ask(OTHERS[0], USUAL, &format!("set {name} missed")), "OK");
    cluster.lost_direction = None;
    assert_eq!(set_all(&mut cluster, &["a", &name], "2"), Stored(1));
    cluster.heal();
}

#[test]
fn other_rings_and_other_quorums_get_no_bundles() {
    let assert_refuses = |cluster: &mut Cluster, consistency| {
        let call = offer_with(cluster, consistency, &["a", "b"], "1");
        assert_eq!(outcome(cluster, call), Stored(0));
        cluster.run(10);
        let mut records = cluster.frames.iter().flat_map(|(_, records)| records);
        assert!(!records.any(|record| matches!(record, Record::Bundle(_))));
    };
    let usual = Consistency::default();
    assert_refuses(&mut Cluster::new(4, Settings::default(), None), usual);
    assert_refuses(&mut three_nodes(None), Consistency { write: 3, ..usual });
    assert_refuses(&mut three_nodes(None), Consistency { quorum: Quorum::Linearizable, ..usual });
}

#[test]
fn each_write_runs_once_in_its_order_and_refusals_cost_few_offers() {
    for most in [0, 1, 2, 7, 1_000] {
        let mut bundling = Bundling::new(1_000);
        let mut done = 0;
        let mut offered = 0;
        let mut offers = BTreeSet::new();
        while let Some(next) = bundling.advance() {
            match next {
                NextWrites::Alone(index) => {
                    assert_eq!(index, done);
                    done += 1;
                }
                NextWrites::Offer(range) => {
                    assert!(range.start == done && offers.insert(done));
                    offered += range.len();
                    done += range.len().min(most);
                    bundling.record(range.len().min(most));
                }
            }
        }
        assert_eq!(done, 1_000);
        assert!(offered <= 6_000 && (most > 1 || offers.len() <= 10), "{most}: {offered}");
    }
}
