//! Real nodes on the folders of earlier versions, of later ones and of etcd, and with a folder of
//! their own for the segments.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;

use api::etcd::etcdserverpb::kv_client::KvClient;
use api::etcd::etcdserverpb::{PutRequest, RangeRequest};
use model::NodeId;
use node::log::{Identity, Log, damage};
use node::{Engine, Protocol};
use node::{Error, Event};
use server::{Addresses, Config, StoreOrder};
use tokio::sync::oneshot;
use tonic::transport::Endpoint;

use crate::members::node::founder;

const IDENTITY: Identity = Identity { cluster: 7, node: 0, engine: Engine::new(0, Protocol::Raft) };

const SEGMENT: &str = "0000000000000001.log";

fn samples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/logs")
}

/// Returns the content of all files in and below a folder.
fn files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let content = |path: PathBuf| match path.is_dir() {
        true => files(&path),
        false => [(path.clone(), fs::read(path).unwrap())].into(),
    };
    paths.flat_map(content).collect()
}

fn copy_of(version: &str) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    for (path, bytes) in files(&samples().join(version)) {
        fs::write(copy.path().join(path.file_name().unwrap()), bytes).unwrap();
    }
    copy
}

/// Runs the only node of a cluster, writes these keys with values of 3,000 bytes, and stops it.
/// Returns the revision and all keys.
fn serve(data: &Path, wal: Option<&Path>, new_keys: &[&'static str]) -> Result<String, Error> {
    serve_over(StoreOrder::Raft, data, wal, new_keys)
}

fn serve_over(
    order: StoreOrder,
    data: &Path,
    wal: Option<&Path>,
    new_keys: &[&'static str],
) -> Result<String, Error> {
    let [clients, peers] = [ports::reserve_address(), ports::reserve_address()];
    let members = vec![Addresses { clients: clients.into(), peers: peers.into() }];
    let usual = founder(NodeId(0), IDENTITY.cluster, members, data.into());
    let config = Config { checkpoint_bytes: 4096, order, wal_folder: wal.map(Into::into), ..usual };
    let ((stop, stopped), (sender, events)) = (oneshot::channel::<()>(), mpsc::channel());
    let run = move || server::serve(config, sender, async { _ = stopped.await });
    let node = thread::spawn(run);
    let mut content = String::new();
    if events.iter().any(|event| matches!(event, Event::Ready)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        content = runtime.block_on(async {
            let endpoint = Endpoint::from_shared(format!("http://{clients}")).unwrap();
            let mut client = KvClient::new(endpoint.connect_lazy());
            for key in new_keys {
                let (key, value) = ((*key).into(), vec![0; 3000].into());
                client.put(PutRequest { key, value, ..PutRequest::default() }).await.unwrap();
            }
            let all =
                RangeRequest { key: "\0".into(), range_end: "\0".into(), ..Default::default() };
            let all = client.range(all).await.unwrap().into_inner();
            let keys = Vec::from_iter(all.kvs.iter().map(|kv| String::from_utf8_lossy(&kv.key)));
            format!("{}: {}", all.header.unwrap().revision, keys.join(" "))
        });
    }
    drop(stop);
    node.join().expect("The node does not panic.").map(|()| content)
}

/// Returns why a node refuses its folders, after checking that it does not take them for damaged.
fn refusal(data: &Path, wal: Option<&Path>) -> String {
    let error = serve(data, wal, &[]).expect_err("The node does not start.");
    let is_refusal = matches!(&error, Error::Log(error) if error.damaged_file().is_none());
    assert!(is_refusal && !error.to_string().contains("damaged"), "{error}");
    server::explain_error(&error, StoreOrder::Raft)
}

#[test]
fn the_sample_of_every_version_is_served() {
    let expected = [
        ("v1", "9: a b c"),
        ("v2", "2: key"),
        ("v3", "2: key"),
        ("v3-alarm", "2: large"),
        ("v3-checkpoint", "10: a c d e f g large"),
        ("v3-zab", "2: key"),
    ];
    assert_eq!(fs::read_dir(samples()).unwrap().count(), expected.len(), "A sample is not served.");
    for (version, content) in expected {
        let copy = copy_of(version);
        let order = if version.ends_with("zab") { StoreOrder::Zab } else { StoreOrder::Raft };
        for start in ["first", "second"] {
            assert_eq!(
                serve_over(order, copy.path(), None, &[]).unwrap(),
                content,
                "{version}, {start} start"
            );
        }
    }
}

#[test]
fn a_log_of_zab_and_one_of_raft_are_refused_by_the_other_protocol() {
    let reason = refusal(copy_of("v3-zab").path(), None);
    assert!(reason.contains("that of zab") && reason.contains("--order"), "{reason}");
    let error = serve_over(StoreOrder::Zab, copy_of("v3").path(), None, &[]).unwrap_err();
    assert!(server::explain_error(&error, StoreOrder::Zab).contains("--order"), "{error}");
}

#[test]
fn the_conversion_of_format_1_survives_a_crash_after_each_step() {
    let converted = copy_of("v1");
    // Only a node converts records, because the log does not interpret them.
    assert!(Log::open(converted.path(), IDENTITY, |_| Ok(())).is_err());
    serve(converted.path(), None, &[]).unwrap();
    let converted = files(converted.path());
    let file = |end: &str| {
        let mut all = converted.iter().filter(|(path, _)| path.to_string_lossy().ends_with(end));
        let (path, bytes) = all.next().expect("The conversion has written it.");
        (PathBuf::from(path.file_name().unwrap()), bytes.clone())
    };
    let (checkpoint, segment, marker) = (file(".checkpoint"), file("2.log"), file("2.first"));
    let incomplete = (checkpoint.0.with_extension("incomplete"), checkpoint.1[..600].to_vec());
    let prepared = (segment.0.with_extension("next"), vec![0; 4096]);
    let crashes = [
        vec![&incomplete],
        vec![&checkpoint, &prepared],
        vec![&checkpoint, &segment],
        vec![&checkpoint, &segment, &marker],
    ];
    for (step, written) in crashes.into_iter().enumerate() {
        let copy = copy_of("v1");
        written.iter().for_each(|(name, bytes)| fs::write(copy.path().join(name), bytes).unwrap());
        assert_eq!(serve(copy.path(), None, &[]).unwrap(), "9: a b c", "step {step}");
    }
}

#[test]
fn a_damaged_log_of_format_1_is_not_converted() {
    let copy = copy_of("v1");
    damage::flip_bit(copy.path(), 3).unwrap();
    let before = fs::read(copy.path().join(SEGMENT)).unwrap();
    let Err(Error::Log(error)) = serve(copy.path(), None, &[]) else { panic!("The node starts.") };
    assert!(error.damaged_file().is_some());
    assert_eq!(fs::read(copy.path().join(SEGMENT)).unwrap(), before);
}

#[test]
fn a_record_that_contradicts_the_log_is_an_error() {
    use protocols_order::raft::{Base, Content, Entry, Position, Record};
    let entries = |terms: &[u64]| {
        Vec::from_iter(terms.iter().map(|term| Entry::<()> { term: *term, content: Content::NoOp }))
    };
    for record in [
        Record::Entries { after: 5, entries: entries(&[1]) },
        Record::Entries { after: 0, entries: entries(&[2, 1]) },
        Record::Base(Base { position: Position { index: 5, term: 1 }, ..Base::default() }),
    ] {
        let data = tempfile::tempdir().unwrap();
        let (mut log, _) = Log::open_with(data.path(), IDENTITY, 4096, |_| Ok(())).unwrap();
        let frame = vec![replica::Record::<_, (), ()>::Order(record)];
        log.append(|buffer| node::encode(&frame, buffer)).unwrap();
        log.write().and_then(|()| log.sync()).unwrap();
        drop(log);
        assert!(refusal(data.path(), None).contains("is intact but cannot be used"));
    }
}

#[test]
fn the_folder_of_a_later_version_is_refused_unchanged() {
    let changes = [(SEGMENT, 8), (SEGMENT, 14), ("0000000000000022.checkpoint", 8), ("", 0)];
    for (name, at) in changes {
        let copy = copy_of("v3-checkpoint");
        if name.is_empty() {
            fs::write(copy.path().join("member.json"), r#"{"version": 2}"#).unwrap();
        } else {
            let mut bytes = fs::read(copy.path().join(name)).unwrap();
            bytes[at] = 99;
            let checksum = crc32c::crc32c(&bytes[..508]);
            bytes[508..512].copy_from_slice(&checksum.to_le_bytes());
            fs::write(copy.path().join(name), bytes).unwrap();
        }
        let before = files(copy.path());
        assert!(refusal(copy.path(), None).contains("a later version of Synod"), "{name}");
        assert!(files(copy.path()) == before, "{name}");
    }
}

#[test]
fn the_log_of_etcd_is_no_folder_for_segments() {
    let (data, wal) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    fs::write(wal.path().join("0000000000000000-0000000000000000.wal"), "x").unwrap();
    assert!(refusal(data.path(), Some(wal.path())).contains("log of etcd"));
    assert_eq!(files(wal.path()).len(), 1);
}

#[test]
fn a_node_finds_its_segments_or_refuses_to_start() {
    let folder = tempfile::tempdir().unwrap();
    let [data, first, second] = ["data", "first", "it's second"].map(|it| folder.path().join(it));
    let has = |folder: &Path, end: &str| {
        files(folder).keys().any(|it| it.extension() == Some(end.as_ref()))
    };
    let expected = serve(&data, Some(&first), &["a", "b", "c"]).unwrap();
    assert_eq!(expected, "4: a b c");
    assert!(has(&first, "log") && has(&data, "checkpoint") && !has(&data, "log"));

    let other = Identity { node: 1, ..IDENTITY };
    drop(Log::open_with(&second, other, 4096, |_| Ok(())).unwrap());
    assert!(refusal(&folder.path().join("new"), Some(&second)).contains("segments of n1"));
    assert!(refusal(&data, Some(&second)).contains("both"));
    // The disk is not mounted.
    fs::rename(&first, folder.path().join("elsewhere")).unwrap();
    assert!(refusal(&data, None).contains("neither"));
    let Err(Error::Log(error)) = serve(&data, Some(&first), &[]) else { panic!("It starts.") };
    assert!(error.to_string().contains("is missing"), "{error}");
}

#[test]
fn a_damaged_segment_is_repaired_in_its_own_folder() {
    let (data, wal) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    serve(data.path(), Some(wal.path()), &["a", "b", "c"]).unwrap();
    damage::flip_bit(wal.path(), 0).unwrap();
    let damaged = node::log::DamagedLog::open(data.path(), IDENTITY).unwrap();
    damaged.expect("The last frame is intact.").replace(|_| false).unwrap();
    assert!(wal.path().join("damaged-1").join(SEGMENT).exists());
    let (_, opened) = Log::open(data.path(), IDENTITY, |_| Ok(())).unwrap();
    assert_eq!((opened.created, opened.segments), (false, 1));
}

#[test]
fn segments_that_were_moved_away_are_missed() {
    let (data, wal) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    serve(data.path(), None, &[]).unwrap();
    assert!(refusal(data.path(), Some(wal.path())).contains("move them"));
    let is_segment = |file: &PathBuf| file.file_name().unwrap().to_string_lossy().starts_with('0');
    files(data.path()).into_keys().filter(is_segment).for_each(|it| fs::remove_file(it).unwrap());
    let Err(Error::Log(error)) = serve(data.path(), None, &[]) else { panic!("It starts empty.") };
    assert!(error.to_string().contains("is missing"), "{error}");
}

#[test]
fn the_segments_can_be_where_etcd_has_its_log() {
    let data = tempfile::tempdir().unwrap();
    let wal = data.path().join("member/wal");
    fs::create_dir_all(&wal).unwrap();
    assert_eq!(serve(data.path(), Some(&wal), &["a"]).unwrap(), "2: a");
}
