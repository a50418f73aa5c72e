//! The quorums of a request (DeCandia and others, sections 4.5 and 4.6).
//!
//! A coordinator first *reads*: it asks R - 1 other nodes for what they have beyond its own state
//! of the key, and merges that. It then executes the request. If that may write, it sends the
//! change to the first N nodes that it can reach, and waits until W have it, itself included.
//!
//! A plain `SET` skips the reading. A replica acknowledges a change only if it had the same
//! versions as the coordinator, so W acknowledgements show what W reads would. If one differs, the
//! coordinator reads after all, and writes again.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;

use dynamo_types::{Change, VersionVector};
use model::{NodeId, Out};

use super::execution::check_answer;
use super::interface::Reply;
use super::members::START_TICKS;
use super::message::Message;
use super::operation::{Operation, Origin, Phase, Step, Turn};
use super::queue::SLOW_TICKS;
use super::{Mutant, Node, is_retry, micros};
use crate::key::Key;
use crate::request::{Action, Answer, Consistency, Failure, Outcome, Quorum, Request};
use crate::store::Update;

/// The ticks after which a coordinator gives up.
pub(super) const OPERATION_TICKS: u64 = 40;

/// The ticks for which it waits if too few nodes can be reached, or until a key exists.
const PATIENCE_TICKS: u64 = START_TICKS;

/// The ticks after which answers are too old for a write. An origin abandons it after about ten
/// ticks in which it has not heard its coordinator.
const FRESH_TICKS: u32 = 5;

impl Node {
    /// Begins to coordinate a request.
    pub(super) fn coordinate(
        &mut self,
        origin: Option<Origin>,
        request: Arc<Request>,
        earlier: Vec<u64>,
        out: &mut Out<Self>,
    ) {
        let (phase, began, asked) = (Phase::Reading, self.ticks, Vec::new());
        let operation = Box::new(Operation {
            origin,
            request,
            earlier,
            phase,
            began,
            arrival: self.next_number(),
            turn: Turn::Free,
            stale_after: Some(out.now() + FRESH_TICKS * self.settings.tick),
            read_at: micros(out) / 1_000,
            has_written: false,
            written_at: None,
            set_digest: None,
            reset_at: None,
            may_be_undone: false,
            warned_by: BTreeSet::new(),
            is_in_doubt: false,
            is_majority: false,
            has_met_complete: false,
            repaired: Vec::new(),
            asked,
        });
        self.begin_when_loaded(operation, out);
    }

    /// Begins an operation whose key is in memory.
    pub(super) fn begin_operation(&mut self, mut operation: Box<Operation>, out: &mut Out<Self>) {
        operation.phase = Phase::Reading;
        self.widen_read(&mut operation);
        let Request { action, consistency, .. } = &*operation.request;
        if action.is_listing() && self.lists_alone(&operation.request) {
            return self.list(operation, out);
        }
        if consistency.quorum == Quorum::Linearizable && action.writes() && !action.is_plain_set() {
            return self.finish(&operation, Err(Failure::NotLinearizable), out);
        }
        let (request, (read, write)) =
            (&operation.request, self.quorums(operation.request.consistency));
        let is_blind = request.action.is_plain_set()
            && read <= write
            && self.is_ready
            && !self.is_slow(&operation)
            && !self.is_step_full()
            && !self.is_held(request, out)
            && self.queued(&request.key).next().is_none()
            && !self.may_share_counter(&request.key, out)
            && request.past.is_none()
            && request.consistency.quorum == Quorum::Sloppy
            && self.standing(request.place()).is_some()
            && self.others(request).count() + 1 >= write;
        match is_blind {
            true => self.proceed(operation, true, out),
            false => self.begin_phase(operation, out),
        }
    }

