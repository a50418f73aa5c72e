//! Chunkservers without a seat, and spare voters, as real processes.

use std::fs;
use std::path::Path;
use std::process::Command;

use gfs_client::CreateOptions;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use testkit::{Running, free_ports, request_json, wait_for};

use crate::durability::{PROGRAM, connect, copy_sample, replicas, serve, start};

/// Starts a node at a free port, and returns it with its client address.
fn spawn(data: &Path, flags: &str) -> (Running, String) {
    let port = free_ports(1);
    let words = format!(
        "serve --with-parent --trust-user-name --superuser=admin {flags} \
         --listen=127.0.0.1:{port}/127.0.0.1:{}",
        port + 1
    );
    let arguments = words.split_whitespace().map(String::from);
    let arguments = Vec::from_iter(arguments.chain([format!("--data={}", data.display())]));
    (Running::spawn(PROGRAM, &arguments), format!("127.0.0.1:{port}"))
}

/// Runs `members`, and returns its output or its error.
fn members(words: &str) -> Result<String, String> {
    let output = Command::new(PROGRAM).arg("members").args(words.split(' ')).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

#[test]
fn chunkservers_without_a_seat_serve_clients_move_and_leave() {
    let (mut cluster, data) = (start(3, &["--trust-user-name"]), tempfile::tempdir().unwrap());
    let flags = format!("--role=chunkserver --join={}", cluster.peer_endpoint(0));
    let start_worker = |name: &str| {
        let (mut worker, address) = spawn(&data.path().join(name), &flags);
        worker.wait_for("ready to serve");
        (worker, connect(&address))
    };
    let ((mut leaving, client), (moving, _)) = (start_worker("a"), start_worker("b"));
    let is_alive = |it: &&gfs_client::Server| it.is_alive;
    wait_for("five", || {
        (client.servers().ok()?.iter().filter(is_alive).count() == 5).then_some(())
    });
    let bytes = Vec::from_iter((0..1_500_000).map(|offset| (offset % 251) as u8));
    let options = CreateOptions { replication: Some(5), ..CreateOptions::default() };
    client.write("/file", &bytes, options).unwrap();
    assert!(replicas(&client, "/file", 5).iter().all(|replica| *replica == bytes));

    moving.stop();
    let (_moved, client) = start_worker("b");
    let leader = cluster.leader_after(0);
    cluster.kill(leader.node);
    wait_for("a write", || client.write_at("/file", 0, b"new").ok());
    cluster.restart(leader.node).unwrap();
    let contact = cluster.peer_endpoint((leader.node + 1) % 3);
    let listed = members(&format!("{contact} --remove n32768 --wait"));
    assert!(listed.unwrap().ends_with("chunkserver\n"));
    assert_eq!(leaving.wait_for_exit().code, Some(0));
    assert!(replicas(&client, "/file", 4).iter().all(|replica| replica.starts_with(b"new")));
}

#[test]
fn the_certificate_of_a_worker_gives_no_other_right() {
    let folder = tempfile::tempdir().unwrap();
    let save = |name: &str, text: String| {
        fs::write(folder.path().join(name), text).unwrap();
        folder.path().join(name).display().to_string()
    };
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
    let trusted = save("ca.pem", authority.pem());
    let [of_member, of_worker] = ["members", "synod-worker"].map(|unit| {
        let mut subject = CertificateParams::new(["127.0.0.1".into()]).unwrap();
        subject.distinguished_name.push(DnType::OrganizationalUnitName, unit);
        let key = KeyPair::generate().unwrap();
        let certificate = save(unit, subject.signed_by(&key, &authority).unwrap().pem());
        let key = save(&format!("{unit}.key"), key.serialize_pem());
        let own = format!("--peer-cert-file={certificate} --peer-key-file={key}");
        format!("{own} --peer-trusted-ca-file={trusted}")
    });
    let flags = Vec::from_iter(of_member.split(' ').chain(["--trust-user-name"]));
    let mut cluster = start(3, &flags);
    let contact = cluster.peer_endpoint(0);
    let (mut worker, address) = spawn(
        &folder.path().join("w"),
        &format!("--role=chunkserver --join={contact} {of_worker}"),
    );
    worker.wait_for("ready to serve");
    connect(&address).write("/file", b"bytes", CreateOptions::default()).unwrap();
    assert!(members(&format!("{contact} {of_worker}")).unwrap().contains("n32768"));
    for member in ["n1", "n32768"] {
        let removal = format!("--remove {member} --accept-no-fault-tolerance");
        let refusal = members(&format!("{contact} {removal} {of_worker}")).unwrap_err();
        assert!(refusal.contains("it needs a credential"), "{refusal}");
    }

    cluster.kill(2);
    let mut posing = cluster.serve_arguments(2);
    posing.retain(|flag| !flag.starts_with("--peer-"));
    posing.extend(of_worker.split(' ').chain(["--debug"]).map(String::from));
    let _posing = Running::spawn(PROGRAM, &posing);
    let (mut witness, _) = spawn(
        &folder.path().join("n3"),
        &format!("--debug --learner --join={contact} {of_member}"),
    );
    witness.wait_for("n2 has the certificate of a worker");
}

#[test]
fn three_of_four_members_vote() {
    let cluster = start(4, &["--trust-user-name", "--voters=3"]);
    let admin = format!("127.0.0.1:{}", cluster.base_port() + 2);
    wait_for("a spare", || {
        let status = request_json(&admin, "GET /status", &[], "")?;
        let spares = status["members"].as_array()?.iter().filter(|it| it["role"] == "learner");
        (spares.count() == 1).then_some(())
    });
}

/// The checkpoint of the sample has a worker, and its log has the removal of a second one.
#[test]
fn the_sample_of_format_8_is_served_with_its_worker() {
    let data = tempfile::tempdir().unwrap();
    copy_sample("v8", Path::new(""), data.path(), |_| true);
    // A sample lacks the zeros at the end of its segment.
    let segment = data.path().join("0000000000000001.log");
    fs::File::options().write(true).open(segment).unwrap().set_len(8 << 20).unwrap();
    let (_node, client) = serve(data.path());
    let servers = wait_for("the servers", || client.servers().ok());
    assert_eq!(Vec::from_iter(servers.iter().map(|it| it.node)), [0, 32768]);
    let port: u16 = servers[0].address.rsplit(':').next().unwrap().parse().unwrap();
    let flags = format!("--role=chunkserver --join=127.0.0.1:{}", port + 1);
    let (mut worker, address) = spawn(&data.path().join("worker"), &flags);
    worker.wait_for("ready to serve");
    assert_eq!(replicas(&connect(&address), "/greeting", 2), [b"hello world"; 2]);
}

#[test]
fn a_node_without_clients_counts_no_requests() {
    testkit::check_counts_only_clients(&testkit::Cluster::new(PROGRAM, 1), "files");
}
