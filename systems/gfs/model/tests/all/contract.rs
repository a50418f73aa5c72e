//! Runs the same operations on the real nodes and on the model.
//!
//! After each operation the test reads every replica. It gives the model only the calls that the
//! crate's documentation allows for the result. The model must then have the same length, and must
//! be able to return every byte that a replica has.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use gfs::Mutant;
use gfs::lab::{Action, Answer, Change};
use gfs_model::{FileId, FileSystem, LAYOUT, Reach, Replicas, VOLUME};
use gfs_names::inodes::{self, RequestId, Scope};
use gfs_names::{Caller, Command};
use model::{NodeId, Random};

use crate::cluster::{Cluster, Fault, NODES, links_of};

const SEEDS: u64 = 12;

/// The operations of a run. Each has a letter of its own.
const OPERATIONS: u8 = 26;

/// The bytes that one read of the real nodes returns, and the size of their chunks.
const READ_LENGTH: usize = 48;
const CHUNK_SIZE: u64 = 32;

/// The file that is changed most, and its snapshot.
const MAIN: u64 = 0;
const SNAPSHOT: u64 = 2;

struct Run {
    cluster: Cluster,
    model: FileSystem,
    random: Random,
    /// The failed writes and the records of each file. Their attempts may lie beyond its end.
    attempts: BTreeMap<u64, Vec<Attempt>>,
    /// The replicas of the last operation's file, right after its answer.
    replicas: Vec<Vec<u8>>,
    /// The kinds of results that the real nodes have shown.
    seen: BTreeSet<&'static str>,
}

#[derive(Clone)]
enum Attempt {
    Write(u64, Bytes),
    Record(u8),
}

#[test]
fn the_real_nodes_show_nothing_that_the_model_cannot() {
    let mut seen = BTreeSet::new();
    for seed in 0..SEEDS {
        seen.extend(run(seed, None).unwrap_or_else(|why| panic!("seed {seed}: {why}")));
    }
    let expected = [
        "failed record",
        "failed stream",
        "failed write",
        "padding",
        "repeated record",
        "replicas differ",
    ];
    assert_eq!(Vec::from_iter(seen), expected);
}

#[test]
fn nodes_that_read_stale_replicas_break_the_contract() {
    assert!((0..SEEDS).any(|seed| run(seed, Some(Mutant::StaleReplicas)).is_err()));
}

fn run(seed: u64, mutant: Option<Mutant>) -> Result<BTreeSet<&'static str>, String> {
    let mut run = Run {
        cluster: Cluster::new(seed, mutant),
        model: FileSystem::default(),
        random: Random::new(seed),
        attempts: BTreeMap::new(),
        replicas: Vec::new(),
        seen: BTreeSet::new(),
    };
    run.model.create(&path(MAIN)).unwrap();
    run.model.apply(Command::new("/", gfs_names::Change::Upgrade));
    run.read_replicas(MAIN);
    for number in 0..OPERATIONS {
        let action = run.draw(number);
        run.execute(action, number).map_err(|why| format!("{action:?}: {why}"))?;
    }
    let checkpoint = run.model.checkpoint();
    for changes in [run.model.take_changes(), checkpoint] {
        let mut recovered = FileSystem::default();
        changes.into_iter().for_each(|change| recovered.replay(change));
        assert_eq!(recovered, run.model);
    }
    Ok(run.seen)
}

impl Run {
    fn draw(&mut self, number: u8) -> Action {
        let has_snapshot = self.model.status(&path(SNAPSHOT)).is_some();
        let random = &mut self.random;
        let file = if has_snapshot && random.chance(1, 4) { SNAPSHOT } else { MAIN };
        let (offset, length) = (random.below(2 * CHUNK_SIZE), 1 + random.below(20));
        let change = |change, letter, length| Action::Change { file, change, letter, length };
        match random.below(16) {
            0..4 => change(Change::Write(offset), b'a' + number, length),
            4 => change(Change::WriteOnce(offset), b'a' + number, length),
            5..10 => change(Change::Append, b'A' + number, 1 + length % (CHUNK_SIZE / 4)),
            10 | 11 => change(Change::Upload { window: 2, idle: 0 }, b'a' + number, 2 * length),
            12 => Action::Truncate { file, length: offset },
            13 => Action::Resize { file, length: offset },
            14 if has_snapshot => Action::Delete { file: SNAPSHOT },
            _ => Action::Snapshot { from: MAIN, to: SNAPSHOT },
        }
    }