    /// Counts the answer to a check, once this node has what it speaks of.
    pub(super) fn take_check(
        &mut self,
        id: u64,
        from: NodeId,
        view: Option<u64>,
        news: Option<(u64, VersionVector)>,
        out: &mut Out<Self>,
    ) {
        let Some(operation) = self.operations.get(&id) else { return };
        if let Some((digest, context)) = news {
            let key = operation.request.key.clone();
            match self.store.get(&key) {
                (_, own) if own.covers(&context) => {}
                (object, _) if object.map_or(0, |it| it.digest()) == digest => {
                    let update = Update { key, dot: None, change: Change::default(), context };
                    self.absorb(update.into(), None, out);
                }
                // The repair is lost, or the key has changed. The check is repeated.
                _ => return,
            }
        }
        self.count_answer(id, from, view, out);
    }

    /// Continues an operation.
    pub(super) fn resume(&mut self, id: u64, out: &mut Out<Self>) {
        self.operations.remove(&id).into_iter().for_each(|it| self.drive(id, it, out));
    }

    /// Counts the answer of a replica.
    pub(super) fn count_answer(
        &mut self,
        id: u64,
        from: NodeId,
        view: Option<u64>,
        out: &mut Out<Self>,
    ) {
        let Some(mut operation) = self.operations.remove(&id) else { return };
        operation.has_met_complete |= view.is_some();
        if let Some((_, vote)) = operation.asked.iter_mut().find(|(node, _)| *node == from) {
            *vote = Some(view == Some(self.ring.view()));
        }
        self.drive(id, operation, out);
    }

    /// Continues after a replica has refused a change. That replica is getting the whole state.
    pub(super) fn note_difference(&mut self, id: u64, from: NodeId, out: &mut Out<Self>) {
        let Some(mut operation) = self.operations.remove(&id) else { return };
        // A blind write that may not begin again waits a little: another replica may store it.
        if matches!(operation.phase, Phase::Writing { after: Some(_), .. })
            && (self.may_write_again(&operation) || self.is_slow(&operation))
        {
            return self.rewrite(operation, out);
        }
        // The change follows the state at once, but only once: the state may be lost.
        if !operation.repaired.contains(&from) {
            operation.repaired.push(from);
            self.ask(id, &operation, from, out);
        }
        self.operations.insert(id, operation);
    }

    /// Ends the operations that wait for a key, if it exists now.
    pub(super) fn wake(&mut self, key: &Key, out: &mut Out<Self>) {
        if !self.waiting.is_empty() && self.exists(key, out) {
            let waiting = self.waiting.range((key.clone(), 0)..=(key.clone(), u64::MAX));
            for id in Vec::from_iter(waiting.map(|(_, id)| *id)) {
                self.end_waiting(id, out);
            }
        }
    }

    /// Repeats the questions that have no answer, and gives up the old operations.
    pub(super) fn tick_operations(&mut self, out: &mut Out<Self>) {
        self.queue.retain(|_, id| self.operations.contains_key(id));
        for id in Vec::from_iter(self.operations.keys().copied()) {
            let Some(operation) = self.operations.get(&id) else { continue };
            let age = self.ticks - operation.began;
            if operation.phase == Phase::Waiting {
                (age >= PATIENCE_TICKS).then(|| self.end_waiting(id, out));
            } else if let Some(mut operation) = self.operations.remove(&id) {
                if is_retry(age) && operation.phase != Phase::Loading {
                    let is_behind = self.is_behind(&operation.request);
                    operation.asked.retain(|(_, vote)| *vote == Some(true) && !is_behind);
                }
                self.drive(id, operation, out);
            }
        }
    }

    /// Continues all operations, because other nodes can be reached now.
    pub(super) fn drive_operations(&mut self, out: &mut Out<Self>) {
        Vec::from_iter(self.operations.keys().copied())
            .into_iter()
            .for_each(|id| self.resume(id, out));
    }

    /// Forgets all answers, because they were given in another view.
    pub(super) fn restart_operations(&mut self) {
        self.operations.values_mut().for_each(|operation| operation.asked.clear());
    }

