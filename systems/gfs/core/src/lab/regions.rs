//! The consistency model of the paper (§2.7.1, table 1), byte by byte.
//!
//! | after | a byte is | a read returns |
//! |---|---|---|
//! | a mutation that succeeded alone, or a record | defined | that mutation's byte |
//! | concurrent mutations that succeeded | consistent | one of their bytes, at all replicas alike |
//! | a mutation that failed or still runs | inconsistent | its byte or the earlier one |
//! | no mutation that succeeded | inconsistent | anything: padding, or a record's failed attempt |

use std::collections::{BTreeMap, BTreeSet};

use model::{NodeId, NodeSet};
use monitors::Monitor;

use super::FIRST_FILES;
use super::interface::{Action, Answer, Change, READ_LENGTH, Request, Response, show};

/// A moment in the order of all requests and responses.
type Instant = u64;

/// The end of a mutation that has failed or still runs.
const NEVER: Instant = Instant::MAX;

/// The number of requests in a row that may fail after faults have healed. A stream refuses others.
const PATIENCE: usize = 5;

/// Checks that each read returns what the regions of its file allow.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Regions {
    now: Instant,
    /// The requests without a response, with the moments at which they began.
    open: BTreeMap<u64, (Action, Instant)>,
    files: BTreeMap<u64, File>,
    is_healed: bool,
    /// The numbers of mutations and of reads since faults have healed, and since one has succeeded.
    unanswered: [usize; 2],
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct File {
    /// The moment from which `mutations` has those of the file that it is a snapshot of.
    known_since: Option<Instant>,
    is_deleted: bool,
    mutations: BTreeMap<u64, Mutation>,
    /// The byte that a read has returned at each consistent offset, after this many mutations.
    agreed: BTreeMap<u64, (usize, u8)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Mutation {
    /// A record or a stream has none until it has succeeded. It never covers defined bytes.
    offset: Option<u64>,
    length: u64,
    letter: u8,
    began: Instant,
    ended: Instant,
}

impl File {
    /// Checks the byte at an offset, or that the file ends before it.
    fn check(&mut self, offset: u64, byte: Option<u8>, began: Instant) -> Result<(), String> {
        let covers =
            |it: &&Mutation| it.offset.is_some_and(|at| (at..at + it.length).contains(&offset));
        let all = Vec::from_iter(self.mutations.values().filter(covers));
        let finished = all.iter().filter(|it| it.ended < began);
        let Some(latest) = finished.map(|it| it.began).max() else { return Ok(()) };
        let allowed =
            BTreeSet::from_iter(all.iter().filter(|it| it.ended > latest).map(|it| it.letter));
        let Some(byte) = byte else {
            return Err(format!("ends before offset {offset}, which a mutation has reached"));
        };
        let is_settled = all.iter().all(|it| it.ended < began);
        if !allowed.contains(&byte) {
            let state = match (is_settled, allowed.len()) {
                (false, _) => "can only be one of",
                (true, 1) => "is defined as",
                (true, _) => "is consistent, and one of",
            };
            let letters = show(&Vec::from_iter(allowed));
            return Err(format!(
                "has \"{}\" at offset {offset}, which {state} \"{letters}\"",
                show(&[byte])
            ));
        }
        match is_settled.then(|| self.agreed.insert(offset, (all.len(), byte))).flatten() {
            Some((count, other)) if count == all.len() && other != byte => Err(format!(
                "has \"{}\" at offset {offset}, which is consistent, but was read as \"{}\"",
                show(&[byte]),
                show(&[other])
            )),
            _ => Ok(()),
        }
    }
}

impl Regions {
    fn file(&mut self, file: u64) -> &mut File {
        let known_since = (file < FIRST_FILES).then_some(0);
        self.files.entry(file).or_insert(File { known_since, ..File::default() })
    }

    /// Gives a snapshot the mutations of its source. Those that overlap it may be in it in part.
    fn note_snapshot(&mut self, from: u64, to: u64, began: Instant) {
        let (mut mutations, now) = (self.file(from).mutations.clone(), self.now);
        mutations.values_mut().filter(|it| it.ended > began).for_each(|it| it.ended = NEVER);
        self.file(to).mutations.append(&mut mutations);
        self.file(to).known_since = Some(now);
    }
}

impl Monitor<Request, Response> for Regions {
    fn requested(&mut self, _: NodeId, &Request { id, action }: &Request) {
        self.now += 1;
        self.open.insert(id, (action, self.now));
        match action {
            Action::Change { file, change, letter, length } => {
                let offset = match change {
                    Change::Write(offset) | Change::WriteOnce(offset) => Some(offset),
                    _ => None,
                };
                let mutation = Mutation { offset, length, letter, began: self.now, ended: NEVER };
                self.file(file).mutations.insert(id, mutation);
                self.unanswered[0] += usize::from(self.is_healed);
            }
            Action::Read { only: None, .. } => self.unanswered[1] += usize::from(self.is_healed),
            Action::Delete { file } => self.file(file).is_deleted = true,
            _ => {}
        }
    }

    fn indicated(&mut self, _: NodeId, Response { id, answer }: &Response) -> Result<(), String> {
        self.now += 1;
        let (Some((action, began)), now) = (self.open.remove(id), self.now) else { return Ok(()) };
        match (action, answer) {
            (Action::Change { file, .. }, Answer::Written(offset)) => {
                self.unanswered[0] = 0;
                let mutation = self.file(file).mutations.get_mut(id);
                mutation.into_iter().for_each(|it| (it.offset, it.ended) = (Some(*offset), now));
            }
            (Action::Snapshot { from, to }, Answer::Done) => self.note_snapshot(from, to, began),
            (Action::Read { file: name, offset, .. }, Answer::Read(bytes)) => {
                self.unanswered[1] = 0;
                let file = self.file(name);
                if file.is_deleted || file.known_since.is_none_or(|since| began < since) {
                    return Ok(());
                }
                for index in 0..READ_LENGTH {
                    let result =
                        file.check(offset + index, bytes.get(index as usize).copied(), began);
                    result.map_err(|why| format!("In the read #{id}, /{name} {why}."))?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn healed(&mut self) {
        self.is_healed = true;
    }

    fn check_liveness(&self, _: NodeSet) -> Result<(), String> {
        match self.unanswered.iter().zip(["mutations", "reads"]).find(|it| *it.0 > PATIENCE) {
            Some((count, kind)) => Err(format!("None of the last {count} {kind} has succeeded.")),
            None => Ok(()),
        }
    }
}
