//! The life of a connection: its handshake, its requests, the replies to its commands, and its end.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;

use model::Out;
use model::order::Order;
use replica::{Machine, Operation, ReplicatedQuery};
use served::Output;

use super::capacity::refuse_growth;
use super::connection::{Connection, Queued, State};
use super::interface::{ConnectionId, Greeting, Reason, Reply, Welcome};
use super::local::Local;
use super::{Contact, Mutant, Ordered, Purpose, Server};
use crate::database::{Applied, Barrier, Command, Handshake, Ownership};
use crate::request::{Request, Transaction};
use crate::response::{Error, Response, SessionId};

impl<O: Order<Command = Ordered>> Server<O> {
    /// Begins a connection.
    pub(super) fn connect(
        &mut self,
        call: u64,
        id: ConnectionId,
        greeting: Greeting,
        out: &mut Out<Self>,
    ) {
        let Greeting { mut handshake, identity, can_be_read_only } = greeting;
        let timeout =
            handshake.timeout.min(self.settings.max_timeout).max(self.settings.min_timeout);
        handshake.timeout = timeout;
        self.close(id, Reason::Left, out);
        let mut connection = Connection::new(call, identity, timeout, out.now());
        connection.last_request = self.tracker_time(out.now());
        self.connections.insert(id, connection);
        if self.lacks_import() {
            return self.close(id, Reason::Behind, out);
        }
        if self.mutant == Some(Mutant::LocalResume)
            && let Some(known) = self.database().session(handshake.session)
        {
            let owner = Ownership { session: handshake.session, generation: known.generation };
            return self.open(id, owner, out);
        }
        if self.contact != Contact::Isolated {
            return self.propose(Purpose::Handshake(id), Command::Connect(handshake), out);
        }
        match self.read_only_session(id, &handshake) {
            Some(owner) if can_be_read_only && self.settings.has_read_only_mode => {
                self.welcome(id, State::ReadOnly(owner), out);
            }
            _ => self.close(id, Reason::NoLeader, out),
        }
    }

    /// Returns the session of a read-only connection. An isolated node may lack a session that
    /// exists, so it never says that one has expired.
    fn read_only_session(&self, id: ConnectionId, handshake: &Handshake) -> Option<Ownership> {
        let Handshake { session, password, seen, .. } = handshake;
        let database = self.database();
        let is_known = database.session(*session).is_some_and(|it| it.has_password(password));
        let session =
            if *session == 0 { local_session(id) } else { is_known.then_some(*session)? };
        (*seen <= database.totals().zxid).then_some(Ownership { session, generation: 0 })
    }