    /// Returns R and W.
    pub(super) fn quorums(&self, consistency: Consistency) -> (usize, usize) {
        let primaries = self.ring.replicas().max(1);
        match consistency.quorum {
            Quorum::Linearizable => (primaries / 2 + 1, primaries / 2 + 1),
            _ => [consistency.read, consistency.write]
                .map(|it| usize::from(it).clamp(1, primaries))
                .into(),
        }
    }

    /// Iterates over the other nodes that can be reached, in the order of preference.
    fn others(&self, request: &Request) -> impl Iterator<Item = NodeId> {
        let list = self.preference(self.partition(request.place()));
        list.filter(|node| *node != self.me && self.can_reach(*node))
    }

    /// Gives each phase a number of its own, so that a late answer does not count for the next one.
    fn begin_phase(&mut self, mut operation: Box<Operation>, out: &mut Out<Self>) {
        operation.asked.clear();
        let id = self.next_number();
        match operation.phase {
            Phase::Reading => {
                operation.read_at = micros(out) / 1_000;
                self.enqueue(id, &operation);
            }
            Phase::Loading => unreachable!("An operation loads its key once."),
            Phase::Waiting => _ = self.waiting.insert((operation.request.key.clone(), id)),
            Phase::Writing { .. } => self.note_written(id, &operation),
        }
        self.drive(id, operation, out);
    }

    /// Begins a plain `SET` again, unless it could overtake a later write. If it is slow, its
    /// client may have changed the key through another coordinator.
    pub(super) fn rewrite(&mut self, operation: Box<Operation>, out: &mut Out<Self>) {
        let has_changed = operation.set_digest != Some(self.digest(&operation.request.key));
        if !self.may_write_again(&operation) || (has_changed && self.is_slow(&operation)) {
            return self.finish(&operation, Err(Failure::Unknown), out);
        }
        let later = self.take_later_sets(&operation);
        for mut operation in [operation].into_iter().chain(later) {
            operation.phase = Phase::Reading;
            operation.may_be_undone = false;
            self.begin_phase(operation, out);
        }
    }

    fn is_slow(&self, operation: &Operation) -> bool {
        self.ticks - operation.began >= SLOW_TICKS
    }

    pub(super) fn digest(&self, key: &Key) -> u64 {
        self.store.get(key).0.map_or(0, |object| object.digest())
    }

    fn drive(&mut self, id: u64, mut operation: Box<Operation>, out: &mut Out<Self>) {
        if operation.phase == Phase::Loading {
            return self.begin_when_loaded(operation, out);
        }
        let age = self.ticks - operation.began;
        match self.next_step(&operation, out) {
            Step::Proceed if self.is_step_full() => out.send(self.me, Message::Continue(id)),
            Step::Proceed if !self.must_queue(&operation, out) => {
                return self.proceed(operation, false, out);
            }
            Step::Proceed | Step::Hold if age < OPERATION_TICKS => {
                if operation.turn == Turn::Free {
                    operation.turn = Turn::Delayed;
                }
                // The writes of a queue renew their answers together, and not each in its turn.
                let fresh_until = out.now() + FRESH_TICKS * self.settings.tick;
                if *operation.stale_after.get_or_insert(fresh_until) < out.now() {
                    operation.stale_after = Some(fresh_until);
                    return self.begin_phase(operation, out);
                }
            }
            Step::Rewrite if age < OPERATION_TICKS => return self.rewrite(operation, out),
            Step::Ask(nodes) if age < OPERATION_TICKS => {
                for node in nodes {
                    self.ask(id, &operation, node, out);
                    operation.asked.push((node, None));
                }
            }
            Step::Stall if age < PATIENCE_TICKS || operation.phase == Phase::Waiting => {}
            _ => {
                let is_behind = self.is_behind(&operation.request);
                let failure = if is_behind { Failure::Behind } else { Failure::Unavailable };
                return self.finish(&operation, Err(failure), out);
            }
        }
        self.operations.insert(id, operation);
    }

