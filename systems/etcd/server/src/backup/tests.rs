//! Backups of real programs, random stores, and random damage.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::Random;
use replica::Machine;
use sha2::{Digest, Sha256};
use store::etcd::{
    AuthChange, Command, Compact, DeleteRange, Keys, LeaseCommand, Operation, Permission, Put, Txn,
};

use super::bolt::{Reader, Writer};
use super::*;

/// Each program got the same requests before `etcdctl snapshot save`.
const SAMPLES: [(&str, &[u8]); 4] = [
    ("etcd 3.4", include_bytes!("../../tests/backups/etcd-3.4.23.db")),
    ("etcd 3.7", include_bytes!("../../tests/backups/etcd-3.7.4.db")),
    ("format 1", include_bytes!("../../tests/backups/format-1.db")),
    ("format 2", include_bytes!("../../tests/backups/format-2.db")),
];

type Rows = Vec<(Vec<u8>, Vec<u8>)>;

fn read(bytes: &[u8], check: HashCheck) -> Result<Backup, String> {
    Backup::decode(&Source::Memory(bytes.to_vec().into()), check)
}

fn restored(bytes: &[u8]) -> Etcd {
    read(bytes, HashCheck::Required).unwrap().state
}

fn saved(state: &Etcd) -> Vec<u8> {
    let (mut bytes, mut total) = (Vec::new(), None);
    for (piece, remaining) in write(state.clone()) {
        assert!((1..=256 << 10).contains(&piece.len()));
        bytes.extend(piece);
        total.get_or_insert(bytes.len() as u64 + remaining);
    }
    assert_eq!(total, Some(bytes.len() as u64 - 32), "The first piece announces the size.");
    bytes
}

/// Returns a database with these buckets, and with its checksum.
fn database(buckets: &BTreeMap<&[u8], Rows>) -> Vec<u8> {
    let mut file = Writer::new();
    for (name, rows) in buckets {
        rows.iter().cloned().for_each(|(key, value)| file.add(key, value));
        file.end_bucket(name);
    }
    let mut bytes = file.finish().first_pages();
    bytes.extend(file.bytes);
    bytes.extend(Sha256::digest(&bytes));
    bytes
}

fn history(state: &Etcd) -> String {
    let rows = state.history().map(|(index, kv)| {
        let [key, value] = [&kv.key, &kv.value].map(|bytes| String::from_utf8_lossy(bytes));
        let (revision, created) = (kv.mod_revision, kv.create_revision);
        format!("{revision}.{index}:{key}={value}/{created}/{}/{}", kv.version, kv.lease)
    });
    Vec::from_iter(rows).join(" ")
}

#[test]
fn the_backups_of_every_program_arrive_whole() {
    for (name, bytes) in SAMPLES {
        let backup = read(bytes, HashCheck::Required).unwrap();
        let (state, auth) = (backup.state(), backup.auth());
        assert!(backup.warnings().is_empty(), "{name}");
        let expected = "3.0:a=2/2/2/0 4.0:gone=x/4/1/0 5.0:b=1/5/1/0 6.0:c=1/6/1/0 6.1:d=1/6/1/0 \
                        7.0:gone=/0/0/0 8.0:b=2/5/2/0 9.0:d=/0/0/0 10.0:leased=x/10/1/7";
        assert_eq!(history(state), expected, "{name}");
        assert_eq!((state.revision(), state.compacted()), (10, 6), "{name}");
        assert_eq!(Vec::from_iter(state.granted_leases()), [(7, 6000)], "{name}");
        assert!(auth.is_enabled && auth.secret != [0; 4] && auth.check_root("root").is_ok());
        let hash = if name.starts_with("format") { "$argon2" } else { "$2" };
        assert!(auth.users["alice"].password.starts_with(hash), "{name}");
        assert_eq!(auth.users["cert"].password, "", "{name}");
        let may =
            |key: &'static str, write| auth.check_keys("alice", &Keys::One(key.into()), write);
        let rights = [may("b", false), may("b", true), may("c", false), may("z", true)];
        assert_eq!(rights.map(|right| right.is_ok()), [true, false, false, true], "{name}");
        assert_eq!(restored(bytes), *state, "Every founder gets the same state from {name}.");
        assert_eq!(restored(&saved(state)).auth(), auth, "{name}");
    }
}

