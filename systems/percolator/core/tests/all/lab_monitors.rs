//! Percolator's commit, checked by the monitor of the lab's `two-phase-commit`.
//!
//! The monitor's nodes are the rows of one transaction, and its client. A row votes yes and is
//! prepared when it gets the lock, commits when it gets the write record, and aborts when it loses
//! the lock without one. The client votes yes with its call, and decides as the result says.
//!
//! A rival transaction writes one of the rows, and takes the locks that it meets for expired.
//! Clients die. Calls are reordered and time out, and are then executed late or never.

use std::collections::BTreeMap;

use bigtable_rows::{ByteRange, Read, Request, Response};
use model::{NodeId, NodeSet, Random};
use monitors::{AtomicCommit, CommitInterface, Monitor};
use percolator::commit::Commit;
use percolator::lab::Bigtable;
use percolator::layout::Write;
use percolator::{Call, Context, Error, Mutant, Reply, Step, Task, Timestamp};

use crate::support::{CONTEXT, begin, bigtable, read};

const ROWS: [&str; 3] = ["a", "b", "c"];
const CLIENT: NodeId = NodeId(ROWS.len() as u16);
const NODES: usize = ROWS.len() + 1;

/// The steps of a run. A client that has not finished by then dies.
const STEPS: u64 = 60;

/// The most runs that the search for a violation takes.
const SEARCHED_RUNS: u64 = 2_000;

/// The microseconds of Bigtable in one timestamp of Percolator.
const MICROS: i64 = 1_000;

// The request and the indications of the monitor.
const YES: bool = true;
const PREPARED: char = 'p';
const COMMITTED: char = 'c';
const ABORTED: char = 'a';

struct Run {
    bigtable: Bigtable,
    random: Random,
    monitor: AtomicCommit<bool, char>,
    start: Timestamp,
    /// The last indication of each row.
    rows: [Option<char>; ROWS.len()],
    /// The calls that have timed out, and may still be executed.
    late: Vec<Call>,
}

struct Client {
    /// Its commit, until that ends or the client dies.
    task: Option<Commit>,
    context: Context,
    /// The calls in flight and the replies so far, each with its place in the task's step.
    calls: Vec<(usize, Call)>,
    replies: BTreeMap<usize, Reply>,
}

#[test]
fn commits_are_atomic_under_faults() {
    let check = |seed| run(seed, None).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
    let ends = Vec::from_iter((1..=budget::quick_or_long(200, 5_000)).map(check));
    for decision in [COMMITTED, ABORTED] {
        assert!(ends.contains(&[Some(decision); ROWS.len()]), "No run ends with `{decision}`.");
    }
}

#[test]
fn the_monitor_catches_the_mutants_of_the_commit() {
    for mutant in [Mutant::CommitsWithoutLock, Mutant::TrustsExpiry, Mutant::UnknownIsFailure] {
        let disagrees = |seed| run(seed, Some(mutant)).is_err_and(|why| why.contains(", but n"));
        assert!((1..=SEARCHED_RUNS).any(disagrees), "No run catches {mutant}.");
    }
}