    pub(super) fn next_step(&self, operation: &Operation, out: &Out<Self>) -> Step {
        let Operation { request, asked, phase, .. } = operation;
        let ((read, write), primaries) = (self.quorums(request.consistency), self.ring.replicas());
        let is_sloppy =
            request.consistency.quorum == Quorum::Sloppy || self.is(Mutant::CountsStandIns);
        let partition = self.partition(request.place());
        let answers = 1 + asked.iter().filter(|(_, vote)| vote.is_some()).count();
        let votes = self.votes(operation);
        let has_answered = |node| operation.has_answer(node);
        let ask = |count| {
            Step::Ask(
                self.others(request).take(count).filter(|it| !operation.has_asked(*it)).collect(),
            )
        };
        // Primaries come first among the others.
        let is_primary = self.ring.is_primary(self.me, partition);
        let other_primaries =
            self.others(request).filter(|it| self.ring.is_primary(*it, partition)).count();
        let usual = match is_sloppy {
            true => {
                self.others(request).take(primaries.saturating_sub(1)).count().max(other_primaries)
            }
            false => other_primaries,
        };
        // A leaving node is not a fallback node: the others may give it up with all that it has.
        let is_fallback = is_sloppy && self.ring.preference(partition).contains(&self.me);
        let reachable = usual + usize::from(is_primary || is_fallback);
        let copies = if is_sloppy { self.lasting_copies(operation) } else { votes };
        match phase {
            Phase::Loading | Phase::Waiting => Step::Stall,
            // A node that has just started does not know yet whom it can reach.
            _ if !self.is_ready => Step::Stall,
            // Every replica gets the change, even if fewer must acknowledge it.
            Phase::Writing { .. } if asked.is_empty() && usual > 0 => ask(usual),
            Phase::Writing { .. } if copies >= write && self.is_on_enough_primaries(operation) => {
                Step::Proceed
            }
            Phase::Writing { .. } if reachable < write => Step::Stall,
            Phase::Writing { .. }
                if answers >= write
                    && let Some(node) = self
                        .leaving_members()
                        .find(|it| *it != self.me && !operation.has_asked(*it)) =>
            {
                Step::Ask([node].into())
            }
            Phase::Writing { .. } if self.has_lost_majority(operation) => Step::Rewrite,
            Phase::Writing { .. } => ask(usual),
            Phase::Reading if reachable < read || (reachable < write && self.writes(operation)) => {
                Step::Stall
            }
            Phase::Reading => {
                let is_behind = self.is_behind(request);
                let have_answered = |count| self.others(request).take(count).all(has_answered);
                // After several joins at once, only former primaries may have the key.
                let width = if is_behind || (votes == 0 && is_sloppy) { usize::MAX } else { usual };
                let is_routine = votes == answers && self.ticks - operation.began < 2;
                match () {
                    () if is_behind && have_answered(width) => Step::Stall,
                    () if is_behind => ask(width),
                    () if votes >= read => self.step_after_reading(operation, out),
                    () if is_sloppy && answers >= read && have_answered(width) => {
                        self.step_after_reading(operation, out)
                    }
                    () if is_routine => ask(read - 1),
                    () => ask(width),
                }
            }
        }
    }

    /// Returns the number of nodes that have the change of an operation, and do not leave.
    fn lasting_copies(&self, operation: &Operation) -> usize {
        let active = self.ring.preference(self.partition(operation.request.place()));
        active.iter().filter(|node| **node == self.me || operation.has_answer(**node)).count()
    }

    /// Returns whether an operation has a phase that writes. A linearizable read has one, so that
    /// no later read returns an older value (Attiya, Bar-Noy and Dolev, 1995).
    pub(super) fn writes(&self, Operation { origin, request, .. }: &Operation) -> bool {
        let writes_back =
            request.consistency.quorum == Quorum::Linearizable && !self.is(Mutant::NoWriteBack);
        request.action.writes() || origin.is_none() || writes_back
    }

