//! Data moves in from Redis, out to it, and between the modes.

use std::fs;
use std::path::Path;

use crate::connection::Connection;
use crate::{Single, run};

/// Redis 7.0.15 has written the first. The second is a backup of a consistent cluster with the same
/// keys.
const OF_REDIS: &str = "tests/samples/redis7.rdb";
const OF_FORMAT_3: &str = "tests/samples/v3.backup";

pub const CONSISTENT: &[&str] = &["--consistent"];

pub fn transfer(verb: &str, file: &Path, node: &Single, flags: &[&str]) -> (i32, String) {
    let endpoints = format!("--endpoints=127.0.0.1:{}", node.port);
    run(&[&[verb, file.to_str().unwrap(), &endpoints], flags].concat())
}

pub fn restore(file: &Path, node: &Single) {
    node.connect().expect(&[("flushall", "OK")]);
    let (code, text) = transfer("restore", file, node, &[]);
    assert!(code == 0, "{text}");
}

/// Checks the keys of the samples, except for the stream.
fn assert_has_sample(client: &mut Connection) {
    client.expect(&[("get number", "-70000"), ("strlen text", "300"), ("pfcount visitors", "3")]);
    client.expect(&[("lrange list 0 -1", "[a 1 b]"), ("smismember numbers 1 70000 2", "[1 1 0]")]);
    client.expect(&[("smembers set", "[a]"), ("hget hash age", "31")]);
    client.expect(&[("zrange ranks 0 -1 withscores", "[y -inf x 2.5]"), ("select 3", "OK")]);
    client.expect(&[("get name", "other"), ("expiretime name", "9000000000"), ("select 0", "OK")]);
}

fn assert_has_stream(client: &mut Connection) {
    assert_has_sample(client);
    client.expect(&[
        ("xrange events - +", "[[1-0 [a 1]] [3-0 [b 3 c 4]]]"),
        ("xpending events workers", "[2 1-0 2-0 [[ann 2]]]"),
        ("xreadgroup group workers bob streams events >", "[[events [[3-0 [b 3 c 4]]]]]"),
    ]);
}

#[test]
fn a_consistent_cluster_takes_the_samples_and_its_own_backups_of_each_kind() {
    let top = tempfile::tempdir().unwrap();
    let path = |name: &str| top.path().join(name);
    let node = Single::with_usual_timers(&path("data"), CONSISTENT);
    restore(Path::new(OF_REDIS), &node);
    assert_eq!(transfer("backup", &path("own"), &node, &[]).0, 0);
    assert_eq!(transfer("backup", &path("rdb"), &node, &["--format=rdb"]).0, 0);
    drop(node);
    testkit::back_up_directory(crate::PROGRAM, &path("data"), &path("salvaged"), "");
    let node = Single::with_usual_timers(&path("new"), CONSISTENT);
    for file in [path("own"), path("rdb"), path("salvaged"), OF_FORMAT_3.into()] {
        restore(&file, &node);
        assert_has_stream(&mut node.connect());
    }
}

#[test]
fn a_leaderless_cluster_names_the_streams_that_it_leaves_out() {
    let top = tempfile::tempdir().unwrap();
    let node = Single::start(&top.path().join("data"), &[]);
    let (cut, backup) = (top.path().join("cut"), top.path().join("backup"));
    let whole = fs::read(OF_REDIS).unwrap();
    fs::write(&cut, &whole[..whole.len() - 1]).unwrap();
    assert!(transfer("restore", &cut, &node, &[]).1.contains("incomplete or damaged"));
    assert_eq!(node.connect().ask("dbsize"), "0");
    for file in [OF_REDIS, OF_FORMAT_3] {
        node.connect().expect(&[("flushall", "OK")]);
        let (code, text) = transfer("restore", Path::new(file), &node, &[]);
        assert!(code == 2 && text.contains("consistent cluster: events."), "{text}");
        assert_has_sample(&mut node.connect());
    }
    assert_eq!(transfer("backup", &backup, &node, &[]).0, 0);
    assert!(fs::read(&backup).unwrap().starts_with(b"synod archive 1 dynamo 4\n"));
}

#[test]
fn a_key_in_pieces_and_a_user_reach_both_modes() {
    let top = tempfile::tempdir().unwrap();
    let path = |name: &str| top.path().join(name);
    let source = Single::with_usual_timers(&path("source"), CONSISTENT);
    let mut client = source.connect();
    client.expect(&[("acl setuser ann on >secret ~list +llen", "OK")]);
    for number in 0..20 {
        client.ask(&format!("rpush list {number} {}", "x".repeat(60_000)));
    }
    assert_eq!(transfer("backup", &path("backup"), &source, &[]).0, 0);
    client.expect(&[("acl deluser ann", "1")]);
    for node in [source, Single::start(&path("leaderless"), &[])] {
        restore(&path("backup"), &node);
        node.connect().expect(&[("lindex list 38", "19"), ("lindex list 0", "0")]);
        let mut ann = node.connect();
        ann.expect(&[("auth ann secret", "OK"), ("llen list", "40"), ("get list", "NOPERM")]);
    }
}

