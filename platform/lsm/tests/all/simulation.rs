//! An engine with three trees and their log, beside a map. Its disk fails, fills up and rots, and
//! the power goes at any moment. Each seed draws its own limits.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::ops::ControlFlow;
use std::panic::catch_unwind;

use files::{Error, Files, Image, MemoryFiles};
use lsm::drive::Mount;
use lsm::engine::{Engine, Event, Input, Job, Limits, Outcome, Read, Verification, Verified};
use lsm::tree::{
    Bounds, File, FileId, FlushError, Flushed, Pins, Position, Reader, Retention, Stream, Tree,
    Unreadable,
};
use model::Random;

const TREES: usize = 3;
const KEYS: u64 = 16;
const SEEDS: u64 = 40;
const LATEST: i64 = i64::MAX;

#[derive(Clone, Copy, PartialEq, Debug)]
enum Mutant {
    SkipsSync,
    DropsRemovals,
    RemovesEarly,
}

#[derive(Clone)]
enum Record {
    Write(u8, Option<Vec<u8>>),
    /// Deletes the keys from one on and before another.
    Delete(u8, u8),
    /// Cuts a key out of the files, which may become two parts each, and writes it again.
    Cut(u8),
    Seal(FileId),
    Flushed(Flushed),
    /// Replaces the tree by the rows of the map, as another node would.
    Repair,
}

/// A tree with its deletions, and the rows that it should have.
#[derive(Clone, Default)]
struct Replica {
    tree: Tree,
    deletions: Vec<(Bounds, i64)>,
    rows: BTreeMap<u8, Vec<u8>>,
}

/// The events since the last start that affect the next flush.
#[derive(Default)]
struct History {
    now: u64,
    was_merge: bool,
    failure: Option<Error>,
    pause_until: u64,
}

/// A read of a key in a tree, with the blocks that it has waited for.
struct Lookup(usize, u8, Pins);

struct Owner {
    random: Random,
    mutant: Option<Mutant>,
    limits: Limits,
    engine: Engine<usize, Vec<Lookup>, Scan>,
    history: History,
    replicas: [Replica; TREES],
    log: Vec<(usize, Record)>,
    durable: usize,
    /// The files to remove once the log is durable.
    unused: Vec<FileId>,
    merges: BTreeSet<usize>,
    last_file: u64,
    disk: MemoryFiles,
    jobs: Vec<Job<Scan>>,
    rotten: BTreeSet<FileId>,
    /// The files that can never be removed.
    busy: BTreeSet<String>,
    /// The files whose last reread has met an error that passes.
    unlucky: BTreeSet<FileId>,
}

