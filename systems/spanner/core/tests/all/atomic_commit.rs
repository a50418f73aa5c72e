//! Spanner's commits in one and two rounds, checked by the monitor of `two-phase-commit`.
//!
//! Each transaction has a monitor, whose nodes are its client and its ranges. It writes a key of
//! its own in each of those ranges, so the replicated state of a range shows what it has done:
//!
//! | the transaction's key | the monitor's events |
//! |---|---|
//! | is in a prepared piece | votes yes, and is prepared |
//! | gets a version | commits; the coordinator votes yes with the same entry |
//! | is no longer prepared, and has no version | aborts |
//!
//! The client votes yes with its call, and decides as the reply says. Nodes crash and are cut off,
//! and messages are lost and duplicated. The ranges neither split nor merge.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use groups::Machine;
use model::{NodeId, NodeSet};
use monitors::{AtomicCommit, CommitInterface, Monitor};
use spanner::{Mutant, Range, RangeId, Settings};
use spanner_keys::{Refusal, Timestamp, Write};

use crate::cluster::{Cluster, Ticket, bytes, commit, put, two_phase_settings};

const NODES: usize = 3;

/// A key in each range, for which transactions contend.
const SHARED_KEYS: [&str; 3] = ["a", "m", "t"];

/// The number of faults in a run, and of the transactions that begin before each.
const FAULTS: usize = 12;
const TRANSACTIONS_PER_FAULT: usize = 6;

/// The most events between two transactions, during a fault, and until all ranges have decided.
const PAUSE_EVENTS: usize = 60;
const FAULT_EVENTS: usize = 1_500;
const SETTLING_EVENTS: usize = 50_000;

/// The client among the nodes of a monitor. The ranges follow it.
const CLIENT: NodeId = NodeId(0);

// The request and the indications of a monitor.
const YES: bool = true;
const PREPARED: char = 'p';
const COMMITTED: char = 'c';
const ABORTED: char = 'a';

type Part = <Range as Machine>::Part;

struct Run {
    cluster: Cluster,
    transactions: Vec<Transaction>,
    /// The latest slot of each range that any replica has applied, and its state after that.
    ranges: BTreeMap<RangeId, (u64, State)>,
    counts: Counts,
}

struct Transaction {
    monitor: AtomicCommit<bool, char>,
    /// Its own key in each of its ranges.
    keys: Vec<Bytes>,
    /// Its call, until that ends.
    ticket: Option<Ticket>,
}

/// The keys that a range has prepared, and its versions.
#[derive(Default)]
struct State {
    prepared: BTreeSet<Bytes>,
    versions: BTreeSet<(Bytes, Timestamp)>,
}

/// What a range has done with a key.
struct Change {
    key: Bytes,
    indication: char,
    was_prepared: bool,
}

/// How often a prepared range has learned each decision.
#[derive(Debug, Default)]
struct Counts {
    commits: usize,
    aborts: usize,
}

#[test]
fn commits_are_atomic_under_faults() {
    for seed in 1..=budget::quick_or_long(4, 100) {
        let counts = run(seed, None).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        assert!(counts.commits > 0 && counts.aborts > 0, "seed {seed}: {counts:?}");
    }
}

#[test]
fn the_monitor_catches_the_mutants_of_two_phase_commit() {
    // Each search begins at a seed that is known to catch its mutant.
    for (mutant, first, words) in [
        (Mutant::ForgetsDecision, 2, "aborts, but"),
        (Mutant::UnknownAsAborted, 2, ", but n"),
        (Mutant::LateCommit, 10, "commits a second time"),
    ] {
        let is_caught = |seed| run(seed, Some(mutant)).is_err_and(|why| why.contains(words));
        assert!((first..first + 100).any(is_caught), "No run catches {mutant}.");
    }
}

fn run(seed: u64, mutant: Option<Mutant>) -> Result<Counts, String> {
    let mut settings = Settings { is_balancing: false, ..Settings::default() };
    if seed.is_multiple_of(3) {
        settings = two_phase_settings();
    }
    let mut cluster = Cluster::with(NODES, settings, mutant, seed);
    cluster.lead("", 0);
    cluster.split(SHARED_KEYS[1], 1);
    cluster.split(SHARED_KEYS[2], 2);
    cluster.world().faults = 10;
    let (transactions, ranges, counts) = Default::default();
    let mut run = Run { cluster, transactions, ranges, counts };
    for _ in 0..FAULTS {
        for _ in 0..TRANSACTIONS_PER_FAULT {
            run.begin_transaction();
            run.advance_up_to(PAUSE_EVENTS)?;
        }
        run.inject_fault()?;
    }
    run.cluster.world().faults = 0;
    for _ in 0..SETTLING_EVENTS {
        if run.check_liveness().is_ok() {
            break;
        }
        run.advance()?;
    }
    run.check_liveness()?;
    Ok(run.counts)
}

