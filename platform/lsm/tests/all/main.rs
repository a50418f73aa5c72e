//! A tree beside a plain map, on a disk that loses power, fills up and rots.

mod model_tree;
mod simulation;

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use files::{Files, Image, MemoryFiles};
use lsm::table::Cache;
use lsm::tree::{Bounds, FileId, FlushError, Memtable, Pins, Position, Reader, Retention, Tree};
use model::Random;
use model_tree::{Pair, attempt, key};

const KEYS: u64 = 40;

#[test]
fn reads_agree_with_a_map_through_flushes_splits_and_power_cuts() {
    let mut files_seen = 0;
    for seed in 0..60 {
        let mut random = Random::new(seed);
        let mut pair = Pair::new(24 << random.below(5));
        for _ in 0..120 {
            match random.below(20) {
                0..9 => pair.write(&mut random, KEYS),
                9..12 => pair.flush(&mut random, KEYS),
                12 => pair.delete(bounds(&mut random)),
                13 => pair.raise_horizon(&mut random),
                14 => pair.cut_power(&mut random),
                15 if random.chance(1, 3) => pair.split_and_merge(key(random.below(KEYS))),
                _ => pair.check(&bounds(&mut random), &mut random),
            }
            files_seen = files_seen.max(pair.tree.files().len());
        }
    }
    assert!(files_seen >= 3, "{files_seen}");
}

fn bounds(random: &mut Random) -> Bounds {
    let start = random.below(KEYS);
    let end = random.chance(3, 4).then(|| key(start + 1 + random.below(KEYS / 2)));
    Bounds::new(key(start), end)
}

fn keep_all() -> Retention {
    Retention::new(0, [].into_iter())
}

/// Returns a tree with these keys in one file, and its disk.
fn stored(count: u64, value: &[u8], block_bytes: usize) -> (Tree, MemoryFiles) {
    let mut tree = Tree::default();
    let mut files = MemoryFiles::new(512, &Image::new());
    for number in 0..count {
        let name = format!("{number:08}");
        let position = Position { name: name.as_bytes(), revision: 1 };
        tree.memtable_mut().add([(position, Some(value))].into_iter());
    }
    tree.seal(FileId(1), Bounds::default());
    let (flushed, _) = tree.flush(0, keep_all(), block_bytes).run(&mut files).unwrap();
    tree.finish_flush(&flushed).unwrap();
    (tree, files)
}

#[test]
fn every_flipped_bit_is_noticed_or_harmless() {
    let (tree, files) = stored(12, b"some value", 100);
    let whole = tree.load(&files).unwrap();
    let (name, bytes) = files.durable().pop_first().unwrap();
    let mut noticed = 0;
    for at in 0..bytes.len() {
        let mut rotten = bytes.clone();
        rotten[at] ^= 1 << (at % 8);
        match tree.load(&MemoryFiles::new(512, &Image::from([(name.clone(), rotten)]))) {
            Ok(loaded) => assert_eq!(loaded, whole),
            Err(_) => noticed += 1,
        }
    }
    // No read needs the footer.
    assert_eq!(noticed, bytes.len() - 8);
}

#[test]
fn a_file_under_the_name_of_another_is_damaged() {
    let (mut tree, mut files) = stored(3, b"value", 100);
    tree.seal(FileId(2), Bounds::default());
    let (flushed, _) = tree.flush(1, keep_all(), 100).run(&mut files).unwrap();
    tree.finish_flush(&flushed).unwrap();
    files.rename(&FileId(1).name(), &FileId(2).name()).unwrap();
    assert_eq!(tree.load(&files).unwrap_err().file, FileId(2));
}

