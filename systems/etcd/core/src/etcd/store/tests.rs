//! Tests of the store's internal invariants.

use alloc::collections::BTreeSet;

use bytes::Bytes;
use replica::Machine;

use super::*;
use crate::etcd::change_list::ChangeList;
use crate::etcd::{Command, Compact, Etcd, Operation, Reply, Txn};

/// Returns the versions of all keys: the key, the revision, and whether the key exists.
fn versions(store: &Store) -> Vec<(&[u8], i64, bool)> {
    let entries = store.versions.from(Position::FIRST);
    entries.map(|entry| (entry.name, entry.revision, Version::from(entry).is_live())).collect()
}

fn changes(store: &Store) -> Vec<(i64, Vec<u8>)> {
    store.changes.from(0).map(|change| (change.revision, change.key)).collect()
}

fn check(store: &Store) {
    let (versions, changes) = (versions(store), changes(store));
    assert!(versions.iter().all(|(_, revision, _)| *revision <= store.revision));
    assert!(changes.is_sorted_by_key(|(revision, _)| revision), "The changes are in order.");
    let changed: BTreeSet<_> = changes.iter().map(|(at, key)| (*at, &key[..])).collect();
    for (index, &(key, revision, is_live)) in versions.iter().enumerate() {
        if changed.contains(&(revision, key)) {
            continue;
        }
        assert!(revision < store.compacted, "Every later version of {key:?} is a change.");
        assert!(is_live, "No tombstone of {key:?} survives a compaction.");
        let is_oldest = versions.get(index + 1).is_none_or(|(next, ..)| *next != key);
        assert!(is_oldest, "At most one compacted version of {key:?} is left.");
    }
    let versions: BTreeSet<_> = versions.iter().map(|(key, at, _)| (*at, *key)).collect();
    assert!(changed.is_subset(&versions), "Every change has a version.");
    let mut copy = Changes::default();
    store.changes.from(0).for_each(|change| copy.push(change.revision, change.index, &change.key));
    assert_eq!(copy.size(), store.changes.size(), "The size depends only on the changes.");
}

