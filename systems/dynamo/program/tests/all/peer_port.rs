//! The users of `ACL` protect the peer port too.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::process::Command;

use testkit::{Cluster, free_ports};

use crate::connection::Connection;
use crate::{PROGRAM, cluster};

const ROOT: u32 = 0;
const NOBODY: u32 = 65_534;

fn check_changes_of_members(cluster: &Cluster, mode: &str) {
    let directory = tempfile::tempdir().unwrap();
    if !cfg!(target_os = "linux") || directory.path().metadata().unwrap().uid() != ROOT {
        return eprintln!("SKIPPED: becoming another user needs root on Linux");
    }
    // That user may be unable to enter the directory of the build.
    let program = directory.path().join("program");
    assert!(Command::new("cp").arg(PROGRAM).arg(&program).status().unwrap().success());
    for path in [directory.path(), &program] {
        fs::set_permissions(path, fs::Permissions::from_mode(0o777)).unwrap();
    }
    let run = |user, line: &str| {
        let mut command = Command::new(&program);
        command.args(line.split_whitespace()).arg(cluster.peer_endpoint(1));
        let output = command.uid(user).current_dir(&directory).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let removal = "members --remove n7";
    let denial = "needs a credential";
    let mut admin = Connection::new(cluster, 0);
    admin.expect(&[("acl setuser boss on >word ~* +@all", "OK"), ("auth boss word", "OK")]);
    let admitted = run(NOBODY, removal);
    assert!(!admitted.contains(denial), "{admitted}");
    for rules in ["off", "on >word", "nopass -@all"] {
        admin.expect(&[(&format!("acl setuser default {rules}"), "OK")]);
        assert!(run(NOBODY, removal).contains(denial), "{rules}");
        assert_eq!(run(ROOT, removal), admitted);
    }
    assert!(run(NOBODY, "members").contains("n0"));
    let port = free_ports(1);
    let listen = format!("127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let joined = run(NOBODY, &format!("serve {mode} --data new --listen {listen} --join"));
    assert!(joined.contains(denial), "{joined}");
}

#[test]
fn a_stranger_changes_no_members_of_a_ring_with_users() {
    check_changes_of_members(&cluster(2, &[]), "--leaderless");
}

#[test]
fn a_stranger_changes_no_members_of_a_consistent_cluster_with_users() {
    let mode = "--consistent";
    check_changes_of_members(&Cluster::prepared(PROGRAM, 2, &[mode], |_| {}), mode);
}
