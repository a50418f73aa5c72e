//! `--hold-upgrade`, which the consistent mode obeys and the leaderless one cannot.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use testkit::free_ports;

use crate::gauges::gauge;
use crate::stored::copy_of;
use crate::{Single, run};

const HOLD: &str = "--hold-upgrade";
const EXPIRE_FIELD: &str = "hexpire user 1000 fields 1 age";

/// Returns the files below a directory.
fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            all.extend(files(&path));
        } else {
            all.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    all
}

/// Checks that `serve` and `config check` refuse a directory, and leave it as it is.
fn assert_is_refused(directory: &Path, why: &str) {
    let before = files(directory);
    let port = free_ports(1);
    let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let flags = [HOLD, &listen, "--data", directory.to_str().unwrap()];
    for command in [&["serve", "--with-parent"][..], &["config", "check", "--"]] {
        let (code, text) = run(&[command, &flags].concat());
        assert!(code != 0 && text.contains(why) && text.contains("take a backup"), "{text}");
    }
    assert!(files(directory) == before);
}

#[test]
fn a_leaderless_node_refuses_the_flag_until_it_has_the_newest_format() {
    let copy = copy_of("tests/samples/v10");
    assert_is_refused(copy.path(), "store format 11");
    let node = Single::start(copy.path(), &[]);
    node.connect().expect(&[("dbsize", "4")]);
    drop(node);
    Single::start(copy.path(), &[HOLD]).connect().expect(&[("dbsize", "4")]);
}

#[test]
fn a_leaderless_node_that_is_founded_with_the_flag_starts_again() {
    let data = tempfile::tempdir().unwrap();
    Single::start(data.path(), &[HOLD]).connect().expect(&[("set name one", "OK")]);
    Single::start(data.path(), &[HOLD]).connect().expect(&[("get name", "one")]);
}

#[test]
fn a_directory_that_release_4_has_not_opened_is_refused() {
    // The sample lacks the file `peer-url`, as the directories of release 3 do.
    assert_is_refused(copy_of("tests/samples/consistent-v1").path(), "before release 4");
}

#[test]
fn a_held_store_keeps_format_1_until_it_starts_without_the_flag() {
    let copy = copy_of("tests/samples/consistent-v1");
    fs::write(copy.path().join("peer-url"), "http://127.0.0.1:1").unwrap();
    let node = Single::with_usual_timers(copy.path(), &[HOLD]);
    node.connect().expect(&[("hset user age 31", "1"), (EXPIRE_FIELD, "ERR Fields can expire")]);
    node.connect().expect(&[
        ("acl setuser eve +hget -dynamo.get", "OK"),
        ("acl setuser eve +hexpire", "ERR Error in ACL SETUSER"),
        ("acl setuser eve +dynamo.snapshot", "ERR Error in ACL SETUSER"),
        ("config set notify-keyspace-events Ex", "OK"),
        ("config set notify-keyspace-events El", "ERR With --hold-upgrade"),
    ]);
    assert_eq!(gauge(&[node.port], "upgrade_held"), 1);
    drop(node);
    for flags in [&[][..], &[HOLD]] {
        Single::with_usual_timers(copy.path(), flags).connect().expect(&[(EXPIRE_FIELD, "[1]")]);
    }
}
