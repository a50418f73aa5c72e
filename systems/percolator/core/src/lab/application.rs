//! What simulated clients do: transactions on lists, collections, and an observer that copies.

use bigtable_rows::ByteRange;

use super::interface::{Access, Indication, Request};
use crate::collection::Collection;
use crate::commit::Commit;
use crate::observer::{Observer, Registration};
use crate::read::{Entries, Query, Reading};
use crate::task::finish;
use crate::transaction::Transaction;
use crate::worker::{Change, Completion, Finding, Observation, Search};
use crate::{Address, Call, Context, Error, Replies, Step, Task, layout};

pub const LISTS: &str = "lists";
pub const COPIES: &str = "copies";
const COLUMN: &str = "list";

/// The milliseconds for which a worker pauses when it has nothing to do.
const POLL_INTERVAL: u64 = 150;

/// Carries out a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Session {
    request: Request,
    /// Whether each append moves its list to the other one of two rows.
    moves: bool,
    lists: Vec<(char, Vec<i64>)>,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Idle,
    Stamping,
    Reading(Transaction, Reading),
    Committing(Commit),
    Collecting(Collection),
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
}

impl Session {
    pub fn new(request: Request, moves: bool) -> Session {
        Session { request, moves, lists: Vec::new(), phase: Phase::Idle }
    }

    fn advance(&mut self, mut replies: Replies, context: Context) -> Result<Step<()>, Error> {
        let transaction = match &mut self.phase {
            Phase::Idle => {
                self.phase = Phase::Stamping;
                return Ok(Step::call(Call::Timestamp));
            }
            Phase::Stamping => Transaction::new(replies.grant()?.timestamp),
            Phase::Reading(transaction, reading) => {
                let (page, mut transaction) =
                    (finish!(reading, replies, context)?, transaction.clone());
                self.access(&page, &mut transaction)?;
                transaction
            }
            Phase::Committing(task) => {
                return finish!(task, replies, context).map(|_| Step::Done(()));
            }
            Phase::Collecting(task) => {
                return finish!(task, replies, context).map(|_| Step::Done(()));
            }
        };
        self.phase = match (&self.request, self.next_access()) {
            (Request::Collect(_), _) => Phase::Collecting(Collection::new(transaction.start())),
            (_, None) => Phase::Committing(Commit::new(transaction)),
            (_, Some(access)) => {
                let rows = ByteRange::prefix(access.key().to_string().as_bytes());
                let reading = transaction.read(&Query::rows(LISTS, rows));
                Phase::Reading(transaction, reading)
            }
        };
        self.advance(Replies::default(), context)
    }

    fn next_access(&self) -> Option<Access> {
        let Request::Run(_, accesses) = &self.request else { return None };
        accesses.get(self.lists.len()).copied()
    }

    fn access(&mut self, page: &Entries, transaction: &mut Transaction) -> Result<(), Error> {
        let access = self.next_access().expect("A read belongs to an access.");
        let mut list: Vec<i64> = Vec::new();
        for cell in &page.cells {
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
        let number = self.request.number();
        let abort = |why: &str| Indication::Aborted(number, why.into());
        Step::Done(match self.advance(replies, context) {
            Ok(Step::Calls(calls)) => return Step::Calls(calls),
            Err(Error::Corrupt(why) | Error::Invalid(why)) if context.mutant.is_none() => {
                panic!("{why}")
            }
            _ if matches!(self.request, Request::Collect(_)) => Indication::Collected(number),
            Ok(Step::Done(())) => Indication::Committed(number, self.lists.clone()),
            Err(Error::Unknown(_)) => Indication::Unknown(number),
            Err(Error::Conflict(_)) => abort("conflict"),
            Err(Error::RolledBack) => abort("rolled back"),
            Err(Error::TooOld) => abort("too old"),
            Err(_) => abort("no response"),
        })
    }
}

impl Copier {
    pub fn new() -> Copier {
        Copier::Registering(Registration::new(observer()))
    }

    /// Takes a step. `place` is where this worker's searches start.
    pub fn step(&mut self, replies: Replies, context: Context, place: u16) -> Step<Indication> {
        self.advance(replies, context, place).unwrap_or_else(|_| self.pause())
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
                *self = search;
                return Ok(Step::Done(observed));
            }
        };
        self.advance(Replies::default(), context, place)
    }
}

fn observer() -> Observer {
    Observer::new("copier", LISTS, COLUMN).expect("The names are valid.")
}
