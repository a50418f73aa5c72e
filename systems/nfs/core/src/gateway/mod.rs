//! The gateway: the calls in progress, and their requests to GFS.

mod calls;
mod interface;
mod invariants;
mod lengths;
mod mounts;
mod notifications;
mod reads;
mod reports;
mod subtrees;
mod waits;
mod writes;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use gfs_names::FileId;
use gfs_names::inodes::sharing::{ClientId, Report};
use gfs_names::inodes::{
    self, Change, Creation, Operation, Outcome, Reply, Request, RequestId, Turns, Versions,
};
use xdr::Encoded;

use crate::exports::Exports;
use crate::exports::bits;
use crate::handle::Handle;
use crate::ids::Ids;
use crate::mutant::Mutant;
use crate::read_ahead::{Block, ReadAhead};
use crate::requests::{Plan, Role};
use crate::results::{Results, status};
use crate::settings::{Settings, User};
use crate::v4::{Callbacks, Compound, Deferrals, Sessions, WaiterId};
use calls::Purpose;
pub use interface::{Call, Callback, Counts, Effect, Rejection, Response};
use lengths::Refresh;
use mounts::Mount;
use subtrees::Reached;
use waits::Wait;
use writes::WriteError;

/// The bit of a digest that marks the second request of a call.
const SECOND_STEP: u64 = 1 << 63;

/// A gateway. Its driver passes it calls and responses, and then takes its effects.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Gateway {
    settings: Arc<Settings>,
    /// A number that no other start of any gateway has.
    boot: u64,
    mutant: Option<Mutant>,
    last_number: u64,
    /// The requests without a last response, by ticket.
    pending: BTreeMap<u64, Pending>,
    turns: Turns,
    /// The file and the end of each write that is answered and not durable, by ticket.
    unstable: BTreeMap<u64, (FileId, u64)>,
    /// The writes that GFS has accepted while too many were unstable or lost.
    accepted: VecDeque<(u64, Reply)>,
    /// The number of writes that were answered and have then failed.
    losses: u64,
    /// The errors of such writes, by file and by the address of the writer.
    errors: BTreeMap<(FileId, u128), WriteError>,
    read_ahead: ReadAhead,
    reached: Reached,
    now: Duration,
    sessions: Sessions,
    deferrals: Deferrals,
    callbacks: Callbacks,
    /// The calls that wait for the report of their client, each with its number.
    parked: BTreeMap<ClientId, Vec<(u64, Box<Compound>)>>,
    /// The mounts that wait for earlier requests before GFS notes them.
    mounts: Vec<Mount>,
    /// The calls that wait for the attributes of the files that they have found, by number.
    refreshes: BTreeMap<u64, Refresh>,
    /// The locks that pause between two attempts, by the numbers of their calls.
    held: BTreeMap<u64, Task>,
    effects: Vec<Effect>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Pending {
    Mount(Mount),
    Task(Box<Task>),
    /// The check of the directories above the files of a task.
    Check(Box<Task>),
    /// A block that is read ahead.
    Block,
    /// The attributes of some files that the call with this number has found.
    Attributes(u64),
    Report(RequestId, Report),
    /// The query whether the lock of a waiter is free.
    Waiter(WaiterId),
}

/// A call in progress, or one operation of it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Task {
    number: u64,
    id: RequestId,
    purpose: Purpose,
    plan: Plan,
    /// The writes that were unstable when it began. Its result shows the lengths that they give.
    unstable: Vec<(FileId, u64)>,
    /// The reply to its first request, if it needs more than that.
    first: Option<Reply>,
    /// The block that may have the bytes of a read.
    block: Option<Block>,
    /// The times of a lock that has met a conflict.
    wait: Option<Wait>,
}

impl Pending {
    fn task(&self) -> Option<&Task> {
        match self {
            Pending::Task(task) | Pending::Check(task) => Some(task),
            Pending::Mount(_)
            | Pending::Block
            | Pending::Attributes(_)
            | Pending::Report(..)
            | Pending::Waiter(_) => None,
        }
    }
}

impl Gateway {
    /// Creates a gateway. `boot` must be random, because it becomes the write verifier.
    pub fn new(settings: Arc<Settings>, boot: u64, mutant: Option<Mutant>) -> Gateway {
        let (pending, turns, unstable, accepted, errors, read_ahead, effects) = Default::default();
        let (last_number, losses) = (0, 0);
        Gateway {
            settings,
            boot,
            mutant,
            last_number,
            pending,
            turns,
            unstable,
            accepted,
            losses,
            errors,
            read_ahead,
            reached: Reached::default(),
            now: Duration::ZERO,
            sessions: Sessions::default(),
            deferrals: Deferrals::default(),
            callbacks: Callbacks::default(),
            parked: BTreeMap::new(),
            mounts: Vec::new(),
            refreshes: BTreeMap::new(),
            held: BTreeMap::new(),
            effects,
        }
    }

