//! What remains of files after crashes, and the files that this repository keeps.

use std::fs;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use gfs_client::{Client, Config, CreateOptions};
use testkit::{Cluster, Running, free_ports, wait_for};

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-gfs");

pub fn start(nodes: u16, flags: &[&str]) -> Cluster {
    Cluster::prepared(PROGRAM, nodes, &[&["--superuser=admin"], flags].concat(), |_| {})
}

pub fn connect(endpoint: &str) -> Client {
    Client::new(Config { user: Some("admin".into()), ..Config::new([endpoint]) }).unwrap()
}

/// Returns the bytes of a file of one chunk at each holder, once it has this many.
pub fn replicas(client: &Client, path: &str, count: usize) -> Vec<Vec<u8>> {
    let chunk = wait_for("the replicas", || {
        client.chunks(path, 0..1).unwrap().pop().filter(|chunk| chunk.servers.len() == count)
    });
    let mut servers = client.servers().unwrap();
    servers.retain(|server| chunk.servers.contains(&server.node));
    let read = |server| {
        let (mut bytes, range) = (Vec::new(), 0..chunk.length);
        client.open_replica(path, range, server).unwrap().read_to_end(&mut bytes).unwrap();
        bytes
    };
    servers.iter().map(read).collect()
}

/// The bytes between the nodes travel under TLS here.
#[test]
fn a_node_that_has_missed_a_write_gets_it_after_all_have_crashed() {
    let mut cluster = start(3, &["--peer-auto-tls", "--trust-user-name"]);
    let client = connect(&cluster.endpoint(0));
    let mut bytes = Vec::from_iter((0..3_000_000).map(|offset| (offset % 251) as u8));
    client.write("/file", &bytes, CreateOptions::default()).unwrap();
    replicas(&client, "/file", 3);
    cluster.kill(2);
    client.write_at("/file", 1_000_000, b"missed").unwrap();
    bytes[1_000_000..][..6].copy_from_slice(b"missed");
    cluster.kill_all();
    cluster.nodes().for_each(|node| cluster.restart(node).unwrap());
    let client = connect(&cluster.endpoint(2));
    assert!(client.read("/file").unwrap() == bytes);
    assert!(replicas(&client, "/file", 3).iter().all(|replica| *replica == bytes));
}

#[test]
fn a_full_disk_purges_deleted_files_and_serves_the_others() {
    let mut cluster = start(1, &["--trust-user-name"]);
    let client = connect(&cluster.endpoint(0));
    for path in ["/kept", "/deleted"] {
        client.write(path, b"old", CreateOptions::default()).unwrap();
    }
    let make_room = cluster.restart_on_full_disk(0);
    let client = connect(&cluster.endpoint(0));
    assert!(client.mkdirs("/new").unwrap_err().is_full());
    assert!(client.delete("/deleted", false).unwrap());
    wait_for("the purge", || client.list_deleted("/").unwrap().is_empty().then_some(()));
    assert_eq!(client.read("/kept").unwrap(), b"old");
    make_room();
    wait_for("room", || client.write_at("/kept", 3, b"er").ok());
}

#[test]
fn the_reserve_is_only_for_superusers_and_the_directory_of_bigtable() {
    let mut cluster = start(1, &["--trust-user-name"]);
    connect(&cluster.endpoint(0)).set_permission("/", 0o777).unwrap();
    let _make_room = cluster.restart_on_full_disk(0);
    let ann = Config { user: Some("ann".into()), ..Config::new([cluster.endpoint(0)]) };
    let ann = Client::new(ann).unwrap().using_reserve();
    assert!(ann.mkdirs("/bigtable2").unwrap_err().is_full());
    ann.mkdirs("/bigtable/logs").unwrap();
    assert!(ann.clone_to("/bigtable/logs", "/copy").unwrap_err().is_full());
    connect(&cluster.endpoint(0)).using_reserve().mkdirs("/other").unwrap();
}

