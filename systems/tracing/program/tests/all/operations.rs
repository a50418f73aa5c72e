//! Restarts, faults of the disk, backups, and the kept samples.

use std::fs;
use std::os::unix::fs::{FileExt, PermissionsExt};

use dapper::draft::export;
use dapper::store::file_name;
use node::{DiskState, Gate};

use crate::server::{PROTOBUF, Server, run, span};

/// A segment and a backup in the format 1. Each has the trace `ab` of the tests of OTLP.
pub const SEGMENT: &[u8] = include_bytes!("../samples/format-1.spans");
const BACKUP: &[u8] = include_bytes!("../samples/format-1.backup");

#[test]
fn the_kept_samples_are_served() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join(file_name(1)), SEGMENT).unwrap();
    let server = Server::start(folder.path(), "");
    server.get("/api/traces/ab").expect(200, "declined");
    server.get("/api/search?service=shop&name=pay&errors=true").expect(200, "00ab");
    let (backup, empty) =
        (folder.path().join("backup"), Server::start(&folder.path().join("b"), ""));
    fs::write(&backup, BACKUP).unwrap();
    assert!(empty.run(&format!("restore {}", backup.display())).0);
    assert_eq!(empty.get("/api/traces/ab").body, server.get("/api/traces/ab").body);
}

#[test]
fn only_durable_spans_are_acknowledged() {
    let folder = tempfile::tempdir().unwrap();
    let (data, gate) = (folder.path().join("data"), folder.path().join("gate"));
    let mut server = Server::start(&data, &format!("--disk-gate={}", gate.display()));
    let gate = Gate::open(&gate).unwrap();
    gate.set_disk(DiskState::Full).unwrap();
    server.post(&[PROTOBUF], &export(&[span(1, 1, 0, "a")])).expect(503, "is full");
    gate.set_disk(DiskState::Healthy).unwrap();
    server.send(&[span(2, 1, 0, "a")]);
    let (_, second) = run(&format!(
        "serve --data={} --listen=127.0.0.1:{}",
        data.display(),
        testkit::free_ports(1)
    ));
    assert!(second.contains("in use"), "{second}");
    gate.set_disk(DiskState::Failing).unwrap();
    let backup = folder.path().join("backup");
    assert!(server.run(&format!("backup {}", backup.display())).0);
    assert!(!server.run(&format!("restore {}", backup.display())).0);
    assert!(server.process.wait_for_exit().stderr.contains("the disk has failed"));
    let server = Server::start(&data, "");
    server.get("/api/traces/1").expect(404, "");
    server.get("/api/traces/2").expect(200, r#""warnings":[]"#);
    for file in [data.join(file_name(1)), data, backup] {
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o077, 0, "{file:?}");
    }
}

#[test]
fn a_backup_has_all_collectors_and_a_damaged_one_restores_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let (cluster, file) =
        (Server::start(&folder.path().join("a"), "--nodes=2"), folder.path().join("file"));
    // These spans do not compress, so the backup has two parts.
    let mut random = model::Random::new(1);
    let name = String::from_iter((0..60_000).map(|_| format!("{:016x}", random.bits())));
    (1..=7).for_each(|trace| {
        cluster.send(&[dapper::draft::Draft { name: &name, ..span(trace, 1, 0, "a") }])
    });
    let other = export(&[span(8, 1, 0, "b")]);
    crate::server::request(cluster.port + 10, "POST /v1/traces", &[PROTOBUF], &other)
        .expect(200, "");
    let [backup, restore] = ["backup", "restore"].map(|it| format!("{it} {}", file.display()));
    assert_eq!(cluster.run(&backup), (true, "Spans saved: 8\n".into()));
    assert!(cluster.run(&backup).1.contains("it exists"));
    let (bytes, empty) = (fs::read(&file).unwrap(), Server::start(&folder.path().join("b"), ""));
    let flipped = [&bytes[..99], &[!bytes[99]], &bytes[100..]].concat();
    let last = bytes.windows(4).rposition(|it| it == b"span").unwrap();
    for damaged in [&flipped[..], &bytes[..last]] {
        fs::write(&file, damaged).unwrap();
        assert!(empty.run(&restore).1.contains("incomplete or damaged"));
    }
    empty.get("/metrics").expect(200, "synod_tracing_spans 0\n");
    fs::write(&file, bytes).unwrap();
    assert!(empty.run(&restore).0);
    assert_eq!(empty.get("/api/search").body, cluster.get("/api/search").body);
}

#[test]
fn every_read_that_meets_new_damage_has_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start(folder.path(), "");
    server.send(&[span(1, 1, 0, "lost")]);
    server.send(&[span(1, 2, 0, "kept")]);
    let segment = fs::File::options().write(true).open(folder.path().join(file_name(1)));
    segment.unwrap().write_all_at(b"X", 0).unwrap();
    let paths = ["search?service=lost", "search", "map", "traces/1", "traces/1?format=otlp"];
    let count = |path| {
        let response = server.get(&format!("/api/{path}"));
        (response.head + &String::from_utf8_lossy(&response.body)).matches("damaged").count()
    };
    let (is_saved, output) = server.run(&format!("backup {}/backup", folder.path().display()));
    assert_eq!((paths.map(count), output.matches("damaged").count()), ([1; 5], 1), "{output}");
    assert!(is_saved && output.contains("Spans saved: 1"), "{output}");

    // The next start names the file that an operator may remove.
    drop(server);
    let log = Server::start(folder.path(), "").process.stop().stderr;
    assert!(log.contains(&format!("{}: ", file_name(1))) && log.contains("damaged"), "{log}");
}

