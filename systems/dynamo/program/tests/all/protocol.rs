//! What a connection can do besides commands on one key, and its limits.

use std::collections::BTreeSet;
use std::process::Command;
use std::thread;

use model::Random;
use testkit::Cluster;

use crate::connection::Connection;
use crate::gauges::{ports, wait_for_gauges};
use crate::{PROGRAM, cluster};

/// Runs six clients at once, two at each node, and returns what they have collected.
fn concurrently(cluster: &Cluster, client: fn(&mut Connection) -> Vec<String>) -> Vec<u32> {
    let connections = (0..6).map(|index| Connection::new(cluster, index % 3));
    let threads = Vec::from_iter(connections.map(|mut it| thread::spawn(move || client(&mut it))));
    let replies = threads.into_iter().flat_map(|thread| thread.join().unwrap());
    let mut numbers = Vec::from_iter(replies.map(|reply| reply.parse::<u32>().expect(&reply)));
    numbers.sort_unstable();
    numbers
}

#[test]
fn many_clients_share_a_counter() {
    let cluster = cluster(3, &[]);
    let counts = concurrently(&cluster, |it| (0..20).map(|_| it.ask("incr n")).collect());
    assert_eq!(counts, Vec::from_iter(1..=120));
}

#[test]
fn many_clients_share_a_queue() {
    let cluster = Cluster::new(PROGRAM, 3);
    let mut producer = Connection::new(&cluster, 0);
    let pushes = thread::spawn(move || {
        (0..60).for_each(|job| _ = producer.ask(&format!("rpush jobs {job}")));
        producer
    });
    let take =
        |it: &mut Connection| (0..10).map(|_| it.ask("blmove jobs done left left 0")).collect();
    assert_eq!(concurrently(&cluster, take), Vec::from_iter(0..60));
    assert_eq!(pushes.join().unwrap().ask("llen done"), "60");
}

#[test]
fn blocked_clients_are_served_in_order_unless_they_leave() {
    let cluster = Cluster::new(PROGRAM, 1);
    let mut producer = Connection::new(&cluster, 0);
    let [gone, mut first, mut second] = [1, 2, 3].map(|count| {
        let mut consumer = Connection::new(&cluster, 0);
        consumer.send("blpop other jobs 0\r\necho next");
        producer.wait_for("info clients", &format!("blocked_clients:{count}"));
        consumer
    });
    drop(gone);
    producer.wait_for("info clients", "blocked_clients:2");
    producer.expect(&[("rpush jobs a b c", "3"), ("lrange jobs 0 -1", "[c]")]);
    assert_eq!(
        [first.receive(), first.receive(), second.receive()],
        ["[jobs a]", "next", "[jobs b]"]
    );
    producer.expect(&[("brpop other 0.01", "nil")]);
}

#[test]
fn siblings_quorums_and_sessions_have_commands() {
    let mut cluster = cluster(3, &[]);
    let (mut a, mut b) = (Connection::new(&cluster, 0), Connection::new(&cluster, 1));
    a.expect(&[("dynamo.put cart '' milk", "OK"), ("dynamo.put cart '' eggs", "OK")]);
    let reply = b.ask("dynamo.get cart");
    let (context, siblings) = reply[1..].split_once(' ').unwrap();
    assert_eq!(siblings, "[eggs milk]]");
    b.expect(&[
        (&format!("dynamo.put other {context} x"), "ERR The context is not from"),
        (&format!("dynamo.put cart {context} both"), "OK"),
        ("wait 1 0", "1"),
        ("wait 2 0", "ERR The writes of this connection are known to be on 1 other"),
        ("dynamo.consistency r 1 w 4", "ERR R and W are numbers from 1 to N, which is 3"),
        ("dynamo.consistency", "[r 2 w 2 quorum sloppy]"),
        ("dynamo.consistency linearizable", "OK"),
        ("incr n", "NOTLINEARIZABLE"),
        ("reset", "RESET"),
        ("dynamo.session token", "ERR This session has no guarantee"),
        ("dynamo.session all on monotonic-reads off", "OK"),
        ("set mine 1", "OK"),
    ]);
    assert!(a.ask("dynamo.get cart").ends_with(" [both]]"));
    a.expect(&[
        (&format!("dynamo.session token {context}"), "ERR This is no token"),
        (&format!("dynamo.session token {}", b.ask("dynamo.session token")), "OK"),
        ("dynamo.session", "[read-your-writes on monotonic-reads off monotonic-writes on"),
        ("get mine", "1"),
        ("dynamo.session all off", "OK"),
    ]);
    cluster.kill(1);
    cluster.kill(2);
    wait_for_gauges(&ports(&cluster)[..1], &[("suspected_members", 2)]);
    a.expect(&[("get cart", "NOREPLICAS")]);
    a.expect(&[("dynamo.consistency r 1 w 1", "OK"), ("incr alone", "1")]);
}

