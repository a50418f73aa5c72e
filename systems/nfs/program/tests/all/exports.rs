//! A file of exports that changes while a gateway runs.

use std::fs;

use nfs::wire::{NewAttributes, Status};
use testkit::{Cluster, wait_for};

use crate::support::{Client, PROGRAM, place, start_gfs};

#[test]
fn a_changed_export_holds_for_a_client_that_has_mounted() {
    let (gfs, exports) = (start_gfs(), tempfile::NamedTempFile::new().unwrap());
    let export = |mode| fs::write(&exports, format!("/ 127.0.0.1({mode},insecure,no_root_squash)"));
    export("rw").unwrap();
    let nodes = format!("--gfs={}", gfs.endpoint(0));
    let flag = format!("--exports-file={}", exports.path().display());
    let gateway = Cluster::prepared(PROGRAM, 1, &[&nodes, "--gfs-user=root", &flag], |_| {});
    let mut client = Client::new(&gateway.endpoint(0));
    let file = client.create(place(&client.root, "file"));
    let mut may_write = || client.set(&file, NewAttributes::default()) == Status::Ok;
    assert!(may_write());
    export("ro").unwrap();
    wait_for("the read-only export", || (!may_write()).then_some(()));
}

#[test]
#[cfg(target_os = "linux")]
fn a_new_file_of_exports_can_name_its_clients_by_a_pattern_or_a_host_name() {
    let (gfs, directory) = (start_gfs(), tempfile::tempdir().unwrap());
    let export = |name, line| fs::write(directory.path().join(name), line).unwrap();
    export("first.exports", "/ *(ro,insecure)");
    export("ignored", "no export");
    let nodes = format!("--gfs={}", gfs.endpoint(0));
    let flag = format!("--exports-dir={}", directory.path().display());
    let gateway = Cluster::prepared(PROGRAM, 1, &[&nodes, "--gfs-user=root", &flag], |_| {});
    let mut client = Client::new(&gateway.endpoint(0));
    let mut may_write = || client.set(&client.root.clone(), NewAttributes::default()) == Status::Ok;
    assert!(!may_write());
    export("second.exports", "/ local*(rw,insecure)");
    wait_for("the rule with a pattern", || may_write().then_some(()));
    export("third.exports", "/ localhost(ro,insecure)");
    wait_for("the rule with a host name", || (!may_write()).then_some(()));
}
