//! Streams and their groups.

use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::commands::execute;
use dynamo_types::{Edit, Object, Reply};

use crate::replica::{Replica, words};

/// One key of a consistent cluster.
#[derive(Clone, Default)]
pub struct Serial {
    pub object: Arc<Object>,
    pub now: u64,
    writes: u64,
}

impl Serial {
    pub fn execute(&mut self, words: &[Bytes]) -> Reply {
        self.writes += 1;
        execute(words, &mut Edit::serial(&mut self.object, self.writes, self.writes, self.now))
    }

    /// Executes commands that are separated by semicolons, and returns the last reply as text.
    pub fn run(&mut self, lines: &str) -> String {
        lines.split("; ").fold(String::new(), |_, line| self.execute(&words(line)).to_string())
    }
}

#[test]
fn ids_follow_the_time_of_the_log_and_never_go_back() {
    let mut key = Serial { now: 500, ..Serial::default() };
    assert_eq!(key.run("xadd s * a 1"), "500-0");
    assert_eq!(key.run("xadd s * a 2"), "500-1");
    key.now = 400;
    assert_eq!(key.run("xtrim s maxlen 0; xadd s * a 3"), "500-2");
    assert!(key.run("xadd s 500-2 a 4").contains("equal or smaller"));
    assert_eq!(key.run("xadd s 500-18446744073709551615 a 5; xadd s * a 6"), "501-0");
}

#[test]
fn an_empty_stream_exists_until_it_expires() {
    let mut key = Serial::default();
    assert_eq!(key.run("xadd s 1 a 1; pexpire s 10; xdel s 1; type s"), "stream");
    assert_eq!(key.run("pttl s"), "10");
    assert!(key.run("lpush s a").starts_with("WRONGTYPE"));
    key.now = 11;
    assert_eq!(key.run("exists s"), "0");
    assert_eq!(key.run("xadd s 1 a 1"), "1-0");
}

#[test]
fn an_entry_goes_to_one_consumer_until_another_claims_it() {
    let mut key = Serial::default();
    key.run("xgroup create s g $ mkstream; xadd s 1 a 1; xadd s 2 a 2");
    assert_eq!(key.run("xreadgroup group g ann count 1 streams s >"), "[s [[1-0 [a 1]]]]");
    assert_eq!(key.run("xreadgroup group g bob streams s >"), "[s [[2-0 [a 2]]]]");
    assert_eq!(key.run("xreadgroup group g bob streams s >"), "nil");
    key.now = 99;
    assert_eq!(key.run("xack s g 2; xautoclaim s g bob 100 0"), "[0-0 [] []]");
    key.now = 100;
    assert_eq!(key.run("xautoclaim s g bob 100 0"), "[0-0 [[1-0 [a 1]]] []]");
    assert_eq!(key.run("xpending s g - + 9"), "[[1-0 bob 0 2]]");
    assert_eq!(key.run("xreadgroup group g ann streams s 0"), "[s []]");
}

#[test]
fn a_group_that_is_destroyed_leaves_nothing_and_spares_those_with_similar_names() {
    let mut key = Serial::default();
    key.run("xadd s 1 a 1; xgroup create s gg 0; xreadgroup group gg c streams s >");
    let before = key.object.bytes();
    assert_eq!(
        key.run("xgroup create s g 0; xreadgroup group g gc streams s >; xgroup destroy s g"),
        "1"
    );
    assert_eq!(key.object.bytes(), before);
    assert_eq!(key.run("xpending s gg"), "[1 1-0 1-0 [[c 1]]]");
}

#[test]
fn approximate_trimming_bounds_a_stream_of_large_entries_with_a_low_limit() {
    let mut key = Serial::default();
    let add = format!("xadd s maxlen ~ 10 limit 5 * a {}", "x".repeat(2_000));
    (0..100).for_each(|_| _ = key.run(&add));
    assert!((10..13).contains(&key.run("xlen s").parse().unwrap()));
}

#[test]
fn a_reply_cannot_repeat_an_entry_without_bound() {
    let mut key = Serial::default();
    key.run("xadd s 1 a 1; xgroup create s g 0");
    assert!(key.run(&format!("xclaim s g c 0{} force", " 1".repeat(17))).starts_with("TOOLARGE"));
    let read = format!("xread streams{}{}", " s".repeat(17), " 0".repeat(17));
    assert!(key.run(&read).starts_with("TOOLARGE"));
}

#[test]
fn without_a_leader_no_command_and_no_payload_makes_a_stream() {
    let mut source = Serial::default();
    source.run("xadd s 1 a 1");
    let Reply::Bulk(of_redis) = source.execute(&words("dump s")) else { panic!() };
    let own = dynamo_types::commands::dump(&source.object, 0).unwrap();
    let restores = [of_redis, own].map(|it| [words("restore s 0"), vec![it]].concat());
    let others = ["xadd s * a 1", "xgroup create s g 0 mkstream"].map(words);
    for command in restores.iter().chain(&others) {
        let mut replica = Replica::new(1);
        assert!(replica.execute(command).to_string().contains("--leaderless"));
        assert!(replica.object.is_empty());
    }
}

#[test]
fn the_lag_of_a_group_is_the_number_of_entries_that_it_has_yet_to_deliver() {
    for (history, progress) in [
        ("xtrim s maxlen 1", "entries-read 1 lag 1"),
        ("xtrim s maxlen 2; xreadgroup group g c count 1 streams s >", "entries-read 4 lag 1"),
        ("xdel s 1 2", "entries-read 1 lag 3"),
        ("xdel s 2", "entries-read 1 lag nil"),
        ("xdel s 2; xreadgroup group g c streams s >", "entries-read 5 lag 0"),
        ("xtrim s maxlen 0", "entries-read 1 lag 0"),
        ("xgroup setid s g $ entriesread 100", "entries-read 5 lag 0"),
        ("xclaim s g c 0 1 lastid 3", "entries-read nil lag nil"),
    ] {
        let mut key = Serial::default();
        (1..=5).for_each(|id| _ = key.run(&format!("xadd s {id} a 1")));
        key.run("xgroup create s g 0; xreadgroup group g c count 1 streams s >");
        key.run(history);
        let groups = key.run("xinfo groups s");
        assert!(groups.contains(progress), "{history}: {groups}");
    }
}
