//! An engine with three trees and their log, beside a map. Its disk fails, fills up and rots, and
//! the power goes at any moment. Each seed draws its own limits.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::panic::catch_unwind;
use std::{iter, mem};

use files::{Error, Files, Image, MemoryFiles};
use lsm::engine::{
    Candidate, Check, Checked, Engine, Event, Input, Job, Limits, Notice, Outcome, Read,
};
use lsm::tree::{
    Bounds, File, FileId, Flushed, Pins, Position, Reader, Retention, Stream, Tree, Unreadable,
};
use model::Random;

const TREES: usize = 3;
const KEYS: u64 = 16;
const SEEDS: u64 = 40;

type Rows = BTreeMap<u8, Vec<u8>>;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Mutant {
    SkipsSync,
    DropsRemovals,
    RemovesEarly,
}

#[derive(Clone)]
enum Record {
    Write(u8, Option<Vec<u8>>),
    Seal(FileId),
    Flushed(Flushed),
    /// Replaces the tree by the rows of the map, as another node would.
    Repair,
}

/// A read of a key in a tree, with the blocks that it has waited for.
struct Lookup(usize, u8, Pins);

struct Owner {
    random: Random,
    mutant: Option<Mutant>,
    limits: Limits,
    engine: Engine<usize, Vec<Lookup>, Scan>,
    trees: [Tree; TREES],
    maps: [Rows; TREES],
    log: Vec<(usize, Record)>,
    durable: usize,
    /// The files to remove once the log is durable.
    unused: Vec<FileId>,
    merges: BTreeSet<usize>,
    last_file: u64,
    disk: MemoryFiles,
    jobs: Vec<Job<Scan>>,
    rotten: BTreeSet<FileId>,
    /// The files whose last reread has met an error that passes.
    unlucky: BTreeSet<FileId>,
}

enum Scan {
    /// Compares a tree with the rows that it had.
    Compare(Tree, Rows),
    Scrub(Check),
}

#[test]
fn an_engine_keeps_all_rows_through_faults_and_comes_to_rest() {
    (0..SEEDS).for_each(|seed| simulate(seed, None));
}

#[test]
fn every_mutant_of_an_owner_is_caught() {
    for mutant in [Mutant::SkipsSync, Mutant::DropsRemovals, Mutant::RemovesEarly] {
        let is_caught = |seed| catch_unwind(|| simulate(seed, Some(mutant))).is_err();
        assert!((0..SEEDS).any(is_caught), "{mutant:?}");
    }
}

fn simulate(seed: u64, mutant: Option<Mutant>) {
    println!("seed {seed}");
    let mut owner = Owner::new(seed, mutant);
    for _ in 0..1_000 {
        let tree = owner.draw(TREES);
        let key = owner.random.below(KEYS) as u8;
        match owner.draw(100) {
            0..25 => owner.write(tree, key),
            25..33 => owner.look_up(Lookup(tree, key, Pins::new())),
            33..36 => owner.compare(tree),
            36..39 => _ = owner.merges.insert(tree),
            39..52 => owner.tick(),
            52..58 => owner.sync_log(),
            58 => owner.restart(owner.disk.after_power_cut(&mut Random::new(seed))),
            59 => owner.rot(),
            60..62 => owner.disk.is_full = owner.random.chance(1, 3),
            _ => owner.run_job(true),
        }
        owner.review();
    }
    owner.rest();
}

impl Owner {
    fn new(seed: u64, mutant: Option<Mutant>) -> Owner {
        let mut random = Random::new(seed);
        let mut limits = Limits::default();
        limits.flush_bytes = 50 << random.below(4);
        limits.urgent_bytes = limits.flush_bytes + random.below(200);
        limits.congestion_bytes = limits.urgent_bytes + random.below(200);
        limits.cache_bytes = random.below(2_000);
        limits.block_bytes = 16 << random.below(4);
        limits.similar_files = random.below(5) as usize;
        limits.flush_pause = random.below(4);
        limits.scrub_bytes = 30 + random.below(100);
        limits.scrub_period = random.below(30);
        limits.max_repair_pause = random.below(5);
        Owner {
            random,
            mutant,
            limits,
            engine: Engine::new(limits),
            trees: Default::default(),
            maps: Default::default(),
            log: Vec::new(),
            durable: 0,
            unused: Vec::new(),
            merges: BTreeSet::new(),
            last_file: 0,
            disk: MemoryFiles::new(8, &Image::new()),
            jobs: Vec::new(),
            rotten: BTreeSet::new(),
            unlucky: BTreeSet::new(),
        }
    }

    fn draw(&mut self, bound: usize) -> usize {
        self.random.below(bound as u64) as usize
    }

    fn file_ids(&self) -> BTreeSet<FileId> {
        self.trees.iter().flat_map(Tree::files).map(File::id).collect()
    }