fn bytes(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

fn put(key: &'static str, value: &'static str) -> Put {
    Put::new(bytes(key), bytes(value))
}

/// Returns a pseudorandom number below `below` (a linear congruential generator).
fn random(seed: &mut u64, below: u64) -> u64 {
    *seed = seed.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(0x1405_7b7e_f767_814f);
    (*seed >> 33) % below
}

#[test]
fn invariants_hold_after_every_command() {
    const KEYS: [&str; 6] = ["a", "b", "ba", "c", "d", "e"];
    const VALUES: [&str; 3] = ["", "short", "somewhat longer than the others"];
    for seed in 0..200 {
        let mut seed = seed * 7919 + 1;
        let (mut etcd, mut uncompacted) = (Etcd::default(), Etcd::default());
        for _ in 0..200 {
            let key = KEYS[random(&mut seed, 6) as usize];
            let value = VALUES[random(&mut seed, 3) as usize];
            let delete = DeleteRange {
                keys: Keys::new(
                    bytes(key),
                    [bytes(""), bytes("\0")][random(&mut seed, 2) as usize].clone(),
                ),
                prev_kv: false,
            };
            let kept_value = Put { ignore_value: true, ..put(key, "") };
            let command = match random(&mut seed, 10) {
                0..5 => Command::Put(put(key, value)),
                5 => Command::DeleteRange(delete),
                6 => Command::Txn(Txn {
                    success: [
                        Operation::Put(put("b", value)),
                        Operation::DeleteRange(delete),
                        Operation::Put(kept_value),
                    ]
                    .into(),
                    ..Txn::default()
                }),
                7 => Command::Put(kept_value),
                _ => {
                    let span = (etcd.revision() + 3) as u64;
                    Command::Compact(Compact { revision: random(&mut seed, span) as i64 - 1 })
                }
            };
            if !matches!(command, Command::Compact(_)) {
                uncompacted.apply(command.clone(), 0);
            }
            etcd.apply(command, 0);
            check(&etcd.store);
            let all = Keys::From(bytes("a"));
            for at in etcd.compacted().max(etcd.revision() - 5)..=etcd.revision() {
                let live = |etcd: &Etcd| -> Vec<_> {
                    etcd.store.live(&all, at).map(Version::to_kv).collect()
                };
                let same = live(&etcd) == live(&uncompacted);
                assert!(same, "Compaction does not change reads at {at}.");
            }
        }
    }
}

#[test]
fn undo_reverts_every_change() {
    let mut etcd = Etcd::default();
    etcd.apply(Command::Put(put("b", "1")), 0);
    etcd.apply(Command::Put(put("c", "1")), 0);
    let before = etcd.clone();
    let delete = DeleteRange { keys: Keys::new(bytes("a"), bytes("\0")), prev_kv: true };
    let reply = etcd.apply(
        Command::Txn(Txn {
            success: [
                Operation::Put(put("a", "new")),
                Operation::Put(put("c", "2")),
                Operation::DeleteRange(delete),
                Operation::Put(Put { ignore_value: true, ..put("b", "") }),
            ]
            .into(),
            ..Txn::default()
        }),
        0,
    );
    assert_eq!(reply, Reply::Refused(Error::KeyNotFound));
    assert_eq!(etcd, before, "The new key, the new version and the deletes are reverted.");
}

#[test]
fn compaction_visits_only_changed_keys() {
    let mut etcd = Etcd::default();
    for key in ["a", "b", "c"] {
        etcd.apply(Command::Put(put(key, "1")), 0);
    }
    etcd.apply(Command::Compact(Compact { revision: 4 }), 0);
    assert_eq!(changes(&etcd.store), [(4, b"c".to_vec())], "All earlier changes are processed.");
    etcd.apply(Command::Put(put("b", "2")), 0);
    assert_eq!(changes(&etcd.store), [(4, b"c".to_vec()), (5, b"b".to_vec())]);
    etcd.apply(Command::Put(put("c", "2")), 0);
    etcd.apply(Command::Compact(Compact { revision: 6 }), 0);
    let left: Vec<_> = versions(&etcd.store).into_iter().map(|(_, revision, _)| revision).collect();
    assert_eq!(left, [2, 5, 6, 4], "A watch from revision 6 on still finds the previous value.");
}

#[test]
fn later_writes_finish_a_large_compaction() {
    let mut etcd = Etcd::default();
    for _ in 0..1000 {
        etcd.apply(Command::Put(put("a", "1")), 0);
    }
    let (full, revision) = (etcd.size(), etcd.revision());
    etcd.apply(Command::Compact(Compact { revision }), 0);
    assert_eq!(changes(&etcd.store).len(), 1000 - COMPACTED_AT_ONCE);
    for _ in 0..250 {
        etcd.apply(Command::Put(put("b", "2")), 0);
    }
    check(&etcd.store);
    assert!(etcd.size() < full / 3);
    assert_eq!(changes(&etcd.store).len(), 251, "All compacted changes are processed.");
}

#[test]
fn a_transaction_that_reads_too_much_changes_nothing() {
    let read = Operation::Range(crate::etcd::Range::new(Keys::One(bytes("a"))));
    let mut success = alloc::vec![read; 100];
    success[0] = Operation::Put(put("a", "1"));
    let mut etcd = Etcd::default();
    let reply = etcd.apply(Command::Txn(Txn { success, ..Txn::default() }), 0);
    assert_eq!((reply, etcd), (Reply::Refused(Error::ReplyTooLarge), Etcd::default()));
}

#[test]
fn changes_of_another_node_are_ignored_unless_they_are_in_order() {
    let mut changes = Changes::default();
    for places in [[(2, 0), (4, 0)], [(6, 0), (5, 0)], [(3, 0), (7, 0)], [(8, -1), (8, 0)]] {
        let mut list = ChangeList::default();
        places.into_iter().for_each(|(revision, index)| list.push(revision, index, b"key"));
        changes.extend(&list);
        assert!(changes.from(0).map(|change| change.revision).eq([2, 4]), "{places:?}");
    }
}