    fn welcome(&mut self, id: ConnectionId, state: State, out: &mut Out<Self>) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        connection.state = state;
        let session = connection.owner().unwrap_or_default().session;
        let is_read_only = matches!(state, State::ReadOnly(_));
        let welcome = Welcome { session, timeout: connection.timeout, is_read_only };
        for call in connection.sent.drain(..) {
            out.indicate(Output::Reply { id: call, reply: Reply::Connected(welcome) });
        }
    }

    /// Takes the next request of a connection.
    pub(super) fn enqueue(
        &mut self,
        id: ConnectionId,
        mut queued: Queued,
        time_of_day: i64,
        out: &mut Out<Self>,
    ) {
        let time = self.tracker_time(out.now());
        let Some(connection) = self.connections.get_mut(&id) else {
            let reply = Reply::Closed(id, Reason::Left);
            return out.indicate(Output::Reply { id: queued.call, reply });
        };
        if self.mutant != Some(Mutant::ForgetsRequests) {
            connection.last_request = time;
        }
        if let Request::Transaction(transaction) = &mut queued.request {
            connection.time_of_day = time_of_day;
            let database = self.member.machine().inner();
            if database.size() >= self.settings.max_size {
                refuse_growth(transaction, database);
            }
        }
        connection.queue.push_back(queued);
        if connection.queue.len() == 1 || connection.needs_renewal(out.now()) {
            self.answer(id, out);
        }
    }

    /// Answers the requests at the front of a queue that need nothing from other nodes.
    pub(super) fn answer(&mut self, id: ConnectionId, out: &mut Out<Self>) {
        let database = self.member.machine().inner();
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let Some(Ownership { session, .. }) = connection.owner() else { return };
        let is_read_only = matches!(connection.state, State::ReadOnly(_));
        let mut missed = Vec::new();
        let mut has_requests = false;
        let is = |mutant| self.mutant == Some(mutant);
        let has_turn = connection.sent.is_empty() || is(Mutant::ReadOvertakes);
        while let Some(next) = connection.queue.front().filter(|_| has_turn) {
            has_requests = true;
            let is_synced = next.call <= connection.synced
                || !self.settings.syncs(&next.request)
                || is(Mutant::LocalSync);
            let is_covered = connection.covers(next.arrived) || is(Mutant::NoRenewal);
            let is_local = !matches!(next.request, Request::Transaction(_));
            if !(is_read_only || (is_local && is_synced && is_covered)) {
                break;
            }
            let Some(Queued { call, mut request, .. }) = connection.queue.pop_front() else {
                break;
            };
            if request == Request::Transaction(Transaction::Close) && session == local_session(id) {
                request = Request::Ping; // Only this node knows the session.
            } else if !is_synced {
                request = Request::Refuse(Error::NotReadOnly);
            }
            if let (Request::RestoreWatches(seen, _), true) =
                (&mut request, is(Mutant::ForgetsMissed))
            {
                *seen = database.totals().zxid;
            }
            let (watches, identity) = (&mut self.watches, &mut connection.identity);
            let mut local = Local {
                database,
                directory: self.member.directory(),
                watches,
                connection: id,
                session,
                identity,
            };
            let outcome = local.execute(request, &mut missed);
            connection.removes_node =
                matches!(&outcome, Ok(Response::Plan(plan)) if plan.removes(self.member.id()));
            for event in missed.drain(..) {
                out.indicate(Output::Notice(Reply::Event(Vec::from([id]), event)));
            }
            let reply = Reply::Response(database.totals().zxid, outcome);
            out.indicate(Output::Reply { id: call, reply });
        }
        if has_requests && (!connection.queue.is_empty() || connection.needs_renewal(out.now())) {
            self.active.push(id);
        }
    }

    /// Sends what the requests at the front of a queue need: a command, a renewal or a barrier.
    pub(super) fn send(&mut self, id: ConnectionId, out: &mut Out<Self>) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let (first, last) = (connection.queue.front(), connection.queue.back());
        let needs_barrier = matches!(connection.state, State::Open(_))
            && first
                .is_some_and(|it| it.call > connection.synced && self.settings.syncs(&it.request));
        let barrier = last.filter(|_| needs_barrier && !connection.is_syncing).map(|it| it.call);
        connection.is_syncing |= barrier.is_some();
        let wanted_hold = connection.take_wanted_hold();
        let batch = connection.take_batch(out.now(), self.settings.batch_weight);
        let renewal = Purpose::Renewal(id, out.now());
        if let Some(owner) = wanted_hold {
            self.propose(renewal, Command::Hold(owner, self.member.id()), out);
        }
        match batch {
            Some(batch) if !batch.transactions.is_empty() => {
                let purpose = Purpose::Transactions(id, batch.renews.then_some(out.now()));
                self.propose(purpose, Command::Batch(Arc::new(batch)), out);
            }
            Some(batch) if self.tracker.is_upgraded => {
                self.propose(renewal, Command::Hold(batch.owner, self.member.id()), out);
            }
            Some(batch) => self.propose(renewal, Command::Batch(Arc::new(batch)), out),
            None => {}
        }
        if let Some(last) = barrier {
            let operation = Operation::Read(ReplicatedQuery::Machine(Barrier));
            self.call(Purpose::Barrier(id, last), operation, out);
        }
    }

    /// Continues with the reply to a command or a barrier of a connection.
    pub(super) fn finish(&mut self, purpose: Purpose, applied: Applied, out: &mut Out<Self>) {
        let Some(id) = purpose.connection() else { return };
        let Some(connection) = self.connections.get_mut(&id) else { return };
        match (purpose, applied) {
            (_, Applied::Connected(owner)) => return self.open(id, owner, out),
            (_, Applied::Behind) => return self.close(id, Reason::Behind, out),
            (_, Applied::Refused(Error::SessionMoved)) => {
                return self.close(id, Reason::Moved, out);
            }
            (_, Applied::Refused(_)) => return self.close(id, Reason::Expired, out),
            (Purpose::Transactions(_, renewed), Applied::Executed(results)) => {
                connection.renewed = connection.renewed.max(renewed.unwrap_or(connection.renewed));
                for (call, (zxid, outcome)) in connection.sent.drain(..).zip(results) {
                    out.indicate(Output::Reply { id: call, reply: Reply::Response(zxid, outcome) });
                }
            }
            (Purpose::Renewal(_, sent), _) => {
                (connection.renewed, connection.is_renewing) =
                    (connection.renewed.max(sent), false);
            }
            (Purpose::Barrier(_, last), _) => {
                (connection.synced, connection.is_syncing) = (last, false)
            }
            (purpose, applied) => unreachable!("{purpose:?} has the reply {applied}."),
        }
        self.answer(id, out);
    }

    /// Gives a connection its session, unless a command that was applied in the same step has taken
    /// it away again.
    fn open(&mut self, id: ConnectionId, owner: Ownership, out: &mut Out<Self>) {
        match self.database().session(owner.session) {
            None => self.close(id, Reason::Expired, out),
            Some(it) if it.generation != owner.generation => self.close(id, Reason::Moved, out),
            Some(_) => {
                let other = self.by_session.insert(owner.session, id);
                assert!(other.is_none(), "A session has at most one open connection.");
                self.welcome(id, State::Open(owner), out);
                if self.tracker.is_upgraded {
                    self.connections.entry(id).and_modify(|it| it.wants_hold = true);
                    self.active.push(id);
                }
                self.answer(id, out);
            }
        }
    }

    /// Ends a connection. Its transactions in flight may still take effect.
    pub(super) fn close(&mut self, id: ConnectionId, reason: Reason, out: &mut Out<Self>) {
        let Some(connection) = self.connections.remove(&id) else { return };
        if let State::Open(owner) = connection.state {
            self.by_session.remove(&owner.session);
        }
        self.tracker.note_end(&connection);
        self.watches.remove_all(id);
        self.has_abandoned_calls |=
            !connection.sent.is_empty() || connection.is_renewing || connection.is_syncing;
        for call in connection.calls() {
            out.indicate(Output::Reply { id: call, reply: Reply::Closed(id, reason) });
        }
        out.indicate(Output::Notice(Reply::Closed(id, reason)));
    }

    /// Ends all connections for which a condition holds.
    pub(super) fn close_all(
        &mut self,
        reason: Reason,
        is_meant: impl Fn(&Connection) -> bool,
        out: &mut Out<Self>,
    ) {
        let meant = self.connections.iter().filter(|(_, connection)| is_meant(connection));
        for id in Vec::from_iter(meant.map(|(id, _)| *id)) {
            self.close(id, reason, out);
        }
    }

    /// Sends what the connections have gathered since the last flush.
    pub(super) fn send_all(&mut self, out: &mut Out<Self>) {
        for id in mem::take(&mut self.active) {
            self.send(id, out);
        }
    }
}

/// Returns the new session of a read-only connection. Only its node knows it, and no real one is
/// negative and small.
fn local_session(id: ConnectionId) -> SessionId {
    !(id as i64)
}

impl super::Settings {
    /// Returns whether a request waits for a barrier.
    fn syncs(&self, request: &Request) -> bool {
        let is_read = matches!(request, Request::Read(_) | Request::MultiRead(_));
        matches!(request, Request::Sync | Request::Reconfigure(_))
            || (is_read && self.has_linearizable_reads)
    }
}
