//! Logs of earlier versions stay readable. `tests/logs` has one for each version of the format, and
//! `folders.rs` serves each of them.
//!
//! After a change of the format, give it a new version, keep reading the old one, and write the log
//! of the new version: `SYNOD_BLESS=1 cargo test -p server versions`.

use std::fs;
use std::path::{Path, PathBuf};

use model::order::Order;
use model::{NodeId, NodeSet, Process};
use node::log::{Identity, Log};
use node::{Engine, Protocol, encode};
use protocols_order::raft::Record as OrderRecord;
use protocols_order::raft::{Base, Content, Entry, Members, Position, Raft, Setup};
use protocols_order::zab::{self, History, Zab, Zxid};
use replica::{Command as Ordered, Member, MemberChange, Origin, Record, Replica};
use server::StoreOrder;
use store::etcd::{Command, Compact, DeleteRange, Etcd, Keys, LeaseCommand, Part, Put, Txn};

/// The versions of the format, the current one last, each with the number of frames of
/// [`records`] that it has.
const VERSIONS: [(&str, usize); 2] = [("v2", 4), ("v3", 5)];

const IDENTITY: Identity = Identity { cluster: 7, node: 0, engine: Engine::new(0, Protocol::Raft) };

/// The size of the segments in `tests/logs`, in bytes.
const SEGMENT: u64 = 4096;

type Store = Replica<Raft<Ordered<Command>>, Etcd>;
type StoreRecord = <Store as Process>::Record;
type ZabRecord = Record<zab::Record<Ordered<Command>>, Base, Part>;

fn folder(version: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/logs").join(version)
}

/// Copies the folder of a version, because opening a log can change it.
fn copy_of(version: &str) -> tempfile::TempDir {
    let copy = tempfile::tempdir().expect("A folder can be created.");
    for file in fs::read_dir(folder(version)).expect("The log is in the project.") {
        let file = file.expect("The folder can be read.");
        fs::copy(file.path(), copy.path().join(file.file_name())).expect("It can be copied.");
    }
    copy
}

/// Returns records of every kind, as a node writes them.
fn records() -> Vec<Vec<StoreRecord>> {
    let commands = [
        Command::Member(MemberChange::Found(vec![Member {
            name: "a".into(),
            ..Member::default()
        }])),
        Command::Lease(LeaseCommand::Grant { id: 7, ttl: 60 }),
        Command::Put(Put { lease: 7, ..Put::new("key".into(), "value".into()) }),
        Command::Txn(Txn { success: Vec::new(), ..Txn::default() }),
        Command::DeleteRange(DeleteRange { keys: Keys::One("other".into()), prev_kv: true }),
        Command::Compact(Compact { revision: 1 }),
    ];
    let command = |(number, body)| {
        let origin = Origin { node: NodeId(0), incarnation: 1, number };
        let content = Content::Command(Ordered { origin, time: 5 * number, body });
        Entry { term: 3, content }
    };
    let entries = (1..).zip(commands).map(command).collect();
    let members = Members::voting(NodeSet::first(1));
    let order = |record| vec![Record::Order(record)];
    let mut replica = new_store();
    replica.recover(Record::Incarnation(4));
    let begin = Position { index: 1, term: 1 };
    vec![
        replica.records(),
        order(OrderRecord::Term { term: 3, vote: Some(NodeId(0)) }),
        order(OrderRecord::Entries { after: 0, entries }),
        order(OrderRecord::Base(Base { position: begin, members })),
        order(OrderRecord::Commit(1)),
    ]
}

fn new_store() -> Store {
    let founders = NodeSet::first(1);
    Replica::new(NodeId(0), founders, Raft::new(Setup::new(NodeId(0), 1)))
}

fn open(dir: &Path, read: &mut Vec<Vec<StoreRecord>>) -> Log {
    let opened = Log::open_with(dir, IDENTITY, SEGMENT, |frame| {
        read.push(postcard::from_bytes(frame).map_err(|error| error.to_string())?);
        Ok(())
    });
    opened.expect("The log can be opened.").0
}

/// Replaces the sample with this name.
fn write_sample<R: serde::Serialize>(name: &str, owner: Identity, frames: &[Vec<R>]) {
    let dir = folder(name);
    _ = fs::remove_dir_all(&dir); // It need not exist.
    let (mut log, _) = Log::open_with(&dir, owner, SEGMENT, |_| Ok(())).unwrap();
    for frame in frames {
        log.append(|buffer| encode(frame, buffer)).expect("The frame fits.");
    }
    log.write().and_then(|()| log.sync()).expect("The disk works.");
    drop(log);
    let is_log = |path: &PathBuf| path.extension().is_some_and(|end| end == "log");
    let files = fs::read_dir(&dir).expect("The folder exists.").map(|file| file.unwrap().path());
    files.filter(|path| !is_log(path)).for_each(|path| fs::remove_file(path).unwrap());
}