#[test]
fn users_whose_hashes_etcd_cannot_check_are_named() {
    let refused =
        |sample: usize| export::users_that_etcd_refuses(restored(SAMPLES[sample].1).auth());
    assert_eq!([refused(1), refused(2)], [None, Some(r#""alice", "root""#.into())]);
}

fn random_store(random: &mut Random) -> Etcd {
    let mut state = Etcd::default();
    let mut below = |bound: u64| random.below(bound) as i64;
    for _ in 0..below(200) {
        let [key, other] = [0; 2].map(|_| Bytes::from(format!("k{}", below(30))));
        let (size, id) = (if below(20) == 0 { 9000 } else { 100 }, below(5) - 2);
        let put = Put::new(key.clone(), vec![b'v'; below(size) as usize].into());
        let keys = Keys::new(key, other);
        let delete = DeleteRange { keys: keys.clone(), prev_kv: false };
        let (name, role) = (format!("user{id}"), format!("role{}", below(3)));
        let command = match below(14) {
            0 => Command::DeleteRange(delete),
            1 => Command::Compact(Compact { revision: state.revision() - below(4) }),
            2 if id != 0 => Command::Lease(LeaseCommand::Grant { id, ttl: 2 + below(99) }),
            3 => Command::Lease(LeaseCommand::Revoke { id }),
            4 => {
                let last = Put::new("last".into(), "v".into());
                let success = [put, last].map(Operation::Put);
                let success = [&success[..1], &[Operation::DeleteRange(delete)], &success[1..]];
                Command::Txn(Txn { success: success.concat(), ..Txn::default() })
            }
            5 => {
                let hashes = ["", "!", "$argon2id$x", &"$2".repeat(30)];
                let password = hashes[below(4) as usize].into();
                Command::Auth(AuthChange::AddUser { name, password })
            }
            6 => Command::Auth(AuthChange::AddRole { name: role }),
            7 => Command::Auth(AuthChange::GrantRole { user: name, role }),
            8 => {
                let permission = Permission { keys, read: below(2) == 0, write: below(2) == 0 };
                Command::Auth(AuthChange::GrantPermission { role, permission })
            }
            9 => Command::Put(Put { lease: id, ..put }),
            _ => Command::Put(put),
        };
        state.apply(command, 0);
    }
    let auth = Auth { secret: [1, 2, 3, 4], ..state.auth().clone() };
    state.with_auth(auth)
}

#[test]
fn a_random_store_is_restored_with_everything_that_clients_see() {
    let visible = |state: &Etcd| {
        let (first, last) = (state.compacted().max(1), state.revision());
        let checksums = Vec::from_iter((first..=last).map(|revision| state.checksum(revision)));
        let changes = Vec::from_iter(state.changes(first - 1, last).unwrap());
        let lease = |(id, _)| {
            state.clone().apply(Command::Lease(LeaseCommand::TimeToLive { id, keys: true }), 0)
        };
        let leases = Vec::from_iter(state.granted_leases().map(lease));
        (state.compacted(), last, checksums, changes, leases, state.auth().clone())
    };
    for seed in 0..60 {
        let state = random_store(&mut Random::new(seed));
        assert_eq!(visible(&restored(&saved(&state))), visible(&state), "seed {seed}");
    }
}

#[test]
fn a_large_value_takes_several_pieces() {
    let mut state = Etcd::default();
    for key in ["a", "b"] {
        state.apply(Command::Put(Put::new(key.into(), vec![7; 600_000].into())), 0);
    }
    assert!(restored(&saved(&state)).history().eq(state.history()));
}

#[test]
fn trees_of_every_height_are_read_as_they_were_written() {
    for (count, key_size) in (0..40).map(|count| (count, 3600)).chain([(30_000, 4)]) {
        let key = |number: u32| [&number.to_be_bytes()[..], &vec![0; key_size]].concat();
        let rows = Rows::from_iter((0..count).map(|number| (key(number), vec![number as u8; 9])));
        let source = Source::Memory(database(&[(&b"x"[..], rows.clone())].into()).into());
        let (mut reader, mut found) = (Reader::open(&source).unwrap().unwrap(), Rows::new());
        let buckets = reader.buckets().unwrap();
        let read = reader.rows(&buckets[0].1, |key, value| {
            found.push((key.into(), value.into()));
            Ok(())
        });
        assert!(read.is_ok() && found == rows, "{count} rows");
    }
}

#[test]
fn every_change_and_every_truncation_is_refused() {
    let mut random = Random::new(1);
    for (name, bytes) in SAMPLES {
        for _ in 0..25 {
            let (mut changed, at) = (bytes.to_vec(), random.below(bytes.len() as u64) as usize);
            changed[at] ^= 1 << random.below(8);
            assert!(read(&changed, HashCheck::Required).is_err(), "{name}, byte {at}");
            assert!(read(&bytes[..at], HashCheck::Required).is_err(), "{name}, {at} bytes");
        }
        let content = &bytes[..bytes.len() - 32];
        assert!(read(content, HashCheck::Required).unwrap_err().contains("SHA-256"), "{name}");
        let backup = read(content, HashCheck::Skipped).unwrap();
        // A backup of format 1 is no database of etcd, so it cannot be a member's own file.
        let warnings = if name == "format 1" { 1 } else { 2 };
        assert_eq!(backup.state(), &restored(bytes), "{name}");
        assert_eq!(backup.warnings().len(), warnings, "{name}");
        assert!(read(&content[..content.len() - 512], HashCheck::Skipped).is_err(), "{name}");
    }
}

#[test]
fn an_invalid_meta_page_is_refused_although_the_trailer_fits() {
    for page in [0, 4096] {
        let mut bytes = SAMPLES[1].1[..SAMPLES[1].1.len() - 32].to_vec();
        bytes[page + 64] ^= 1;
        bytes.extend(Sha256::digest(&bytes));
        assert!(read(&bytes, HashCheck::Required).unwrap_err().contains("meta page"));
        assert_eq!(read(&bytes, HashCheck::Skipped).unwrap().warnings().len(), 1);
    }
}

#[test]
fn unchecked_damage_gives_an_error_or_a_usable_store() {
    let (mut random, mut refused) = (Random::new(2), 0);
    for round in 0..400 {
        let mut bytes = SAMPLES[round % 3].1.to_vec();
        let used = Vec::from_iter((0..bytes.len()).filter(|at| bytes[*at] != 0));
        for _ in 0..=random.below(3) {
            let at = used[random.below(used.len() as u64) as usize].saturating_sub(round % 2);
            bytes[at] = [0, 1, 2, 0x7f, 0xff, random.bits() as u8][random.below(6) as usize];
        }
        match read(&bytes, HashCheck::Skipped) {
            Ok(Backup { mut state, .. }) => {
                state.apply(Command::Put(Put::new("a".into(), "v".into())), 0);
                assert!(state.checksum(state.revision()).is_ok(), "round {round}");
            }
            Err(_) => refused += 1,
        }
    }
    assert!(refused > 100, "Only {refused} changes were noticed.");
}

#[test]
fn a_page_with_two_parents_is_refused() {
    let rows = (1..=4).map(|revision| (schema::encode_revision(revision, 0), vec![0; 4000]));
    let mut bytes = database(&[(schema::KEYS, Rows::new()), (b"x", rows.collect())].into());
    let is_branch = |page: &&mut [u8]| page.len() == 4096 && page[8] == 1;
    let branch = bytes.chunks_mut(4096).find(is_branch).unwrap();
    branch.copy_within(0..8, 24); // Its first child is the branch itself.
    assert!(read(&bytes, HashCheck::Skipped).unwrap_err().contains("overlaps"));
}

#[test]
fn revisions_without_rows_arrive() {
    let at = |revision| schema::encode_revision(revision, 0);
    let finished = (schema::FINISHED_COMPACTION.to_vec(), at(7));
    let scheduled = (schema::SCHEDULED_COMPACTION.to_vec(), at(9));
    for (keys, meta, expected) in [
        (vec![], vec![finished.clone()], (7, 7)),
        (vec![], vec![finished.clone(), scheduled.clone()], (9, 9)),
        (vec![(at(9), vec![])], vec![scheduled], (9, 9)),
        (vec![(at(12), vec![])], vec![finished], (12, 7)),
    ] {
        let state = restored(&database(&[(schema::KEYS, keys), (schema::META, meta)].into()));
        assert_eq!((state.revision(), state.compacted()), expected);
        assert_eq!(history(&state), "");
    }
}

#[test]
fn a_bump_compacts_the_raised_revision() {
    let mut backup = read(SAMPLES[1].1, HashCheck::Required).unwrap();
    assert!(backup.bump_revision(u64::MAX).is_err());
    backup.bump_revision(1000).unwrap();
    let state = restored(&saved(backup.state()));
    assert_eq!((state.revision(), state.compacted()), (1010, 1010));
    assert_eq!(history(&state), "3.0:a=2/2/2/0 6.0:c=1/6/1/0 8.0:b=2/5/2/0 10.0:leased=x/10/1/7");
}

#[test]
fn the_backup_of_a_later_version_is_refused_as_such() {
    let version = vec![(schema::OWN_VERSION.to_vec(), 3_u64.to_be_bytes().to_vec())];
    let later = database(&[(schema::KEYS, Rows::new()), (schema::OWN, version)].into());
    for bytes in [&later[..], b"SYNODBAK\x07\0\0\0 anything"] {
        let error = read(bytes, HashCheck::Skipped).unwrap_err();
        assert!(error.contains("later version") && !error.contains("damaged"), "{error}");
    }
}