#[test]
fn the_loss_of_a_disk_costs_only_its_replicas() {
    let mut cluster = start(2, &["--trust-user-name"]);
    let disks = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let flags = disks.each_ref().map(|disk| format!("--disk={}", disk.path().display()));
    let client = connect(&cluster.endpoint(0));
    client.write("/0", b"/0", CreateOptions::default()).unwrap();
    cluster.kill(1);
    cluster.restart_with(1, &flags).unwrap();
    let paths = ["/0", "/1", "/2", "/3", "/4"];
    for path in &paths[1..] {
        client.write(path, path.as_bytes(), CreateOptions::default()).unwrap();
    }
    assert_eq!(disks.each_ref().map(|disk| count_replicas(disk.path())), [2, 2]);
    let [lost, kept] = disks;
    drop(lost);
    wait_for("the repair", || (count_replicas(kept.path()) == 4).then_some(()));
    for path in paths {
        assert_eq!(replicas(&client, path, 2), [path.as_bytes(); 2]);
    }
}

#[test]
fn the_data_directory_can_be_one_of_the_disks() {
    let mut cluster = start(1, &["--trust-user-name"]);
    let data = cluster.node_data(0);
    cluster.kill(0);
    cluster.restart_with(0, &[format!("--disk={}", data.display())]).unwrap();
    let client = connect(&cluster.endpoint(0));
    wait_for("the master", || client.status("/").ok());
    client.write("/a", b"a", CreateOptions::default()).unwrap();
    assert_eq!(count_replicas(&data), 1);
}

fn count_replicas(directory: &Path) -> usize {
    let count = |entry: fs::DirEntry| match entry.path() {
        path if path.is_dir() => count_replicas(&path),
        path => usize::from(path.extension().is_some_and(|version| version.len() == 16)),
    };
    fs::read_dir(directory).unwrap().flatten().map(count).sum()
}

#[test]
fn a_hole_takes_no_room_in_a_replica() {
    let cluster = start(1, &["--trust-user-name"]);
    let client = connect(&cluster.endpoint(0));
    client.write("/image", b"boot", CreateOptions::default()).unwrap();
    for offset in [60 << 20, 30 << 20] {
        client.write_at("/image", offset, b"x").unwrap();
    }
    let mut bytes = [9; 5];
    client.open("/image", (30 << 20) - 2..).unwrap().read_exact(&mut bytes).unwrap();
    assert_eq!(&bytes, b"\0\0x\0\0");
    // A new version renames the file, which a listing can miss.
    let room =
        wait_for("the file", || Some(room_of_replicas(&cluster.node_data(0))).filter(|it| *it > 0));
    // A file system may allocate some room ahead.
    assert!(room < 4 << 20, "{room} bytes");
}

fn room_of_replicas(directory: &Path) -> u64 {
    let room = |entry: fs::DirEntry| match entry.path() {
        path if path.is_dir() => room_of_replicas(&path),
        path if path.extension().is_some_and(|version| version.len() == 16) => {
            entry.metadata().map_or(0, |it| it.blocks() * 512)
        }
        _ => 0,
    };
    fs::read_dir(directory).unwrap().flatten().map(room).sum()
}

