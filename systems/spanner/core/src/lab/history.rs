//! The history of a run, and the search for its anomalies without timestamps.

use std::collections::BTreeMap;
use std::time::Instant;

use histories::Limits;
use histories::transactions::{
    self, IsolationModel, MicroOp, ReadResult, Recorder, Transactions, Workload,
};
use simulator::{HistoryVerdict, InterfaceEvent};

use super::feeds::Feed;
use super::followers::Follower;
use super::interface::{Action, Remains, Request, Response};
use super::replay;
use super::script::{Id, Key, Mode, Observations, Outcome, REGISTERS, Script};

/// The steps of the search for an order: some 20 ms. The replay has found one before, unless
/// outcomes are unknown, so the search only has to find the anomalies among those.
const WORK: u64 = 300_000;

/// The versions of each key by their timestamps, with their writers and values.
pub(super) type Versions = BTreeMap<Key, BTreeMap<u64, (Id, Option<Id>)>>;

/// The transactions of a run.
#[derive(Default)]
pub(super) struct History {
    pub(super) transactions: BTreeMap<Id, Transaction>,
    /// What the transactions have read that have failed, or whose outcome is unknown.
    pub(super) uncommitted_reads: BTreeMap<Id, Observations>,
    /// The inserts that have failed, each with the key that had a value.
    pub(super) duplicates: BTreeMap<Id, Key>,
    pub(super) survivors: BTreeMap<Id, Remains>,
    pub(super) feeds: Vec<(Id, Feed)>,
    pub(super) followers: Vec<(Id, Follower)>,
    /// The transactions in the order in which they begin and end. Each appears at most twice.
    events: Vec<Id>,
}

pub(super) struct Transaction {
    pub(super) script: Script,
    /// Its outcome, which is unknown until it ends.
    pub(super) outcome: Outcome,
    /// The positions of its beginning and its end among the events.
    pub(super) begun: usize,
    pub(super) ended: usize,
}

impl History {
    pub(super) fn observe(&mut self, event: &InterfaceEvent<Request, Response>) {
        let position = self.events.len();
        match event {
            InterfaceEvent::Request(_, Request { id, action: Action::Run(script) }) => {
                let (script, outcome) = (script.clone(), Outcome::Unknown);
                let new = Transaction { script, outcome, begun: position, ended: usize::MAX };
                self.transactions.insert(*id, new);
                self.events.push(*id);
            }
            InterfaceEvent::Indication(_, Response::Ended(id, outcome)) => {
                let transaction = self.transactions.get_mut(id).expect("It has begun.");
                (transaction.outcome, transaction.ended) = (outcome.clone(), position);
                self.events.push(*id);
            }
            InterfaceEvent::Indication(_, Response::Saw(id, seen)) => {
                self.uncommitted_reads.insert(*id, seen.clone());
            }
            InterfaceEvent::Indication(_, Response::Exists(id, key)) => {
                self.duplicates.insert(*id, *key);
            }
            InterfaceEvent::Indication(_, Response::Salvaged(id, remains)) => {
                self.survivors.insert(*id, remains.clone());
            }
            InterfaceEvent::Indication(_, Response::Followed(id, follower)) => {
                self.followers.push((*id, Follower::clone(follower)));
            }
            InterfaceEvent::Indication(_, Response::Fed(id, feed)) => {
                self.feeds.push((*id, feed.clone()));
            }
            _ => {}
        }
    }

    /// Returns the latest timestamp of the writes that had ended when a transaction began.
    pub(super) fn acknowledged_before(&self, transaction: &Transaction) -> u64 {
        let earlier = self.transactions.values().filter(|it| it.ended < transaction.begun);
        let times = earlier.filter_map(|it| match it.outcome {
            Outcome::Done { at, .. } if !it.script.changes.is_empty() => Some(at.0),
            _ => None,
        });
        times.max().unwrap_or_default()
    }

    /// Checks that the history is strictly serializable, in the order of its timestamps.
    pub(super) fn check(&self) -> HistoryVerdict {
        if let Err(why) = replay::check(self) {
            return HistoryVerdict::Violated(why);
        }
        let registers = self.registers().expect("Each value is written to a key once.");
        let limits = Limits { time: None, work: Some(WORK), ..Limits::default() };
        let checked = transactions::check(&registers, &limits, Instant::now());
        let mut found = checked.anomalies.iter();
        match found.find(|it| it.anomaly.excludes(IsolationModel::STRICT_SERIALIZABLE)) {
            Some(it) => {
                HistoryVerdict::Violated(format!("{}: {}", it.anomaly, it.explanation.join(" ")))
            }
            None => HistoryVerdict::Holds,
        }
    }

    /// Returns the history of the keys that are never removed, without the reads of past times.
    fn registers(&self) -> Result<Transactions, histories::ReadError> {
        let mut recorder = Recorder::new(Workload::RwRegister);
        let keys = Vec::from_iter((0..REGISTERS).map(|key| recorder.key(&key.to_string())));
        for (position, &id) in self.events.iter().enumerate() {
            let Transaction { script, outcome, begun, .. } = &self.transactions[&id];
            let seen = if let Outcome::Done { seen, .. } = outcome { &seen[..] } else { &[] };
            let seen = seen.iter().filter(|(key, _)| *key < REGISTERS);
            let at = position as u64 + 1;
            match outcome {
                _ if matches!(script.mode, Mode::Past(_) | Mode::At(_)) => {}
                _ if position == *begun => {
                    let reads = seen.map(|(key, _)| MicroOp::Read(keys[usize::from(*key)]));
                    let written = script.writes(id).into_keys().filter(|key| *key < REGISTERS);
                    let writes =
                        written.map(|key| MicroOp::Write(keys[usize::from(key)], id as i64));
                    recorder.invoke(at, id, &Vec::from_iter(reads.chain(writes)))?;
                }
                Outcome::Done { .. } => {
                    let values = seen.map(|(_, it)| ReadResult::Value(it.map(u64::cast_signed)));
                    recorder.ok(at, id, &Vec::from_iter(values))?;
                }
                Outcome::Failed(_) => recorder.fail(at, id)?,
                Outcome::Unknown | Outcome::Malformed(_) => recorder.info(at, id)?,
            }
        }
        Ok(recorder.finish())
    }
}