impl Run {
    /// Begins a commit in two or three ranges. Its insert of a shared key makes a range vote no.
    fn begin_transaction(&mut self) {
        let omitted = self.cluster.draw(SHARED_KEYS.len() + 1);
        let (mut keys, mut writes) = (Vec::new(), Vec::new());
        for (_, shared) in SHARED_KEYS.iter().enumerate().filter(|(index, _)| *index != omitted) {
            let own = format!("{shared}/{}", self.transactions.len());
            keys.push(bytes(&own));
            writes.push(put(&own, ""));
            match self.cluster.draw(12) {
                0 => writes.push(Write::Insert(bytes(shared), Bytes::new())),
                1..4 => writes.push(put(shared, "")),
                _ => {}
            }
        }
        let interface = CommitInterface {
            yes: YES,
            prepared: PREPARED,
            committed: COMMITTED,
            aborted: ABORTED,
        };
        let mut monitor = AtomicCommit::new(interface, 1 + keys.len());
        monitor.requested(CLIENT, &YES);
        let gateway = self.cluster.draw(NODES) as u16;
        let request = commit(self.cluster.begin(), writes);
        let ticket = Some(self.cluster.submit(gateway, request));
        self.transactions.push(Transaction { monitor, keys, ticket });
    }

    /// Takes a node down for a while, or cuts it off, or lets some time pass.
    fn inject_fault(&mut self) -> Result<(), String> {
        let node = self.cluster.draw(NODES) as u16;
        match self.cluster.draw(3) {
            0 => {
                self.cluster.crash(node);
                for transaction in &mut self.transactions {
                    if transaction.ticket.take_if(|(gateway, _)| *gateway == node).is_some() {
                        transaction.monitor.crashed(CLIENT);
                    }
                }
                self.advance_up_to(FAULT_EVENTS)?;
                self.cluster.start(node);
            }
            1 => {
                self.cluster.isolate(&[node]);
                self.advance_up_to(FAULT_EVENTS)?;
                self.cluster.isolate(&[]);
            }
            _ => {}
        }
        self.advance_up_to(FAULT_EVENTS)
    }

    fn advance_up_to(&mut self, events: usize) -> Result<(), String> {
        (0..self.cluster.draw(events)).try_for_each(|_| self.advance())
    }

    /// Runs one event, and passes the votes and decisions in it to the monitors.
    fn advance(&mut self) -> Result<(), String> {
        self.cluster.run_event();
        let mut changes = Vec::new();
        for node in self.cluster.running() {
            for (id, slot, range) in self.cluster.node(node).replicas() {
                if self.ranges.get(&id).is_none_or(|(latest, _)| *latest < slot) {
                    let (_, before) = self.ranges.insert(id, (slot, State::of(range))).unzip();
                    changes.extend(self.ranges[&id].1.changes_since(&before.unwrap_or_default()));
                }
            }
        }
        changes.into_iter().try_for_each(|change| self.report(change))?;
        self.transactions.iter_mut().try_for_each(|it| it.poll(&mut self.cluster))
    }

    /// Passes a change to the monitor of its key's transaction. The shared keys have none.
    fn report(&mut self, Change { key, indication, was_prepared }: Change) -> Result<(), String> {
        let Some(transaction) = self.transactions.iter_mut().find(|it| it.keys.contains(&key))
        else {
            return Ok(());
        };
        let place = transaction.keys.iter().position(|it| *it == key).unwrap();
        let node = NodeId(1 + place as u16);
        match (was_prepared, indication) {
            (false, _) => transaction.monitor.requested(node, &YES),
            (true, COMMITTED) => self.counts.commits += 1,
            (true, _) => self.counts.aborts += 1,
        }
        transaction.monitor.indicated(node, &indication).map_err(|why| format!("{key:?}: {why}"))
    }

    /// Checks that every client has its reply, and that every range that has voted has decided.
    fn check_liveness(&self) -> Result<(), String> {
        let mut all = self.transactions.iter();
        all.try_for_each(|it| it.monitor.check_liveness(NodeSet::first(1 + it.keys.len())))
    }
}

impl Transaction {
    /// Passes the reply of its call to the monitor, if that has come.
    fn poll(&mut self, cluster: &mut Cluster) -> Result<(), String> {
        let Some(outcome) = self.ticket.as_mut().and_then(|it| cluster.poll(it)) else {
            return Ok(());
        };
        self.ticket = None;
        match outcome {
            Ok(_) => self.monitor.indicated(CLIENT, &COMMITTED),
            Err(Refusal::Unknown(_)) => {
                self.monitor.crashed(CLIENT);
                Ok(())
            }
            Err(_) => self.monitor.indicated(CLIENT, &ABORTED),
        }
    }
}

impl State {
    fn of(range: &Range) -> State {
        let mut state = State::default();
        let mut next = Some(Bytes::new());
        while let Some(from) = next {
            let (part, rest) = range.part(&from, usize::MAX);
            match part {
                Part::Prepared(_, prepared) | Part::Voted(_, prepared, _) => {
                    let changes =
                        prepared.pieces.iter().flat_map(|it| it.changes.list().into_owned());
                    state.prepared.extend(changes.map(|change| change.key.clone()));
                }
                Part::Versions(all) => {
                    state.versions.extend(all.into_iter().map(|it| (it.key, it.at)));
                }
                _ => {}
            }
            next = rest;
        }
        state
    }

    fn changes_since(&self, before: &State) -> Vec<Change> {
        let written = Vec::from_iter(self.versions.difference(&before.versions).map(|it| &it.0));
        let prepared = self.prepared.difference(&before.prepared);
        let dropped = before.prepared.difference(&self.prepared).filter(|it| !written.contains(it));
        let change = |key: &Bytes, indication| Change {
            key: key.clone(),
            indication,
            was_prepared: before.prepared.contains(key),
        };
        let mut changes = Vec::from_iter(prepared.map(|key| change(key, PREPARED)));
        changes.extend(written.iter().map(|key| change(key, COMMITTED)));
        changes.extend(dropped.map(|key| change(key, ABORTED)));
        changes
    }
}
