//! Backups, and the files that this repository keeps: a sample of each format, and the stories.

use std::fs;
use std::path::{Path, PathBuf};

use crate::connection::Connection;
use crate::{Single, cluster, run};

pub fn kept(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

pub fn copy_of(sample: &str) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    copy_directory(&kept(sample), copy.path());
    copy
}

pub fn copy_directory(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            fs::create_dir(&target).unwrap();
            copy_directory(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

/// Checks the keys that both samples of format 1 have.
fn assert_has_sample(client: &mut Connection) {
    client.expect(&[
        ("dbsize", "6"),
        ("get name", "two"),
        ("get count", "15"),
        ("exists gone", "0"),
    ]);
    client.expect(&[
        ("hget user age", "31"),
        ("smembers cart", "[eggs]"),
        ("lrange list 0 -1", "[a b c]"),
    ]);
    client.expect(&[("zrange ranks 0 -1 withscores", "[y -1 x 2.5]"), ("select 3", "OK")]);
    client.expect(&[("get name", "other"), ("expiretime name", "9000000000")]);
}

/// The sample has a checkpoint, and a log with further writes after it.
#[test]
fn the_sample_of_format_1_is_served_and_its_backup_restores() {
    let copy = copy_of("tests/samples/v1");
    let folder = tempfile::tempdir().unwrap();
    let node = Single::start(copy.path(), &[]);
    assert_has_sample(&mut node.connect());
    let backup = folder.path().join("monday");
    let from = format!("--endpoints=127.0.0.1:{},127.0.0.1:{}", testkit::free_ports(1), node.port);
    let (code, text) = run(&["backup", backup.to_str().unwrap(), &from]);
    assert!(code == 0 && text.contains("has 7 keys"), "{text}");
    let salvaged = folder.path().join("salvaged");
    testkit::back_up_directory(crate::PROGRAM, &kept("tests/samples/v1"), &salvaged, "");
    for file in [backup, salvaged, kept("tests/samples/v1.backup")] {
        let (new, cut) = (cluster(1, &[]), folder.path().join("cut"));
        let (into, bytes) = (format!("--endpoints={}", new.endpoint(0)), fs::read(&file).unwrap());
        fs::write(&cut, &bytes[..bytes.len() - 1]).unwrap();
        assert!(
            run(&["restore", cut.to_str().unwrap(), &into]).1.contains("incomplete or damaged")
        );
        assert_eq!(Connection::new(&new, 0).ask("dbsize"), "0");
        assert_eq!(run(&["restore", file.to_str().unwrap(), &into]).0, 0);
        assert_has_sample(&mut Connection::new(&new, 0));
    }
}

/// `fenced0` has a fence and a voided member, `fragment0` a fragment, `lasting0` an empty expiry.
#[test]
fn the_markers_in_the_sample_of_format_2_take_effect_and_do_not_show() {
    let copy = copy_of("tests/samples/v2");
    let node = Single::start(copy.path(), &[]);
    node.connect().expect(&[
        ("dbsize", "24"),
        ("smembers fenced0", "[a]"),
        ("smembers fragment0", "[a]"),
        ("ttl fragment0", "-1"),
        ("get lasting0", "v"),
        ("ttl lasting0", "-1"),
    ]);
}

/// The log has flags, outage markers, a claim, and the members that its node has met.
#[test]
fn the_sample_of_format_3_is_served() {
    let copy = copy_of("tests/samples/v3");
    let node = Single::start(copy.path(), &[]);
    node.connect().expect(&[
        ("dbsize", "6"),
        ("expiretime flagged", "9000000000"),
        ("smembers set", "[a]"),
        ("get counter", "11"),
        ("zrange ranks 0 -1", "[a]"),
        ("lrange list 0 -1", "[b]"),
        ("lrange moved 0 -1", "[a]"),
    ]);
}

/// Both counters were reset while another node incremented them: the log has the markers of the
/// sums that the resets have seen, and resolutions.
#[test]
fn the_sample_of_format_4_is_served() {
    let copy = copy_of("tests/samples/v4");
    let node = Single::start(copy.path(), &[]);
    node.connect().expect(&[("dbsize", "2"), ("get counter", "53"), ("hget hash field", "2")]);
    node.connect().expect(&[("incr counter", "54"), ("hincrby hash field 5", "7")]);
}

/// Both counters were reset at one of three nodes, and then incremented at the others.
#[test]
fn the_tallies_in_the_sample_of_format_5_are_served_and_count_on() {
    let copy = copy_of("tests/samples/v5");
    let node = Single::start(copy.path(), &[]);
    let mut client = node.connect();
    client.expect(&[("dbsize", "2"), ("get counter", "53"), ("hget hash field", "2")]);
    client.expect(&[("incr counter", "54"), ("get counter", "54"), ("hdel hash field", "1")]);
    client.expect(&[("hincrby hash field 5", "5"), ("hget hash field", "5")]);
}

/// One node has incremented alone before and after a reset elsewhere. The log has its subtotals.
/// In a later outage, a `DEL` and an `HSET` of hashes were abandoned, and a field was incremented.
#[test]
fn the_sample_of_format_6_is_served() {
    let copy = copy_of("tests/samples/v6");
    let node = Single::start(copy.path(), &[]);
    let mut client = node.connect();
    client.expect(&[("dbsize", "4"), ("get counter", "53"), ("incr counter", "54")]);
    client.expect(&[("hmget hash1 a b", "[10 7]"), ("hmget hash11 a b", "[10 7]")]);
    client.expect(&[("hmget hash3 a b", "[11 7]"), ("hincrby hash1 a 1", "11")]);
}

/// The node has merged `set` in parts, and has cleared `gone`. `text` has changed by splices.
#[test]
fn the_sample_of_format_7_is_served() {
    let copy = copy_of("tests/samples/v7");
    let node = Single::start(copy.path(), &[]);
    let mut client = node.connect();
    client.expect(&[("dbsize", "2"), ("exists gone", "0"), ("get text", "sTart-end")]);
    client.expect(&[("scard set", "10"), ("smismember set a b new", "[0 1 1]")]);
}

/// All keys were flushed before the checkpoint. The log then changes `hash`, and deletes a key.
#[test]
fn the_sample_of_format_8_is_served() {
    let copy = copy_of("tests/samples/v8");
    let node = Single::start(copy.path(), &[]);
    let mut client = node.connect();
    client.expect(&[("dbsize", "3"), ("strlen k434", "1100001"), ("exists k179", "0")]);
    client.expect(&[("hmget k514 a b", "[1 2]"), ("expiretime k913", "9000000000")]);
}

/// The log condemns a block, and patches it from a node that has since left. That node had missed
/// the last write of `k913`.
#[test]
fn the_sample_of_format_9_is_served() {
    let copy = copy_of("tests/samples/v9");
    let node = Single::start(copy.path(), &[]);
    let mut client = node.connect();
    client.expect(&[("dbsize", "3"), ("get k179", "kept"), ("get k913", "old")]);
    client.expect(&[("hmget k514 a b", "[1 2]"), ("exists k434", "0")]);
}

/// The log patches one block of a file from a node that has since left, and has the baseline.
#[test]
fn the_sample_of_format_10_is_served() {
    let copy = copy_of("tests/samples/v10");
    let node = Single::start(copy.path(), &[]);
    let mut client = node.connect();
    client.expect(&[("dbsize", "4"), ("strlen k913", "1100001")]);
    for key in ["k179", "k434", "k514"] {
        client.expect(&[(&format!("getrange {key} 9000 -1"), key)]);
    }
}

/// The replies of the sample of format 11. Both hashes are in a file. The checkpoint amends `k179`.
/// The log amends both, and then folds `k434` with the field `fold`.
const AMENDED_REPLIES: &[(&str, &str)] = &[
    ("dbsize", "3"),
    ("hmget k179 f1 f2 f3 f4", "[changed nil again 4]"),
    ("hlen k179", "99"),
    ("hmget k434 f1 f100", "[later 100]"),
    ("hstrlen k434 fold", "3000"),
];

#[test]
fn the_sample_of_format_11_is_served() {
    let copy = copy_of("tests/samples/v11");
    let node = Single::start(copy.path(), &[]);
    node.connect().expect(AMENDED_REPLIES);
}

#[test]
fn the_backup_of_a_directory_has_the_amendments_of_its_rows() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("salvaged");
    testkit::back_up_directory(crate::PROGRAM, &kept("tests/samples/v11"), &file, "");
    let new = cluster(1, &[]);
    let into = format!("--endpoints={}", new.endpoint(0));
    assert_eq!(run(&["restore", file.to_str().unwrap(), &into]).0, 0);
    Connection::new(&new, 0).expect(AMENDED_REPLIES);
}

/// The log has bundles and their ends. The other two members have left since.
#[test]
fn the_sample_of_format_11_with_bundles_is_served() {
    let copy = copy_of("tests/samples/v11-bundles");
    let node = Single::start(copy.path(), &[]);
    node.connect().expect(&[("dbsize", "3"), ("mget a b c", "[new new new]")]);
}

#[test]
fn the_backup_of_a_directory_has_the_values_of_its_tallies() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("salvaged");
    testkit::back_up_directory(crate::PROGRAM, &kept("tests/samples/v5"), &file, "");
    let new = cluster(1, &[]);
    let into = format!("--endpoints={}", new.endpoint(0));
    assert_eq!(run(&["restore", file.to_str().unwrap(), &into]).0, 0);
    Connection::new(&new, 0).expect(&[("get counter", "53"), ("hget hash field", "2")]);
}

#[test]
fn the_stories_replay_and_the_milk_returns_only_to_the_mutant() {
    for (name, cart) in [("milk-stays-out", "#115 []"), ("milk-returns", "#115 [milk]")] {
        let (code, text) =
            run(&["story", kept(&format!("../stories/{name}.story")).to_str().unwrap()]);
        assert!(code == 0 && text.contains(cart), "{text}");
    }
}

#[test]
fn the_kept_backups_are_verified_without_a_cluster() {
    testkit::check_kept_backups(crate::PROGRAM, &["v1.backup", "v2.backup"], ("keys", 7));
}

#[test]
fn a_repository_refuses_another_cluster() {
    let consistent =
        || testkit::Cluster::prepared(crate::PROGRAM, 1, crate::interchange::CONSISTENT, |_| {});
    for nodes in [[(); 2].map(|()| crate::cluster(1, &[])), [(); 2].map(|()| consistent())] {
        let [own, other] = nodes.each_ref().map(|it| format!("--endpoints {}", it.endpoint(0)));
        testkit::check_repository_refuses(crate::PROGRAM, &own, &other);
    }
}