pub fn serve(data: &Path) -> (Running, Client) {
    let port = free_ports(1);
    let member = format!("--members=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let data = format!("--data={}", data.display());
    let fixed = "serve --with-parent --node=0 --cluster=c0ffee --trust-user-name --superuser=admin";
    let arguments = fixed.split(' ').map(String::from).chain([member, data]);
    let mut node = Running::spawn(PROGRAM, &Vec::from_iter(arguments));
    node.wait_for("ready to serve");
    (node, connect(&format!("127.0.0.1:{port}")))
}

/// Copies the files of the sample whose paths pass a test.
pub fn copy_sample(version: &str, folder: &Path, to: &Path, is_wanted: fn(&str) -> bool) {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples").join(version);
    fs::create_dir_all(to.join(folder)).unwrap();
    for entry in fs::read_dir(sample.join(folder)).unwrap().map(Result::unwrap) {
        let name = folder.join(entry.file_name());
        if entry.path().is_dir() {
            copy_sample(version, &name, to, is_wanted);
        } else if is_wanted(name.to_str().unwrap()) {
            fs::copy(entry.path(), to.join(name)).unwrap();
        }
    }
}

/// The sample has a checkpoint and a log after it, a clone that has diverged, and a hole.
#[test]
fn the_sample_of_format_1_is_served() {
    let data = tempfile::tempdir().unwrap();
    copy_sample("v1", Path::new(""), data.path(), |_| true);
    let (_node, client) = serve(data.path());
    let lines = String::from_iter((1..=13_000).map(|line| format!("{line}\n")));
    assert!(client.read("/app/lines").unwrap() == lines.as_bytes());
    assert_eq!(client.read("/app/greeting").unwrap(), b"Jello world");
    assert_eq!(client.read("/copy/greeting").unwrap(), b"hello world");
    assert_eq!(client.read("/app/sparse").unwrap(), [&[0; 1500][..], b"end"].concat());
    assert_eq!(client.status("/app/greeting").unwrap().owner, "user1");
    let records = client.records("/app/log").unwrap().map(|record| record.unwrap().content);
    assert_eq!(Vec::from_iter(records), [&b"first"[..], b"second"]);
}

/// Each sample has the watermark of an overwrite. `v3-restarted` also has restarts, in its
/// checkpoint and in the log after it. `v4` is that directory after its upgrade, `v5` also has a
/// purge, `v6` has removals of members, and `v7` and `v10` have a write of NFS.
#[test]
fn the_samples_of_formats_3_to_7_and_10_are_served() {
    for version in ["v3", "v3-restarted", "v4", "v5", "v6", "v7", "v10"] {
        let data = tempfile::tempdir().unwrap();
        copy_sample(version, Path::new(""), data.path(), |_| true);
        // A sample lacks the zeros at the end of its segment.
        let segment = data.path().join("0000000000000001.log");
        fs::File::options().write(true).open(segment).unwrap().set_len(8 << 20).unwrap();
        let (_node, client) = serve(data.path());
        assert_eq!(client.read("/greeting").unwrap(), b"Jello world", "{version}");
        if ["v7", "v10"].contains(&version) {
            assert_eq!(client.read("/nfs").unwrap(), b"written once\n");
        }
    }
}

/// The snapshot `copied` is from before format 9. The checkpoint has the history of `first`, and
/// the log has `second`.
#[test]
fn the_sample_of_format_9_is_served() {
    let data = tempfile::tempdir().unwrap();
    copy_sample("v9", Path::new(""), data.path(), |_| true);
    // A sample lacks the zeros at the end of its segment.
    let segment = data.path().join("0000000000000001.log");
    fs::File::options().write(true).open(segment).unwrap().set_len(8 << 20).unwrap();
    let (_node, client) = serve(data.path());
    for (path, text) in [
        (".snapshot/copied/greeting", "hello world"),
        (".snapshot/first/greeting", "hello world"),
        (".snapshot/first/gone", "gone"),
        (".snapshot/second/moved", "Jello world"),
        ("moved", "Jello world!"),
    ] {
        assert_eq!(client.read(&format!("/d/{path}")).unwrap(), text.as_bytes(), "{path}");
    }
    assert!(client.read("/d/sparse").unwrap() == [&vec![0; 200_000][..], b"end"].concat());
}

#[test]
fn a_cluster_that_is_founded_over_old_replicas_neither_serves_nor_deletes_them() {
    let data = tempfile::tempdir().unwrap();
    copy_sample("v1", Path::new(""), data.path(), |name| name.starts_with("chunks-"));
    let count = || {
        let folders = fs::read_dir(data.path().join("chunks-0000000000c0ffee")).unwrap();
        let folders = folders.map(|folder| folder.unwrap().path()).filter(|path| path.is_dir());
        folders.flat_map(|folder| fs::read_dir(folder).unwrap()).count()
    };
    let (old, (_node, client)) = (count(), serve(data.path()));
    for name in ["/a", "/b"] {
        client.write(name, name.as_bytes(), CreateOptions::default()).unwrap();
        assert_eq!(client.read(name).unwrap(), name.as_bytes());
    }
    client.purge("/a", false).unwrap();
    let left = wait_for("the deletion", || Some(count()).filter(|left| *left < old + 2));
    assert_eq!(left, old + 1);
}
