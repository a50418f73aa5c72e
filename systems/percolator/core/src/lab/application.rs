//! What simulated clients do: transactions on lists, edits of single cells, and collections.

use bigtable_rows::ByteRange;

use super::bigtable::{COLUMN, LISTS, SOURCES};
use super::interface::{Access, Indication, Request};
use super::interpreter::Interpreter;
use crate::collection::Collection;
use crate::commit::Commit;
use crate::read::{Entry, Query, Reading};
use crate::tables::{Creation, Deletion};
use crate::task::finish;
use crate::transaction::Transaction;
use crate::{Address, Call, Context, Error, Replies, Step, Task, layout};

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
                if let Request::Edit(number, key, is_deletion) = self.request {
                    let value = if is_deletion { None } else { Some(layout::encode(&number)) };
                    transaction.write(Address::new(SOURCES, key.to_string(), COLUMN), value)?;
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
            Request::Edit(..) => Indication::Edited(number),
            _ if matches!(self.phase, Phase::Deleting(_)) => Indication::Unknown(number),
            _ => outcome,
        })
    }
}
