//! A file of exports that changes while a gateway runs.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::mpsc::{Sender, channel};

use nfs::wire::{MkdirArguments, NFSPROC3_MKDIR, NewAttributes, Status};
use testkit::{Cluster, wait_for};

use crate::support::{Client, PROGRAM, place, run, start_gateways, start_gfs};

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
    fs::write(&exports, "/ 10.0.0.2(rw)\n/e 10.0.0.3(rw,sycn)").unwrap();
    wait_for("the end of the export despite a typing error", || {
        (client.set(&file, NewAttributes::default()) != Status::ReadOnly).then_some(())
    });
    assert_eq!(client.set(&file, NewAttributes::default()), Status::Denied);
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

#[test]
fn a_gateway_starts_without_a_retired_host_and_gives_up_its_last_export() {
    let (gfs, exports) = (start_gfs(), tempfile::NamedTempFile::new().unwrap());
    // No name server is asked for a label of this length.
    let retired = "x".repeat(64);
    fs::write(&exports, format!("/ 127.0.0.1(rw,insecure) {retired}(ro)")).unwrap();
    let nodes = format!("--gfs={}", gfs.endpoint(0));
    let flag = format!("--exports-file={}", exports.path().display());
    let gateway = Cluster::prepared(PROGRAM, 1, &[&nodes, "--gfs-user=root", &flag], |_| {});
    let mut client = Client::new(&gateway.endpoint(0));
    let mut status = || client.set(&client.root.clone(), NewAttributes::default());
    assert_eq!(status(), Status::Ok);
    fs::write(&exports, "# nobody").unwrap();
    wait_for("the end of the export", || (status() != Status::Ok).then_some(()));
}

#[test]
fn the_check_of_settings_names_the_rules_that_give_less_than_their_smallest_network() {
    let directory = tempfile::tempdir().unwrap();
    let exports = directory.path().join("exports");
    fs::write(&exports, "/a 10.0.0.0/8(ro) 10.9.0.0/24(rw)\n/b ::/0(rw)").unwrap();
    fs::write(directory.path().join("empty.toml"), "").unwrap();
    let (data, exports) = (directory.path().display(), exports.display());
    let flags = format!("--data={data}/data --gfs=127.0.0.1:1 --exports-file={exports}");
    let (_, text) = run(PROGRAM, &format!("config check {data}/empty.toml -- {flags}"));
    assert!(text.contains("both 10.0.0.0/8 and 10.9.0.0/24"), "{text}");
    assert!(text.contains("add 0.0.0.0/0"), "{text}");
}

