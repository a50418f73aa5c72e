//! The side of a seated member: it names the leader, and as the leader grants leases and executes
//! the calls of workers.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::NodeId;
use served::{Output, Peer};

use super::{
    Asker, Effect, Effects, HasWorkers, OperationOf, Registry, ReplyOf, Seated, SessionId, Ticks,
    WorkerChange, WorkerMessage, WorkerMessageOf,
};
use crate::{Directory, Member, Operation, ReplicatedCommand};

/// The ticks without a renewal after which a lease expires: 10 s, which a restart rarely takes.
const LEASE: Ticks = 20;

/// The number of calls that a worker may have sent after its oldest open one.
pub(super) const WINDOW: u64 = 1024;

/// How often two starts of a worker must displace each other before they count as two processes. A
/// late renewal of a start that has ended makes two such turns.
const TURNS_OF_COPIES: u32 = 5;

/// The leases and the calls of workers. None of it is logged.
///
/// Invariant: it has sessions only while this node leads, and all are of its term.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Relay<M: HasWorkers> {
    term: u64,
    leader: Option<NodeId>,
    /// The tick at which the leader last changed.
    since: Ticks,
    sessions: BTreeMap<NodeId, Session<ReplyOf<M>>>,
    last_session: u64,
    /// The workers whose registration it has asked the log to change.
    changing: BTreeSet<NodeId>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Session<R> {
    id: SessionId,
    start: Start,
    /// The tick of the last renewal.
    renewed: Ticks,
    /// The changes of the directory that the worker knows.
    changes: u64,
    /// The worker waits for no call below this number.
    oldest: u64,
    /// The number of the next call to execute. So the calls keep their order.
    next: u64,
    replies: BTreeMap<u64, Option<R>>,
}

/// One start of a worker.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Start {
    boot: u32,
    urls: Vec<String>,
    /// The start whose session this one has ended.
    displaced: Option<u32>,
    /// How often in a row one of these two has returned after the other.
    turns: u32,
}

impl Start {
    /// Notes that this start ends the session of another. Returns a warning if both still run.
    fn displace(&mut self, other: &Start, worker: NodeId) -> Option<String> {
        self.displaced = Some(other.boot);
        if other.displaced == Some(self.boot) {
            self.turns = other.turns.saturating_add(1);
        }
        (self.turns == TURNS_OF_COPIES).then(|| {
            format!(
                "two processes run as the worker {worker}, at {} and at {}, and their calls fail. \
                 One has a copy of the other's data directory: start it with an empty one",
                other.urls.join(","),
                self.urls.join(",")
            )
        })
    }
}

/// The state of the member during one step.
pub(super) struct View<'a> {
    pub me: NodeId,
    pub now: Ticks,
    pub directory: &'a Directory,
    pub registry: &'a Registry,
}

impl View<'_> {
    fn seated(&self) -> Seated {
        let members = self.directory.members().map(|(node, it)| (node, it.clone())).collect();
        Seated { changes: self.directory.changes(), members }
    }
}

impl<R> Session<R> {
    fn forget_before(&mut self, oldest: u64) {
        self.oldest = self.oldest.max(oldest);
        self.next = self.next.max(oldest);
        self.replies = self.replies.split_off(&oldest);
    }
}

impl<M: HasWorkers> Relay<M> {
    pub fn set_leader(&mut self, term: u64, leader: Option<NodeId>, now: Ticks) {
        let last_session = self.last_session;
        *self = Relay { term, leader, since: now, last_session, ..Relay::default() };
    }

    /// Returns whether anybody still waits for the reply to a call that the relay has made.
    pub fn awaits(&self, asker: Asker) -> bool {
        match asker {
            Asker::Caller(_) => true,
            Asker::Worker(worker, id, number) => {
                self.sessions.get(&worker).is_some_and(|it| it.id == id && it.oldest <= number)
            }
            Asker::Registration(worker) => self.changing.contains(&worker),
        }
    }

    pub fn message(
        &mut self,
        from: NodeId,
        message: WorkerMessageOf<M>,
        view: &View<'_>,
        effects: &mut Effects<M>,
    ) {
        if !view.registry.admits(from) {
            return;
        }
        match message {
            WorkerMessage::Renew { .. } if self.leader != Some(view.me) => {
                effects.extend(self.referral(view).map(|it| Effect::Send(from, it)));
            }
            WorkerMessage::Renew { boot, own, changes, oldest } => {
                let session = self.open(from, boot, &own, view.now, effects);
                session.changes = changes;
                session.forget_before(oldest);
                self.register(from, *own, view, effects);
            }
            WorkerMessage::Call { session, number, oldest, operation } => {
                self.call(from, (session, number), oldest, operation, effects);
            }
            WorkerMessage::Locate(nodes) => {
                let find = |member| {
                    Some(Peer { member, urls: view.registry.get(member)?.member.peers.clone() })
                };
                let found = nodes.into_iter().filter_map(find).collect();
                effects.push(Effect::Send(from, WorkerMessage::Located(found)));
            }
            _ => {}
        }
    }