#[test]
fn a_scan_returns_each_key_of_its_database_once() {
    let cluster = cluster(1, &[]);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("set elsewhere x", "OK"), ("select 15", "OK")]);
    client.set_all((0..700).map(|number| (number.to_string(), "x".into())));
    let (mut cursor, mut found) = ("0".to_string(), BTreeSet::new());
    while found.is_empty() || cursor != "0" {
        let reply = client.ask(&format!("scan {cursor} count 7")).replace(['[', ']'], "");
        let mut words = reply.split_whitespace();
        cursor = words.next().unwrap().into();
        words.for_each(|key| assert!(found.insert(key.parse::<u32>().unwrap())));
    }
    assert_eq!(found, BTreeSet::from_iter(0..700));
    client.expect(&[
        ("dbsize", "700"),
        ("keys 699*", "[699]"),
        ("flushdb", "OK"),
        ("randomkey", "nil"),
        ("select 16", "ERR DB index is out of range"),
        ("select 0", "OK"),
        ("randomkey", "elsewhere"),
    ]);
}

#[test]
fn a_new_password_needs_no_restart() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "first\n").unwrap();
    let cluster = cluster(1, &[&format!("--requirepass-file={}", file.path().display())]);
    let log_in = |password| Connection::new(&cluster, 0).ask(&format!("auth {password}")) == "OK";
    let mut earlier = Connection::new(&cluster, 0);
    earlier.expect(&[("auth first", "OK")]);
    std::fs::write(&file, "\u{feff}second\r\n").unwrap();
    testkit::wait_for("the new password", || log_in("second").then_some(()));
    assert!(!log_in("first"));
    assert_eq!(earlier.receive(), "closed");
    file.close().unwrap();
    testkit::wait_for("the end of the password", || (!log_in("second")).then_some(()));
    Connection::new(&cluster, 0).expect(&[("get k", "NOAUTH")]);
}