#[test]
fn a_file_without_exports_is_a_valid_setting() {
    let (directory, empty) =
        (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let (data, empty) = (directory.path().display(), empty.path().display());
    let flags = format!("--data={data}/data --gfs=127.0.0.1:1 --exports-file={empty}");
    let (_, text) = run(PROGRAM, &format!("config check {empty} -- {flags}"));
    assert!(text.contains("every client is refused"), "{text}");
}

#[test]
fn a_deleted_file_or_directory_exports_nothing() {
    let (gfs, top) = (start_gfs(), tempfile::tempdir().unwrap());
    let [file, directory] = ["exports", "exports.d"].map(|name| top.path().join(name));
    fs::create_dir(&directory).unwrap();
    fs::write(&file, "/ 127.0.0.1(rw,insecure)").unwrap();
    fs::write(directory.join("all.exports"), "/ *(ro,insecure)").unwrap();
    let flags = [
        &format!("--gfs={}", gfs.endpoint(0)),
        "--gfs-user=root",
        &format!("--exports-file={}", file.display()),
        &format!("--exports-dir={}", directory.display()),
    ];
    let gateway = Cluster::prepared(PROGRAM, 1, &flags, |_| {});
    let mut client = Client::new(&gateway.endpoint(0));
    let mut status = || client.set(&client.root.clone(), NewAttributes::default());
    assert_eq!(status(), Status::Ok);
    fs::remove_file(file).unwrap();
    wait_for("the end of the file's export", || (status() == Status::ReadOnly).then_some(()));
    fs::rename(directory, top.path().join("old")).unwrap();
    wait_for("the end of the other export", || (status() != Status::ReadOnly).then_some(()));
    assert_ne!(status(), Status::Ok);
}

#[test]
fn a_faulty_file_keeps_only_its_own_exports() {
    let gfs = start_gfs();
    // They are malformed, no text, and in conflict with the flag.
    for faulty in [&b"/ *(ro,"[..], b"\xff\xfe\x00", b"/ 10.0.0.1(rw) *(ro,insecure)"] {
        let directory = tempfile::tempdir().unwrap();
        let [all, own] = ["all.exports", "own.exports"].map(|name| directory.path().join(name));
        fs::write(&all, "/ *(ro,insecure)").unwrap();
        fs::write(&own, "/ 127.0.0.1(rw,insecure)").unwrap();
        let flags = [
            &format!("--gfs={}", gfs.endpoint(0)),
            "--gfs-user=root",
            "--export=/ 10.0.0.1(ro)",
            &format!("--exports-dir={}", directory.path().display()),
        ];
        let gateway = Cluster::prepared(PROGRAM, 1, &flags, |_| {});
        let mut client = Client::new(&gateway.endpoint(0));
        let mut status = || client.set(&client.root.clone(), NewAttributes::default());
        fs::write(&all, faulty).unwrap();
        fs::remove_file(&own).unwrap();
        wait_for("the end of the export", || (status() == Status::ReadOnly).then_some(()));
        fs::write(&own, "/ 127.0.0.1(rw,insecure)").unwrap();
        wait_for("its return", || (status() == Status::Ok).then_some(()));
    }
}

/// Starts a node that refuses every request. It announces each refusal.
fn start_refusing_node(refusals: Sender<()>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let body = r#"{"RemoteException":{"exception":"IllegalArgumentException"}}"#;
    let head = format!("HTTP/1.1 400 Bad\r\nConnection: close\r\nContent-Length: {}", body.len());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut lines = BufReader::new(&stream).lines().map_while(Result::ok);
            if lines.any(|line| line.is_empty()) {
                _ = write!(stream, "{head}\r\n\r\n{body}");
                _ = refusals.send(());
            }
        }
    });
    address
}

#[test]
fn subtree_check_holds_although_one_node_refuses_it() {
    let (mut gfs, exports) = (start_gfs(), tempfile::NamedTempFile::new().unwrap());
    let lenient = start_gateways(&gfs.endpoint(0), 1);
    let mut root = Client::new(&lenient.endpoint(0));
    let mode = |mode: u32| NewAttributes { mode: Some(mode.into()), ..NewAttributes::default() };
    let mkdir = MkdirArguments { place: place(&root.root, "private"), attributes: mode(0o700) };
    let private = root.make(NFSPROC3_MKDIR, &mkdir);
    // Each node is the home of one file.
    let files = ["a", "b"].map(|name| root.create(place(&private, name)));

    fs::write(&exports, "/ 127.0.0.1(rw,insecure,subtree_check)").unwrap();
    let (sender, refusals) = channel();
    let nodes = format!("--gfs={},localhost:{}", start_refusing_node(sender), gfs.base_port());
    let flag = format!("--exports-file={}", exports.path().display());
    let strict = Cluster::prepared(PROGRAM, 1, &[&nodes, "--gfs-user=root", &flag], |_| {});
    let mut nobody = Client::new(&strict.endpoint(0));
    for file in &files {
        assert_eq!(root.set(file, mode(0o644)), Status::Ok);
        assert_eq!(nobody.read(file, 0, 1), Err(Status::Denied));
    }

    // The check waits for the only node that can do it.
    gfs.kill(0);
    refusals.try_iter().for_each(drop);
    std::thread::scope(|scope| {
        let read = scope.spawn(|| nobody.read(&files[0], 0, 1));
        refusals.iter().take(2).for_each(drop);
        gfs.restart(0).unwrap();
        assert_eq!(read.join().unwrap(), Err(Status::Denied));
    });
    assert_eq!(root.set(&private, mode(0o755)), Status::Ok);
    assert!(files.iter().all(|file| nobody.read(file, 0, 1).is_ok()));
}