#[test]
fn fields_keep_their_times_in_both_kinds_of_files_and_lose_them_loudly_without_a_leader() {
    let top = tempfile::tempdir().unwrap();
    let path = |name: &str| top.path().join(name);
    let node = Single::with_usual_timers(&path("source"), CONSISTENT);
    let mut client = node.connect();
    // They fill two pieces.
    for number in 0..20 {
        let value = "x".repeat(60_000);
        client.ask(&format!(
            "hsetex h exat {} fields 1 {number} {value}",
            9_000_000_000_u64 + number
        ));
    }
    client.expect(&[("hset h lasting 1", "1")]);
    assert_eq!(transfer("backup", &path("backup"), &node, &[]).0, 0);
    assert!(fs::read(path("backup")).unwrap().starts_with(b"synod archive 1 dynamo 4\n"));
    assert_eq!(transfer("backup", &path("rdb"), &node, &["--format=rdb"]).0, 0);
    let leaderless = Single::start(&path("leaderless"), &[]);
    for file in [path("backup"), path("rdb")] {
        restore(&file, &node);
        let times = "[9000000000 9000000019 -1]";
        client.expect(&[("hlen h", "21"), ("hexpiretime h fields 3 0 19 lasting", times)]);
        let (code, text) = transfer("restore", &file, &leaderless, &[]);
        assert!(code == 2 && text.contains("times of their fields"), "{text}");
        leaderless.connect().expect(&[("hlen h", "21"), ("del h", "1")]);
    }
}

#[test]
fn a_hash_is_restored_although_all_fields_of_its_first_piece_have_expired() {
    const HASH_WITH_TIMES: u8 = 24;
    let top = tempfile::tempdir().unwrap();
    // The key `h` has three fields. The earliest time is 1, and the first two have it.
    let mut file = [b"REDIS0012", &[HASH_WITH_TIMES][..], b"\x01h\x01\0\0\0\0\0\0\0\x03"].concat();
    for (time, name) in [(1, b'a'), (1, b'b'), (0, b'c')] {
        file.extend([time, 1, name, 0x80]);
        file.extend(600_000_u32.to_be_bytes());
        file.resize(file.len() + 600_000, b'x');
    }
    // A checksum of zero is not checked.
    file.extend(b"\xff\0\0\0\0\0\0\0\0");
    fs::write(top.path().join("rdb"), file).unwrap();
    let node = Single::with_usual_timers(&top.path().join("data"), CONSISTENT);
    restore(&top.path().join("rdb"), &node);
    node.connect().expect(&[("hkeys h", "[c]")]);
    let leaderless = Single::start(&top.path().join("leaderless"), &[]);
    assert_eq!(transfer("restore", &top.path().join("rdb"), &leaderless, &[]).0, 2);
    leaderless.connect().expect(&[("hkeys h", "[c]")]);
}

#[test]
fn a_file_with_an_array_is_refused_with_the_name_of_its_key() {
    let top = tempfile::tempdir().unwrap();
    let file = top.path().join("rdb");
    fs::write(&file, b"REDIS0014\xfe\x02\x1c\x05seats").unwrap();
    let (code, text) = run(&["restore", file.to_str().unwrap(), "--check"]);
    assert!(code == 2 && text.contains("`seats` in database 2"), "{text}");
}

#[test]
fn a_leaderless_list_beyond_one_message_is_saved_and_restored() {
    let top = tempfile::tempdir().unwrap();
    let (backup, node) = (top.path().join("backup"), Single::start(&top.path().join("data"), &[]));
    let mut client = node.connect();
    for number in 0..530 {
        let reply = client.ask(&format!("rpush list {number} {}", "x".repeat(60_000)));
        assert_eq!(reply, (2 * number + 2).to_string());
    }
    assert_eq!(transfer("backup", &backup, &node, &[]).0, 0);
    client.expect(&[("del list", "1")]);
    // A backup must not take the end of the key for the end of its elements.
    client.expect(&[("dynamo.piece list later", "WRONGTYPE")]);

    client.expect(&[("rpush list live", "1")]);
    assert_eq!(transfer("restore", &backup, &node, &["--replace"]).0, 0);
    client.expect(&[("llen list", "1060"), ("lindex list 0", "0"), ("lindex list -2", "529")]);
}

#[test]
fn the_backup_of_format_3_is_verified_without_a_cluster() {
    testkit::check_kept_backups(crate::PROGRAM, &["v3.backup"], ("keys", 10));
}

#[test]
fn the_backup_of_format_4_is_verified_without_a_cluster() {
    testkit::check_kept_backups(crate::PROGRAM, &["v4.backup"], ("keys", 1));
}
