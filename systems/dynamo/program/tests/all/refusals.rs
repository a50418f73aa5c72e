//! The commands that a leaderless node refuses, because their results would be wrong.

use crate::cluster;
use crate::connection::Connection;

const REFUSED: [(&str, &str); 4] = [
    (
        "CROSSSLOT",
        "mset s 2 t 2, rename s t, move s 1, copy s t, smove e f a, sunion e f, sunionstore f e, \
         bitop not t s, sort q by w*, sort_ro q get # get w*, sort q by nosort store t",
    ),
    (
        "ERR A leaderless cluster has no conditional writes",
        "set t 2 NX, set s 2 ex 90 xx, set s 2 get, setnx t 2, msetnx t 2, hsetnx h b 1, \
         getset s 2, renamenx s t, lpushx q 3, zadd z ch gt 5 a, geoadd t nx 1 1 a, \
         expire s 90 gt, restore t 0 x",
    ),
    (
        "ERR A leaderless cluster has no pops",
        "lpop q, brpop q 0, lmove q q left right, blmpop 0 1 q left, spop e, zpopmin z, getdel s",
    ),
    (
        "ERR A leaderless cluster could lose this increment",
        "incrbyfloat s 1, hincrbyfloat h a 1, zincrby z 1 a, zadd z incr 1 a, \
         bitfield s incrby u8 0 1",
    ),
];

#[test]
fn several_keys_conditions_pops_and_increments_of_floats_change_nothing() {
    let cluster = cluster(1, &[]);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("set s 1", "OK"), ("rpush q 2 1", "2"), ("sadd e a", "1")]);
    client.expect(&[("hset h a 1", "1"), ("zadd z 1 a", "1")]);
    for (error, lines) in REFUSED {
        for line in lines.split(", ") {
            client.expect(&[(line, error), ("multi", "OK"), (line, error), ("exec", "EXECABORT")]);
            // A pipeline takes another path.
            client.send(&format!("{line}\r\n{line}"));
            assert!(client.receive().starts_with(error) && client.receive().starts_with(error));
        }
    }
    client.expect(&[("dbsize", "5"), ("get s", "1"), ("ttl s", "-1"), ("lrange q 0 -1", "[2 1]")]);
    client.expect(&[("smembers e", "[a]"), ("hgetall h", "[a 1]"), ("zscore z a", "1")]);
}

#[test]
fn commands_that_only_look_like_those_run() {
    // The manual of release 5 shows this flag.
    let cluster = cluster(1, &["--refuse-cross-key"]);
    Connection::new(&cluster, 0).expect(&[
        ("set nx get", "OK"),
        ("mset a 1", "OK"),
        ("zadd z ch 1 nx 2 incr", "2"),
        ("rpush q 2 1", "2"),
        ("sort q by nosort", "[2 1]"),
        ("sort q get # get plain", "[1 nil 2 nil]"),
        ("mget a nx b", "[1 get nil]"),
        ("exists a nx b", "2"),
        ("del a nx b", "2"),
        ("flushdb", "OK"),
    ]);
}

#[test]
fn a_transaction_needs_one_key_or_one_command() {
    let cluster = cluster(1, &[]);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("set a 1", "OK")]);
    for second in ["set b 2", "select 1", "publish news a", "flushdb", "dynamo.put a - 1"] {
        client.expect(&[("multi", "OK"), ("set a 2", "QUEUED"), (second, "QUEUED")]);
        client.expect(&[("exec", "CROSSSLOT"), ("exec", "ERR EXEC without MULTI")]);
    }
    client.expect(&[("mget a b", "[1 nil]")]);
    client.expect(&[("multi", "OK"), ("incr a", "QUEUED"), ("expire a 90", "QUEUED")]);
    client.expect(&[("exec", "[2 1]"), ("multi", "OK"), ("ping", "QUEUED"), ("exec", "[PONG]")]);
    client.expect(&[("multi", "OK"), ("exec", "[]")]);
}