    /// Continues with the reply to a call that the relay has made, or with `None` if it is lost.
    pub fn reply(
        &mut self,
        asker: Asker,
        reply: Option<ReplyOf<M>>,
        view: &View<'_>,
        effects: &mut Effects<M>,
    ) {
        if !self.awaits(asker) {
            return;
        }
        match asker {
            Asker::Caller(_) => unreachable!("The role answers its callers."),
            Asker::Worker(worker, session, number) => {
                let own = self.sessions.get_mut(&worker).expect("The worker waits.");
                own.replies.insert(number, reply.clone());
                effects.push(Effect::Send(worker, WorkerMessage::Reply { session, number, reply }));
            }
            Asker::Registration(worker) => {
                self.changing.remove(&worker);
                if view.registry.get(worker).is_some_and(|it| !it.is_expired) {
                    self.grant(worker, view, effects);
                }
            }
        }
    }

    /// Ends the leases that were not renewed.
    pub fn tick(&mut self, view: &View<'_>, effects: &mut Effects<M>) {
        self.sessions.retain(|_, session| view.now <= session.renewed + LEASE);
        if view.now > self.since + LEASE {
            let expiry = if M::KEEPS_EXPIRED { WorkerChange::Expire } else { WorkerChange::Forget };
            for worker in self.absent(view) {
                self.change(worker, expiry(worker), effects);
            }
        }
    }

    /// Returns the workers that this leader counts on, and that have no session with it.
    pub fn absent(&self, view: &View<'_>) -> Vec<NodeId> {
        if self.leader != Some(view.me) {
            return Vec::new();
        }
        let expected = view.registry.iter().filter(|(_, it)| !it.is_expired).map(|(node, _)| node);
        expected.filter(|node| !self.sessions.contains_key(node)).collect()
    }

    pub fn referral(&self, view: &View<'_>) -> Option<WorkerMessageOf<M>> {
        let (term, leader) = (self.term, self.leader?);
        // A state that lags could leave the worker without any member that runs.
        view.directory.get(leader)?;
        Some(WorkerMessage::Referral { term, leader, seated: view.seated() })
    }

    /// Renews the session of this start of a worker, or opens one.
    fn open(
        &mut self,
        worker: NodeId,
        boot: u32,
        own: &Member,
        now: Ticks,
        effects: &mut Effects<M>,
    ) -> &mut Session<ReplyOf<M>> {
        let earlier = self.sessions.get(&worker).map(|session| &session.start);
        if earlier.is_none_or(|earlier| earlier.boot != boot) {
            let mut start = Start { boot, urls: own.peers.clone(), displaced: None, turns: 0 };
            if let Some(text) = earlier.and_then(|earlier| start.displace(earlier, worker)) {
                effects.push(Effect::Output(Output::Warning { event: "copied".into(), text }));
            }
            self.last_session += 1;
            let id = SessionId { term: self.term, count: self.last_session };
            let replies = BTreeMap::new();
            let session =
                Session { id, start, renewed: now, changes: 0, oldest: 0, next: 0, replies };
            self.sessions.insert(worker, session);
        }
        let session = self.sessions.get_mut(&worker).expect("The session is open.");
        session.renewed = now;
        session
    }

    /// Grants a lease once the log has the worker as it is.
    fn register(&mut self, worker: NodeId, own: Member, view: &View<'_>, effects: &mut Effects<M>) {
        if view.registry.get(worker).is_some_and(|it| it.member == own && !it.is_expired) {
            self.grant(worker, view, effects);
        } else {
            self.change(worker, WorkerChange::Publish(worker, own), effects);
        }
    }

    fn grant(&self, worker: NodeId, view: &View<'_>, effects: &mut Effects<M>) {
        let Some(session) = self.sessions.get(&worker) else { return };
        let Session { id, start: Start { boot, .. }, changes, .. } = *session;
        let is_news = changes != view.directory.changes() && view.directory.get(view.me).is_some();
        let seated = is_news.then(|| view.seated());
        effects.push(Effect::Send(worker, WorkerMessage::Granted { boot, session: id, seated }));
    }

    fn change(&mut self, worker: NodeId, change: WorkerChange, effects: &mut Effects<M>) {
        if self.changing.insert(worker) {
            let update = Operation::Update(ReplicatedCommand::Machine(M::worker_command(change)));
            effects.push(Effect::Execute(Asker::Registration(worker), update));
        }
    }

    fn call(
        &mut self,
        worker: NodeId,
        (session, number): (SessionId, u64),
        oldest: u64,
        operation: OperationOf<M>,
        effects: &mut Effects<M>,
    ) {
        let Some(own) = self.sessions.get_mut(&worker).filter(|it| it.id == session) else {
            return;
        };
        own.forget_before(oldest);
        if number == own.next && number - own.oldest < WINDOW {
            own.next = number.saturating_add(1);
            if !changes_members::<M>(&operation) {
                return effects
                    .push(Effect::Execute(Asker::Worker(worker, session, number), operation));
            }
            own.replies.insert(number, None);
        }
        if let Some(reply) = own.replies.get(&number).cloned() {
            effects.push(Effect::Send(worker, WorkerMessage::Reply { session, number, reply }));
        }
    }
}

fn changes_members<M: HasWorkers>(operation: &OperationOf<M>) -> bool {
    match operation {
        Operation::Update(ReplicatedCommand::Member(_)) => true,
        Operation::Update(ReplicatedCommand::Machine(command)) => M::is_worker_command(command),
        Operation::Read(_) | Operation::LocalRead(_) => false,
    }
}
