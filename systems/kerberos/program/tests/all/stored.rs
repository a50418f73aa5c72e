//! What is kept in files: the samples of a log and of a backup, and the stories.

use std::fs;
use std::io::{self, Write};
use std::net::TcpStream;

use kerberos::code;
use testkit::{Cluster, wait_for};

use crate::support::{PROGRAM, Site, key, run, source};

/// Starts a node with the files of the sample whose names pass a test.
fn start(sample: &str, is_wanted: fn(&str) -> bool) -> Site {
    Site(Cluster::prepared(PROGRAM, 1, &[], |data| {
        for file in fs::read_dir(source("tests/samples").join(sample)).unwrap().map(Result::unwrap)
        {
            let name = file.file_name().into_string().unwrap();
            let is_of_node = name.starts_with('0');
            let folder = if is_of_node { data.join("n0") } else { data.into() };
            if is_wanted(&name) {
                fs::create_dir_all(&folder).unwrap();
                fs::copy(file.path(), folder.join(name)).unwrap();
            }
        }
    }))
}

fn assert_has_the_sample(site: &Site) {
    assert!(site.log_in(0, "alice", key("alice", "second")).is_ok());
    assert_eq!(
        site.log_in(0, "bob", key("alice", "second")).err(),
        Some(code::C_PRINCIPAL_UNKNOWN)
    );
    assert!(site.run(0, "keytab host/www keys").unwrap().contains("version 1"));
}

#[test]
fn a_node_serves_and_upgrades_the_log_of_format_1() {
    let site = start("v1", |_| true);
    wait_for("format 4", || {
        let mut admin = TcpStream::connect(("127.0.0.1", site.0.base_port() + 2)).ok()?;
        admin.write_all(b"GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n").ok()?;
        io::read_to_string(admin).ok().filter(|text| text.contains("synod_kerberos_format 4"))
    });
    assert_has_the_sample(&site);
}

/// It continues the first sample. Carol's lock lasts for years, and Alice's has expired.
#[test]
fn a_node_serves_the_log_of_format_2() {
    let site = start("v2", |_| true);
    assert_has_the_sample(&site);
    assert_eq!(site.log_in(0, "carol", key("carol", "third")).err(), Some(code::CLIENT_REVOKED));
}

/// It continues the second sample, with a changed master key. Dave is disabled, Erin has a policy,
/// and `host/www` may delegate.
#[test]
fn a_node_serves_the_log_and_the_backup_of_format_3() {
    let restored = start("v3", |name| name == "master.key");
    restored.run(0, &format!("restore {}", source("tests/samples/v3.backup").display())).unwrap();
    for site in [start("v3", |_| true), restored] {
        assert_has_the_sample(&site);
        assert_eq!(site.log_in(0, "dave", key("dave", "fourth")).err(), Some(code::CLIENT_REVOKED));
        assert!(site.run(0, "rekey erin --password short").unwrap_err().contains("too short"));
        assert!(site.run(0, "list --json").unwrap().contains(r#""delegates_to":["alice"]"#));
    }
}

/// It continues the third sample. Logins with conditions have locked Frank for years, and have made
/// Grace's one wrong password void. A unit test has the cutoffs, which only a full cache gets.
#[test]
fn a_node_serves_the_log_of_format_4() {
    let site = start("v4", |_| true);
    assert_has_the_sample(&site);
    assert_eq!(site.log_in(0, "frank", key("frank", "sixth")).err(), Some(code::CLIENT_REVOKED));
    for _ in 0..10 {
        assert_eq!(
            site.log_in(0, "grace", key("grace", "guess")).err(),
            Some(code::PREAUTH_FAILED)
        );
    }
}

#[test]
fn a_new_cluster_restores_the_kept_backup_and_its_own() {
    let site = start("v1", |name| name == "master.key" || name == "backup");
    site.run(0, "restore data/backup").unwrap();
    assert!(site.run(0, "backup data/master.key").unwrap_err().contains("is no backup"));
    site.run(0, "backup own").unwrap();
    assert!(site.run(0, "backup own").unwrap_err().contains("--replace"));
    assert!(site.run(0, "backup own --replace").unwrap().contains("6 principals"));
    site.run(0, "remove alice").unwrap();
    assert!(site.run(0, "restore own").unwrap_err().contains("--overwrite"));
    site.run(0, "restore own --overwrite").unwrap();
    assert_has_the_sample(&site);
}

#[test]
fn the_stories_have_their_recorded_effects() {
    for (name, end) in [
        ("tickets", "trusts bob"),
        ("stolen-ticket", "Bob takes Mallory for Alice"),
        ("late-replay", "Bob accepts one request twice"),
    ] {
        run(&source(""), &format!("story kerberos/{name}")).unwrap();
        let story = fs::read_to_string(source(&format!("../stories/{name}.story"))).unwrap();
        assert!(story.contains(end), "{name}");
    }
}

#[test]
fn the_kept_backups_are_verified_without_a_cluster() {
    testkit::check_kept_backups(PROGRAM, &["v1/backup", "v2.backup", "v3.backup"], ("pages", 1));
}

#[test]
fn a_backup_of_a_directory_needs_its_master_key_and_has_its_principals() {
    let site = start("v1", |name| name == "master.key");
    let data = source("tests/samples/v1");
    let flag = "--master-key-file tests/samples/v1/master.key";
    testkit::back_up_directory(PROGRAM, &data, &site.folder().join("saved"), flag);
    fs::write(site.folder().join("wrong"), "0123456789abcdef".repeat(4)).unwrap();
    for line in ["restore saved --check", &format!("backup other --data {}", data.display())] {
        let why = run(&site.folder(), &format!("{line} --master-key-file wrong")).unwrap_err();
        assert!(why.contains("another master key"), "{why}");
    }
    site.run(0, "restore saved").unwrap();
    assert_has_the_sample(&site);
}

#[test]
fn a_repository_refuses_another_cluster() {
    let sites = [(); 2].map(|()| start("v1", |name| name == "master.key"));
    let [own, other] = sites.each_ref().map(|site| {
        site.run(0, "principals").unwrap();
        format!("--endpoints {} --master-key-file tests/samples/v1/master.key", site.0.endpoint(0))
    });
    testkit::check_repository_refuses(PROGRAM, &own, &other);
}
