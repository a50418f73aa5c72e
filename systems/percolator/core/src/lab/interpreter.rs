//! Runs the statements of a script, and reports each scan, also if the transaction aborts later.

use super::interface::Indication;
use super::script::{Place, Statement};
use crate::cleanup::{Decision, Fate, Patience};
use crate::commit::Commit;
use crate::read::{Query, Reading};
use crate::task::finish;
use crate::transaction::Transaction;
use crate::{Call, Context, Error, Replies, Step, Task, layout};

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Interpreter {
    number: u64,
    statements: Vec<Statement>,
    /// The number of statements that have ended.
    done: usize,
    /// The cells of the current scan so far.
    found: Vec<(Place, u64)>,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Idle,
    Stamping,
    Between(Transaction),
    /// It reads a page of this table.
    Reading(Transaction, u8, Query, Reading),
    Committing(Commit),
    /// The outcome was unknown, and the client asks again.
    Resolving(Decision),
}

impl Interpreter {
    pub fn new(number: u64, statements: Vec<Statement>) -> Interpreter {
        Interpreter { number, statements, done: 0, found: Vec::new(), phase: Phase::Idle }
    }

    /// Takes a step. Further steps follow each indication that is not final.
    pub fn step(&mut self, replies: Replies, context: Context) -> Step<Indication> {
        match self.advance(replies, context) {
            Ok(step) => step,
            Err(error) => Step::Done(Indication::of_error(self.number, &error, context)),
        }
    }

    fn advance(
        &mut self,
        mut replies: Replies,
        context: Context,
    ) -> Result<Step<Indication>, Error> {
        let number = self.number;
        self.phase = match &mut self.phase {
            Phase::Idle => {
                self.phase = Phase::Stamping;
                return Ok(Step::call(Call::Timestamp));
            }
            Phase::Stamping => {
                let start = replies.grant()?.timestamp;
                self.phase = Phase::Between(Transaction::new(start));
                return Ok(Step::Done(Indication::Began(number, start)));
            }
            Phase::Between(transaction) => {
                let transaction = transaction.clone();
                self.begin_statement(transaction)?
            }
            Phase::Reading(transaction, table, query, reading) => {
                let page = transaction.overlay(query, finish!(reading, replies, context)?);
                for cell in page.cells {
                    let place = Place::of(*table, &cell.row, &cell.column);
                    self.found.push((place, layout::decode(&cell.value)?));
                }
                let Some(rest) = page.rest else {
                    let cells = std::mem::take(&mut self.found);
                    let scanned = Indication::Scanned(number, self.done, cells);
                    self.done += 1;
                    self.phase = Phase::Between(transaction.clone());
                    return Ok(Step::Done(scanned));
                };
                let reading = transaction.read(&rest);
                Phase::Reading(transaction.clone(), *table, rest, reading)
            }
            Phase::Committing(commit) => match finish!(commit, replies, context) {
                Ok(commit) => return Ok(Step::Done(Indication::Finished(number, commit))),
                Err(Error::Unknown(unknown)) => {
                    Phase::Resolving(Decision::new(unknown.0, Patience::Wait))
                }
                Err(error) => return Err(error),
            },
            Phase::Resolving(decision) => {
                return Ok(Step::Done(match finish!(decision, replies, context) {
                    Ok(Fate::Committed(commit)) => Indication::Finished(number, commit),
                    Ok(Fate::RolledBack) => return Err(Error::RolledBack),
                    Ok(Fate::Forgotten | Fate::Running) | Err(_) => Indication::Unknown(number),
                }));
            }
        };
        self.advance(Replies::default(), context)
    }

    fn begin_statement(&mut self, mut transaction: Transaction) -> Result<Phase, Error> {
        let (area, value) = match self.statements.get(self.done) {
            None => return Ok(Phase::Committing(Commit::new(transaction))),
            Some(Statement::Scan(area, page_rows)) => {
                let query = area.query(*page_rows);
                let reading = transaction.read(&query);
                return Ok(Phase::Reading(transaction, area.table, query, reading));
            }
            Some(Statement::Set(area)) => (area, Some(layout::encode(&self.number))),
            Some(Statement::Delete(area)) => (area, None),
        };
        for place in area.places() {
            transaction.write(place.address(), value.clone())?;
        }
        self.done += 1;
        Ok(Phase::Between(transaction))
    }
}