/// The sample of Zab has the same commands, and every kind of its records.
#[test]
fn the_log_of_zab_is_readable() {
    let raft = records();
    let Record::Order(OrderRecord::Entries { entries, .. }) = raft[2][0].clone() else {
        panic!("The third frame has the entries.");
    };
    let (founders, me) = (NodeSet::first(1), NodeId(0));
    let mut replica =
        Replica::<_, Etcd>::new(me, founders, Zab::new(zab::Setup::new(me, founders)));
    replica.recover(Record::Incarnation(4));
    let base =
        Base { position: Position { index: 1, term: 3 }, members: Members::voting(founders) };
    let of_order = [
        zab::Record::AcceptedEpoch { epoch: 4, leader: Some(me) },
        zab::Record::Transactions { after: 0, entries },
        zab::Record::CurrentEpoch(3),
        zab::Record::Commit(2),
        zab::Record::Base(base),
        zab::Record::Lost(History { epoch: 2, last: Zxid { epoch: 2, counter: 1 } }),
    ];
    let mut frames = vec![replica.records()];
    frames.extend(of_order.map(|record| vec![Record::Order(record)]));
    let owner = Identity { engine: StoreOrder::Zab.into(), ..IDENTITY };
    if std::env::var_os("SYNOD_BLESS").is_some() {
        write_sample("v3-zab", owner, &frames);
    }
    let copy = copy_of("v3-zab");
    let mut read: Vec<Vec<ZabRecord>> = Vec::new();
    let opened = Log::open_with(copy.path(), owner, SEGMENT, |frame| {
        read.push(postcard::from_bytes(frame).map_err(|error| error.to_string())?);
        Ok(())
    });
    opened.expect("The log can be opened.");
    assert_eq!(read, frames);
}

#[test]
fn the_logs_of_every_version_are_readable() {
    if std::env::var_os("SYNOD_BLESS").is_some() {
        write_sample(VERSIONS[VERSIONS.len() - 1].0, IDENTITY, &records());
    }
    for (version, frames) in VERSIONS {
        let mut read = Vec::new();
        drop(open(copy_of(version).path(), &mut read));
        assert_eq!(read, records()[..frames], "{version}");
    }
}

/// A served node wrote this folder: a checkpoint with history, a lease, a user and the reply to a
/// command with an idempotency key, and then a put in the log. The unused zeros are cut off.
#[test]
fn the_checkpoint_of_an_earlier_version_is_readable() {
    let mut read = Vec::new();
    drop(open(copy_of("v3-checkpoint").path(), &mut read));
    let mut store = new_store();
    read.into_iter().flatten().for_each(|record| store.recover(record));
    let etcd = store.machine();
    let changes = etcd.changes(2, i64::MAX).expect("The store was compacted at revision 3.");
    let changes = changes.map(|kv| {
        let key = String::from_utf8_lossy(&kv.key);
        format!("{}:{key}/{}/{}/{}", kv.mod_revision, kv.version, kv.value.len(), kv.lease)
    });
    let expected = "3:a/2/1/0 4:b/1/1/0 5:b/0/0/0 6:c/1/1/7 7:e/1/1/0 7:d/1/1/0 8:f/1/1/0 \
                    9:large/1/4000/0 10:g/1/1/0";
    assert_eq!(changes.collect::<Vec<_>>().join(" "), expected);
    assert_eq!((etcd.compacted(), etcd.first_to_expire()), (3, Some(7)));
    assert!(etcd.auth().users.contains_key("alice"));
}

/// After a restart, the whole log waits to be applied. A checkpoint once put it into one frame,
/// which the next start refused as too large.
#[test]
fn the_records_of_a_long_log_fit_into_frames() {
    let weight_of = |command: &Ordered<Command>| command.body.weight();
    let new = || Raft::new(Setup { weight_of, ..Setup::new(NodeId(0), 1) });
    let body = Command::Put(Put::new("key".into(), vec![0; 1 << 20].into()));
    let origin = Origin { node: NodeId(0), incarnation: 1, number: 1 };
    let entry = Entry { term: 1, content: Content::Command(Ordered { origin, time: 0, body }) };
    let (mut raft, mut recovered) = (new(), new());
    raft.recover(OrderRecord::Entries { after: 0, entries: vec![entry; 70] });
    for record in raft.records_after(0) {
        let mut frame = Vec::new();
        encode(&record, &mut frame);
        assert!(frame.len() <= node::log::MAX_FRAME);
        recovered.recover(record);
    }
    assert_eq!(recovered.last_slot(), 70);
}
