//! A write gets `UNKNOWN`, its client writes again, and then the first coordinator returns.

use dynamo::node::{Message, Settings};

use crate::cluster::{Cluster, USUAL};

/// The first state, the abandoned write, the later writes, a read, and its reply in the end.
const STORIES: &[[&str; 5]] = &[
    ["set k a", "set k b ex 900", "del k", "exists k", "0"],
    ["set k a", "set k b ex 900", "set k c", "ttl k", "-1"],
    ["set k a", "append k b", "set k c; getdel k", "exists k", "0"],
    ["set k a", "expire k 900", "persist k", "ttl k", "-1"],
    ["del k", "setnx k a", "del k", "exists k", "0"],
    ["del k", "incr k", "del k", "exists k", "0"],
    ["set k a", "del k", "set k b", "get k", "b"],
    ["sadd k a", "sadd k b", "sadd k c; srem k b", "scard k", "2"],
    ["sadd k a", "sadd k a", "sadd k b", "scard k", "2"],
    ["hset k a 1 b 1", "hset k a 2", "hdel k a", "hkeys k", "[b]"],
    ["zadd k 1 a", "zincrby k 1 a", "zpopmin k", "exists k", "0"],
    ["rpush k a", "rpush k b", "lrem k 0 b", "lrange k 0 -1", "[a]"],
    ["rpush k a", "rpush k b", "del k", "exists k", "0"],
    ["set k 10", "del k", "incr k; incr k", "get k", "12"],
    ["incrby k 10", "set k 5 ex 900", "incr k", "get k", "11"],
    ["hset k a 10", "hset k a 5", "hincrby k a 1", "hget k a", "11"],
    ["del k", "set k a ex 900", "setnx k b", "get k", "b"],
    ["set k a", "del k", "expire k 900; set k b", "get k", "b"],
    ["rpush k a b", "rpush k x", "ltrim k 0 1; lpop k", "lrange k 0 -1", "[b]"],
    ["rpush k a b", "lpush k x", "lpush k c & ltrim k 0 1", "llen k", "2"],
    ["rpush k a b", "lpush k x", "ltrim k -2 -1; lpush k c", "lrange k 0 -1", "[c a b]"],
    ["rpush k a", "rpush k x", "ltrim k 1 0", "exists k", "0"],
    ["zadd k 9 a", "zadd k 5 x", "zremrangebyscore k 0 5; zadd k 1 b", "zrange k 0 -1", "[b a]"],
    ["zadd k 0 a", "zadd k 0 x", "zremrangebylex k (a +", "zrange k 0 -1", "[a]"],
    ["zadd k 9 a", "zadd k 5 x", "zremrangebyrank k 0 -2", "zrange k 0 -1", "[a]"],
    ["del k", "sadd k x", "rpush k a", "lrange k 0 -1", "[a]"],
    ["del k", "set k x ex 900", "sadd k a", "ttl k", "-1"],
    ["sadd k a", "set k x ex 900", "sadd k b", "sismember k b", "1"],
];

fn loses_updates(message: &Message) -> Option<u64> {
    (!matches!(message, Message::Update { .. })).then_some(1)
}

#[test]
fn an_abandoned_write_does_not_overtake_later_ones() {
    let start = Cluster::new(3, Settings::default(), None);
    let primaries = start.preference("k");
    for [first, abandoned, later, read, expected] in STORIES {
        // The coordinator pauses before the request, within its read, or after its own write.
        for millis in [0, 2, 3] {
            let mut cluster = start.clone();
            cluster.ask(primaries[2], (2, 3), first);
            cluster.delay = loses_updates;
            let call = cluster.send(primaries[2], USUAL, abandoned);
            cluster.run(millis);
            cluster.paused = Some(primaries[0]);
            cluster.delay = |_| Some(1);
            assert_eq!(cluster.reply(call), "Err(Unknown)");
            for line in later.split("; ") {
                assert!(!cluster.ask(primaries[2], USUAL, line).starts_with("Err"), "{line}");
            }
            cluster.heal();
            let reply = cluster.ask(primaries[0], USUAL, read);
            assert_eq!(reply, *expected, "{abandoned}, paused after {millis} ms, then {later}");
        }
    }
}

