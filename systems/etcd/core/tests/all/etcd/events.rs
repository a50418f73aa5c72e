//! The events that watchers get.

use std::fs;
use std::path::Path;

use super::*;

const ALL_EVENTS: &str = "3:a=1 3:c=1 3:a= 4:b= 4:c= 4:b=2 4:d=2 5:e=3";

/// Returns a store in which one transaction has written and deleted a key, and the next has deleted
/// and written one.
fn rewritten_store() -> Etcd {
    let mut etcd = store(&[("b", "0")]);
    let write = |key, value| Operation::Put(put(key, value));
    let remove = |keys| Operation::DeleteRange(delete(keys));
    let nested = [write("a", "1"), write("c", "1"), remove(one("a"))];
    txn(&mut etcd, then(nested.map(|it| Operation::Txn(then([it])))));
    txn(&mut etcd, then([remove(keys("a", "\0")), write("b", "2"), write("d", "2")]));
    txn(&mut etcd, then([write("e", "3")]));
    etcd
}

pub fn events(etcd: &Etcd, after: i64) -> String {
    let describe = |kv: KeyValue| {
        format!("{}:{}={}", kv.mod_revision, kv.key.escape_ascii(), kv.value.escape_ascii())
    };
    Vec::from_iter(etcd.changes(after, i64::MAX).unwrap().map(describe)).join(" ")
}

/// Returns the state in parts of one item.
fn parts(etcd: &Etcd) -> Vec<Part> {
    let mut parts = Vec::new();
    let mut next = Some(Bytes::new());
    while let Some(place) = next {
        let (part, rest) = etcd.part_of_size(&place, 1);
        parts.push(part);
        next = rest;
    }
    parts
}

fn join(parts: impl IntoIterator<Item = Part>) -> Etcd {
    let mut etcd = Etcd::default();
    parts.into_iter().for_each(|part| etcd.add_part(part));
    etcd
}

#[test]
fn every_change_of_a_key_in_one_transaction_is_an_event() {
    let etcd = rewritten_store();
    let received = join(parts(&etcd));
    let restored = Etcd::from_history(etcd.history().collect(), -1, Default::default());
    for mut copy in [etcd, received, restored] {
        assert_eq!(events(&copy, 2), ALL_EVENTS);
        copy.apply(Command::Compact(Compact { revision: 4 }), 0);
        assert_eq!(events(&copy, 3), "4:b= 4:c= 4:b=2 4:d=2 5:e=3");
    }
}

#[test]
fn the_kept_parts_have_every_event() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples/rewrites.parts");
    if std::env::var_os("SYNOD_BLESS").is_some() && !path.exists() {
        fs::write(&path, postcard::to_vec(&parts(&rewritten_store())).unwrap()).unwrap();
    }
    let etcd = join(postcard::from_bytes::<Vec<Part>>(&fs::read(path).unwrap()).unwrap());
    assert_eq!(events(&etcd, 2), ALL_EVENTS);
    assert_eq!(etcd, rewritten_store());
}
