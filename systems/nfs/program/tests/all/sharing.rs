//! The same files over NFS and through the commands of GFS.

use std::fs;
use std::path::Path;

use gfs_client::CreateOptions;
use nfs::wire::*;
use testkit::{Running, free_ports};

use crate::support::{Client, gfs_program, place, run, start_gateways, start_gfs, webhdfs};

const TIME: Time = Time { seconds: 1_000_000_000, nanoseconds: 5_000_000 };

/// Creates the tree that the kept samples have.
fn fill(client: &mut Client) {
    let attributes =
        || NewAttributes { modified: NewTime::Client(TIME), ..NewAttributes::default() };
    let top = MkdirArguments { place: place(&client.root, "tree"), attributes: attributes() };
    let top = client.make(NFSPROC3_MKDIR, &top);
    let file = client.create(place(&top, "a:b"));
    client.write(&file, 0, b"shared");
    let owned = NewAttributes { mode: Some(0o4750.into()), uid: Some(4711.into()), ..attributes() };
    assert_eq!(client.set(&file, owned), Status::Ok);
    client.call::<LinkResult>(NFSPROC3_LINK, &LinkArguments { file, place: place(&top, "second") });
    let link = SymlinkArguments {
        place: place(&top, "link"),
        attributes: attributes(),
        target: "second".into(),
    };
    client.make(NFSPROC3_SYMLINK, &link);
    let node = Node::Character(Device {
        attributes: attributes(),
        numbers: DeviceNumbers { major: 1, minor: 3 },
    });
    client.make(NFSPROC3_MKNOD, &MknodArguments { place: place(&top, "device"), node });
}

/// Checks that a directory has that tree.
fn check(client: &mut Client, top: &str) {
    let [first, second, link, device] =
        ["a:b", "second", "link", "device"].map(|name| client.find(&format!("{top}/{name}")));
    assert_eq!(first, second);
    let Attributes { mode, uid, links, modified, .. } = first.1;
    assert_eq!((mode, uid, links, modified), (0o4750, 4711, 2, TIME));
    assert_eq!(client.read(&first.0, 0, 99).unwrap(), "shared");
    assert_eq!((link.1.kind, link.1.size, link.1.modified), (FileType::Symlink, 6, TIME));
    assert_eq!((device.1.kind, device.1.device.minor), (FileType::Character, 3));
}

#[test]
fn links_and_special_files_pass_through_the_commands_and_backups_of_gfs() {
    let (gfs, folder) = (start_gfs(), tempfile::tempdir().unwrap());
    let (endpoint, local) = (gfs.endpoint(0), folder.path().display());
    let gateway = start_gateways(&endpoint, 1);
    let mut client = Client::new(&gateway.endpoint(0));
    let command =
        |words: &str| run(gfs_program(), &format!("{words} --user=root --endpoints={endpoint}"));
    let ok =
        |words: &str| Some(command(words)).filter(|it| it.0).unwrap_or_else(|| panic!("{words}")).1;
    fill(&mut client);
    assert!(ok("ls /tree").contains("/tree/link -> second"));
    assert_eq!(ok("get /tree/second -"), "shared");
    assert!(command(&format!("get /tree {local}/copy")).1.contains("is a special file"));
    assert!(ok("fsck").contains("healthy"));
    ok(&format!("backup {local}/backup --path /tree"));
    ok(&format!("restore {local}/backup --path /restored"));
    check(&mut client, "restored");
    ok(&format!("restore {}/tests/samples/v2.backup --path /kept", env!("CARGO_MANIFEST_DIR")));
    check(&mut client, "kept");

    let (top, file) = (client.find("tree").0, client.find("tree/second").0);
    for name in ["device", "a:b", "second"] {
        assert_eq!(client.read(&file, 0, 99).unwrap(), "shared");
        client.call::<ChangeResult>(NFSPROC3_REMOVE, &place(&top, name));
    }
    assert_eq!(client.read(&file, 0, 99), Err(Status::Stale));
    ok("undelete /tree/second");
    assert_eq!(client.read(&file, 0, 99).unwrap(), "shared");
    ok(&format!("get /tree {local}/copy"));
    assert_eq!(fs::read_link(folder.path().join("copy/link")).unwrap(), Path::new("second"));
}

