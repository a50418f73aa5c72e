//! What simulated clients do: transactions on lists, collections, and an observer that copies.

use bigtable_rows::ByteRange;

use super::bigtable::{COPIES, LISTS};
use super::interface::{Access, Indication, Request};
use super::interpreter::Interpreter;
use crate::collection::Collection;
use crate::commit::Commit;
use crate::observer::{Observer, Registration};
use crate::read::{Entry, Query, Reading};
use crate::tables::{Creation, Deletion};
use crate::task::finish;
use crate::transaction::Transaction;
use crate::watermark::WatermarkCheck;
use crate::worker::{Change, Completion, Finding, Observation, Search};
use crate::{Address, Call, Context, Error, Replies, Step, Task, layout};

const COLUMN: &str = "list";

/// The milliseconds for which a worker pauses when it has nothing to do.
const POLL_INTERVAL: u64 = 150;

/// One in so many transactions has a table of its own, if tables are deleted.
const RUNS_PER_TABLE: u64 = 2;

/// The most steps of a commit that an operator interrupts, to delete its table.
const COMMIT_STEPS: u64 = 7;

/// Carries out a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Session {
    request: Request,
    /// Whether each append moves its list to the other one of two rows.
    moves: bool,
    /// The table that it creates for its primary, and the steps of the commit after which it
    /// deletes that table.
    own_table: Option<(String, u64)>,
    lists: Vec<(char, Vec<i64>)>,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Creating(Creation),
    Idle,
    Stamping,
    /// The earlier pages have had these cells.
    Reading(Transaction, Reading, Vec<Entry>),
    Committing(Commit),
    Deleting(Deletion),
    Collecting(Collection),
    Interpreting(Interpreter),
}

/// A worker whose observer copies each list to another table. It returns after each commit, and
/// can then take further steps.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Copier {
    Registering(Registration),
    /// It pauses, and has or has not registered its observer.
    Pausing(bool),
    Searching(Search),
    Observing(Observation),
    Completing(Change, Completion),
    /// It advances the watermark after a run. No table is replaced, so that never fails.
    Advancing(WatermarkCheck),
}

impl Session {
    pub fn new(request: Request, moves: bool, deletes: bool) -> Session {
        let mut own_table = None;
        let phase = match &request {
            Request::Script(number, statements) => {
                Phase::Interpreting(Interpreter::new(*number, statements.clone()))
            }
            Request::Run(number, _) if deletes && number.is_multiple_of(RUNS_PER_TABLE) => {
                // The name precedes those of the other tables.
                let table = format!("a{number}");
                let creation = Creation::new(&[&table]).expect("The name is valid.");
                own_table = Some((table, number / RUNS_PER_TABLE % COMMIT_STEPS + 1));
                Phase::Creating(creation)
            }
            _ => Phase::Idle,
        };
        Session { request, moves, own_table, lists: Vec::new(), phase }
    }

    fn advance(&mut self, mut replies: Replies, context: Context) -> Result<Step<()>, Error> {
        let transaction = match &mut self.phase {
            Phase::Creating(task) => {
                finish!(task, replies, context)?;
                self.phase = Phase::Idle;
                return self.advance(Replies::default(), context);
            }
            Phase::Idle => {
                self.phase = Phase::Stamping;
                return Ok(Step::call(Call::Timestamp));
            }
            Phase::Stamping => {
                let mut transaction = Transaction::new(replies.grant()?.timestamp);
                if let Some((table, _)) = &self.own_table {
                    transaction.write(Address::new(table, "primary", COLUMN), None)?;
                }
                transaction
            }
            Phase::Reading(transaction, reading, cells) => {
                let page = finish!(reading, replies, context)?;
                cells.extend(page.cells);
                if let Some(rest) = page.rest {
                    *reading = transaction.read(&rest);
                    return self.advance(Replies::default(), context);
                }
                let cells = std::mem::take(cells);
                let mut transaction = transaction.clone();
                self.access(&cells, &mut transaction)?;
                transaction
            }
            Phase::Committing(task) => {
                if let Some((table, steps)) = &mut self.own_table {
                    if *steps == 0 {
                        self.phase = Phase::Deleting(Deletion::new(table));
                        return self.advance(Replies::default(), context);
                    }
                    *steps -= 1;
                }
                return finish!(task, replies, context).map(|_| Step::Done(()));
            }
            Phase::Deleting(task) => return task.step(replies, context),
            Phase::Collecting(task) => {
                return finish!(task, replies, context).map(|_| Step::Done(()));
            }
            Phase::Interpreting(_) => unreachable!("`step` passes a script on."),
        };
        self.phase = match (&self.request, self.next_access()) {
            (Request::Collect(_), _) => Phase::Collecting(Collection::new(transaction.start())),
            (_, None) => Phase::Committing(Commit::new(transaction)),
            (_, Some(access)) => {
                let rows = ByteRange::prefix(access.key().to_string().as_bytes());
                let reading = transaction.read(&Query::rows(LISTS, rows));
                Phase::Reading(transaction, reading, Vec::new())
            }
        };
        self.advance(Replies::default(), context)
    }

