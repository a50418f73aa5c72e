//! Hoarded files while other clients change them.

use coda::Venus;
use coda::venus::Settings;

use crate::support::{Client, read, run, two_clients};

/// Asserts that the cache has the whole hoard, also after a restart.
fn assert_complete(client: &Client, script: &str) {
    let restarted = Venus::recover(client.files().clone(), Settings::new(1000)).unwrap();
    for (_, blob) in client.names().blobs_below(client.hoard()) {
        assert!(client.is_cached(&blob) && restarted.is_cached(&blob), "{script}");
    }
}

#[test]
fn the_hoard_is_complete_at_every_step_of_a_pull() {
    for (script, path, expected) in [
        ("write d/g 1", "d/g", "1"),
        ("write t 1; mv t d/g", "d/g", "1"),
        ("write d/n 1", "d/n", "1"),
        ("mv f d/g", "d/g", "f"),
        ("mv d old; mv e d", "d/g", "e"),
    ] {
        let (mut servers, mut other, mut client) = two_clients();
        run(&mut other, "write e/g e").and(servers.sync(&mut other)).unwrap();
        servers.sync(&mut client).and(servers.download(&mut client, "d/g")).unwrap();
        client.set_hoard(["d".into()].into()).unwrap();
        run(&mut other, script).and(servers.sync(&mut other)).unwrap();
        client.doubt();
        while servers.step(&mut client).unwrap() {
            assert_complete(&client, script);
        }
        assert_eq!(read(&mut client, path).unwrap(), expected);
    }
}

#[test]
fn a_version_that_becomes_a_conflict_copy_stays_cached_across_a_restart() {
    let (mut servers, mut earlier, mut later) = two_clients();
    run(&mut earlier, "write f 1").and(run(&mut later, "write f 2")).unwrap();
    servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
    servers.sync(&mut earlier).unwrap();
    let mut restarted = Venus::recover(earlier.files().clone(), Settings::new(1000)).unwrap();
    assert_eq!(read(&mut restarted, "f.conflict-1").unwrap(), "1");
}

#[test]
fn a_pull_that_waits_for_the_hoard_does_not_delay_the_log() {
    let (mut servers, mut other, mut client) = two_clients();
    client.set_hoard(["e".into()].into()).unwrap();
    run(&mut other, "write e/a 1").and(servers.sync(&mut other)).unwrap();
    client.doubt();
    servers.step(&mut client).and(run(&mut client, "write f 2")).unwrap();
    while !client.is_clean() {
        servers.step(&mut client).unwrap();
    }
    assert_eq!(client.awaited().count(), 1);
}
