//! A GFS or a lock service that is wiped, or belongs to others.

use std::path::Path;

use api::etcd::etcdserverpb::{PutRequest, PutResponse, RangeRequest, RangeResponse};
use bytes::Bytes;
use testkit::Cluster;

use crate::support::{Caller, Services, run, serve, start_gfs, start_locks, values};

#[test]
fn a_service_without_the_database_is_never_taken_for_an_empty_one() {
    let (services, folder) = (Services::start(), tempfile::tempdir().unwrap());
    let other = Services { gfs: start_gfs(), locks: start_locks() };
    let (old, new) = (folder.path().join("old"), folder.path().join("new"));
    let (mut server, [clients, _]) = serve(&old, &services.flags());
    server.wait_for("\"serving\"");
    Caller::new(&clients).create(&[]);
    Caller::new(&clients).write(&values(3, 1));
    let refusal = |data: &Path, gfs: &Cluster, locks: &Cluster| {
        let flags =
            [format!("--gfs={}", gfs.endpoint(0)), format!("--locks={}", locks.endpoint(0))];
        let exit = serve(data, &flags).0.wait_for_exit();
        assert_eq!(exit.code, Some(3), "{exit}");
        exit.stderr
    };
    assert!(refusal(&new, &services.gfs, &services.locks).contains("start it with --join"));
    assert_eq!(server.stop().code, Some(0));

    let unknown = "the lock service does not know the database";
    assert!(refusal(&new, &other.gfs, &services.locks).contains("GFS has no folder"));
    assert!(refusal(&new, &services.gfs, &other.locks).contains(unknown));
    assert!(refusal(&old, &other.gfs, &other.locks).contains(unknown));
    let (mut stranger, _) = serve(&folder.path().join("stranger"), &other.flags());
    stranger.wait_for("\"serving\"");
    assert!(refusal(&old, &other.gfs, &other.locks).contains("has served the database"));
    drop(stranger);

    // An older copy of the lock service has the identity, and not the revisions of the logs.
    let key = Bytes::from("/bigtable/database");
    let read = RangeRequest { key: key.clone(), ..Default::default() };
    let value = services.call::<RangeResponse>("KV", "Range", &read).kvs.remove(0).value;
    let older = Services { gfs: other.gfs, locks: start_locks() };
    let _: PutResponse = older.call("KV", "Put", &PutRequest { key, value, ..Default::default() });
    assert!(refusal(&old, &services.gfs, &older.locks).contains("an older copy"));

    // A new cluster takes over from one that has stopped.
    let (mut server, [clients, _]) = serve(&new, &services.flags());
    Caller::new(&clients).expect(&values(3, 1));
    let Services { gfs: _gfs, mut locks } = services;
    locks.kill_all();
    std::fs::remove_dir_all(locks.node_data(0)).unwrap();
    locks.restart(0).unwrap();
    let exit = server.wait_for_exit();
    assert!(exit.code == Some(3) && exit.stderr.contains("has lost its data"), "{exit}");
}

#[test]
fn a_server_says_which_flags_it_needs() {
    let folder = tempfile::tempdir().unwrap();
    let serve = |more: &[&str]| {
        run(&[&["serve", "--data", folder.path().to_str().unwrap()], more].concat()).unwrap_err()
    };
    assert!(serve(&[]).contains("needs --gfs and --locks"));
    assert!(serve(&["--root=/a/../b"]).contains("expected a path"));
}