/// Returns the decision of each row that was locked.
fn run(seed: u64, mutant: Option<Mutant>) -> Result<[Option<char>; ROWS.len()], String> {
    let mut random = Random::new(seed);
    let mut bigtable = bigtable();
    let transaction = begin(&mut bigtable, &ROWS.map(|row| format!("t/{row}/x=1")).join(" "));
    let start = transaction.start();
    let mut client = Client::new(Commit::new(transaction), Context { mutant, ..CONTEXT });
    let contested = ROWS[random.below(ROWS.len() as u64) as usize];
    let task = Commit::new(begin(&mut bigtable, &format!("t/{contested}/x=2")));
    let mut rival = Client::new(task, Context { now: CONTEXT.lock_ttl, mutant, ..CONTEXT });
    let rival_delay = random.below(6);
    let interface =
        CommitInterface { yes: YES, prepared: PREPARED, committed: COMMITTED, aborted: ABORTED };
    let mut monitor = AtomicCommit::new(interface, NODES);
    monitor.requested(CLIENT, &YES);
    let mut run = Run { bigtable, random, monitor, start, rows: [None; _], late: Vec::new() };
    for step in 0..STEPS {
        if !run.late.is_empty() && run.random.chance(1, 4) {
            let index = run.random.below(run.late.len() as u64) as usize;
            _ = run.bigtable.call(&run.late.swap_remove(index));
        } else if client.task.is_none() && rival.task.is_none() {
            continue;
        } else if step >= rival_delay && run.random.chance(2, 3) {
            run.advance(&mut rival);
        } else {
            match run.advance(&mut client) {
                None | Some(Err(Error::Unknown(_))) => {}
                Some(Ok(_)) => run.monitor.indicated(CLIENT, &COMMITTED)?,
                Some(Err(_)) => run.monitor.indicated(CLIENT, &ABORTED)?,
            }
        }
        run.observe_rows()?;
    }
    // A reader resolves the remaining locks, so no row is blocked by a dead coordinator.
    read(&mut run.bigtable);
    run.observe_rows()?;
    run.monitor.check_liveness(NodeSet::first(ROWS.len()))?;
    Ok(run.rows)
}

impl Client {
    fn new(task: Commit, context: Context) -> Client {
        Client { task: Some(task), context, calls: Vec::new(), replies: BTreeMap::new() }
    }
}

impl Run {
    /// Ends one call of a client, or returns the result of its commit.
    fn advance(&mut self, client: &mut Client) -> Option<Result<Timestamp, Error>> {
        let mut task = client.task.take()?;
        while client.calls.is_empty() {
            let replies = Vec::from_iter(std::mem::take(&mut client.replies).into_values());
            match task.step(replies.into(), client.context) {
                Ok(Step::Calls(calls)) => client.calls.extend(calls.into_iter().enumerate()),
                Ok(Step::Done(commit)) => return Some(Ok(commit)),
                Err(error) => return Some(Err(error)),
            }
        }
        let index = self.random.below(client.calls.len() as u64) as usize;
        let (place, call) = client.calls.swap_remove(index);
        let reply = if matches!(call, Call::Bigtable(_)) && self.random.chance(1, 10) {
            if self.random.chance(3, 4) {
                self.late.push(call);
            }
            Err(bigtable_rows::Error::unknown_outcome("timeout").into())
        } else {
            self.bigtable.call(&call)
        };
        client.replies.insert(place, reply);
        let dies = self.random.chance(1, 30);
        if !dies {
            client.task = Some(task);
        }
        None
    }

    /// Passes the changes of the transaction's stored cells to the monitor.
    fn observe_rows(&mut self) -> Result<(), String> {
        let all = Request::ReadRows(Read::new("t", ByteRange::default()));
        let Ok(Response::Page(page)) = self.bigtable.tables.execute(&all, 0) else { panic!() };
        for (index, key) in ROWS.into_iter().enumerate() {
            let mut cells = page.rows.iter().filter(|row| row.key == key).flat_map(|it| &it.cells);
            let stored = cells.find_map(|cell| match &*cell.family {
                "lock" if cell.timestamp == self.start.0 as i64 * MICROS => Some(PREPARED),
                "write" if Write::decode(&cell.value).unwrap().start == self.start => {
                    Some(COMMITTED)
                }
                _ => None,
            });
            let indication = stored.unwrap_or(ABORTED);
            // A row without a trace of the transaction has not changed if it never had one.
            if indication == self.rows[index].unwrap_or(ABORTED) {
                continue;
            }
            self.rows[index] = Some(indication);
            let node = NodeId(index as u16);
            if indication == PREPARED {
                self.monitor.requested(node, &YES);
            }
            self.monitor.indicated(node, &indication)?;
        }
        Ok(())
    }
}
