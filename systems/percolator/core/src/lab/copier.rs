//! A worker whose observer copies a column to another table.
//!
//! It runs its tasks in the order of the library's `Worker`, for one change at a time.

use std::mem;

use super::bigtable::{COLUMN, COPIES, SOURCES};
use super::interface::Indication;
use super::operator::{Duty, Orders, Status};
use super::retirement::Retirement;
use crate::observer::{Observer, Registration};
use crate::task::finish;
use crate::transaction::Transaction;
use crate::watermark::{DeferredClear, WatermarkCheck};
use crate::worker::{Change, Completion, Finding, Observation, Search};
use crate::{Address, Call, Context, Error, Replies, Step, Task};

const NAME: &str = "copier";

/// The milliseconds for which a worker pauses when it has nothing to do.
const POLL_INTERVAL: u64 = 150;

/// The milliseconds between two checks of a table that an operator may replace.
const CHECK_INTERVAL: u64 = 700;

/// It returns after each commit, and can then take further steps.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Copier {
    observer: Observer,
    /// The hash at which its searches start.
    place: u16,
    /// The number of earlier observers with its name.
    removals: u32,
    /// The time of day of its last check of the table.
    checked: Option<u64>,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Registering(Registration),
    Idle,
    /// It pauses after an error or an empty search, and then enters this phase.
    Pausing(Box<Phase>),
    Checking(WatermarkCheck),
    Searching(Search),
    Observing(Box<DeferredClear<Observation>>),
    Completing(Box<Run>),
    /// It advances the watermark before these calls of a run.
    Guarding(Box<Run>, Vec<Call>, WatermarkCheck),
    /// It advances the watermark before it clears a notification.
    Advancing(Call, WatermarkCheck),
    Removing(Retirement),
    Stopped(Status),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Run {
    change: Change,
    completion: DeferredClear<Completion>,
}

type Next = Result<Step<Indication>, Error>;

impl Copier {
    pub fn new(table: &str, place: u16) -> Copier {
        let observer = Observer::new(NAME, table, COLUMN).expect("The names are valid.");
        let phase = Phase::Registering(Registration::new(observer.clone()));
        Copier { observer, place, removals: 0, checked: None, phase }
    }

    /// Forgets its task, as a worker that is killed. Only one client `removes` the observer.
    pub fn restart(&mut self, orders: Orders, removes: bool) {
        self.removals = orders.removals;
        self.checked = None;
        self.phase = match orders.duty {
            Duty::Work => self.registration(),
            Duty::Remove if removes => Phase::Removing(Retirement::new(NAME)),
            Duty::Remove | Duty::Pause => Phase::Stopped(Status::Waiting),
        };
    }

    /// Returns whether it has started, and may still work under these orders.
    pub fn may_continue(&self, orders: Orders) -> bool {
        self.checked.is_some() && self.removals == orders.removals && orders.duty == Duty::Work
    }

    /// Forgets its task, as after an error.
    pub fn abandon_task(&mut self) {
        self.phase = Phase::Idle;
    }

    /// Returns why it has stopped, if it has.
    pub fn status(&self) -> Option<Status> {
        if let Phase::Stopped(status) = self.phase { Some(status) } else { None }
    }

    pub fn step(&mut self, replies: Replies, context: Context) -> Step<Indication> {
        let error = match self.advance(replies, context) {
            Ok(step) => return step,
            Err(error) => error,
        };
        let is_replaced = matches!(&error, Error::Corrupt(why) if why.contains("was replaced"));
        if matches!(error, Error::Corrupt(_) | Error::Invalid(_)) {
            assert!(is_replaced || context.mutant.is_some(), "{error}");
        }
        let next = match self.phase {
            Phase::Checking(_) if is_replaced => Phase::Stopped(Status::Refused),
            Phase::Registering(_) => self.registration(),
            Phase::Removing(_) => Phase::Removing(Retirement::new(NAME)),
            _ => Phase::Idle,
        };
        self.pause(next)
    }

    fn pause(&mut self, next: Phase) -> Step<Indication> {
        self.phase = Phase::Pausing(Box::new(next));
        Step::call(Call::Pause(POLL_INTERVAL))
    }

