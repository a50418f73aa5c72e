//! A tree, and a map of all versions that it was given.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;
use files::{Files, Image, MemoryFiles};
use lsm::table::Cache;
use lsm::tree::{Bounds, Fetch, FileId, Missing, Pins, Position, Reader, Retention, Tree, Version};
use model::Random;

type Row = (Vec<u8>, Vec<u8>);

pub struct Pair {
    pub tree: Tree,
    files: MemoryFiles,
    map: BTreeMap<(Bytes, Reverse<i64>), Option<Vec<u8>>>,
    revision: i64,
    horizon: i64,
    /// All deletions, and those that the tree may still need.
    deletions: Vec<(Bounds, i64)>,
    needed: Vec<(Bounds, i64)>,
    last_file: u64,
    block_bytes: usize,
}

/// Returns a key. Some are prefixes of others, and one is empty.
pub fn key(number: u64) -> Bytes {
    match number {
        0 => Bytes::new(),
        _ => format!("{:05}{}", number / 3, "\0".repeat(number as usize % 3)).into(),
    }
}

/// Repeats a read without a cache, and pins what it asks for.
pub fn attempt<T>(
    files: &impl Files,
    mut read: impl FnMut(&Cache<FileId>, &Pins) -> (Result<T, Missing>, Vec<Fetch>),
) -> T {
    let (cache, mut pins) = (Cache::default(), Pins::new());
    loop {
        match read(&cache, &pins) {
            (Ok(result), _) => return result,
            (Err(_), fetches) => {
                assert!(!fetches.is_empty());
                for fetch in fetches {
                    let (id, block) = fetch.run(files).unwrap().swap_remove(0);
                    assert!(pins.insert(id, block).is_none());
                }
            }
        }
    }
}

impl Pair {
    pub fn new(block_bytes: usize) -> Pair {
        Pair {
            tree: Tree::default(),
            files: MemoryFiles::new(16, &Image::new()),
            map: BTreeMap::new(),
            revision: 1,
            horizon: 0,
            deletions: Vec::new(),
            needed: Vec::new(),
            last_file: 0,
            block_bytes,
        }
    }

    pub fn write(&mut self, random: &mut Random, keys: u64) {
        // A revision may be written again, also into another layer.
        self.revision += i64::from(random.chance(4, 5) || self.revision <= self.horizon);
        // Many versions are added in one pass if they ascend.
        let count = if random.chance(1, 16) { 200 } else { 1 + random.below(6) };
        let mut versions = Vec::new();
        for _ in 0..count {
            let name = key(random.below(keys));
            let value = random.chance(3, 4).then(|| vec![self.map.len() as u8; name.len() % 3 * 9]);
            self.map.insert((name.clone(), Reverse(self.revision)), value.clone());
            versions.push((name, value));
        }
        if random.chance(1, 2) {
            versions = Vec::from_iter(BTreeMap::from_iter(versions));
        }
        let revision = self.revision;
        let versions = versions.iter();
        let versions =
            versions.map(|(name, value)| (Position { name, revision }, value.as_deref()));
        self.tree.memtable_mut().add(versions);
    }

    pub fn delete(&mut self, keys: Bounds) {
        self.revision += 1;
        self.deletions.push((keys.clone(), self.revision));
        self.needed.push((keys, self.revision));
    }

    pub fn raise_horizon(&mut self, random: &mut Random) {
        self.horizon += random.below((self.revision - self.horizon) as u64 + 1) as i64;
        let mut next = Some(Bytes::new());
        while let Some(start) = next {
            next = self.tree.collect(&start, &self.retention(), 3);
        }
    }

    /// Flushes with any number of files, while writes and a split go on.
    pub fn flush(&mut self, random: &mut Random, keys: u64) {
        self.seal();
        if random.chance(1, 8) {
            return;
        }
        let most = if random.chance(1, 2) { 0 } else { self.tree.files().len() as u64 };
        let merged = random.below(most + 1) as usize;
        let flush = self.tree.flush(merged, self.retention(), self.block_bytes);
        self.write(random, keys);
        let is_split = random.chance(1, 8);
        if is_split {
            self.split_and_merge(key(1 + random.below(keys)));
        }
        let (flushed, _) = flush.run(&mut self.files).unwrap();
        self.tree.finish_flush(&flushed).unwrap();
        if let Some(retention) = flush.whole_retention()
            && !is_split
        {
            self.needed.retain(|deletion| !retention.deletions.contains(deletion));
        }
    }

    pub fn flush_as_advised(&mut self) {
        self.seal();
        let flush = self.tree.flush(self.tree.files_to_merge(), self.retention(), self.block_bytes);
        self.tree.finish_flush(&flush.run(&mut self.files).unwrap().0).unwrap();
    }

