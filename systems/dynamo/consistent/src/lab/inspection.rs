//! The checks that a node makes on its own steps. An invariant reports the first that fails.

use dynamo_types::commands::DATABASES;
use dynamo_types::eviction::{Policy, used_keys};
use model::{Event, Moment, NodeId, Out, Protocol, Transition};
use protocols_order::raft::Raft;
use replica::{MembershipTimer, Message, Operation, Replica, Replicated, Request};
use replica::{ReplicatedCommand, ReplicatedQuery};
use served::Input;

use super::SERVED;
use super::audit::Audit;
use super::node::{Inner, Node, Timer};
use crate::keyspace::{DATABASE_COUNT, Name, Place};
use crate::machine::{Change, Entry};
use crate::server::time_in;
use crate::{Batch, Call, Command, Ordered, Query, Stamp, Store};

/// The replica of a node.
pub(super) type Core = Replica<Raft<Ordered>, Replicated<Store>>;

/// The replica's rules are checked in one of so many steps, and more often in a transfer.
const RULE_INTERVAL: u64 = 61;
const TRANSFER_RULE_INTERVAL: u64 = 7;

/// The first steps of a start, which are all checked.
const FIRST_STEPS: u64 = 4;

/// A key that has expired, and is not deleted yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct ExpiredKey {
    database: u8,
    name: Name,
    version: u64,
    /// Hashes whose fields expire together share a version, and `SWAPDB` may exchange two of them.
    expiry: Option<u64>,
}

impl Node {
    /// Keeps the first violation.
    pub(super) fn note(&mut self, result: Result<(), String>) {
        if let Err(why) = result {
            self.violation.get_or_insert(why);
        }
    }

    /// Audits the committed entries while this node leads.
    pub(super) fn audit(&mut self) {
        if !self.leads() || self.violation.is_some() {
            self.audit = None;
            return;
        }
        if self.audit.is_none() {
            self.audit = Audit::new(&self.server).map(Box::new);
        }
        let Some(audit) = &mut self.audit else { return };
        match audit.follow(&self.server) {
            Ok(true) => {}
            Ok(false) => self.audit = None,
            Err(why) => self.violation = Some(why),
        }
    }

    /// Looks for an expired key that is alive again. Clients rarely read one at both moments.
    pub(super) fn review_expired_keys(&mut self) {
        let keyspace = self.server.store().keyspace();
        for ExpiredKey { database, name, version, expiry } in self.expired.drain(..) {
            let slot = keyspace.get(database, &name);
            if slot.is_some_and(|it| it.version == version && it.value.expiry() == expiry) {
                self.revived = Some(name);
            }
        }
        for database in 0..DATABASE_COUNT as u8 {
            let all = keyspace.database(database);
            for name in all.expiries.names(0..all.count_expired(keyspace.clock.now)) {
                let slot = all.keys.get(name.key()).expect("Each expiry belongs to a key.");
                let expiry = slot.value.expiry();
                self.expired.push(ExpiredKey { database, name, version: slot.version, expiry });
            }
        }
    }

    /// Checks the rules of every replica in a sample of the events, on a copy that handles them.
    pub(super) fn check_rules(
        &mut self,
        now: Moment,
        is_transfer: bool,
        event: impl FnOnce() -> Option<Event<Core>>,
    ) {
        self.steps += 1;
        let interval = if is_transfer { TRANSFER_RULE_INTERVAL } else { RULE_INTERVAL };
        // The rules lend work to other threads themselves.
        if self.has_lent_work() || self.steps > FIRST_STEPS && !self.steps.is_multiple_of(interval)
        {
            return;
        }
        let Some(event) = event() else { return };
        let step = Transition::new(self.server.member().replica(), event, now);
        if let Some(rule) = Core::RULES.iter().find(|rule| !(rule.holds)(&step)) {
            self.violation.get_or_insert(format!("its replica breaks the rule that {}", rule.name));
        }
    }

    /// Returns whether no write may add data: the limit is reached, and no key can be evicted.
    pub(super) fn is_full(&self) -> bool {
        let store = self.server.store();
        if store.data_bytes() < self.max_bytes {
            return false;
        }
        let mut keys = store.values().filter(|(database, ..)| *database < DATABASES);
        store.is_following()
            || !keys.any(|(_, _, value)| match self.policy {
                Policy::Volatile(_) => value.expiry().is_some(),
                policy => policy != Policy::NoEviction,
            })
    }

