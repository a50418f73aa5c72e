//! Logins, failover, and the refusals of servers. None of these tests mounts.

use std::process::Command;

use testkit::{Collector, wait_for};

use crate::support::{PROGRAM, Site};

#[test]
fn a_client_needs_the_token_the_authority_and_a_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let files = node::tls::TlsFiles::self_signed(folder.path(), vec!["127.0.0.1".into()]).unwrap();
    let [certificate, key] = [files.certificate, files.key].map(|it| it.display().to_string());
    let tls = ["--trusted-ca-file", &certificate, "--cert-file", &certificate, "--key-file", &key];
    let site = Site::prepared(1, &tls, |_| {});
    site.fails(&format!("coda backup file {}", tls[..2].join(" ")), "it demands a certificate");
    let backup = format!("coda backup file --replace {}", tls.join(" "));
    assert_eq!(site.shell(&backup), "saved 1 objects with 0 bytes");
    site.fails("coda backup plain", "it needs TLS");
    site.fails(
        &format!("echo another secret token > other; {backup} --token-file other"),
        "another token",
    );
    site.fails("coda mount a", "a new cache needs the servers");
}

#[test]
fn a_server_refuses_to_start_without_a_token_and_a_gfs() {
    let folder = tempfile::tempdir().unwrap();
    let output =
        Command::new(PROGRAM).args(["serve", "--data=node"]).current_dir(&folder).output().unwrap();
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("needs --token-file and --gfs"),
        "{output:?}"
    );
}

#[test]
fn the_volume_survives_the_loss_of_its_leader() {
    let mut site = Site::new(3);
    let leader = site.servers.leader_after(0);
    std::fs::copy(crate::stored::sample("backup"), site.path("kept")).unwrap();
    site.shell("coda restore kept");
    site.servers.kill(leader.node);
    assert_eq!(site.shell("coda backup again"), "saved 5 objects with 14 bytes");
}

#[test]
fn a_trace_follows_an_upload_towards_gfs() {
    let collector = Collector::beside(PROGRAM);
    let site = Site::prepared(1, &[&collector.flag(), "--trace-one-in=1"], |_| {});
    let bench = "bench put --clients 1 --rate 2 --seconds 1 --endpoints $SYNOD_CODA_SERVERS";
    wait_for("a request to GFS below an upload", || {
        site.try_shell(&format!("coda {bench}"));
        collector.find("Upload", ("name", "request to GFS"))
    });
}

#[test]
fn a_repository_refuses_another_cluster() {
    let sites = [(); 2].map(|()| Site::new(1));
    let [own, other] = sites.each_ref().map(|it| {
        format!(
            "--endpoints {} --token-file {}",
            it.servers.endpoint(0),
            it.path("token").display()
        )
    });
    testkit::check_repository_refuses(PROGRAM, &own, &other);
}
