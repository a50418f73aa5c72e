//! Keyspace notifications, which only the consistent mode has.

use testkit::Cluster;

use crate::connection::Connection;
use crate::{PROGRAM, cluster};

fn subscribe(cluster: &Cluster, node: u16, pattern: &str) -> Connection {
    let mut subscriber = Connection::new(cluster, node);
    subscriber.expect(&[(&format!("psubscribe {pattern}"), "[psubscribe")]);
    subscriber
}

/// Checks the ends of the next messages, which have commas between them.
#[track_caller]
fn assert_receives(subscriber: &mut Connection, messages: &str) {
    for expected in messages.split(", ") {
        let message = subscriber.receive();
        assert!(message.ends_with(&format!("{expected}]")), "{message} is not {expected}");
    }
}

#[test]
fn every_node_announces_an_expiry_once_and_the_setting_survives_a_restart() {
    let mut cluster = Cluster::prepared(PROGRAM, 3, &["--consistent"], |_| {});
    Connection::new(&cluster, 0).expect(&[("config set notify-keyspace-events Ex", "OK")]);
    cluster.kill_all();
    cluster.start().unwrap();
    let subscribers = [0, 1, 2].map(|node| subscribe(&cluster, node, "*"));
    let mut client = Connection::new(&cluster, 1);
    client.expect(&[("config get notify*", "[notify-keyspace-events xE]"), ("select 2", "OK")]);
    client.expect(&[("set deleted 1", "OK"), ("del deleted", "1"), ("set session 1 px 1", "OK")]);
    for mut subscriber in subscribers {
        assert_receives(&mut subscriber, "__keyevent@2__:expired session");
    }
    let mut subscriber = subscribe(&cluster, 2, "*");
    client.expect(&[("set late 1 pxat 1", "OK"), ("config set notify-keyspace-events ''", "OK")]);
    client.expect(&[("set unheard 1 pxat 1", "OK"), ("publish end 1", "")]);
    assert_receives(&mut subscriber, "__keyevent@2__:expired late, end 1");
}

#[test]
fn commands_scripts_and_evictions_cause_the_events_that_they_cause_in_redis() {
    let flags = ["--consistent", "--maxmemory-policy=volatile-ttl", "--max-data-bytes=100000"];
    let cluster = Cluster::prepared(PROGRAM, 1, &flags, |_| {});
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("config set notify-keyspace-events Kge", "OK")]);
    let mut subscriber = subscribe(&cluster, 0, "__keyspace@*");
    for (command, messages) in [
        ("set a 1 ex 1000", "0__:a expire"),
        ("set a 2 keepttl\r\npersist a", "a persist"),
        ("rename a b", "a rename_from, b rename_to"),
        ("copy b a\r\nmove a 1", "a copy_to, 0__:a move_from, 1__:a move_to"),
        ("sadd s 1\r\nsunionstore t s\r\nsmove s t 1", "s del"),
        ("eval \"redis.call('del', 'b') string.rep('a', 2^40)\" 0\r\ndel a t", "t del"),
        ("eval \"redis.call('expire', 'b', 1000)\" 0", "b expire"),
        ("setrange b 100000 x", "b evicted"),
    ] {
        client.send(command);
        command.lines().for_each(|_| _ = client.receive());
        assert_receives(&mut subscriber, messages);
    }
}

#[test]
fn each_type_has_its_events() {
    let cluster = Cluster::prepared(PROGRAM, 1, &["--consistent"], |_| {});
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("config set notify-keyspace-events KAn", "OK")]);
    client.expect(&[("config get notify*", "[notify-keyspace-events AnK]")]);
    let mut subscriber = subscribe(&cluster, 0, "__keyspace@*");
    for (command, messages) in [
        ("set a 1 ex 1000", "a new, a set, a expire"),
        ("decr a", "a incrby"),
        ("bitfield b overflow fail set u1 0 2\r\nsetbit b 0 0\r\ndel b", "b new, b del"),
        ("rpush l 1", "l new, l rpush"),
        ("lmove l m right left", "m new, m lpush, l rpop, l del"),
        ("hsetnx h f 1\r\nhsetnx h f 2\r\nhdel h f", "h new, h hset, h hdel, h del"),
        ("zadd z ch incr 1 m", "z new, z zincr"),
        ("sadd s 1\r\nsdiffstore s s s", "s new, s sadd, s del"),
        ("xadd x maxlen 0 * f v", "x new, x xadd, x xtrim"),
    ] {
        client.send(command);
        command.lines().for_each(|_| _ = client.receive());
        assert_receives(&mut subscriber, messages);
    }
}

#[test]
fn a_read_of_a_missing_key_at_one_node_is_published_at_another() {
    let cluster = Cluster::prepared(PROGRAM, 3, &["--consistent"], |_| {});
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("config set notify-keyspace-events Kgm", "OK"), ("set here 1", "OK")]);
    let mut subscriber = subscribe(&cluster, 1, "__keyspace@*");
    for (command, messages) in [
        ("get here\r\nget a", "a keymiss"),
        ("mget a here b", "a keymiss, b keymiss"),
        ("bitfield bits get u8 0", "bits keymiss"),
        ("eval_ro \"return redis.call('exists', 'c')\" 0", "c keymiss"),
        ("incr d\r\ngetdel e\r\nsunionstore d f", "e keymiss, f keymiss, d del"),
    ] {
        client.send(command);
        command.lines().for_each(|_| _ = client.receive());
        assert_receives(&mut subscriber, messages);
    }
}

#[test]
fn events_that_are_not_published_cannot_be_switched_on() {
    let leaderless = cluster(1, &[]);
    let consistent = Cluster::prepared(PROGRAM, 1, &["--consistent"], |_| {});
    for (cluster, letters, why) in [(leaderless, "Ex", "--leaderless"), (consistent, "Eq", "class")]
    {
        let mut client = Connection::new(&cluster, 0);
        let reply = client.ask(&format!("config set notify-keyspace-events {letters}"));
        assert!(reply.starts_with("ERR") && reply.contains(why), "{reply}");
        client.expect(&[("config get notify*", "[notify-keyspace-events ]")]);
    }
}
