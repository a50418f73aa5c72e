//! Changes that two clients both make: new directories of one name, and equal contents.

use coda::interface::{Command, Reply};
use coda::venus::Keep;
use replica::Machine;

use crate::support::{Client, Servers, run, two_clients};

/// Returns the volume after two concurrent scripts, without the paths that are as they began.
fn merged(first: &str, second: &str) -> String {
    let (mut servers, mut earlier, mut later) = two_clients();
    let initial = servers.describe();
    run(&mut earlier, first).and(run(&mut later, second)).unwrap();
    servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
    assert!(later.names().objects().eq(servers.volume.names().objects()));
    let is_new = |path: &&str| !initial.split(' ').any(|it| it == *path);
    Vec::from_iter(servers.describe().split(' ').filter(is_new)).join(" ")
}

#[test]
fn equal_contents_are_no_conflict() {
    let saves = ["write f 1", "write t 1; mv t f", "rm f; write f 1"];
    for first in saves {
        for second in saves {
            assert_eq!(merged(first, second), "f=1", "{first}, and later {second}");
        }
    }
    for (script, expected) in [("write n 1", "n=1"), ("create n", "n="), ("symlink n f", "n=")] {
        assert_eq!(merged(script, script), expected);
    }
    assert_eq!(merged("write n 1", "write n 1; chmod n 755"), "n=1!");
    assert_eq!(merged("symlink n d", "symlink n e"), "n.conflict-1=! n=");
}

#[test]
fn different_contents_with_one_checksum_conflict() {
    let [one, other] = ["uxrhrvmwn", "hwpvcnxfu"];
    assert_eq!(crc32c::crc32c(one.as_bytes()), crc32c::crc32c(other.as_bytes()));
    for name in ["f", "n"] {
        assert_eq!(
            merged(&format!("write {name} {one}"), &format!("write {name} {other}")),
            format!("{name}.conflict-1={one}! {name}={other}")
        );
    }
}

#[test]
fn new_directories_of_one_name_are_joined() {
    for [first, second, expected] in [
        ["mkdir n; write n/a 1", "mkdir n; write n/b 2", "n/ n/a=1 n/b=2"],
        [
            "mkdir n; mkdir n/s; write n/s/a 1; write n/b 1",
            "mkdir s; mkdir n; mv s n/s; write n/s/a 2; write n/b 1",
            "n/ n/b=1 n/s/ n/s/a.conflict-1=1! n/s/a=2",
        ],
        ["mkdir n; mv f n/f; mv e n/e", "mkdir n; mv f n/f; mv e n/e", "n/ n/e/ n/f=f"],
        ["rmdir e; mkdir e; write e/a 1", "write e/b 2", "e/a=1 e/b=2"],
        ["write e/a 1", "rmdir e; mkdir e; write e/b 2", "e/a=1 e/b=2"],
        ["mkdir n", "mkdir n; chmod n 664", "n/!"],
        ["mkdir n", "mkdir n; chmod n 600", "n.conflict-1/! n/"],
        ["mv e n", "mkdir n", "n.conflict-1/! n/"],
        ["mkdir n", "mv e n", "n.conflict-1/! n/"],
    ] {
        assert_eq!(merged(first, second), expected, "{first}, and later {second}");
    }
}

#[test]
fn work_in_a_directory_goes_on_at_every_step_of_its_join() {
    for (script, expected) in [
        ("write n/c 3", "n/ n/a=1 n/b=2 n/c=3"),
        ("append n/b 3", "n/ n/a=1 n/b=23"),
        ("mv n/b n/c", "n/ n/a=1 n/c=2"),
        ("rm n/b", "n/ n/a=1"),
    ] {
        for steps in 0..8 {
            let (mut servers, mut earlier, mut later) = two_clients();
            run(&mut earlier, "mkdir n; write n/a 1").and(servers.sync(&mut earlier)).unwrap();
            run(&mut later, "mkdir n; write n/b 2").unwrap();
            for _ in 0..steps {
                servers.step(&mut later).unwrap();
            }
            run(&mut later, script).and(servers.sync(&mut later)).unwrap();
            assert_eq!(servers.describe(), format!("d/ d/g=g e/ f=f {expected}"), "{steps}");
        }
    }
}

/// Returns servers and a client that has just repaired a flag, which mentions a directory that has
/// joined another.
fn repair_after_a_join() -> (Servers, Client) {
    let (mut servers, mut one, mut other) = two_clients();
    run(&mut one, "mv d e/d").and(servers.sync(&mut one)).unwrap();
    run(&mut other, "mv e d/e").and(servers.sync(&mut other)).unwrap();
    run(&mut one, "rm e/d/g; rmdir e/d; mkdir e/d").and(servers.sync(&mut one)).unwrap();
    run(&mut other, "write e/d/x x").and(servers.sync(&mut other)).unwrap();
    assert_eq!(servers.describe(), "e/! e/d/ e/d/x=x f=f");

    let (id, conflict) = other.conflicts_at(b"e").remove(0);
    other.repair(id, &conflict, Keep::Both, 0).unwrap();
    (servers, other)
}

#[test]
fn a_repair_lasts_if_its_flag_mentions_a_directory_that_has_joined_another() {
    let (mut servers, mut client) = repair_after_a_join();
    servers.sync(&mut client).unwrap();
    assert_eq!(servers.describe(), "e/ e/d/ e/d/x=x f=f");
}

#[test]
fn a_commit_of_format_3_replays_by_its_own_rules() {
    let (mut servers, mut client) = repair_after_a_join();
    let (id, comparisons) = servers.stage(&mut client);
    let commit = Command::MergeFormat3 { id, comparisons };
    assert_eq!(servers.volume.apply(commit, 0), Reply::Committed);
    assert_eq!(servers.describe(), "e/! e/d/ e/d/x=x f=f");
}