    /// Returns whether this node lacks a write that a request must follow.
    pub(super) fn is_behind(&self, request: &Request) -> bool {
        // The past of a listing is that of its key, which it does not use.
        if request.action.is_listing() {
            return false;
        }
        let mut needed = VersionVector::default();
        if let Action::Put(context, _) = &request.action {
            needed.join(context);
        }
        if let Some(past) = &request.past {
            let (reads, writes, it) =
                (request.action.reads(), request.action.writes(), past.guarantees);
            for (is_wanted, mutant, context) in [
                (reads && it.read_your_writes, Mutant::NoReadYourWrites, &past.written),
                (reads && it.monotonic_reads, Mutant::NoMonotonicReads, &past.read),
                (writes && it.monotonic_writes, Mutant::NoMonotonicWrites, &past.written),
                (writes && it.writes_follow_reads, Mutant::NoWritesFollowReads, &past.read),
            ] {
                (is_wanted && !self.is(mutant)).then(|| needed.join(context));
            }
        }
        !needed.is_empty() && !self.store.get(&request.key).1.covers(&needed)
    }

    /// Sends the question of an operation's phase. A check follows the earlier changes, so that the
    /// replica does not seem stale.
    pub(super) fn ask(
        &mut self,
        id: u64,
        operation: &Operation,
        node: NodeId,
        out: &mut Out<Self>,
    ) {
        if operation.request.action.is_listing() {
            return self.probe(id, operation.request.place(), node, out);
        }
        let message = match &operation.phase {
            Phase::Writing { before, after, update, .. } => {
                self.update_for(id, (*before, *after), update)
            }
            _ => {
                self.excuse_read(node, id, operation, out);
                let key = operation.request.key.clone();
                let (object, context) = self.store.get(&key);
                let digest = object.map_or(0, |object| object.digest());
                let context =
                    if self.ignores_tombstone(&key) { VersionVector::default() } else { context };
                Message::Check { operation: id, key, digest, context }
            }
        };
        match self.is(Mutant::SendsEarly) {
            true => out.send(node, message),
            false => self.send_after_repair(node, &operation.request.key, message, out),
        }
    }

    /// Ends the phase of an operation.
    fn proceed(&mut self, mut operation: Box<Operation>, is_blind: bool, out: &mut Out<Self>) {
        assert!(operation.has_distinct_nodes(self.me), "A quorum consists of distinct nodes.");
        if let Phase::Writing { answer, after, .. } =
            core::mem::replace(&mut operation.phase, Phase::Waiting)
        {
            let copies = self.lasting_copies(&operation);
            let (_, write) = self.quorums(operation.request.consistency);
            assert!(copies >= write, "An acknowledged write is on W active members.");
            // The replicas of a blind write have shown that they had no other increments.
            let may_be_superseded = after.is_none() && self.may_be_superseded(&operation, out);
            if may_be_superseded || self.has_outlasted_warnings(&operation, out) {
                return self.finish(&operation, Err(Failure::Unknown), out);
            }
            return self.finish(&operation, Ok(answer), out);
        }
        if operation.request.action.is_listing() {
            operation.asked.clear();
            return self.list(operation, out);
        }
        if operation.turn == Turn::Missed {
            return self.finish(&operation, Err(Failure::Unavailable), out);
        }
        if self.may_be_abandoned(&operation) {
            return self.drop_write(&operation, out);
        }
        if operation.stale_after.take().is_some_and(|time| time < out.now())
            && operation.request.action.writes()
        {
            // This node may have paused since the answers, and missed the fence of this write.
            operation.phase = Phase::Reading;
            if self.is_rival_increment(&operation) {
                operation.stale_after = Some(out.now() + FRESH_TICKS * self.settings.tick);
            }
            return self.begin_phase(operation, out);
        }
        if self.has_expired_since_reading(&operation, out) {
            operation.phase = Phase::Reading;
            return self.begin_phase(operation, out);
        }
        operation.is_majority = self.is_majority_write(&operation, is_blind);
        let request = &operation.request;
        if request.action == Action::Wait && !self.exists(&request.key, out) {
            return self.begin_phase(operation, out);
        }
        if !self.writes(&operation) {
            let outcome = self.read(request, out);
            operation.asked.clear();
            return self.finish(&operation, outcome, out);
        }
        self.advance_queue(&operation, out);
        self.note_reader(self.me, &operation.request.key);
        self.note_own_write(&operation.request.key);
        match self.write(&mut operation, out) {
            Err(failure) => self.finish(&operation, Err(failure), out),
            Ok((answer, before, update)) => {
                let request = &operation.request;
                let (key, has_written) = (request.key.clone(), request.action.writes());
                operation.set_digest = request.action.is_plain_set().then(|| self.digest(&key));
                let checks_digest = is_blind && !self.is(Mutant::StaysBlind);
                let after = if checks_digest { operation.set_digest } else { None };
                let phase = Phase::Writing { before, after, update, answer };
                (operation.phase, operation.has_written) = (phase, has_written);
                operation.written_at = Some(self.ticks);
                self.begin_phase(operation, out);
                self.wake(&key, out);
            }
        }
    }

