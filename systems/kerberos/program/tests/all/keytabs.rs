//! A keytab belongs to its service, and other programs use it too.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::thread;

use kerberos::keytab;
use testkit::{Cluster, wait_for};

use crate::support::{PROGRAM, QUICK, Site, run};

#[test]
fn concurrent_exports_keep_every_key() {
    let site = Site(Cluster::new(PROGRAM, 1));
    let names = Vec::from_iter((0..8).map(|number| format!("s{number}/www")));
    for name in &names {
        site.run(0, &format!("add {name} {QUICK}")).unwrap();
    }
    thread::scope(|scope| {
        for name in names.iter().chain(&names) {
            let line = format!("keytab {name} keys --endpoints {}", site.0.endpoint(0));
            let folder = site.folder();
            scope.spawn(move || wait_for(&line, || run(&folder, &line).ok()));
        }
    });
    let (entries, _) = keytab::decode(&fs::read(site.folder().join("keys")).unwrap()).unwrap();
    let mut found = Vec::from_iter(entries.into_iter().map(|entry| entry.name));
    found.sort();
    assert_eq!(found, names);
}

/// The owner, the ACL, the security label, hard links and bind mounts all belong to the inode.
#[test]
fn a_keytab_keeps_its_inode_and_survives_an_interrupted_export() {
    let site = Site(Cluster::new(PROGRAM, 1));
    let [keys, link] = ["keys", "link"].map(|name| site.folder().join(name));
    site.run(0, &format!("add www {QUICK}")).unwrap();
    fs::write(&keys, "").unwrap();
    fs::hard_link(&keys, &link).unwrap();
    let export = |mode| {
        fs::set_permissions(&keys, Permissions::from_mode(mode)).unwrap();
        site.run(0, "rekey www").unwrap();
        site.run(0, "keytab www keys").unwrap();
        let bytes = fs::read(&link).unwrap();
        let (entries, end) = keytab::decode(&bytes).expect("The link has the keys.");
        assert_eq!(end, bytes.len());
        (entries.len(), fs::metadata(&keys).unwrap().mode() & 0o777)
    };
    assert_eq!(export(0o644), (1, 0o600), "an empty file with the usual mode");
    assert_eq!(export(0o440), (2, 0o440));
    assert_eq!(export(0o644), (3, 0o644));
    fs::write(&keys, [fs::read(&keys).unwrap(), vec![0; 4], vec![7; 500]].concat()).unwrap();
    assert_eq!(export(0o600), (4, 0o600));
    fs::write(&keys, "").unwrap();
    assert_eq!(export(0o640), (1, 0o640), "an empty file that was prepared for a group");
}

#[test]
fn a_load_uses_as_many_principals_of_its_keytab_as_it_is_given() {
    let site = Site(Cluster::new(PROGRAM, 1));
    for name in ["first", "second"] {
        site.run(0, &format!("add {name} {QUICK}")).unwrap();
        site.run(0, &format!("keytab {name} keys")).unwrap();
    }
    site.run(0, "rekey first").unwrap();
    site.run(0, "keytab first keys").unwrap();
    site.run(0, "remove second").unwrap();
    let load = |principals: u32| {
        let flags = format!("--principals {principals} --endpoints {}", site.0.endpoint(0));
        run(&site.folder(), &format!("load login --keytab keys --clients 2 --seconds 1 {flags}"))
    };
    load(1).unwrap();
    assert!(load(2).unwrap_err().contains("cannot measure"));
    assert!(load(3).unwrap_err().contains("has the keys of only 2"));
}