    /// Replaces the exports and the names of users and groups. Each later call is checked against
    /// them, also that of a client that has mounted before.
    pub fn set_access(&mut self, exports: Exports, users: Ids, groups: Ids) {
        self.settings =
            Arc::new(Settings { exports, users, groups, ..Settings::clone(&self.settings) });
    }

    /// Begins a call, and returns the number under which it is answered.
    pub fn call(&mut self, call: &Call) -> u64 {
        let number = self.next_number();
        if let Err(rejection) = self.begin(number, call) {
            self.effects.push(Effect::Answer(number, Err(rejection)));
        }
        number
    }

    /// Takes a response of GFS. It ignores one for a ticket that has had its last.
    pub fn respond(&mut self, ticket: u64, response: Response) {
        if let Response::Reply(reply, _) = &response
            && reply.result == Ok(Outcome::Accepted)
        {
            return self.accept(ticket, reply);
        }
        match (self.pending.remove(&ticket), response) {
            (None, _) => {}
            (Some(Pending::Block), response) => self.take_block(ticket, response),
            (Some(Pending::Attributes(number)), response) => self.take_attributes(number, response),
            (Some(Pending::Check(task)), response) => {
                self.conclude_check(*task, response);
                // A COMMIT that ends here can free the room of an error.
                self.answer_accepted();
            }
            (Some(Pending::Report(id, report)), response) => {
                self.conclude_report(id, report, response)
            }
            (Some(Pending::Waiter(id)), response) => self.conclude_waiter(id, response),
            (Some(Pending::Mount(mount)), response) => self.advance_mount(mount, response),
            (Some(Pending::Task(task)), response) => {
                let file = task.plan.request.file;
                if self.unstable.remove(&ticket).is_some() {
                    self.settle(file, task.id.client, &response);
                } else {
                    self.advance(*task, response);
                }
                self.accepted.retain(|(other, _)| *other != ticket);
                self.answer_accepted();
                self.turns.leave(file, ticket).into_iter().for_each(|next| self.send(next));
            }
        }
        self.note_mounts();
    }

    /// Returns the effects since the last call of this function.
    pub fn take_effects(&mut self) -> Vec<Effect> {
        self.assert_invariants();
        core::mem::take(&mut self.effects)
    }

    /// Returns what the gateway holds.
    pub fn counts(&self) -> Counts {
        Counts {
            requests: self.pending.len() + self.held.len(),
            unstable_writes: self.unstable.len(),
            lost_writes: self.losses,
            read_ahead_bytes: self.read_ahead.bytes(),
        }
    }

    /// Begins the request of a call.
    fn start(&mut self, number: u64, id: RequestId, purpose: Purpose, plan: Plan) {
        let task = Task {
            number,
            id,
            purpose,
            plan,
            unstable: Vec::new(),
            first: None,
            block: None,
            wait: None,
        };
        self.check_subtree(task);
    }

    /// Begins a task that has passed the checks of its export.
    fn admit(&mut self, mut task: Task) {
        task.block = self.find_block(&task.plan.request);
        task.unstable = self.unstable.values().copied().collect();
        self.submit(task);
    }

    /// Returns the id under which GFS records the result. It lacks the client's port, which changes
    /// with the connection.
    fn request_id(&self, number: u64, call: &Call) -> RequestId {
        let content = call.user.as_ref().map_or(0, User::digest) >> 8 ^ u64::from(call.checksum);
        let digest = u64::from(call.procedure) << 56 | content;
        let id = RequestId { client: bits(call.client.ip()), number: call.xid, digest };
        match self.mutant {
            Some(Mutant::NoReplyCache) => RequestId { digest: self.boot ^ number, ..id },
            Some(Mutant::LocalReplyCache) => RequestId { digest: digest ^ self.boot, ..id },
            Some(Mutant::XidOnly) => RequestId { number: call.xid, ..RequestId::default() },
            _ => id,
        }
    }

    /// Sends the request of a task, once the writes that it must not overtake have ended. A node of
    /// GFS keeps the same order, but a write moves to another node if its node fails.
    fn submit(&mut self, task: Task) {
        let (ticket, Request { file, operation, .. }) = (self.next_number(), &task.plan.request);
        let overtakes = self.mutant == Some(Mutant::EarlyCommit);
        let may_begin = overtakes || self.turns.enter(*file, ticket, operation.access());
        self.pending.insert(ticket, Pending::Task(task.into()));
        if may_begin {
            self.send(ticket);
        }
    }

