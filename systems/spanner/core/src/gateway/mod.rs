//! The gateway: it runs the calls of the node's own clients.
//!
//! A call becomes requests to the leaders of ranges. The gateway repeats a request that has no
//! answer, and divides its work anew when a route changes. Only gateways read TrueTime.

mod commits;
mod read_set;
mod reads;
mod transactions;
mod unlocks;
mod votes;
mod waits;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use groups::Groups;
use model::{Moment, NodeId, Out};
use served::Output;
use spanner_keys::{Refusal, Request, Response, SessionNumber, Timestamp, TransactionNumber};
use truetime::{Status, TrueTime};

use crate::interface::{Parent, Reply, Timer};
use crate::local::{Counts, Local};
use crate::message::{Answer, Message, RangeRequest, RequestId};
use crate::mutant::Mutant;
use crate::names::RangeId;
use crate::operation::Operation;
use crate::range::Range;
use crate::routes::Route;
use crate::settings::Ticks;
use crate::work::Engine;
use commits::Commit;
use reads::Reading;
use transactions::{Open, check_order};
use unlocks::Unlocking;

const NO_LEADER: &str = "A range has no leader that answers. Start a majority of its replicas.";

const TIME_AHEAD: &str = "A timestamp is ahead of the time that has certainly passed. Check the \
    nodes for a clock that has jumped, and for stalled disks.";

type Outcome = Result<Response, Refusal>;

/// What the gateway sees of its node.
pub struct Context<'a, P: Parent> {
    pub local: &'a Local,
    pub groups: &'a Groups<Range>,
    pub engine: &'a mut Engine,
    pub time: &'a TrueTime,
    /// The size of the replicas on the fullest node.
    pub fullest: u64,
    pub counts: &'a mut Counts,
    pub out: &'a mut Out<P>,
}