#[test]
fn a_flush_on_a_full_disk_loses_nothing() {
    let (mut tree, mut files) = stored(3, b"old", 100);
    let position = Position { name: b"new", revision: 2 };
    tree.memtable_mut().add([(position, Some(&b"value"[..]))].into_iter());
    let whole = tree.load(&files).unwrap();
    files.is_full = true;
    tree.seal(FileId(2), Bounds::default());
    let failure = tree.flush(1, keep_all(), 100).run(&mut files).unwrap_err();
    assert_eq!(failure, FlushError::Write(files::Error::Full));
    files.is_full = false;
    tree.seal(FileId(3), Bounds::default());
    let (flushed, _) = tree.flush(1, keep_all(), 100).run(&mut files).unwrap();
    tree.finish_flush(&flushed).unwrap();
    assert_eq!((tree.memory(), tree.load(&files).unwrap()), (0, whole));
}

#[test]
fn a_large_file_is_compressed_divided_evenly_and_read_in_few_blocks() {
    let (tree, files) = stored(4000, &[7; 300], 4096);
    assert!(tree.files()[0].length() < tree.size() / 5);

    let middle = tree.middle().unwrap();
    let left = tree.restricted(&Bounds::new(Default::default(), Some(middle.clone())));
    let right = tree.restricted(&Bounds::new(middle, None));
    assert_eq!(left.size() + right.size(), tree.size());
    assert!(left.size().abs_diff(right.size()) < tree.size() / 7);
    assert_eq!(left.load(&files).unwrap().size(), left.size());

    let blocks_of = |name: &str| {
        let position = Position { name: name.as_bytes(), revision: 5 };
        attempt(&files, |cache, pins| {
            let mut reader = Reader::new(cache, pins);
            (tree.get(position, &mut reader).map(|_| pins.len()), reader.into_fetches())
        })
    };
    assert_eq!(blocks_of("00002345"), 2);
    // The Bloom filter spares the block of an absent key.
    assert_eq!(blocks_of("00002345x"), 1);
}

#[test]
fn a_scan_reads_ahead_only_within_its_keys() {
    let (tree, files) = stored(1000, &[7; 30], 400);
    let (mut cache, pins) = (Cache::default(), Pins::new());
    let mut fetched = Vec::new();
    loop {
        let mut reader = Reader::new(&cache, &pins);
        reader.read_ahead = 1 << 20;
        let keys = (&b"00000100"[..], Some(&b"00000200"[..]));
        if tree.visit_keys(keys, 5, &mut reader, |_, _| ControlFlow::Continue(())).is_ok() {
            break;
        }
        for fetch in reader.into_fetches() {
            let blocks = fetch.run(&files).unwrap();
            fetched.push(blocks.len());
            blocks.into_iter().for_each(|(id, block)| cache.insert(id, block, u64::MAX));
        }
    }
    // The index, and then a hundred versions of 48 bytes, nine in each block.
    assert_eq!(fetched, [1, 12]);
}

#[test]
fn the_files_of_a_growing_tree_stay_few() {
    let mut pair = Pair::new(200);
    let mut random = Random::new(1);
    for _ in 0..200 {
        pair.write(&mut random, 100_000);
        pair.flush_as_advised();
        assert!(pair.tree.files().len() <= 7);
    }
}

#[test]
fn runs_of_versions_land_after_between_and_among_others() {
    let mut random = Random::new(1);
    let mut memtable = Memtable::default();
    let mut expected = BTreeMap::new();
    for round in 0..60_u8 {
        let first = random.below(20_000) as u16;
        let keys =
            Vec::from_iter((first..first + 32 + random.below(600) as u16).map(u16::to_be_bytes));
        let value = [round];
        memtable.add(keys.iter().map(|name| (Position { name, revision: 1 }, Some(&value[..]))));
        expected.extend(keys.into_iter().map(|key| (key, value)));
        if round % 10 == 9 {
            let start = (u16::from(round) * 50).to_be_bytes();
            memtable.remove_before(Position { name: &start, revision: 1 });
            expected = expected.split_off(&start);
        }
        let found = memtable.versions(Position::FIRST).map(|it| (it.key(), it.value().unwrap()));
        assert!(found.eq(expected.iter().map(|(key, value)| (&key[..], &value[..]))));
    }
}