#[test]
fn bad_input_is_refused() {
    let cluster = cluster(1, &["--requirepass=secret"]);
    let mut client = Connection::new(&cluster, 0);
    let long_key = format!("*2\r\n$3\r\nget\r\n$70000\r\n{}", "k".repeat(70_000));
    client.expect(&[
        ("get k", "NOAUTH"),
        ("hello 3", "NOAUTH"),
        ("auth somebody secret", "WRONGPASS"),
        ("auth secret", "OK"),
        (r#"echo "a\x41\n""#, "aA\n"),
        (r#""x\r\n+OK""#, "ERR unknown command 'x  +OK'"),
        ("'scored range' k 0 1", "ERR unknown command"),
        (&long_key, "TOOLARGE"),
        ("multi", "OK"),
        ("set k v", "QUEUED"),
        ("fcall f 0", "ERR FCALL is not supported: there are no libraries"),
        ("exec", "EXECABORT"),
        ("exists k", "0"),
        ("reset", "RESET"),
        ("get k", "NOAUTH"),
    ]);
    for (is_known, input, reply) in [
        (false, "*1\r\n$20000", "ERR Protocol error: invalid bulk length: a command has at most"),
        (true, "*1\r\n$40000000", "ERR Protocol error: invalid bulk length: a command has at most"),
        (true, "*9000000", "ERR Protocol error: invalid multibulk length"),
        (true, "*1\r\n+ping", "ERR Protocol error: expected '$', got '+'"),
        (true, "echo 'a", "ERR Protocol error: unbalanced quotes"),
        (true, "POST / HTTP/1.1\r\nset k v", "closed"),
    ] {
        let mut client = Connection::new(&cluster, 0);
        is_known.then(|| client.ask("auth secret"));
        client.expect(&[(input, reply)]);
        assert_eq!(client.receive(), "closed");
    }
}

#[test]
fn a_client_may_send_a_long_pipeline_before_it_reads() {
    let cluster = cluster(1, &[]);
    let (mut client, value) = (Connection::new(&cluster, 0), "v".repeat(1 << 20));
    // This is more than the sockets buffer in both directions.
    (0..40).for_each(|_| client.send(&format!("*2\r\n$4\r\necho\r\n${}\r\n{value}", value.len())));
    assert_eq!(Connection::new(&cluster, 0).ask("ping"), "PONG");
    (0..40).for_each(|_| assert!(client.receive() == value));
}

#[test]
fn commands_that_overlap_have_the_replies_of_commands_in_order() {
    let cluster = cluster(2, &[]);
    let random = &mut Random::new(1);
    let lines = Vec::from_iter((0..400).map(|number| {
        let (key, other) = (random.below(12), random.below(12));
        match random.below(12) {
            0..3 => format!("set {key} {number}"),
            3..5 => format!("incr {key}"),
            5..8 => format!("get {key}"),
            8 => format!("del {key}"),
            9 => format!("rpush {key} {number}"),
            10 => format!("mget {key} {other}"),
            _ => format!("multi\r\nappend {key} 1\r\nget {key}\r\nexec"),
        }
    }));
    let (script, mut client) = (lines.join("\r\n"), Connection::new(&cluster, 0));
    client.expect(&[("dynamo.pipeline", "ordered")]);
    let [ordered, overlapped] = [("ordered", 0), ("overlap", 1)].map(|(mode, database)| {
        client.expect(&[(&format!("dynamo.pipeline {mode}"), "OK"), ("dynamo.pipeline", mode)]);
        client.expect(&[(&format!("select {database}"), "OK")]);
        client.send(&script);
        Vec::from_iter(script.lines().map(|_| client.receive()))
    });
    assert_eq!(ordered, overlapped);
    client.expect(&[("select 2", "OK"), ("dynamo.session all on", "OK")]);
    client.send(&script);
    assert_eq!(ordered, Vec::from_iter(script.lines().map(|_| client.receive())));
    client.expect(&[("dynamo.pipeline on", "ERR DYNAMO.PIPELINE takes"), ("reset", "RESET")]);
    client.expect(&[("dynamo.pipeline", "ordered")]);
}

#[test]
fn commands_that_overlap_wait_for_their_quorums_together() {
    let mut cluster = cluster(2, &[]);
    let mut client = Connection::new(&cluster, 0);
    cluster.kill(1);
    client.expect(&[("dynamo.pipeline overlap", "OK")]);
    let mut observer = Connection::new(&cluster, 0);
    let mut count_commands = || {
        let info = observer.ask("info stats");
        let count = info.lines().find_map(|it| it.strip_prefix("total_commands_processed:"));
        count.expect(&info).parse::<u64>().unwrap()
    };
    let before = count_commands();
    client.send(&String::from_iter((0..20).map(|key| format!("get {key}\r\n"))));
    // One after the other, they would begin a second apart. Each poll counts as a command too.
    let mut begun = (1..).map(|polls| count_commands() - before - polls);
    assert_eq!(begun.find(|count| *count > 0), Some(20));
    (0..20).for_each(|_| assert!(client.receive().starts_with("NOREPLICAS")));
}

#[test]
fn bench_takes_the_password_from_the_environment() {
    let cluster = cluster(1, &["--requirepass=secret"]);
    for (password, expected) in [
        (None, "it needs a password: set REDISCLI_AUTH"),
        (Some("guess"), "it refuses REDISCLI_AUTH: WRONGPASS"),
        (Some("secret"), r#""errors":0"#),
    ] {
        let mut bench = Command::new(PROGRAM);
        bench.args("bench read --clients=1 --seconds=1 --json --endpoints".split(' '));
        bench.env_remove("REDISCLI_AUTH").envs(password.map(|it| ("REDISCLI_AUTH", it)));
        let output = bench.arg(cluster.endpoint(0)).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains(expected), "{text}");
        assert_eq!(output.status.success(), password == Some("secret"));
    }
}

#[test]
fn no_input_causes_a_panic() {
    const WORDS: &str = "0 1 2 -1 -3 k k a '' inf -inf 1e308 (1 [a - + * 9223372036854775807 \
        -9223372036854775808 nx xx get limit count left min withscores byscore rev weights i64 u63 \
        set incrby bit before rank px idx #";
    let words = Vec::from_iter(WORDS.split(' '));
    let commands = Vec::from_iter(dynamo_types::commands::all().map(|(_, command)| command));
    for seed in 0..3000 {
        let mut random = Random::new(seed);
        let mut pick = |count: usize| random.below(count as u64) as usize;
        let starts = ["set k 12", "hset k a 1", "sadd k a 1", "zadd k 1 a inf b", "rpush k a 1 a"];
        let mut input = format!("*1\r\n$4\r\nping\r\n{}\n", starts[pick(starts.len())]);
        for _ in 0..20 {
            let command = commands[pick(commands.len())];
            let more = if command.arity < 0 { pick(4) } else { 0 };
            input += command.name;
            for _ in 1..usize::from(command.arity.unsigned_abs()) + more {
                input += &format!(" {}", words[pick(words.len())]);
            }
            input += "\n";
        }
        let mut input = input.into_bytes();
        let at = pick(input.len());
        input[at] = b"*$\r\n\"'\\-9\0"[pick(10)];
        synod_dynamo::fuzzing::check(&input);
        let dump = Vec::from_iter((0..pick(24)).map(|_| [0, 0, 0, 0, 1, 3, 4, 8, 255][pick(9)]));
        synod_dynamo::fuzzing::check(&dump);
    }
}