    pub fn cut_power(&mut self, random: &mut Random) {
        self.files = MemoryFiles::new(16, &self.files.after_power_cut(random));
    }

    /// Splits the tree, and brings the right half back without its garbage.
    pub fn split_and_merge(&mut self, at: Bytes) {
        let right = self.tree.restricted(&Bounds::new(at.clone(), None));
        let size = right.size();
        let mut right = right.load(&self.files).unwrap();
        assert!(right.size() <= size);
        right.collect(&[], &self.retention(), usize::MAX);
        self.tree = self.tree.restricted(&Bounds::new(Bytes::new(), Some(at)));
        for version in right.memtable().versions(Position::FIRST) {
            self.tree.memtable_mut().add([(version.position(), version.value())].into_iter());
        }
    }

    /// Compares the reads of single keys, a forward scan and a backward scan.
    pub fn check(&self, keys: &Bounds, random: &mut Random) {
        let at = self.horizon + random.below((self.revision - self.horizon) as u64 + 1) as i64;
        let expected = self.expected(keys, at);
        let count = random.below(5) as usize;
        for way in 0..3 {
            let rows = attempt(&self.files, |cache, pins| {
                let mut reader = Reader::new(cache, pins);
                let rows = match way {
                    0 => self.get_each(keys, at, &mut reader),
                    1 => self.scan(keys, at, &mut reader),
                    _ => self.scan_backwards(keys, at, count, &mut reader),
                };
                (rows, reader.into_fetches())
            });
            assert_eq!(rows, expected, "way {way} at {at} in {keys:?}");
        }
    }

    fn seal(&mut self) {
        self.last_file += 1;
        self.tree.seal(FileId(self.last_file), Bounds::default());
    }

    fn retention(&self) -> Retention {
        Retention::new(self.horizon, self.needed.iter().cloned())
    }

    fn expected(&self, keys: &Bounds, at: i64) -> Vec<Row> {
        let mut versions = Vec::from_iter(self.map.iter().filter(|((_, it), _)| it.0 <= at));
        versions.dedup_by_key(|((name, _), _)| name);
        versions.retain(|((name, revision), _)| {
            keys.contains(name) && !is_deleted(&self.deletions, name, revision.0, at)
        });
        versions
            .into_iter()
            .filter_map(|((name, _), it)| Some((name.to_vec(), it.clone()?)))
            .collect()
    }

    fn row(&self, version: Option<Version<'_>>, at: i64) -> Option<Row> {
        let version =
            version.filter(|it| !is_deleted(&self.needed, it.key(), it.revision(), at))?;
        Some((version.key().to_vec(), version.value()?.to_vec()))
    }

    fn get_each<'a>(
        &'a self,
        keys: &Bounds,
        at: i64,
        reader: &mut Reader<'a>,
    ) -> Result<Vec<Row>, Missing> {
        let mut names = Vec::from_iter(self.map.keys().map(|(name, _)| name));
        names.dedup();
        let found = names.into_iter().filter(|name| keys.contains(name));
        let found = Vec::from_iter(
            found.map(|name| self.tree.get(Position { name, revision: at }, reader)),
        );
        found.into_iter().filter_map(|it| it.map(|it| self.row(it, at)).transpose()).collect()
    }

    fn scan<'a>(
        &'a self,
        keys: &'a Bounds,
        at: i64,
        reader: &mut Reader<'a>,
    ) -> Result<Vec<Row>, Missing> {
        let mut rows = Vec::new();
        self.tree.visit_keys((&keys.start, keys.end.as_deref()), at, reader, |_, version| {
            rows.extend(self.row(version.copied(), at));
            ControlFlow::Continue(())
        })?;
        Ok(rows)
    }

    fn scan_backwards<'a>(
        &'a self,
        keys: &'a Bounds,
        at: i64,
        count: usize,
        reader: &mut Reader<'a>,
    ) -> Result<Vec<Row>, Missing> {
        let mut rows = Vec::new();
        let mut rest = keys.clone();
        let mut end = keys.end.as_deref();
        while let Some(tail) = self.tree.tail_of(&rest, count, reader)? {
            assert!(rest.contains(tail));
            let mut step = Vec::new();
            self.tree.visit_keys((tail, end), at, reader, |_, version| {
                step.extend(self.row(version.copied(), at));
                ControlFlow::Continue(())
            })?;
            rows.splice(..0, step);
            rest.end = Some(Bytes::copy_from_slice(tail));
            end = Some(tail);
        }
        Ok(rows)
    }
}

fn is_deleted(deletions: &[(Bounds, i64)], name: &[u8], revision: i64, at: i64) -> bool {
    deletions.iter().any(|(keys, when)| revision < *when && *when <= at && keys.contains(name))
}