    fn execute(&mut self, action: Action, number: u8) -> Result<(), String> {
        let node = NodeId(self.random.below(NODES as u64) as u16);
        if let Action::Change { file, change, letter, length } = action {
            let links = [self.random.bits(), links_of(2)][self.random.below(2) as usize];
            let fault = Fault { after: self.random.below(16), links };
            let fault = self.random.chance(1, 2).then_some(fault);
            let answer = self.cluster.call(node, action, fault);
            self.replicas = self.read_replicas(file);
            self.mutate(file, change, vec![letter; length as usize].into(), &answer)?;
            self.compare(file, &self.replicas.clone())?;
        } else {
            let answer = self.cluster.call(node, action, None);
            let file = if let Action::Resize { file, .. } = action { file } else { MAIN };
            self.replicas = self.read_replicas(file);
            if self.change_names(action, number) != (answer == Answer::Done) {
                return Err(format!("only the real nodes answer {answer:?}"));
            }
        }
        for name in [MAIN, SNAPSHOT] {
            let replicas = self.read_replicas(name);
            self.compare(name, &replicas)?;
        }
        Ok(())
    }

    /// Executes a command on the model, and returns whether it succeeds.
    fn change_names(&mut self, action: Action, number: u8) -> bool {
        let command = match action {
            Action::Truncate { file, length } => Command::truncate(&path(file), length),
            Action::Snapshot { from, to } => Command::clone_to(&path(from), &path(to)),
            Action::Delete { file } => {
                self.attempts.remove(&file);
                Command::purge(&path(file))
            }
            Action::Resize { file, length } => return self.resize(file, length, number),
            _ => unreachable!(),
        };
        !self.model.apply(command).is_refusal()
    }

    fn resize(&mut self, name: u64, length: u64, number: u8) -> bool {
        let settings = inodes::Settings { length: Some(length), ..Default::default() };
        let old_length = self.length(name);
        let reply = self.model.change_inode(inodes::Command {
            scope: Scope { caller: Caller::superuser(), top: "/".into(), volume: VOLUME },
            file: self.file(name),
            id: RequestId { number: number.into(), ..RequestId::default() },
            now: 0,
            layout: LAYOUT,
            change: inodes::Change::Set(settings, None),
        });
        self.fill_hole(name, old_length..length);
        reply.result.is_ok()
    }

    /// Gives the model the calls that explain the result of a mutation.
    fn mutate(
        &mut self,
        name: u64,
        change: Change,
        bytes: Bytes,
        answer: &Answer,
    ) -> Result<(), String> {
        let (file, old_length) = (self.file(name), self.length(name));
        let real_length = self.replicas[0].len() as u64;
        match (change, answer) {
            (_, Answer::Refused(_)) => {}
            (Change::Write(offset) | Change::WriteOnce(offset), Answer::Written(_)) => {
                self.fill_hole(name, old_length..offset);
                self.model.write(file, offset, bytes, Reach::All).unwrap();
            }
            (Change::Write(offset) | Change::WriteOnce(offset), _) => {
                self.seen.insert("failed write");
                let end = offset + bytes.len() as u64;
                self.write_part(file, offset, &bytes, 0..old_length);
                self.attempts.entry(name).or_default().push(Attempt::Write(offset, bytes));
                self.fill_hole(name, old_length..real_length.min(end));
            }
            (Change::Append, Answer::Written(offset)) => {
                self.attempts.entry(name).or_default().push(Attempt::Record(bytes[0]));
                self.fill_hole(name, old_length..*offset);
                if self.replicas.iter().any(|it| count(it, bytes[0]) > bytes.len()) {
                    self.seen.insert("repeated record");
                } else if *offset > old_length {
                    self.seen.insert("padding");
                }
                if self.model.append(file, bytes, Reach::All) != Ok(*offset) {
                    return Err(format!("the record is at {offset}, before the end {old_length}"));
                }
            }
            (Change::Append, _) => {
                self.seen.insert("failed record");
                self.attempts.entry(name).or_default().push(Attempt::Record(bytes[0]));
                self.fill_hole(name, old_length..real_length);
            }
            (_, Answer::Written(_)) => self.model.stream(file, bytes).unwrap(),
            _ => {
                self.seen.insert("failed stream");
                let prefix = (real_length.saturating_sub(old_length) as usize).min(bytes.len());
                self.model.stream(file, bytes.slice(..prefix)).unwrap();
            }
        }
        Ok(())
    }