    fn save(&mut self, name: usize, record: Record) {
        let tree = &mut self.trees[name];
        let add = |tree: &mut Tree, key: u8, value: Option<&[u8]>| {
            tree.memtable_mut().add([(position(&[key]), value)].into_iter());
        };
        match &record {
            Record::Write(key, value) => {
                add(tree, *key, value.as_deref());
                self.maps[name].remove(key);
                self.maps[name].extend(value.clone().map(|value| (*key, value)));
            }
            Record::Seal(file) => tree.seal(*file, Bounds::default()),
            Record::Flushed(flushed) => _ = tree.finish_flush(flushed),
            Record::Repair => {
                *tree = Tree::default();
                self.maps[name].iter().for_each(|(key, value)| add(tree, *key, Some(value)));
            }
        }
        self.log.push((name, record));
    }

    fn write(&mut self, tree: usize, key: u8) {
        if !self.engine.is_congested() {
            let value = vec![self.log.len() as u8; self.draw(30)];
            let is_put = self.random.chance(3, 4);
            self.save(tree, Record::Write(key, is_put.then_some(value)));
        }
    }

    fn look_up(&mut self, Lookup(tree, key, pins): Lookup) {
        let mut reader = Reader::new(self.engine.cache(), &pins);
        if let Ok(found) = self.trees[tree].get(position(&[key]), &mut reader) {
            let expected = self.maps[tree].get(&key).map(Vec::as_slice);
            return assert_eq!(found.and_then(|version| version.value()), expected);
        }
        let fetch = reader.into_fetches().remove(0);
        self.engine.fetch(fetch).push(Lookup(tree, key, pins));
    }

    fn compare(&mut self, tree: usize) {
        self.engine.read(Scan::Compare(self.trees[tree].clone(), self.maps[tree].clone()));
    }

    fn rot(&mut self) {
        self.rotten.extend(self.disk.rot(&mut self.random).and_then(|it| FileId::of_name(&it)));
    }

    fn sync_log(&mut self) {
        self.durable = self.log.len();
        if !self.unused.is_empty() {
            self.engine.remove(mem::take(&mut self.unused));
        }
    }

    /// Recovers from these files, and from a log that has lost some of its last records.
    fn restart(&mut self, image: Image) {
        self.durable += self.draw(self.log.len() - self.durable + 1);
        self.disk = MemoryFiles::new(8, &image);
        self.trees = Default::default();
        self.maps = Default::default();
        self.unused.clear();
        self.jobs.clear();
        for (tree, record) in mem::take(&mut self.log).into_iter().take(self.durable) {
            self.save(tree, record);
        }
        self.engine = Engine::new(self.limits);
        self.engine.start(self.trees.iter().flat_map(Tree::files));
        // A failure of the first job would leave stray files until the next start.
        self.run_job(false);
    }

    fn tick(&mut self) {
        self.engine.tick();
        self.unused = self.engine.unused_files(self.file_ids().into_iter());
        if self.mutant == Some(Mutant::RemovesEarly) {
            self.engine.remove(mem::take(&mut self.unused));
        }
        for repair in self.engine.next_repairs(self.trees.iter().flat_map(Tree::files)) {
            let file = repair.file;
            let has_file = |tree: &Tree| tree.files().iter().any(|it| it.id() == file);
            let Some(tree) = self.trees.iter().position(has_file) else { continue };
            assert!(self.rotten.contains(&file) || self.unlucky.contains(&file), "It is intact.");
            // Otherwise no other node can help.
            if self.random.chance(1, 2) {
                self.save(tree, Record::Repair);
            }
        }
        self.engine.plan_scrub(0..TREES, |count| self.random.below(count.into()) as u32);
        if let Some((tree, from)) = self.engine.begin_scrub_step() {
            let check = Check::new(self.trees[tree].clone(), retention(), from, 100);
            self.engine.read(Scan::Scrub(check));
        }
    }

    fn review(&mut self) {
        let memory = self.trees.iter().map(Tree::memory).sum();
        self.engine.review_congestion(memory);
        let candidates = (0..TREES).map(|it| Candidate::new(it, self.trees[it].memory(), 0));
        let merges = self.merges.iter().copied();
        let Some(plan) = self.engine.next_flush(memory, candidates, merges) else { return };
        if plan.input == Input::AllFiles {
            self.merges.remove(&plan.tree);
        }
        self.last_file += 1;
        self.save(plan.tree, Record::Seal(FileId(self.last_file)));
        let tree = &self.trees[plan.tree];
        let suspects = tree.files().iter().filter(|file| self.engine.is_suspect(file.id()));
        let suspects = Vec::from_iter(suspects.map(|file| file.id().name()));
        let flush = self.engine.begin_flush(plan, tree, retention());
        match self.mutant {
            Some(Mutant::SkipsSync) => flush.skip_sync(),
            Some(Mutant::DropsRemovals) => flush.pretend_to_be_whole(),
            _ => {}
        }
        if !suspects.is_empty() {
            let mut disk = self.disk.clone();
            suspects.iter().for_each(|name| disk.remove(name).unwrap());
            if let Err(lsm::tree::FlushError::Read(why)) = flush.run(&mut disk) {
                assert!(!suspects.contains(&why.file.name()), "A flush reads a suspect file.");
            }
        }
    }

