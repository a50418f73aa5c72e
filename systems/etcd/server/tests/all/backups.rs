//! The files that a fetched backup may replace.

use std::fs;

use node::tls::Tls;
use server::{Backup, HashCheck, fetch_backup};

use crate::members::node::{Node, addresses, config, runtime};

#[test]
fn a_backup_replaces_only_an_earlier_backup() {
    let folder = tempfile::tempdir().unwrap();
    let node = Node::start(config(&[addresses()], 0, folder.path()));
    node.put(&runtime(), "key");
    let file = folder.path().join("backup");
    let fetch = || fetch_backup(&format!("http://{}", node.own.clients), &Tls::default(), &file);
    assert_eq!(fetch().unwrap(), file.metadata().unwrap().len());
    let own = fs::read(&file).unwrap();
    let of_etcd = include_bytes!("../backups/etcd-3.7.4.db");
    for earlier in [&own[..], of_etcd, include_bytes!("../backups/format-1.db"), b""] {
        fs::write(&file, earlier).unwrap();
        fetch().unwrap();
        assert_eq!(Backup::read(&file, HashCheck::Required).unwrap().state().revision(), 2);
    }
    // The database in the data directory of etcd is a backup without its SHA-256.
    for foreign in [&b"a private key"[..], &of_etcd[..of_etcd.len() - 32]] {
        fs::write(&file, foreign).unwrap();
        assert!(fetch().unwrap_err().to_string().contains("Name a new file"));
        assert_eq!(fs::read(&file).unwrap(), foreign);
    }
    assert_eq!(folder.path().read_dir().unwrap().count(), 2);
    node.stop().unwrap();
}
