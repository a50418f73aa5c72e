//! Scripts in both modes: what runs, what is refused, and what survives.

use dynamo_scripts::digest;
use testkit::Cluster;

use crate::connection::Connection;
use crate::{LEADERLESS, PROGRAM, Single, cluster};

const INCREMENT: &str = "return redis.call('incr', KEYS[1])";

fn sha(source: &str) -> String {
    String::from_utf8(digest(source.as_bytes()).into()).unwrap()
}

#[test]
fn every_replica_gets_the_effects_of_a_script_and_none_of_one_that_was_stopped() {
    let mut cluster = Cluster::prepared(PROGRAM, 3, &["--consistent"], |_| {});
    let mut client = Connection::new(&cluster, 0);
    let random = "local n = math.random(1e9) redis.call('mset', 'a', n, 'b', n) return n";
    let number = client.ask(&format!("eval \"{random}\" 0"));
    client.expect(&[
        (&format!("script load \"{INCREMENT}\""), &sha(INCREMENT)),
        ("eval \"redis.call('del', 'a') string.rep('a', 2^40)\" 0", "ERR The script was stopped"),
        ("eval \"redis.call('set', 'c', 1) error('late')\" 0", "ERR user_script:1: late"),
        ("eval_ro \"redis.call('del', 'a')\" 0", "ERR Write commands are not allowed"),
        ("multi", "OK"),
        (&format!("evalsha {} 1 c", sha(INCREMENT)), "QUEUED"),
        ("get c", "QUEUED"),
        ("exec", "[2 2]"),
    ]);
    let leader = cluster.leader_after(0).node;
    cluster.kill(leader);
    cluster.leader_after(0);
    Connection::new(&cluster, (leader + 1) % 3).expect(&[
        (&format!("evalsha {} 1 c", sha(INCREMENT)), "3"),
        ("mget a b", &format!("[{number} {number}]")),
    ]);
}

#[test]
fn only_the_scripts_of_eval_are_evicted() {
    for flags in [LEADERLESS, &[]] {
        let cluster = Cluster::prepared(PROGRAM, 1, flags, |_| {});
        let mut client = Connection::new(&cluster, 0);
        client.expect(&[("eval \"return -1\" 0", "-1"), ("script load \"return -1\"", "")]);
        let sources = Vec::from_iter((0..520).map(|number| format!("return {number}")));
        let calls = Vec::from_iter(sources.iter().map(|it| format!("eval \"{it}\" 0")));
        client.send(&calls.join("\r\n"));
        (0..520).for_each(|number| assert_eq!(client.receive(), number.to_string()));
        let digests = Vec::from_iter(sources.iter().map(|it| sha(it))).join(" ");
        assert_eq!(client.ask(&format!("script exists {digests}")).matches('1').count(), 500);
        let loaded = format!("evalsha {} 0", sha("return -1").to_uppercase());
        client.expect(&[(&loaded, "-1"), ("script flush", "OK"), (&loaded, "NOSCRIPT")]);
    }
}

#[test]
fn without_a_leader_a_script_reads_one_key_and_writes_none() {
    const REFUSED: &str = "ERR This script";
    const READ: &str = "return redis.call('get', KEYS[1])";
    const NO_WRITES: &str = "ERR A leaderless cluster lets no script write";
    let cluster = cluster(3, &[]);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("set n 3", "OK")]);
    let by_digest = format!("evalsha {} 1 n", sha(READ));
    for node in 0..3 {
        Connection::new(&cluster, node).expect(&[
            (&by_digest, "NOSCRIPT"),
            (&format!("script load \"{READ}\""), &sha(READ)),
            (&by_digest, "3"),
            (&format!("eval \"{INCREMENT}\" 1 n"), NO_WRITES),
        ]);
    }
    let on_key = |source: &str| format!("eval \"{source}\" 1 n");
    client.expect(&[
        ("eval \"return {ARGV[1], #redis.call('time')}\" 0 a", "[a 2]"),
        ("eval \"return redis.call('get', 'n')\" 0", REFUSED),
        (&format!("eval \"{READ}\" 2 n other"), REFUSED),
        (&on_key("redis.pcall('get', 'other')"), REFUSED),
        (&on_key("redis.pcall('del', 'n')"), NO_WRITES),
        (&on_key("redis.pcall('select', 1)"), REFUSED),
        (&on_key("while true do end"), "ERR The script was stopped at its time limit"),
        ("eval_ro \"return redis.call('get', KEYS[1])\" 2 n n", "3"),
        ("multi", "OK"),
        ("incr n", "QUEUED"),
        ("evalsha none 1 n", "QUEUED"),
        (&by_digest, "QUEUED"),
        ("exec", "[4 NOSCRIPT No matching script. Please use EVAL. 4]"),
    ]);
    assert!(client.ask("eval 'return 1' 2 a b").contains("--leaderless"));
}

#[test]
fn a_script_reads_the_version_and_the_role_from_info() {
    for flags in [LEADERLESS, &[]] {
        let cluster = Cluster::prepared(PROGRAM, 1, flags, |_| {});
        Connection::new(&cluster, 0).expect(&[
            ("eval \"return redis.call('info'):match('redis_version:(%S+)')\" 0", "7.0.15"),
            (
                "eval_ro \"return redis.call('INFO', 'Replication'):match('role:(%a+)')\" 1 k",
                "master",
            ),
            ("eval \"return redis.call('info', 'cluster'):find('role')\" 0", "nil"),
            ("eval \"return redis.call('info', 'memory')\" 0", "ERR A script cannot read"),
        ]);
    }
}

/// A rate limiter with a sliding window names each request by its time.
#[test]
fn the_scripts_of_one_pipeline_see_different_times() {
    const REQUESTS: usize = 50;
    let cluster = Cluster::prepared(PROGRAM, 1, &["--consistent"], |_| {});
    let mut client = Connection::new(&cluster, 0);
    let source = "local now = redis.call('time') return redis.call('sadd', 'w', now[1] .. now[2])";
    client.send(&vec![format!("eval \"{source}\" 0"); REQUESTS].join("\r\n"));
    (0..REQUESTS).for_each(|_| assert_eq!(client.receive(), "1"));
}

#[test]
fn a_write_that_a_script_keeps_from_replicas_is_stored_with_a_warning() {
    let data = tempfile::tempdir().unwrap();
    let mut node = Single::with_usual_timers(data.path(), &["--consistent"]);
    let source = "redis.set_repl(redis.REPL_NONE) return redis.call('incr', 'n')";
    node.connect().expect(&[(&format!("eval \"{source}\" 0"), "1")]);
    node.process.wait_for("redis.set_repl has no effect");
    drop(node);
    Single::with_usual_timers(data.path(), &[]).connect().expect(&[("get n", "1")]);
}