    fn run_job(&mut self, has_faults: bool) {
        while let Some(job) = self.engine.next_job(self.jobs.len() < 3) {
            self.jobs.push(job);
        }
        let mut index = self.draw(self.jobs.len().max(1));
        if self.jobs.get(index).is_none_or(Job::changes_files) {
            let Some(first) = self.jobs.iter().position(Job::changes_files) else { return };
            index = first;
        }
        let job = self.jobs.remove(index);
        let fails = has_faults && self.random.chance(1, 12);
        // The power goes before one of the two syncs of a flush, or at the end of any change.
        let crashes = has_faults && job.changes_files() && self.random.chance(1, 20);
        self.disk.plan_power_cut(self.random.below(3) as u32, self.random.below(u64::MAX));
        let outcome = match fails {
            true if job.changes_files() => Outcome::Failed(Error::Failed("I/O error".into())),
            true => job.run(&mut MemoryFiles::new(8, &Image::new())),
            false => job.run(&mut self.disk),
        };
        if crashes {
            let cut = self.disk.take_power_cut();
            let image = cut.unwrap_or_else(|| self.disk.after_power_cut(&mut self.random));
            return self.restart(image);
        }
        match (&job, &outcome) {
            (Job::Reread(file, _), _) if fails => _ = self.unlucky.insert(*file),
            (Job::Tidy(_), Outcome::Tidied(missing)) => assert_eq!(missing, &[]),
            (_, Outcome::Unreadable(why)) if !fails && !self.rotten.contains(&why.file) => {
                let is_needed = matches!(job, Job::Read(_)) || self.file_ids().contains(&why.file);
                assert!(!is_needed, "{why}");
            }
            _ => {}
        }
        self.end_job(job, outcome);
    }

    fn end_job(&mut self, job: Job<Scan>, outcome: Outcome<Checked>) {
        let is_full = outcome == Outcome::Failed(Error::Full);
        let (notice, event) = self.engine.end_job(job, outcome);
        if let Some(Notice::Unreadable(files, _)) = notice
            && self.file_ids().contains(&files[0])
        {
            self.engine.suspect(files[0]);
        }
        match event {
            Event::Flushed(tree, flushed, _) => {
                self.engine.review_congestion(u64::MAX);
                assert!(self.engine.is_congested() && !self.engine.is_stuck());
                self.save(tree, Record::Flushed(flushed));
            }
            Event::FlushFailed | Event::MergePostponed(_) => {
                self.engine.review_congestion(u64::MAX);
                assert!(!(is_full && self.engine.is_congested()), "Deletions must get through.");
            }
            Event::Fetched(_, lookups, Ok(blocks)) => {
                for mut lookup in lookups {
                    lookup.2.extend(blocks.iter().cloned());
                    self.look_up(lookup);
                }
            }
            Event::Read(Scan::Scrub(_), Some(checked)) => _ = self.engine.end_scrub_step(checked),
            Event::Read(Scan::Scrub(_), None) => self.engine.skip_scrub_step(),
            _ => {}
        }
    }

    /// Ends all faults. Only the scrub reads, and yet all damage and all garbage must go.
    fn rest(&mut self) {
        self.disk.is_full = false;
        for _ in 0..200 {
            self.tick();
            self.sync_log();
            for _ in 0..4 {
                self.review();
                self.run_job(false);
            }
        }
        for (tree, rows) in self.trees.iter().zip(&self.maps) {
            Scan::Compare(tree.clone(), rows.clone()).run(&self.disk).unwrap();
        }
        assert_eq!(
            self.disk.list().unwrap(),
            Vec::from_iter(self.file_ids().into_iter().map(FileId::name))
        );
        assert!(self.trees.iter().map(Tree::memory).sum::<u64>() <= self.limits.flush_bytes);
        assert!(self.merges.is_empty() && !self.engine.is_congested());
        assert_eq!(self.engine.suspect_files(), 0);
    }
}

impl Read for Scan {
    type Output = Checked;

    fn files(&self) -> &[File] {
        match self {
            Scan::Compare(tree, _) => tree.files(),
            Scan::Scrub(check) => check.files(),
        }
    }

    fn is_long(&self) -> bool {
        matches!(self, Scan::Scrub(_))
    }

    fn run(&self, files: &impl Files) -> Result<Checked, Unreadable> {
        let (tree, expected) = match self {
            Scan::Compare(tree, rows) => (tree, rows),
            Scan::Scrub(check) => return check.run(files),
        };
        let mut rows = Rows::new();
        Stream::new(tree, Position::FIRST).run(files, |version| {
            rows.extend(version.value().map(|value| (version.key()[0], value.to_vec())));
            ControlFlow::Continue(())
        })?;
        assert_eq!(&rows, expected);
        Ok(Checked::default())
    }
}

/// Returns the position of a key. All versions have one revision, so the newest layer counts.
fn position(name: &[u8]) -> Position<'_> {
    Position { name, revision: 0 }
}

fn retention() -> Retention {
    Retention::new(0, iter::empty())
}
