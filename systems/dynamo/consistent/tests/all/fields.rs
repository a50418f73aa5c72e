//! Fields of hashes that expire, and the format that they need.

use std::time::Duration;

use dynamo_consistent::lab::run_alone;
use dynamo_consistent::{Action, Batch, Ending, Engine, Outcome, Store, Watch};
use dynamo_types::Reply;
use model::NodeId;

use crate::cluster::{Cluster, HOUR, NODES, pipeline};

const NO_SCRIPTS: Engine = Engine(|_, _, _| Ending::new(Ok(Reply::Null), Duration::ZERO));

/// Runs the commands between semicolons at a time, and returns their replies.
fn ask(store: &mut Store, now: u64, lines: &str) -> String {
    let Outcome::Done { replies, .. } = run_alone(store, pipeline(0, lines), now, NO_SCRIPTS)
    else {
        panic!("A pipeline is not aborted.");
    };
    Vec::from_iter(replies.iter().map(Reply::to_string)).join(" ")
}

/// Returns whether a transaction that watches `k` at the time 1 aborts after a pipeline.
fn aborts(start: &str, now: u64, lines: &str) -> bool {
    let mut store = Store::default();
    ask(&mut store, 1, start);
    let question = Batch::new(0, vec![Action::Version("k".into())]);
    let Outcome::Done { replies, writes } = run_alone(&mut store, question, 1, NO_SCRIPTS) else {
        panic!("A read is not aborted.");
    };
    let Reply::Integer(version) = replies[0] else { panic!("{replies:?}") };
    ask(&mut store, now, lines);
    let mut transaction = pipeline(0, "ping");
    transaction.is_transaction = true;
    transaction.watches.push(Watch::new(0, "k".into(), version as u64, writes));
    matches!(run_alone(&mut store, transaction, now, NO_SCRIPTS), Outcome::Aborted(_))
}

#[test]
fn no_command_sees_a_field_after_its_time_and_the_last_one_ends_its_key() {
    let store = &mut Store::default();
    ask(store, 1, "hsetex h pxat 10 fields 1 a 1; hsetex h pxat 20 fields 1 b 2");
    assert_eq!(ask(store, 10, "hlen h; hpttl h fields 3 a b c"), "2 [0 10 -2]");
    assert_eq!(ask(store, 11, "hgetall h; hlen h; copy h g; hincrby g a 5"), "[b 2] 1 1 5");
    assert_eq!(ask(store, 20, "dbsize; hpexpiretime g fields 2 a b"), "2 [-1 20]");
    assert_eq!(ask(store, 21, "dbsize; keys *; type h; renamenx g h"), "1 [g] none 1");
    assert_eq!(ask(store, 21, "hgetall h"), "[a 5]");
}

#[test]
fn a_new_value_ends_the_time_of_a_field_and_an_increment_keeps_it() {
    let store = &mut Store::default();
    ask(store, 1, "hsetex h pxat 10 fields 4 a 1 b 1 c 1 d 1");
    ask(store, 2, "hset h a 2; hincrby h b 1; hincrbyfloat h c 0.5; hdel h d; hsetnx h d 3");
    assert_eq!(ask(store, 2, "hpexpiretime h fields 4 a b c d"), "[-1 10 10 -1]");
}

#[test]
fn watch_aborts_exactly_where_redis_does() {
    const HASH: &str = "hset k b 1; hsetex k pxat 10 fields 1 a 1";
    for (start, now, lines, expected) in [
        (HASH, 10, "hget k a; hpersist k fields 1 b", false),
        (HASH, 11, "ping", true),
        (HASH, 11, "hdel k other", true),
        ("setbit k 0 1", 1, "setbit k 0 1; setbit k 7 0; bitfield k incrby u8 0 0", false),
        ("setbit k 0 1", 1, "setbit k 8 0", true),
        ("setbit k 0 1", 1, "bitfield k set u1 0 0", true),
        ("rpush k a", 1, "ltrim k 0 -1", true),
        ("ping", 1, "ltrim k 0 -1", false),
    ] {
        assert_eq!(aborts(start, now, lines), expected, "{lines} at {now}");
    }
}

#[test]
fn the_leader_sweeps_fields_that_nobody_reads() {
    let mut cluster = Cluster::new([HOUR; NODES], &[]);
    cluster.ask(NodeId(1), "hset h a 1");
    let size = cluster.ask(NodeId(1), "memory usage h");
    assert_eq!(cluster.ask(NodeId(1), "hsetex h px 3000 fields 2 b 1 c 1"), "1");
    assert_ne!(cluster.ask(NodeId(2), "memory usage h"), size);
    cluster.run();
    assert_eq!(cluster.data_bytes(NodeId(2)).to_string(), size);
}

#[test]
fn the_first_command_on_times_of_fields_raises_format_1_even_if_it_only_reads() {
    for (line, reply) in [("hsetex h ex 100 fields 1 a 1", "1"), ("httl h fields 1 a", "[-2]")] {
        let mut cluster = Cluster::new([HOUR; NODES], &[NodeId(0), NodeId(1)]);
        assert_eq!(cluster.ask(NodeId(0), line), reply);
    }
}