    /// Checks that it goes by the time of the cluster, or by that of a Redis which it follows.
    pub(super) fn check_clocks(&mut self, out: &Out<Node>) {
        let store = self.server.store();
        let is_right = if store.is_following() {
            self.now == store.time()
        } else {
            self.now == self.readings.millis(self.clock.show(out.time_of_day()), out.now())
                && self.clock.is_plausible(self.now, out.time_of_day())
        };
        if !is_right {
            self.violation.get_or_insert(format!("it goes by the time {}", self.now));
        }
    }

    /// Checks that a new round of evictions is needed, given the last round and the size of the
    /// data before this step.
    pub(super) fn check_eviction(&mut self, round_before: u64, bytes: u64) {
        let (round, doomed_bytes) = self.server.last_eviction();
        let excess = self.policy.excess(bytes.saturating_sub(doomed_bytes), self.max_bytes);
        if round > round_before && excess == 0 {
            self.violation.get_or_insert("it evicts keys although the others fit".into());
        }
    }

    /// Returns the keys whose reads it must keep for the log when it gets a batch.
    pub(super) fn keys_to_note(&self, batch: &Batch) -> Vec<Place> {
        let has_room =
            self.server.store().keyspace().limits.uses_per_entry == SERVED.uses_per_entry;
        let mut places = Vec::new();
        if !self.policy.tracks_usage() || !has_room {
            return places;
        }
        let mut database = batch.database;
        for words in batch.commands() {
            if let [name, number] = &words[..]
                && name.eq_ignore_ascii_case(b"select")
            {
                database = dynamo_types::commands::database(number).unwrap_or(database);
            } else if crate::is_read(words) {
                places.extend(used_keys(words).map(|it| (database, Name::new(it.clone()).hash)));
            }
        }
        places
    }

    /// Checks that it would refuse a founder with another identity than this one, which it has met.
    pub(super) fn check_impostor(&mut self, founder: NodeId, identity: u64) {
        let other = Message::Introduce { identity: identity.wrapping_add(1) };
        let replica = self.server.member().replica();
        let step = Transition::new(replica, Event::Message(founder, other), Moment::ZERO);
        if !step.sends(|message| *message == Message::KnownAs { identity }) {
            self.violation.get_or_insert(format!("it would welcome another {founder}"));
        }
    }

    /// Checks that the entries of a follower after a slot have the stamp of this leader.
    pub(super) fn check_stamps(&mut self, from: NodeId, after: u64, stamp: Stamp) {
        let entries = self.server.member().replica().order().log().entries_after(after);
        for command in entries.iter().filter_map(|entry| entry.content.command()) {
            if let ReplicatedCommand::Machine(Command::Change(entry)) = &command.body
                && command.origin.node == from
                && (entry.stamp.now, entry.stamp.is_full) != (stamp.now, stamp.is_full)
            {
                let why = format!("{command} has {:?} instead of {stamp:?}", entry.stamp);
                self.violation.get_or_insert(why);
            }
        }
    }
}

/// Returns a request that the server could pass to its replica for an input.
pub(super) fn request_for(input: &Input<Call>) -> Option<Event<Core>> {
    let Input::Call { call: Call::Execute(batch), .. } = input else { return None };
    let batch = batch.clone();
    let operation = if super::node::is_query(&batch) {
        Operation::Read(ReplicatedQuery::Machine(Query { batch, now: 0, seed: 0 }))
    } else {
        let stamp = Stamp { now: 0, is_full: false };
        let entry = Entry { stamp, change: Change::Batch(batch.into()) };
        Operation::Update(ReplicatedCommand::Machine(Command::Change(entry)))
    };
    Some(Event::Request(Request::Execute { id: u64::from(u32::MAX), operation }))
}

/// Returns the event of the replica for a message, unless that is about clocks.
pub(super) fn message_for(
    from: NodeId,
    message: &<Inner as model::Process>::Message,
) -> Option<Event<Core>> {
    match message {
        Message::Forward(commands) if commands.first().is_none_or(|it| time_in(it).is_some()) => {
            None
        }
        _ => Some(Event::Message(from, message.clone())),
    }
}

/// Returns the event of the replica for one of its timers.
pub(super) fn timer_for(timer: &Timer) -> Option<Event<Core>> {
    match timer {
        Timer::Server(crate::Timer::Member(MembershipTimer::Replica(timer))) => {
            Some(Event::Timer(*timer))
        }
        _ => None,
    }
}
