//! `--hold-upgrade` refuses nothing, because release 5 reads all that either mode writes.

use crate::Single;
use crate::gauges::gauge;
use crate::stored::copy_of;

const HOLD: &str = "--hold-upgrade";

#[test]
fn a_held_leaderless_node_takes_writes_until_it_starts_without_the_flag() {
    let copy = copy_of("tests/samples/v11");
    let node = Single::start(copy.path(), &[HOLD]);
    node.connect().expect(&[("set name one", "OK")]);
    assert_eq!(gauge(&[node.port], "upgrade_held"), 1);
    drop(node);
    Single::start(copy.path(), &[]).connect().expect(&[("get name", "one")]);
}

#[test]
fn a_held_store_of_format_1_is_raised_by_its_first_write() {
    let copy = copy_of("tests/samples/consistent-v1");
    let node = Single::with_usual_timers(copy.path(), &[HOLD]);
    node.connect().expect(&[
        ("hsetex h exat 9000000000 fields 1 a 1", "1"),
        ("acl setuser eve +hexpire +dynamo.snapshot", "OK"),
        ("config set notify-keyspace-events El", "OK"),
    ]);
    assert_eq!(gauge(&[node.port], "upgrade_held"), 1);
    drop(node);
    let node = Single::with_usual_timers(copy.path(), &[]);
    node.connect().expect(&[("hexpiretime h fields 1 a", "[9000000000]")]);
}