    /// Returns whether the reset of a counter is so late that another coordinator may have taken it
    /// for abandoned. The increments of that one then restore the counter.
    fn may_be_superseded(&self, operation: &Operation, out: &Out<Self>) -> bool {
        let Some(time) = operation.reset_at else { return false };
        let has_differed = operation.repaired.iter().any(|node| operation.has_answer(*node));
        time + FRESH_TICKS * self.settings.tick < out.now()
            && (operation.is_in_doubt || has_differed)
    }

    /// Ends a write that may be abandoned. Another node retries it if that still waits.
    fn drop_write(&mut self, operation: &Operation, out: &mut Out<Self>) {
        if !operation.has_written
            && let Some(Origin { node, boot, tag }) = operation.origin
            && let Some(window) = self.accepted.get_mut(&(node, boot))
        {
            window.writes.remove(&tag);
        } else {
            self.finish(operation, Err(Failure::Unavailable), out);
        }
    }

    fn end_waiting(&mut self, id: u64, out: &mut Out<Self>) {
        if let Some(operation) = self.operations.remove(&id) {
            self.waiting.remove(&(operation.request.key.clone(), id));
            self.finish(&operation, Ok(Answer::Replies(Vec::new(), VersionVector::default())), out);
        }
    }

    pub(super) fn finish(&mut self, operation: &Operation, outcome: Outcome, out: &mut Out<Self>) {
        let Some(Origin { node, boot, tag }) = operation.origin else {
            return self.evictions.end(&operation.request.key);
        };
        self.note_finished(operation, outcome.is_ok());
        let outcome = if node == self.me { outcome } else { outcome.and_then(check_answer) };
        // The acknowledgement of another node shows that this one has the write on its disk, too.
        let is_durable = outcome.is_ok() && operation.asked.iter().any(|(_, vote)| vote.is_some());
        let unknown = |failure| if operation.has_written { Failure::Unknown } else { failure };
        let reply = Reply::Outcome(outcome.map_err(unknown));
        if let Some(write) =
            self.accepted.get_mut(&(node, boot)).and_then(|it| it.writes.get_mut(&tag))
        {
            write.result = Some(reply.clone());
        }
        match is_durable {
            true if node == self.me => self.answer(tag, reply, out),
            true => out.send(node, Message::Result(tag, reply)),
            false => out.send_durable(node, Message::Result(tag, reply)),
        }
    }
}