    fn next_access(&self) -> Option<Access> {
        let Request::Run(_, accesses) = &self.request else { return None };
        accesses.get(self.lists.len()).copied()
    }

    fn access(&mut self, cells: &[Entry], transaction: &mut Transaction) -> Result<(), Error> {
        let access = self.next_access().expect("A read belongs to an access.");
        let mut list: Vec<i64> = Vec::new();
        for cell in cells {
            list.extend(layout::decode::<Vec<i64>>(&cell.value)?);
        }
        self.lists.push((access.key(), list.clone()));
        if let Access::Append(key) = access {
            let cell = |length: usize| {
                let suffix = if self.moves && length.is_multiple_of(2) { "2" } else { "" };
                Address::new(LISTS, format!("{key}{suffix}"), COLUMN)
            };
            transaction.write(cell(list.len()), None)?;
            list.push(self.request.number() as i64);
            transaction.write(cell(list.len()), Some(layout::encode(&list)))?;
        }
        Ok(())
    }

    pub fn step(&mut self, replies: Replies, context: Context) -> Step<Indication> {
        if let Phase::Interpreting(interpreter) = &mut self.phase {
            return interpreter.step(replies, context);
        }
        let number = self.request.number();
        let outcome = match self.advance(replies, context) {
            Ok(Step::Calls(calls)) => return Step::Calls(calls),
            Ok(Step::Done(())) => Indication::Committed(number, self.lists.clone()),
            Err(error) => Indication::of_error(number, &error, context),
        };
        Step::Done(match self.request {
            Request::Collect(_) => Indication::Collected(number),
            _ if matches!(self.phase, Phase::Deleting(_)) => Indication::Unknown(number),
            _ => outcome,
        })
    }
}

impl Copier {
    pub fn new() -> Copier {
        Copier::Registering(Registration::new(observer()))
    }

    /// Takes a step. `place` is where this worker's searches start.
    pub fn step(&mut self, replies: Replies, context: Context, place: u16) -> Step<Indication> {
        match self.advance(replies, context, place) {
            Ok(step) => step,
            Err(Error::Corrupt(why) | Error::Invalid(why)) if context.mutant.is_none() => {
                panic!("{why}")
            }
            Err(_) => self.pause(),
        }
    }

    fn pause(&mut self) -> Step<Indication> {
        *self = Copier::Pausing(!matches!(self, Copier::Registering(_)));
        Step::call(Call::Pause(POLL_INTERVAL))
    }

    fn advance(
        &mut self,
        replies: Replies,
        context: Context,
        place: u16,
    ) -> Result<Step<Indication>, Error> {
        let search = Copier::Searching(Search::new(&observer(), place));
        *self = match self {
            Copier::Registering(task) => finish!(task, replies, context).map(|()| search)?,
            Copier::Advancing(task) => finish!(task, replies, context).map(|()| search)?,
            Copier::Pausing(true) => search,
            Copier::Pausing(false) => Copier::new(),
            Copier::Searching(task) => match finish!(task, replies, context)?.into_iter().next() {
                Some(row) => Copier::Observing(Observation::new(observer(), row)),
                None => return Ok(self.pause()),
            },
            Copier::Observing(task) => match finish!(task, replies, context)? {
                Finding::Taken | Finding::Unchanged => search,
                Finding::Changed(change, mut transaction) => {
                    let copy = Address::new(COPIES, &change.row, COLUMN);
                    transaction.write(copy, change.value.clone())?;
                    let completion = Completion::new(&observer(), &change, transaction);
                    Copier::Completing(change, completion)
                }
            },
            Copier::Completing(change, task) => {
                finish!(task, replies, context)?;
                let observed = Indication::Observed(change.row.clone(), change.commit);
                *self = Copier::Advancing(WatermarkCheck::new(observer(), true));
                return Ok(Step::Done(observed));
            }
        };
        self.advance(Replies::default(), context, place)
    }
}

fn observer() -> Observer {
    Observer::new("copier", LISTS, COLUMN).expect("The names are valid.")
}