    fn advance(&mut self, replies: Replies, context: Context) -> Next {
        let is_check_due = self.is_check_due(context);
        self.phase = match &mut self.phase {
            Phase::Registering(task) => finish!(task, replies, context).map(|()| Phase::Idle)?,
            Phase::Idle if is_check_due => Phase::Checking(self.check(false)),
            Phase::Idle => Phase::Searching(Search::new(&self.observer, self.place)),
            Phase::Pausing(next) => mem::replace(next, Phase::Idle),
            Phase::Checking(task) => {
                finish!(task, replies, context)?;
                self.checked = Some(context.now);
                Phase::Idle
            }
            Phase::Searching(task) => {
                let Some(row) = finish!(task, replies, context)?.into_iter().next() else {
                    return Ok(self.pause(Phase::Idle));
                };
                let observation = Observation::new(self.observer.clone(), row);
                Phase::Observing(Box::new(DeferredClear::new(observation)))
            }
            Phase::Observing(task) => match finish!(task, replies, context)? {
                (Ok(Finding::Changed(change, transaction)), _) => self.copy(change, transaction)?,
                (Ok(Finding::Taken | Finding::Unchanged), clear) => self.clearing(clear),
                (Err(error), clear) => return self.release(error, clear),
            },
            Phase::Completing(run) => {
                let run = run.clone();
                return self.complete(run, replies, context);
            }
            Phase::Guarding(run, calls, task) => {
                let result = finish!(task, replies, context);
                let (run, calls) = (run.clone(), mem::take(calls));
                if let Err(error) = result {
                    return self.complete(run, vec![Err(error); calls.len()].into(), context);
                }
                self.phase = Phase::Completing(run);
                return Ok(Step::Calls(calls));
            }
            Phase::Advancing(clear, task) => {
                finish!(task, replies, context)?;
                let clear = clear.clone();
                self.phase = Phase::Idle;
                return Ok(Step::call(clear));
            }
            Phase::Removing(task) => {
                Phase::Stopped(Status::Removed(finish!(task, replies, context)?))
            }
            Phase::Stopped(_) => return Ok(Step::call(Call::Pause(POLL_INTERVAL))),
        };
        self.advance(Replies::default(), context)
    }

    fn registration(&self) -> Phase {
        Phase::Registering(Registration::new(self.observer.clone()))
    }

    fn is_check_due(&self, context: Context) -> bool {
        let is_replaceable = &*self.observer.table == SOURCES;
        let is_old = |time: u64| is_replaceable && time.abs_diff(context.now) >= CHECK_INTERVAL;
        self.checked.is_none_or(is_old)
    }

    fn check(&self, advances: bool) -> WatermarkCheck {
        WatermarkCheck::new(self.observer.clone(), advances)
    }

    /// Runs the observer.
    fn copy(&self, change: Change, mut transaction: Transaction) -> Result<Phase, Error> {
        transaction.write(Address::new(COPIES, &change.row, COLUMN), change.value.clone())?;
        let completion = DeferredClear::new(Completion::new(&self.observer, &change, transaction));
        Ok(Phase::Completing(Box::new(Run { change, completion })))
    }

    fn complete(&mut self, mut run: Box<Run>, replies: Replies, context: Context) -> Next {
        match run.completion.step(replies, context)? {
            Step::Calls(calls) if calls.iter().any(WatermarkCheck::must_precede) => {
                self.phase = Phase::Guarding(run, calls, self.check(true));
                self.advance(Replies::default(), context)
            }
            Step::Calls(calls) => {
                self.phase = Phase::Completing(run);
                Ok(Step::Calls(calls))
            }
            Step::Done((Ok(_), clear)) => {
                self.phase = self.clearing(clear);
                let Change { row, commit, .. } = run.change;
                Ok(Step::Done(Indication::Observed(row, commit, self.removals)))
            }
            Step::Done((Err(error), clear)) => self.release(error, clear),
        }
    }

    fn clearing(&self, clear: Option<Call>) -> Phase {
        clear.map_or(Phase::Idle, |clear| Phase::Advancing(clear, self.check(true)))
    }

    /// Ends the lease of a run that has failed, if its task asks for that.
    fn release(&mut self, error: Error, clear: Option<Call>) -> Next {
        let clear = clear.ok_or(error)?;
        self.phase = Phase::Idle;
        Ok(Step::Calls(vec![clear, Call::Pause(POLL_INTERVAL)]))
    }
}