/// The calls and transactions of one node's clients.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Gateway {
    /// The unfinished calls, by the id with which each began.
    tasks: BTreeMap<u64, Box<Task>>,
    transactions: BTreeMap<TransactionNumber, Open>,
    /// The commits that are not settled, by sequence number, with the tick at which each began.
    pub commits: BTreeMap<u64, Ticks>,
    last_sequence: u64,
    /// The calls whose results wait for a time to pass.
    waits: BTreeSet<(Timestamp, u64)>,
    /// The time for which the timer of commit wait is set.
    timer: Option<Timestamp>,
    /// The oldest times that were read in this period and in the one before it.
    holds: [Option<Timestamp>; 2],
    /// Whether a call lacks a route, or has one that does not answer.
    pub needs_routes: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Task {
    job: Job,
    /// The call that gets the reply, unless it got [`Reply::Later`] or was forgotten.
    call: Option<u64>,
    /// The tick at which `call` last changed.
    polled: Ticks,
    /// The time at which `call` arrived. Its caller waits by the clock, however late the ticks are.
    called: Moment,
    transaction: Option<TransactionNumber>,
    session: SessionNumber,
    /// Whether it fails as soon as it waits for a lock.
    is_withdrawn: bool,
    requests: Requests,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Job {
    /// It waits until the node has the time.
    Starting(Operation),
    Read(Reading),
    Commit(Box<Commit>),
    Split(Bytes),
    Unlock(Unlocking),
    /// Its result waits for a time to pass, and has done so since this moment.
    Waiting(Outcome, Timestamp, Moment),
    /// Its result waits for [`Call::Await`](crate::Call::Await).
    Finished(Outcome),
}

/// The requests of one call that have no answer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Requests {
    task: u64,
    last_number: u32,
    flights: Vec<Flight>,
    /// The tick of the last answer.
    heard: Ticks,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Flight {
    id: RequestId,
    range: RangeId,
    leader: NodeId,
    /// The first key and the version of the route.
    route: (Bytes, (u64, u64)),
    sent: Ticks,
    heard: Ticks,
    request: RangeRequest,
    /// The places of its reads in the call. A confirmation of locks has none, and a release has
    /// the place of its span.
    places: Vec<usize>,
}

/// The result of a call, and the time that must pass before a client sees it.
type Ending = (Outcome, Timestamp);

impl Gateway {
    /// Begins a call.
    pub fn call(&mut self, id: u64, operation: Operation, cx: &mut Context<'_, impl Parent>) {
        let done = Output::Reply { id, reply: Reply::Keys(Ok(Response::Done)) };
        let (transaction, session) = match operation.request {
            Request::Abort(number) => {
                self.abort(number, cx);
                return cx.out.indicate(done);
            }
            Request::Withdraw(number) => {
                self.withdraw(number, cx);
                return cx.out.indicate(done);
            }
            Request::Locks(_) | Request::RangeStarts(_) => unreachable!("The node answers it."),
            Request::Mark => {
                let reply = Reply::Keys(Ok(Response::Mark(id)));
                return cx.out.indicate(Output::Reply { id, reply });
            }
            Request::Read { view, .. } => (view.locker().map(|(it, _)| it.number), view.session()),
            Request::Commit { transaction, .. }
            | Request::CommitPart { transaction, .. }
            | Request::Unlock(transaction, _)
            | Request::Downgrade(transaction, _) => (Some(transaction.number), transaction.session),
            Request::Now | Request::Split(_) => (None, 0),
        };
        if let Some(number) = transaction {
            self.begin_call(number, session, id, cx);
        }
        let task = Task {
            job: Job::Starting(operation),
            call: Some(id),
            polled: cx.local.now,
            called: cx.out.now(),
            transaction,
            session,
            is_withdrawn: false,
            requests: Requests { task: id, heard: cx.local.now, ..Requests::default() },
        };
        self.advance(Box::new(task), None, cx);
    }

    /// Lets the call `id` wait for the result of an earlier one.
    pub fn resume(&mut self, id: u64, earlier: u64, cx: &mut Context<'_, impl Parent>) {
        let Some(mut task) = self.tasks.remove(&earlier) else {
            let refusal = Refusal::Unknown("The node has given the call up.".into());
            return cx.out.indicate(Output::Reply { id, reply: Reply::Keys(Err(refusal)) });
        };
        task.call = Some(id);
        task.polled = cx.local.now;
        task.called = cx.out.now();
        self.advance(task, None, cx);
    }

    /// Notes that no client waits for a call below this id.
    pub fn forget(&mut self, before: u64) {
        for task in self.tasks.range_mut(..before).map(|(_, task)| task) {
            task.call.take_if(|call| *call < before);
        }
    }

    /// Returns whether it waits for the answer to a request.
    #[cfg(feature = "lab")]
    pub fn awaits(&self, id: RequestId) -> bool {
        self.tasks.get(&id.1).is_some_and(|task| task.requests.flights.iter().any(|it| it.id == id))
    }

    /// Returns whether it keeps a transaction, or a commit that is not settled.
    #[cfg(feature = "lab")]
    pub fn has_transactions(&self) -> bool {
        !self.transactions.is_empty() || !self.commits.is_empty()
    }

    /// Handles the answer of a leader.
    pub fn answer(&mut self, id: RequestId, answer: Answer, cx: &mut Context<'_, impl Parent>) {
        let Some(task) = self.tasks.get_mut(&id.1) else { return };
        let Some(index) = task.requests.flights.iter().position(|it| it.id == id) else { return };
        (task.requests.heard, task.requests.flights[index].heard) = (cx.local.now, cx.local.now);
        let Some(mut task) =
            (answer != Answer::Waiting).then(|| self.tasks.remove(&id.1)).flatten()
        else {
            return;
        };
        let flight = task.requests.flights.swap_remove(index);
        let ending = match &mut task.job {
            Job::Read(_) if flight.places.is_empty() => {
                self.take_confirmation(flight, answer, &mut task.requests)
            }
            Job::Read(reading) => self.take_pages(reading, &flight, answer),
            Job::Commit(commit) => commit.take_answer(&flight, answer, &mut task.requests),
            Job::Split(_) => Some((Ok(Response::Done), Timestamp(0))),
            Job::Unlock(unlocking) => {
                self.take_unlock(unlocking, flight, answer, &mut task.requests);
                None
            }
            _ => None,
        };
        self.advance(task, ending, cx);
    }

    /// Continues all calls, because a route has changed, the node has the time, or a tick is over.
    pub fn review(&mut self, cx: &mut Context<'_, impl Parent>) {
        for (_, mut task) in mem::take(&mut self.tasks) {
            let is_stale = |flight: &mut Flight| {
                cx.local
                    .routes
                    .find(&flight.route.0)
                    .is_none_or(|it| it.version() != flight.route.1)
            };
            let mut ending = None;
            for flight in task.requests.flights.extract_if(.., is_stale) {
                match &mut task.job {
                    Job::Read(reading) => reading.take_back(&flight.places),
                    Job::Commit(commit) => ending = ending.or(commit.take_back(&flight, cx)),
                    Job::Unlock(unlocking) => unlocking.take_back(),
                    _ => {}
                }
            }
            self.advance(task, ending, cx);
        }
    }

    /// Repeats requests, and ends the calls that have waited too long.
    pub fn tick(&mut self, cx: &mut Context<'_, impl Parent>) {
        let (now, settings) = (cx.local.now, &cx.local.settings);
        let period = settings.retention.as_nanos() / 2 / settings.groups.tick.as_nanos().max(1);
        if now.is_multiple_of((period as u64).max(1)) {
            self.holds = [None, self.holds[0]];
        }
        let long_poll = settings.groups.tick.saturating_mul(settings.long_poll as u32);
        for (number, mut task) in mem::take(&mut self.tasks) {
            for flight in
                task.requests.flights.iter_mut().filter(|it| now - it.sent >= settings.retry)
            {
                self.needs_routes |= now - flight.heard > settings.retry;
                flight.send(cx);
            }
            if task.is_withdrawn {
                task.requests.withdraw(cx);
            }
            if cx.out.now() >= task.called + long_poll
                && let Some(id) = task.call.take()
            {
                task.polled = now;
                cx.out.indicate(Output::Reply { id, reply: Reply::Later(number) });
            }
            let is_abandoned = task.call.is_none() && now - task.polled > settings.patience;
            if now - task.requests.heard > settings.patience
                && let Job::Commit(commit) = &mut task.job
                && commit.retract(Refusal::Unavailable(NO_LEADER.into()), &mut task.requests)
            {
                // Only a participant may be silent. The coordinator can then still abort.
                task.requests.heard = now.min(task.requests.heard + settings.retry);
            }
            let is_silent = now - task.requests.heard > settings.patience;
            let ending = (is_abandoned || is_silent).then(|| give_up(&task.job, cx)).flatten();
            if !(is_abandoned && matches!(task.job, Job::Finished(_))) {
                self.advance(task, ending, cx);
            }
        }
    }

    /// Returns the results whose times have passed (§4.1.2, commit wait).
    pub fn end_waits(&mut self, has_fired: bool, cx: &mut Context<'_, impl Parent>) {
        self.timer.take_if(|_| has_fired);
        while let Some(&(until, number)) = self.waits.first() {
            // Without the time, a tick continues the call.
            let Some(now) = cx.time.now(cx.out.now()) else { return };
            if !now.is_after(until.0) {
                if self.timer.replace(until) != Some(until) {
                    let wait = cx.time.wait_until_after(until.0, cx.out.now());
                    cx.out.set(Timer::CommitWait, wait..wait);
                }
                return;
            }
            self.waits.pop_first();
            if let Some(task) = self.tasks.remove(&number) {
                self.advance(task, None, cx);
            }
        }
    }

    /// Returns the oldest time that a client has recently read.
    pub fn hold(&self) -> Option<Timestamp> {
        self.holds.into_iter().flatten().min()
    }

    pub fn is_idle(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Takes a call as far as it can go, or to an ending, and keeps it unless it has replied.
    fn advance(
        &mut self,
        mut task: Box<Task>,
        ending: Option<Ending>,
        cx: &mut Context<'_, impl Parent>,
    ) {
        let number = task.requests.task;
        let mut ending = ending.or_else(|| self.start(&mut task, cx));
        if ending.is_none() {
            ending = match &mut task.job {
                Job::Read(reading) => {
                    self.hold_changes(reading, cx.local);
                    self.send_reads(reading, &mut task.requests, cx)
                }
                Job::Commit(commit) => self.send_pieces(commit, &mut task.requests, cx),
                Job::Unlock(unlocking) => self.send_unlocks(unlocking, &mut task.requests, cx),
                Job::Split(key) if task.requests.flights.is_empty() => {
                    let route = self.route(cx.local.routes.find(key));
                    let request = RangeRequest::Split(key.clone());
                    route.inspect(|it| task.requests.send(it, request, Vec::new(), cx));
                    None
                }
                _ => None,
            };
        }
        if let Some((outcome, until)) = ending {
            self.conclude(&mut task, &outcome, cx);
            let skips_wait = cx.is_mutant(Mutant::NoCommitWait)
                || (cx.is_mutant(Mutant::NoReadWait) && !matches!(task.job, Job::Commit(_)));
            task.job =
                Job::Waiting(outcome, if skips_wait { Timestamp(0) } else { until }, cx.out.now());
        }
        task.job = match task.job {
            Job::Waiting(outcome, until, since) if cx.has_passed(until) => {
                let waited = (cx.out.now() - since).as_micros() as u64;
                let is_commit = matches!(outcome, Ok(Response::Committed(_)));
                cx.counts.commit_wait_micros += if is_commit { waited } else { 0 };
                Job::Finished(outcome)
            }
            Job::Waiting(outcome, until, since) => {
                self.waits.insert((until, number));
                Job::Waiting(outcome, until, since)
            }
            job => job,
        };
        match (task.call, task.job) {
            (Some(id), Job::Finished(outcome)) => {
                cx.out.indicate(Output::Reply { id, reply: Reply::Keys(outcome) });
            }
            (_, job) => {
                task.job = job;
                self.tasks.insert(number, task);
            }
        }
    }

    /// Turns an operation into its job, if the node has the time.
    fn start(&mut self, task: &mut Task, cx: &mut Context<'_, impl Parent>) -> Option<Ending> {
        let Job::Starting(operation) = &mut task.job else { return None };
        let open = task.transaction.and_then(|number| self.transactions.get(&number));
        let is_aborted = task.transaction.is_some() && open.is_none_or(|open| open.is_aborted);
        let refusal = operation.refusal.take().or_else(|| is_aborted.then(transactions::wounded));
        let refusal = refusal.or_else(|| check_order(&operation.request, open).err());
        if let Some(refusal) = refusal {
            return Some((Err(refusal), Timestamp(0)));
        }
        let time = cx.time.now_if_agreed(cx.out.now())?;
        let (earliest, now) = (Timestamp(time.earliest), Timestamp(time.latest));
        let is_downgrade = matches!(operation.request, Request::Downgrade(..));
        task.job = match &mut operation.request {
            Request::Read { view, known, reads } => match Reading::new(*view, *known, now, cx) {
                Ok(reading) => Job::Read(reading?.of(mem::take(reads))),
                Err(refusal) => return Some((Err(refusal), Timestamp(0))),
            },
            Request::Commit { transaction, known, .. }
            | Request::CommitPart { transaction, known, .. } => {
                let (transaction, known) = (*transaction, *known);
                match self.take_writes(transaction, known, operation, now, cx) {
                    Ok(commit) => Job::Commit(commit.into()),
                    Err(refusal) => return Some((Err(refusal), Timestamp(0))),
                }
            }
            Request::Split(key) => Job::Split(Bytes::copy_from_slice(key)),
            Request::Unlock(transaction, since) | Request::Downgrade(transaction, since) => {
                let owner = cx.name(transaction.number);
                let visited = open.map(|open| open.visited.clone()).unwrap_or_default();
                Job::Unlock(Unlocking::new(owner, *since, is_downgrade, visited))
            }
            Request::Abort(_)
            | Request::Withdraw(_)
            | Request::Mark
            | Request::Locks(_)
            | Request::RangeStarts(_) => {
                unreachable!("It is answered without a task.")
            }
            Request::Now => {
                return Some((Ok(Response::Now(earliest, now)), Timestamp(0)));
            }
        };
        None
    }

    /// Passes a route on, and notes if it is missing.
    fn route<'a>(&mut self, route: Option<&'a Route>) -> Option<&'a Route> {
        self.needs_routes |= route.is_none();
        route
    }
}