#[test]
fn a_file_of_gfs_is_cut_extended_and_written_far_past_its_end() {
    let gfs = start_gfs();
    let (files, gateway) = (webhdfs(&gfs.endpoint(0)), start_gateways(&gfs.endpoint(0), 1));
    files.write("/file", b"written before the first mount", CreateOptions::default()).unwrap();
    let mut client = Client::new(&gateway.endpoint(0));
    let file = client.find("file").0;
    let size = |size: u64| NewAttributes { size: Some(size.into()), ..NewAttributes::default() };
    let statuses = [7, 100, 1 << 50].map(|length| client.set(&file, size(length)));
    assert_eq!(statuses, [Status::Ok, Status::Ok, Status::TooLarge]);
    assert_eq!(files.record_writer("/file").unwrap().append(b"record"), Ok(100));
    client.write(&file, 50, b"x");
    let expected = [&b"written"[..], &[0; 43], b"x", &[0; 49]].concat();
    assert_eq!(client.read(&file, 0, 100).unwrap(), expected);
    client.write(&file, 100 << 20, b"far");
    client.commit(&file);
    assert_eq!(files.read_at("/file", (100 << 20) - 1..u32::MAX.into()).unwrap(), b"\0far");
}

#[test]
fn a_sequential_reader_sees_what_another_gateway_overwrites() {
    const MIB: u32 = 1 << 20;
    let gfs = start_gfs();
    let gateways = start_gateways(&gfs.endpoint(0), 2);
    let [mut reader, mut writer] = [0, 1].map(|node| Client::new(&gateways.endpoint(node)));
    let file = writer.create(place(&reader.root, "file"));
    writer.write(&file, (3 * MIB).into(), b"old");
    writer.commit(&file);
    // The last read waits for the block that also has the next bytes.
    for offset in (0..=3 * MIB).step_by(MIB as usize / 2).map(u64::from) {
        reader.read(&file, offset, if offset < (3 * MIB).into() { MIB / 2 } else { 1 }).unwrap();
    }
    writer.write(&file, (3 * MIB).into(), b"new");
    writer.commit(&file);
    assert_eq!(reader.read(&file, (3 * MIB + 1).into(), 2).unwrap(), "ew");
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() { copy(&from, &to) } else { _ = fs::copy(from, to).unwrap() }
    }
}

/// Serves a copy of a node's folder through a gateway.
fn with_sample(sample: &str, check: impl FnOnce(&mut Client)) {
    let (data, port) = (tempfile::tempdir().unwrap(), free_ports(1));
    copy(&Path::new(env!("CARGO_MANIFEST_DIR")).join(sample), data.path());
    let fixed = "serve --with-parent --node=0 --cluster=c0ffee --trust-user-name --superuser=root";
    let own = [
        format!("--members=127.0.0.1:{port}/127.0.0.1:{}", port + 1),
        format!("--data={}", data.path().display()),
    ];
    let mut node = Running::spawn(
        gfs_program(),
        &Vec::from_iter(fixed.split(' ').map(String::from).chain(own)),
    );
    node.wait_for("ready to serve");
    let gateway = start_gateways(&format!("127.0.0.1:{port}"), 1);
    check(&mut Client::new(&gateway.endpoint(0)));
}

#[test]
fn the_sample_of_format_1_is_upgraded_by_the_first_mount() {
    with_sample("../../gfs/program/tests/samples/v1", |client| {
        let (app, file) = (client.find("app").0, client.find("app/greeting").0);
        assert_eq!(client.read(&file, 0, 99).unwrap(), "Jello world");
        let position = Position { directory: app, cookie: 2, verifier: [0; 8] };
        let result = client.call(NFSPROC3_READDIR, &ReaddirArguments { position, max_bytes: 4096 });
        let ReaddirResult::Ok(listing) = result else { panic!("{result:?}") };
        assert!(listing.entries.iter().any(|entry| entry.name == "greeting".into()));
    });
}

/// The sample has the tree in a checkpoint, and again in the log after it.
#[test]
fn the_sample_of_format_2_is_served() {
    with_sample("tests/samples/v2", |client| {
        ["first", "tree"].into_iter().for_each(|top| check(client, top));
    });
}