    fn send(&mut self, ticket: u64) {
        let Some(Pending::Task(task)) = self.pending.get(&ticket) else { return };
        let mut request = task.plan.request.clone();
        self.assert_in_order(ticket, &request);
        let data = match &task.plan.role {
            Role::Write { data, .. } => data.clone(),
            Role::None | Role::NamesOnly | Role::Commit => Bytes::new(),
        };
        if task.block.is_some() {
            request.operation = Operation::Query(inodes::Read::MayRead);
        }
        self.effects.push(Effect::Send(ticket, request, data));
    }

    /// Continues a task with the last response to its request.
    fn advance(&mut self, mut task: Task, response: Response) {
        let operation = &task.plan.request.operation;
        let is_change = matches!(operation, Operation::Change(..) | Operation::Write(..));
        let (reply, data) = match response {
            Response::Reply(reply, data) => (*reply, data),
            // An error makes a client use a new number, but another gateway may have run this one.
            // In a COMPOUND, an earlier operation may be such a change.
            Response::Failed if is_change || matches!(task.purpose, Purpose::V4(_)) => {
                if let Purpose::V4(compound) = &task.purpose {
                    self.sessions.abandon(compound);
                }
                return self.effects.push(Effect::Answer(task.number, Err(Rejection::Unknown)));
            }
            Response::Failed => {
                return self.finish(task, inodes::Error::Busy.into(), Bytes::new());
            }
        };
        if let Operation::Read(..) = operation {
            return self.advance_read(task, reply, data);
        }
        if waits::must_wait(&task.plan, &reply) {
            return self.hold(task);
        }
        self.wake_after(&task.plan);
        if let Some(resize) = resizing(&task.plan.request, &reply) {
            (task.plan.request, task.first) = (resize, Some(reply));
            return self.submit(task);
        }
        let Some(created) = task.first.take() else { return self.refresh_and_finish(task, reply) };
        task.unstable.clear();
        let result = reply.result.and(created.result);
        self.finish(task, Reply { result, own: created.own, other: reply.own }, data);
    }

    fn finish(&mut self, task: Task, Reply { result, own, other }: Reply, data: Bytes) {
        let Plan { handle, is_writable, .. } = task.plan;
        let error = result.as_ref().err().copied();
        let mut result = result.map_err(status);
        if task.plan.role == Role::Commit {
            result = self.report_error(handle.file, task.id).map_or(result, Err);
        }
        // A call has waited for the writes of its own file, unless it is a write itself.
        let is_write = matches!(task.plan.role, Role::Write { .. });
        let others = task.unstable.iter().filter(|(file, _)| is_write || *file != handle.file);
        let unstable = &Vec::from_iter(others.copied());
        let settings = self.settings.clone();
        let common = Results { handle, is_writable, unstable, ..self.results(&settings) };
        let results = Results { result, error, own, other, data, ..common };
        self.conclude(task.number, task.purpose, &results);
    }

    /// Returns the parts of a result that do not depend on the call.
    fn results<'a>(&self, settings: &'a Settings) -> Results<'a> {
        let boot = if self.mutant == Some(Mutant::ConstantVerifier) { 0 } else { self.boot };
        Results {
            settings,
            handle: Handle::default(),
            is_writable: false,
            result: Ok(Outcome::Done),
            error: None,
            own: Versions::default(),
            other: Versions::default(),
            data: Bytes::new(),
            verifier: boot.wrapping_add(self.losses).to_be_bytes(),
            unstable: &[],
        }
    }

    fn answer(&mut self, number: u64, result: Encoded) {
        self.effects.push(Effect::Answer(number, Ok(result)));
    }

    /// Returns what a handle's volume differs by from the real one: 0, except in a mutant.
    fn salt(&self) -> u64 {
        if self.mutant == Some(Mutant::VolatileHandles) { self.boot >> 32 } else { 0 }
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}

/// Returns the request that gives the file of a CREATE its length. It is a request of its own,
/// because it must wait for the writes of that file, which the first one has only found.
fn resizing(request: &Request, reply: &Reply) -> Option<Request> {
    let Operation::Change(id, Change::Create(_, Creation::AnyFile | Creation::NewFile, settings)) =
        &request.operation
    else {
        return None;
    };
    let file = match (reply.result.as_ref().ok()?, settings.length?) {
        (Outcome::Found(file), _) | (Outcome::Created(file), 1..) => *file,
        _ => return None,
    };
    let id = RequestId { digest: id.digest ^ SECOND_STEP, ..*id };
    let length = inodes::Settings { length: settings.length, ..inodes::Settings::default() };
    let operation = Operation::Change(id, Change::Set(length, None));
    Some(Request { scope: request.scope.clone(), file, operation })
}