#[test]
fn chaos_finds_no_violation() {
    let (is_ok, output) = run("chaos --seconds=2");
    assert!(is_ok && output.contains("no violation"), "{output}");
}

#[test]
fn the_stories_of_the_lesson_have_their_recorded_effects() {
    for name in ["one-request", "lost-parent", "trusted-clocks", "sampled-at-each-hop"] {
        let (is_ok, output) = run(&format!("story tracing/{name}"));
        assert!(is_ok, "{output}");
    }
}

#[test]
fn damage_in_the_last_commit_is_a_warning_and_an_unfinished_write_is_none() {
    let mut flipped = SEGMENT.to_vec();
    *flipped.last_mut().unwrap() ^= 1;
    for (bytes, warnings) in [(&flipped[..], 1), (&SEGMENT[..SEGMENT.len() - 1], 0)] {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(file_name(1)), bytes).unwrap();
        let page = Server::start(folder.path(), "").get("/api/search").json();
        assert_eq!(page["warnings"].as_array().unwrap().len(), warnings, "{page}");
    }
}

#[test]
fn a_directory_with_another_layout_is_not_served_as_empty() {
    for (command, file, reason) in [
        ("serve --listen=127.0.0.1:", format!("n0/{}", file_name(1)), "name its n0"),
        ("serve --listen=127.0.0.1:", "log.db".into(), "another system"),
        ("up --nodes=1 --base-port=", file_name(1), "with `serve`"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("n0")).unwrap();
        fs::write(folder.path().join(file), SEGMENT).unwrap();
        let port = testkit::free_ports(1);
        let (_, text) =
            run(&format!("{command}{port} --with-parent --data={}", folder.path().display()));
        assert!(text.contains(reason), "{text}");
    }
}

#[test]
fn the_kept_backups_are_verified_without_a_cluster() {
    testkit::check_kept_backups(
        env!("CARGO_BIN_EXE_synod-tracing"),
        &["format-1.backup", "format-2.backup"],
        ("spans", 1),
    );
}

#[test]
fn a_backup_of_a_directory_has_its_spans() {
    let [data, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    fs::write(data.path().join(file_name(1)), SEGMENT).unwrap();
    let backup = other.path().join("backup");
    testkit::back_up_directory(env!("CARGO_BIN_EXE_synod-tracing"), data.path(), &backup, "");
    let empty = Server::start(&other.path().join("b"), "");
    assert!(empty.run(&format!("restore {}", backup.display())).1.contains("one collector"));
    empty.get("/api/traces/ab").expect(200, "declined");
}

#[test]
fn a_start_without_a_limit_keeps_the_last_one_and_deletes_no_spans() {
    let folder = tempfile::tempdir().unwrap();
    drop(Server::start(folder.path(), "--max-disk-mib=2048"));
    let server = Server::start(folder.path(), "");
    server.get("/metrics").expect(200, &format!("max_disk_bytes {}", 2048_u64 << 20));
    drop(server);

    let large = tempfile::tempdir().unwrap();
    let segment = large.path().join(file_name(1));
    fs::File::create(&segment).unwrap().set_len(1025 << 20).unwrap();
    let port = testkit::free_ports(1);
    let (_, said) =
        run(&format!("serve --data={} --listen=127.0.0.1:{port}", large.path().display()));
    assert!(said.contains("1025 MiB of spans") && segment.exists(), "{said}");
}

#[test]
fn the_spans_of_a_lost_disk_are_still_read_and_a_lone_copy_is_counted() {
    let folder = tempfile::tempdir().unwrap();
    let list = folder.path().join("peers");
    fs::write(&list, "").unwrap();
    let flag = format!("--peers-file={}", list.display());
    let [lost, kept] = ["a", "b"].map(|name| Server::start(&folder.path().join(name), &flag));
    fs::write(&list, format!("127.0.0.1:{}\n127.0.0.1:{}\n", lost.port, kept.port)).unwrap();
    (1..=3).for_each(|trace| lost.send(&[span(trace, 1, 0, "a")]));
    let zipkin = br#"[{ "traceId": "0000000000000004", "id": "0000000000000001" }]"#;
    crate::server::request(lost.port, "POST /api/v2/spans", &[], zipkin).expect(202, "");
    for server in [&lost, &kept] {
        server.get("/metrics").expect(200, "synod_tracing_spans 4\n");
        server.get("/metrics").expect(200, "synod_tracing_uncopied_exports_total 0\n");
    }

    drop(lost);
    for trace in 1..=4 {
        let spans = &kept.get(&format!("/api/traces/{trace}")).json()["spans"];
        assert_eq!(spans.as_array().unwrap().len(), 1);
    }
    kept.send(&[span(5, 1, 0, "a")]);
    kept.get("/metrics").expect(200, "synod_tracing_uncopied_exports_total 1\n");
}