enum Scan {
    Compare(Replica),
    Scrub(Verification),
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
        match owner.draw(300) {
            0..75 => owner.write(tree, key),
            75..77 => owner.save(tree, Record::Delete(key, key + 4)),
            77..83 => owner.save(tree, Record::Cut(key)),
            83..105 => owner.look_up(Lookup(tree, key, Pins::new())),
            105..114 => owner.engine.read(Scan::Compare(owner.replicas[tree].clone())),
            114..123 => _ = owner.merges.insert(tree),
            123..162 => owner.tick(),
            162..180 => owner.sync_log(),
            180..183 => owner.restart(),
            183..187 => owner.break_files(tree),
            187..193 => owner.disk.is_full = owner.random.chance(1, 3),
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
            history: History::default(),
            replicas: Default::default(),
            log: Vec::new(),
            durable: 0,
            unused: Vec::new(),
            merges: BTreeSet::new(),
            last_file: 0,
            disk: MemoryFiles::new(8, &Image::new()),
            jobs: Vec::new(),
            rotten: BTreeSet::new(),
            busy: BTreeSet::new(),
            unlucky: BTreeSet::new(),
        }
    }

    fn draw(&mut self, bound: usize) -> usize {
        self.random.below(bound as u64) as usize
    }

    fn file_ids(&self) -> BTreeSet<FileId> {
        files_of(&self.replicas).map(File::id).collect()
    }

    fn memory(&self) -> u64 {
        self.replicas.iter().map(|it| it.tree.memory()).sum()
    }

    fn save(&mut self, name: usize, record: Record) {
        let Replica { tree, deletions, rows } = &mut self.replicas[name];
        let revision = self.log.len() as i64;
        let add = |tree: &mut Tree, key: u8, value: Option<&Vec<u8>>| {
            let position = Position { name: &[key], revision };
            tree.memtable_mut().add([(position, value.map(Vec::as_slice))].into_iter());
        };
        let keys = |start: u8, end: u8| Bounds::new(vec![start].into(), Some(vec![end].into()));
        match &record {
            Record::Write(key, value) => {
                add(tree, *key, value.as_ref());
                rows.remove(key);
                rows.extend(value.clone().map(|value| (*key, value)));
            }
            Record::Delete(start, end) => {
                deletions.push((keys(*start, *end), revision));
                rows.retain(|key, _| !(start..end).contains(&key));
            }
            Record::Cut(key) => {
                tree.cut_files(&[keys(0, *key), keys(key + 1, u8::MAX)]);
                add(tree, *key, rows.get(key));
            }
            Record::Seal(file) => tree.seal(*file, Bounds::default()),
            Record::Flushed(flushed) => _ = tree.finish_flush(flushed),
            Record::Repair => {
                *tree = Tree::default();
                rows.iter().for_each(|(key, value)| add(tree, *key, Some(value)));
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
        let replica = &self.replicas[tree];
        if let Ok(found) =
            replica.tree.get(Position { name: &[key], revision: LATEST }, &mut reader)
        {
            let found = found.filter(|version| replica.retention().collector(true).keeps(version));
            let expected = replica.rows.get(&key).map(Vec::as_slice);
            return assert_eq!(found.and_then(|version| version.value()), expected);
        }
        let fetch = reader.into_fetches().remove(0);
        self.engine.fetch(fetch).push(Lookup(tree, key, pins));
    }

    /// Makes the files of a tree missing or impossible to remove, or corrupts any file.
    fn break_files(&mut self, tree: usize) {
        let files = self.replicas[tree].tree.files().iter().map(File::id);
        match self.random.below(4) {
            0 => {
                self.rotten.extend(files.clone());
                files.for_each(|file| _ = self.disk.remove(&file.name()));
            }
            1 => self.busy.extend(files.map(FileId::name)),
            _ => {
                let name = self.disk.rot(&mut self.random);
                self.rotten.extend(name.and_then(|it| FileId::of_name(&it)));
            }
        }
    }

    fn sync_log(&mut self) {
        self.durable = self.log.len();
        if !self.unused.is_empty() {
            self.engine.remove(mem::take(&mut self.unused));
        }
    }

    /// Cuts the power, and recovers from a log that has lost some of its last records.
    fn restart(&mut self) {
        let image = self.disk.take_power_cut();
        let image = image.unwrap_or_else(|| self.disk.after_power_cut(&mut self.random));
        self.disk = MemoryFiles::new(8, &image);
        self.durable += self.draw(self.log.len() - self.durable + 1);
        self.history = History::default();
        self.replicas = Default::default();
        self.unused.clear();
        self.jobs.clear();
        for (tree, record) in mem::take(&mut self.log).into_iter().take(self.durable) {
            self.save(tree, record);
        }
        self.engine = Engine::new(self.limits);
        self.engine.start(files_of(&self.replicas));
    }

    fn tick(&mut self) {
        self.engine.tick();
        self.history.now += 1;
        self.unused = self.engine.unused_files(self.file_ids().into_iter());
        if self.mutant == Some(Mutant::RemovesEarly) {
            self.engine.remove(mem::take(&mut self.unused));
        }
        for repair in self.engine.next_repairs(files_of(&self.replicas)) {
            let file = repair.file;
            let has_file = |it: &Replica| it.tree.files().iter().any(|it| it.id() == file);
            let Some(tree) = self.replicas.iter().position(has_file) else { continue };
            assert!(self.rotten.contains(&file) || self.unlucky.contains(&file), "It is intact.");
            // Otherwise no other node can help.
            if self.random.chance(1, 2) {
                self.save(tree, Record::Repair);
            }
        }
        self.engine.plan_scrub(0..TREES, |count| self.random.below(count.into()) as u32);
        if let Some((tree, from)) = self.engine.begin_scrub_step() {
            let replica = &self.replicas[tree];
            let step = Verification::new(replica.tree.clone(), replica.retention(), from, 100);
            self.engine.read(Scan::Scrub(step));
        }
        // The last step may have begun early, and has less than 200 bytes.
        let allowed = (self.history.now + 1) * self.limits.scrub_bytes + 200;
        assert!(self.engine.counts().scrubbed_bytes <= allowed, "The scrub is too fast.");
    }

    fn review(&mut self) {
        let memory = self.memory();
        let History { now, was_merge, failure, pause_until } = &mut self.history;
        self.engine.review_congestion(memory);
        let must_wait = memory > self.limits.congestion_bytes && *failure != Some(Error::Full);
        assert_eq!(self.engine.is_congested(), must_wait);
        assert_eq!(self.engine.is_stuck(), must_wait && failure.is_some());

        let largest = || (0..TREES).max_by_key(|it| self.replicas[*it].tree.memory());
        let merge_after = |after| self.merges.iter().copied().find(|it| Some(*it) > after);
        let plan = self.engine.next_flush(memory, largest, merge_after);
        let due = [memory > self.limits.flush_bytes, !self.merges.is_empty()];
        let may_begin = self.engine.flushing_tree().is_none() && now >= pause_until;
        assert_eq!(plan.is_some(), may_begin && due.contains(&true));
        let Some(mut plan) = plan else { return };
        let is_merge = plan.input == Input::AllFiles;
        let must_take_turns = failure.is_some() && due == [true, true];
        assert!(!must_take_turns || is_merge != *was_merge, "One kind of flush starves.");
        *was_merge = is_merge;
        if is_merge {
            self.merges.remove(&plan.tree);
            plan.input = [Input::AllFiles, Input::SoundFiles][self.draw(2)];
        }

        self.last_file += 1;
        self.save(plan.tree, Record::Seal(FileId(self.last_file)));
        let replica = &self.replicas[plan.tree];
        let files = replica.tree.files().iter().map(File::id);
        let suspects = Vec::from_iter(files.filter(|file| self.engine.is_suspect(*file)));
        let flush = self.engine.begin_flush(plan, &replica.tree, replica.retention());
        if plan.input == Input::AllFiles {
            assert!(flush.whole_retention().is_some(), "A merge leaves a file out.");
        } else if !suspects.is_empty() {
            let mut disk = self.disk.clone();
            suspects.iter().for_each(|file| _ = disk.remove(&file.name()));
            if let Err(FlushError::Read(why)) = flush.run(&mut disk) {
                assert!(!suspects.contains(&why.file), "A flush reads a suspect file.");
            }
        }
        match self.mutant {
            Some(Mutant::SkipsSync) => flush.skip_sync(),
            Some(Mutant::DropsRemovals) => flush.pretend_to_be_whole(),
            _ => {}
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
            false if matches!(job, Job::Remove(_) | Job::RemoveOrphans(_)) => self.remove(&job),
            false => job.run(&mut self.disk),
        };
        if crashes {
            return self.restart();
        }
        self.disk.take_power_cut();
        match (&job, &outcome) {
            (Job::Reread(file, _), _) if fails => _ = self.unlucky.insert(*file),
            (_, Outcome::Missing(ids)) => {
                // A later attempt also names the unused files that may be gone.
                let used = self.file_ids();
                assert!(ids.iter().all(|it| self.rotten.contains(it) || !used.contains(it)));
            }
            (Job::Flush(_), Outcome::Flushed(..)) => self.history.failure = None,
            (Job::Flush(_), Outcome::Failed(error)) => {
                self.history.failure = Some(error.clone());
                self.history.pause_until = self.history.now + self.limits.flush_pause;
            }
            (_, Outcome::Unreadable(why)) if !fails && !self.rotten.contains(&why.file) => {
                let is_needed = matches!(job, Job::Read(_)) || self.file_ids().contains(&why.file);
                assert!(!is_needed, "{why}");
            }
            _ => {}
        }
        let could_write = !matches!(outcome, Outcome::Failed(_));
        let flushing = self.engine.flushing_tree();
        for event in self.engine.end_job(job, outcome) {
            if let Event::FlushFailed { postponed_merge } = event {
                assert_eq!(postponed_merge.is_some(), self.history.was_merge && !could_write);
                self.merges.extend(postponed_merge.and(flushing));
            }
            self.handle(event);
        }
    }

    /// Runs a removal on a drive with the same names, which keeps the busy files.
    fn remove(&mut self, job: &Job<Scan>) -> Outcome<Verified> {
        let mut mount = Mount::default();
        let names = self.disk.list().unwrap();
        names.iter().for_each(|name| mount.create(name).unwrap());
        mount.with(|drive| drive.busy.clone_from(&self.busy));
        let outcome = job.run(&mut mount);
        let removed = names.iter().filter(|name| mount.read(name, 0, 0).is_err());
        removed.for_each(|name| self.disk.remove(name).unwrap());
        outcome
    }

    fn handle(&mut self, event: Event<usize, Vec<Lookup>, Scan>) {
        match event {
            Event::Unreadable(reasons) => {
                for (file, why) in reasons {
                    assert!(why.contains(&file.name()), "The reason for {file} is: {why}.");
                    if self.file_ids().contains(&file) {
                        self.engine.suspect(file);
                    }
                }
            }
            Event::Flushed { tree, flushed, .. } => self.save(tree, Record::Flushed(flushed)),
            Event::Fetched((file, _), lookups, blocks)
                if blocks.is_ok() || !self.engine.is_suspect(file) =>
            {
                for mut lookup in lookups {
                    lookup.2.extend(blocks.iter().flatten().cloned());
                    self.look_up(lookup);
                }
            }
            Event::Read(Scan::Scrub(_), Some(step)) => _ = self.engine.end_scrub_step(step),
            Event::Read(Scan::Scrub(_), None) => self.engine.skip_scrub_step(),
            _ => {}
        }
    }

    /// Ends all faults but busy files. Only the scrub reads, yet all damage and garbage must go.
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
        for replica in &self.replicas {
            Scan::Compare(replica.clone()).run(&self.disk).unwrap();
        }
        let used = BTreeSet::from_iter(self.file_ids().into_iter().map(FileId::name));
        for name in self.disk.list().unwrap() {
            assert!(used.contains(&name) || self.busy.contains(&name), "{name} stays.");
        }
        assert!(self.engine.file_lengths().all(|length| length > 0));
        assert!(self.memory() <= self.limits.flush_bytes);
        assert!(self.merges.is_empty() && !self.engine.is_congested());
        assert_eq!(self.engine.suspect_count(), 0);
    }
}

impl Read for Scan {
    type Output = Verified;

    fn files(&self) -> &[File] {
        match self {
            Scan::Compare(replica) => replica.tree.files(),
            Scan::Scrub(step) => step.files(),
        }
    }

    fn is_long(&self) -> bool {
        matches!(self, Scan::Scrub(_))
    }

    fn run(&self, files: &impl Files) -> Result<Verified, Unreadable> {
        let replica = match self {
            Scan::Compare(replica) => replica,
            Scan::Scrub(step) => return step.run(files),
        };
        let retention = replica.retention();
        let mut collector = retention.collector(true);
        let mut rows = BTreeMap::new();
        Stream::new(&replica.tree, Position::FIRST).run(files, |version| {
            if collector.keeps(&version) {
                rows.extend(version.value().map(|value| (version.key()[0], value.to_vec())));
            }
            ControlFlow::Continue(())
        })?;
        assert_eq!(rows, replica.rows);
        Ok(Verified::default())
    }
}

impl Replica {
    fn retention(&self) -> Retention {
        Retention::new(LATEST, self.deletions.iter().cloned())
    }
}

fn files_of(replicas: &[Replica]) -> impl Iterator<Item = &File> {
    replicas.iter().flat_map(|replica| replica.tree.files())
}