impl<P: Parent> Context<'_, P> {
    fn is_mutant(&self, mutant: Mutant) -> bool {
        self.local.mutant == Some(mutant)
    }

    fn has_passed(&self, time: Timestamp) -> bool {
        time == Timestamp(0) || self.time.now(self.out.now()).is_some_and(|it| it.is_after(time.0))
    }
}

impl Requests {
    fn send(
        &mut self,
        route: &Route,
        request: RangeRequest,
        places: Vec<usize>,
        cx: &mut Context<'_, impl Parent>,
    ) {
        self.add(route, request, places, cx).send(cx);
    }

    /// Adds a request that counts as sent now.
    fn add(
        &mut self,
        route: &Route,
        request: RangeRequest,
        places: Vec<usize>,
        cx: &Context<'_, impl Parent>,
    ) -> &mut Flight {
        self.last_number += 1;
        self.flights.push_mut(Flight {
            id: RequestId(cx.local.boot, self.task, self.last_number),
            range: route.range,
            leader: route.leader,
            route: (route.span.start.clone(), route.version()),
            sent: cx.local.now,
            heard: cx.local.now,
            request,
            places,
        })
    }
}

impl Flight {
    fn send(&mut self, cx: &mut Context<'_, impl Parent>) {
        self.sent = cx.local.now;
        // Harmless to forget: after a crash the gateway has another number of its start, so its
        // transactions expire and their answers are dropped.
        cx.out.send(self.leader, Message::Request(self.range, Some(self.id), self.request.clone()));
    }
}

/// Returns the result of a call that has lost its patience or its client.
fn give_up(job: &Job, cx: &Context<'_, impl Parent>) -> Option<Ending> {
    let no_time = || match cx.time.status(cx.out.now()) {
        Status::Serving => String::from(TIME_AHEAD),
        status => status.to_string(),
    };
    let refusal = match job {
        Job::Starting(_) => Refusal::Unavailable(no_time()),
        Job::Commit(commit) if commit.has_asked => match cx.is_mutant(Mutant::UnknownAsAborted) {
            true => Refusal::Aborted(NO_LEADER.into()),
            false => Refusal::Unknown(NO_LEADER.into()),
        },
        Job::Read(_) | Job::Commit(_) | Job::Split(_) | Job::Unlock(_) => {
            Refusal::Unavailable(String::from(NO_LEADER))
        }
        Job::Waiting(Ok(Response::Committed(_)), ..) => Refusal::Unknown(no_time()),
        Job::Waiting(..) => Refusal::Unavailable(no_time()),
        Job::Finished(_) => return None,
    };
    Some((Err(refusal), Timestamp(0)))
}