    /// Pads a file, and lets earlier attempts take effect in the new range.
    fn fill_hole(&mut self, name: u64, hole: Range<u64>) {
        let file = self.file(name);
        self.model.pad(file, hole.end).unwrap();
        let replicas = self.replicas.clone();
        for attempt in self.attempts.get(&name).cloned().unwrap_or_default() {
            match attempt {
                Attempt::Write(offset, bytes) => {
                    self.write_part(file, offset, &bytes, hole.clone())
                }
                // The primary has chosen the offset, so only the replicas can tell it.
                Attempt::Record(letter) => {
                    let has =
                        |at: &u64| replicas.iter().any(|it| it.get(*at as usize) == Some(&letter));
                    let offsets = Vec::from_iter(hole.clone().filter(has));
                    for run in offsets.chunk_by(|one, next| one + 1 == *next) {
                        let bytes = vec![letter; run.len()].into();
                        self.model.write(file, run[0], bytes, Reach::Some).unwrap();
                    }
                }
            }
        }
    }

    /// Lets the part of a failed write that lies in a range reach some replicas.
    fn write_part(&mut self, file: FileId, offset: u64, bytes: &Bytes, range: Range<u64>) {
        let (start, end) = (offset.max(range.start), (offset + bytes.len() as u64).min(range.end));
        if start < end {
            let part = bytes.slice((start - offset) as usize..(end - offset) as usize);
            self.model.write(file, start, part, Reach::Some).unwrap();
        }
    }

    fn compare(&mut self, name: u64, replicas: &[Vec<u8>]) -> Result<(), String> {
        let Some(file) = self.model.open(&path(name)) else {
            return if replicas.is_empty() { Ok(()) } else { Err(format!("/{name} exists")) };
        };
        assert!(!replicas.is_empty(), "/{name} cannot be read");
        if replicas.iter().any(|replica| *replica != replicas[0]) {
            self.seen.insert("replicas differ");
        }
        let choices = (0..u32::BITS).map(|region| Replicas(1 << region)).chain([Replicas::FEWEST]);
        let possible = Vec::from_iter(choices.map(|it| file.read(0..u64::MAX, it)));
        for replica in replicas {
            let is_possible = |at: usize| possible.iter().any(|it| it[at] == replica[at]);
            if replica.len() as u64 != file.length() || !(0..replica.len()).all(is_possible) {
                let replica = Bytes::copy_from_slice(replica);
                return Err(format!(
                    "a replica of /{name} has {replica:?}, and the model {file:?}"
                ));
            }
        }
        Ok(())
    }

    /// Returns a file as any client reads it, and as each node with current replicas has it.
    fn read_replicas(&mut self, file: u64) -> Vec<Vec<u8>> {
        let single = NodeId::first(NODES).map(|node| (node, Some(node)));
        let any = NodeId::first(NODES).map(|node| (node, None));
        single.chain(any).filter_map(|(node, only)| self.read(node, file, only)).collect()
    }

    fn read(&mut self, node: NodeId, file: u64, only: Option<NodeId>) -> Option<Vec<u8>> {
        let mut all = Vec::new();
        loop {
            let read = Action::Read { file, offset: all.len() as u64, only };
            let Answer::Read(bytes) = self.cluster.call(node, read, None) else { return None };
            all.extend(&bytes);
            if bytes.len() < READ_LENGTH {
                return Some(all);
            }
        }
    }

    fn file(&self, name: u64) -> FileId {
        self.model.status(&path(name)).unwrap().file
    }

    fn length(&self, name: u64) -> u64 {
        self.model.status(&path(name)).unwrap().length
    }
}

fn count(bytes: &[u8], letter: u8) -> usize {
    bytes.iter().filter(|byte| **byte == letter).count()
}

fn path(name: u64) -> String {
    format!("/{name}")
}