#[test]
fn a_coordinator_that_resumes_does_not_execute_a_write_whose_client_has_moved_on() {
    for millis in [0, 2] {
        let mut cluster = Cluster::new(3, Settings::default(), None);
        let primaries = cluster.preference("k");
        assert_eq!(cluster.ask(primaries[2], (2, 3), "set k 10"), "OK");
        let call = cluster.send(primaries[2], USUAL, "del k");
        cluster.run(millis);
        cluster.paused = Some(primaries[0]);
        assert_eq!(cluster.reply(call), "Err(Unknown)");
        assert_eq!(cluster.ask(primaries[1], USUAL, "incr k"), "11");
        cluster.heal();
        assert_eq!(cluster.ask(primaries[0], USUAL, "get k"), "11");
    }
}

#[test]
fn a_write_that_only_its_coordinator_has_stored_does_not_survive_a_later_deletion() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let primaries = cluster.preference("k");
    cluster.delay = |it| {
        if matches!(it, Message::Page { .. } | Message::Repair(_)) {
            None
        } else {
            loses_updates(it)
        }
    };
    assert_eq!(cluster.ask(primaries[2], USUAL, "sadd k a"), "Err(Unknown)");
    cluster.split(&primaries[..1]);
    cluster.delay = |_| Some(1);
    assert_eq!(cluster.ask(primaries[2], USUAL, "del k"), "0");
    cluster.heal();
    assert_eq!(cluster.ask(primaries[0], USUAL, "exists k"), "0");
}

#[test]
fn a_write_whose_origin_has_died_does_not_overtake_later_ones() {
    let start = Cluster::new(3, Settings::default(), None);
    let primaries = start.preference("k");
    let plain_set = ["set k a", "set k b", "del k", "exists k", "0"];
    for [first, abandoned, later, read, expected] in STORIES.iter().chain([&plain_set]) {
        for millis in [0, 2, 3] {
            let mut cluster = start.clone();
            cluster.ask(primaries[2], (2, 3), first);
            cluster.delay = loses_updates;
            cluster.send(primaries[2], USUAL, abandoned);
            cluster.run(millis);
            cluster.paused = Some(primaries[0]);
            cluster.delay = |_| Some(1);
            cluster.restart(primaries[2]);
            cluster.run(1_500);
            for line in later.split("; ") {
                assert!(!cluster.ask(primaries[1], USUAL, line).starts_with("Err"), "{line}");
            }
            cluster.heal();
            let reply = cluster.ask(primaries[0], USUAL, read);
            assert_eq!(reply, *expected, "{abandoned}, paused after {millis} ms, then {later}");
        }
    }
}

#[test]
fn a_set_at_a_node_that_is_cut_off_never_shows_after_a_deletion_elsewhere() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let primaries = cluster.preference("k");
    cluster.side = vec![primaries[0]];
    assert_eq!(cluster.ask(primaries[0], USUAL, "set k a"), "Err(Unknown)");
    cluster.restart(primaries[0]);
    assert_eq!(cluster.ask(primaries[1], USUAL, "del k"), "0");
    cluster.side.clear();
    for _ in 0..200 {
        assert_eq!(cluster.ask(primaries[1], USUAL, "get k"), "nil");
    }
    cluster.heal();
    assert!(!primaries.iter().any(|primary| cluster.stores(*primary, "k")));
}

#[test]
fn a_node_that_resumes_does_not_execute_the_write_of_its_own_client() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let primaries = cluster.preference("k");
    let call = cluster.send(primaries[0], USUAL, "set k a ex 900");
    cluster.paused = Some(primaries[0]);
    assert_eq!(cluster.ask(primaries[1], USUAL, "set k b"), "OK");
    cluster.heal();
    assert_eq!(cluster.reply(call), "Err(Unavailable)");
    assert_eq!(cluster.ask(primaries[0], USUAL, "get k"), "b");
}

#[test]
fn a_write_without_a_fence_stays_removed_if_the_removal_is_repeated_and_abandoned() {
    for removal in ["del k", "srem k x"] {
        let mut cluster = Cluster::new(3, Settings::default(), None);
        let primaries = cluster.preference("k");
        cluster.delay = loses_updates;
        cluster.send(primaries[2], USUAL, "sadd k x");
        cluster.run(3);
        cluster.paused = Some(primaries[0]);
        cluster.delay = |_| Some(1);
        cluster.restart(primaries[2]);
        cluster.run(1_500);
        assert_eq!(cluster.ask(primaries[2], USUAL, removal), "0");
        cluster.delay = |it| (!matches!(it, Message::Result(..))).then_some(1);
        assert_eq!(cluster.ask(primaries[2], USUAL, removal), "Err(Unknown)");
        cluster.delay = |_| Some(1);
        cluster.run(1_000);
        cluster.heal();
        assert_eq!(cluster.ask(primaries[0], USUAL, "exists k"), "0", "{removal}");
    }
}
