//! The rules that every step of a replica follows.

use alloc::vec::Vec;

use model::order::{self, Order};
use model::{Choices, Effect, Event, Moment, NodeSet, Out, Process, Random, Transition};

use super::{Command, Indication, Message, Operation, Origin, Record, Replica, Request, Timer};
use crate::Machine;

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// The server lets other threads execute commands while the replica handles events. The
    /// simulator has no threads, so this rule repeats the step while such work is under way.
    pub(super) fn threads_agree(step: &Transition<Self>) -> bool {
        let before = step.before;
        if !before.execution.is_busy() || matches!(step.event, Event::Request(_)) {
            return true;
        }
        let mut out = scratch();
        let mut lender = before.clone();
        let lent: Vec<_> = core::iter::from_fn(|| lender.take_work(true)).collect();
        let Transition { after: mut threaded, mut effects, .. } =
            Transition::new(&lender, step.event.clone(), step.now);
        let is_lent = !before.execution.commands.is_empty() && step.received().is_none();
        let has_acted = threaded.state.slot > before.state.slot || threaded.execution.is_paused;
        for mut work in lent {
            work.run();
            threaded.finish_work(work, &mut out);
        }
        effects.extend(out.drain());
        if (is_lent && (has_acted || !threaded.counts_weight_since(before)))
            || !before.request_ids().all(|id| threaded.keeps_or_answers(id, &effects))
        {
            return false;
        }
        let mut direct = step.after.clone();
        for replica in [&mut threaded, &mut direct] {
            for _ in 0..replica.execution.commands.len() {
                replica.resume_execution(&mut out);
            }
        }
        threaded.state == direct.state
    }

    /// A flush executes a limited number of quick commands, and sets a timer for the rest.
    pub(super) fn work_is_paced(step: &Transition<Self>) -> bool {
        let (before, after) = (step.before, &step.after);
        let count = after.state.slot.saturating_sub(before.state.slot) as usize;
        let is_slow = |replica: &Self| {
            let next = replica.execution.commands.front().and_then(Option::as_ref);
            next.is_some_and(|command| replica.state.machine.is_long(&command.body))
        };
        match step.event {
            Event::Flush if before.execution.is_paused => return count == 0,
            Event::Flush if is_slow(before) && count > 0 => return false,
            Event::Flush | Event::Timer(Timer::Execute) => {}
            _ => return after.execution.is_paused == before.execution.is_paused,
        }
        let (work, limit) = (&after.execution, before.limits.commands_at_once);
        let has_more = !work.commands.is_empty() || !work.reads.is_empty();
        // Only the first command of a step may take long.
        let (mut state, commands) = (None, &before.execution.commands);
        let is_quick =
            commands.iter().zip(commands.iter().take(count).skip(1)).all(|(last, next)| {
                let state = state.get_or_insert_with(|| before.state.clone());
                state.execute(last.clone());
                next.as_ref().is_none_or(|next| !state.machine.is_long(&next.body))
            });
        is_quick
            && after.counts_weight_since(before)
            && count <= limit
            && (count == limit || work.commands.is_empty() || is_slow(after))
            && work.is_paused == has_more
            && step.sets(&Timer::Execute) == has_more
    }

    /// A node has its state once it has executed all that it knows to be committed. From then on,
    /// it answers quick local reads at once.
    pub(super) fn reads_wait(step: &Transition<Self>) -> bool {
        let (before, after) = (step.before, &step.after);
        if let Event::Request(Request::Execute { operation: Operation::LocalRead(query), .. }) =
            &step.event
        {
            let is_whole = before.has_state && !before.order.has_lost_after(before.state.slot);
            let is_ready = is_whole && !before.state.machine.is_long_read(query);
            return step.indications().count() == usize::from(is_ready);
        }
        let (slot, is_idle) = (after.state.slot, after.execution.commands.is_empty());
        let is_start = step.event == Event::Start || !before.introductions.is_welcome;
        let expected = if !after.introductions.is_welcome {
            false
        } else if is_start {
            let is_joiner = slot == 0 && after.introducing.founders.is_empty();
            (slot == after.order.last_slot() && !is_joiner)
                || (after.order.remembers_commits() && is_idle)
        } else {
            before.has_state || (slot > before.state.slot && is_idle)
        };
        after.has_state == expected
            && (expected || step.event != Event::Flush || after.reads.early == before.reads.early)
            && after.reads.by_slot.keys().all(|awaited| *awaited > slot)
    }

    /// Nothing leaves before the incarnation is durable. A leader forwards nothing to itself.
    pub(super) fn batches_are_limited(step: &Transition<Self>) -> bool {
        let (before, after) = (step.before, &step.after);
        let is_limited = step.sent().all(|(to, message)| {
            let Message::Forward(commands) = message else { return true };
            let Some((_, rest)) = commands.split_last() else { return false };
            let weight: usize = rest.iter().map(|command| M::weight(&command.body)).sum();
            weight < before.limits.forward_weight && to != before.me
        });
        let has_sent = after.reads.last_batch > before.reads.last_batch
            || step.sends(|message| matches!(message, Message::Forward(_)));
        let is_fresh = |number| before.reads.batches.contains_key(number) || has_sent;
        is_limited
            && (after.reads.last_batch == before.reads.last_batch || after.reads.unsent.is_empty())
            && after.reads.batches.keys().all(is_fresh)
            && (before.incarnation.is_durable || !has_sent)
            && (step.event != Event::Start || !after.incarnation.is_durable)
    }

    pub(super) fn resends_once(step: &Transition<Self>) -> bool {
        let (before, after) = (step.before, &step.after);
        let Some((_, Message::Order(_))) = step.received() else { return true };
        let known = after.leadership.leader.map(|leader| (after.leadership.term, leader));
        if known.is_none() || known == before.leadership.last_known {
            return after.updates.unsent == before.updates.unsent
                && after.leadership.last_known == before.leadership.last_known;
        }
        after.leadership.last_known == known
            && after.updates.unsent.iter().eq(after.updates.pending.keys())
            && after.reads.batches.is_empty()
    }

    /// The retry timer repeats old reads, and new requests do not postpone it. A leader keeps an
    /// update unsent exactly as long as its order refuses it.
    pub(super) fn keeps_trying(step: &Transition<Self>) -> bool {
        let (before, after) = (step.before, &step.after);
        let pending = |node: &Self| -> Vec<u64> {
            node.updates
                .unsent
                .iter()
                .copied()
                .filter(|n| after.updates.pending.contains_key(n))
                .collect()
        };
        match step.event {
            Event::Timer(Timer::Retry) => {
                let young = before.reads.batches.iter().filter(|(_, batch)| !batch.is_old);
                let is_idle = after.updates.pending.is_empty() && after.reads.batches.is_empty();
                young.map(|(number, _)| number).eq(after.reads.batches.keys())
                    && after.reads.batches.values().all(|batch| batch.is_old)
                    && (is_idle || step.sets(&Timer::Retry))
            }
            Event::Request(Request::Forget { .. }) => pending(before) == pending(after),
            Event::Flush
                if before.leadership.leader == Some(before.me) && before.incarnation.is_durable =>
            {
                let first = before
                    .updates
                    .unsent
                    .iter()
                    .find_map(|n| before.updates.pending.get_key_value(n));
                first.is_none_or(|(number, update)| {
                    before.would_accept(update.body.clone())
                        != after.updates.unsent.contains(number)
                })
            }
            _ => !before.is_retry_set || !step.sets(&Timer::Retry),
        }
    }

    /// A replica keeps a request until it responds or the client gives up. The result of an update
    /// is unknown only if a received state may include it.
    pub(super) fn requests_are_answered(step: &Transition<Self>) -> bool {
        let (before, after) = (step.before, &step.after);
        let first = match step.event {
            Event::Request(Request::Forget { before }) => before,
            _ => 0,
        };
        let is_replaced = step.received().is_some() && after.state.slot > before.state.slot;
        let session = after.state.sessions.get(&after.me).copied().unwrap_or_default();
        let is_open = |number: &&u64| (after.incarnation.number, **number) > session;
        before.request_ids().all(|id| id < first || after.keeps_or_answers(id, &step.effects))
            && after.request_ids().all(|id| id >= first)
            && (!is_replaced
                || before.updates.pending.keys().filter(is_open).eq(after.updates.pending.keys()))
    }

    /// Reads wait for their slot or their execution so briefly that clients hardly ever give up
    /// then. So this rule lets them give up all earlier requests, or the latest one too.
    pub(super) fn forgets_exactly(step: &Transition<Self>) -> bool {
        let node = &step.after;
        let waiting = node.reads.by_slot.values().flatten().chain(&node.execution.reads);
        let Some(latest) = waiting.map(|(id, _)| *id).max() else { return true };
        [latest, latest.saturating_add(1)].into_iter().all(|before| {
            Self::requests_are_answered(&step.then(Event::Request(Request::Forget { before })))
        })
    }

    /// An idle leader proposes the machine's next command once, when it is due, and has a timer
    /// until then. The time of the log continues from the last command.
    pub(super) fn proposes_when_due(step: &Transition<Self>) -> bool {
        let (before, after) = (step.before, &step.after);
        let is_leader = after.leadership.leader == Some(after.me);
        if is_leader && before.leadership.leader != after.leadership.leader {
            return after.leadership.since.0 == step.now
                && after.leadership.since.1 >= before.state.time;
        }
        if step.event != Event::Flush {
            return step.event != Event::Timer(Timer::Due) || after.leadership.due.timer.is_none();
        }
        let is_pending = (after.leadership.term, after.state.slot) < before.leadership.due.proposed;
        let is_ready = is_leader && after.execution.commands.is_empty() && !is_pending;
        let now =
            after.leadership.since.1 + (step.now - after.leadership.since.0).as_millis() as u64;
        let has_grown = after.order.last_slot() > before.order.last_slot();
        match after.state.machine.due().filter(|_| is_ready) {
            _ if after.state.time < before.state.time => false,
            None => after.leadership.due == before.leadership.due,
            Some((at, _)) if now < at => {
                let delay = core::time::Duration::from_millis(at - now);
                let is_set = step.effects.contains(&Effect::Set(Timer::Due, delay..delay));
                after.leadership.due.timer == Some(at)
                    && (is_set || before.leadership.due.timer == Some(at))
            }
            Some((_, body)) if after.leadership.due == before.leadership.due => {
                !after.would_accept(body)
            }
            Some(_) => has_grown && step.sets(&Timer::Due),
        }
    }

    pub(super) fn passes_requests(step: &Transition<Self>) -> bool {
        let request = match step.event {
            Event::Request(Request::Change { voters, learners }) => {
                order::Request::Change { voters, learners }
            }
            Event::Request(Request::Transfer(node)) => order::Request::Transfer(node),
            _ => return true,
        };
        let direct = Transition::new(&step.before.order, Event::Request(request), step.now);
        direct.after == step.after.order
    }

    /// Until then it ignores the order's messages. It reports a refusal once, and then stays out.
    pub(super) fn awaits_welcome(step: &Transition<Self>) -> bool {
        let (before, after) = (step.before, &step.after);
        let (own, progress) = (&before.introductions, &after.introducing);
        let is_waiting = !own.is_welcome && !before.introducing.is_refused;
        let is_handled = match step.received() {
            Some((_, Message::Order(_))) if !own.is_welcome => step.is_ignored(),
            Some((_, Message::KnownAs { .. })) if !is_waiting => step.is_ignored(),
            Some((by, Message::KnownAs { identity })) if *identity != own.identity => {
                progress.is_refused && step.indications().eq([&Indication::Refused { by }])
            }
            _ => true,
        };
        let welcomed = progress.welcomed_by.union(NodeSet::from_iter([after.me]));
        let has_all = progress.founders.iter().all(|node| welcomed.contains(node));
        let record = Effect::Save(Record::Introductions(after.introductions.clone()));
        is_handled
            && after.introductions.is_welcome == (own.is_welcome || has_all)
            && after.introductions.identity != 0
            && usize::from(after.introductions != *own)
                == step.effects.iter().filter(|effect| **effect == record).count()
    }

    pub(super) fn names_are_durable(step: &Transition<Self>) -> bool {
        step.waits_for_disk(|message| match message {
            Message::IncarnationDurable | Message::Introduce { .. } | Message::KnownAs { .. } => {
                true
            }
            Message::FetchState { .. } => matches!(step.received(), Some((_, Message::State(_)))),
            _ => false,
        })
    }

    /// A node fetches only a state that it lacks, and accepts only the next part. The sender serves
    /// only the state that it has offered, and keeps it while it is in use.
    pub(super) fn transfers_in_order(step: &Transition<Self>) -> bool {
        let (before, after) = (step.before, &step.after);
        let place =
            |node: &Self| node.transfers.incoming.as_ref().map(|to| (to.slot, to.next.clone()));
        let offer =
            |node: &Self| node.transfers.offered.as_ref().map(|it| (it.state.slot, it.is_in_use));
        let fetches = step.sends(|message| matches!(message, Message::FetchState { .. }));
        match &step.event {
            _ if !before.introductions.is_welcome => true,
            _ if place(after).is_some_and(|(slot, _)| slot <= after.delivered()) => false,
            Event::Message(_, Message::Order(_)) if after.delivered() > before.delivered() => {
                place(after) == place(before).filter(|(slot, _)| *slot > after.delivered())
            }
            Event::Message(_, Message::OfferState { slot }) if *slot <= before.delivered() => {
                // The order acknowledges again what it has.
                let (mut order, mut out) = (before.order.clone(), scratch());
                if let Some(base) = order.base_at(before.delivered()) {
                    order.restore(base, &mut out);
                }
                !fetches && step.effects.len() == out.drain().count()
            }
            Event::Message(_, Message::OfferState { slot }) => {
                let begun = place(before).filter(|(begun, _)| begun == slot);
                place(after) == begun.or(Some((*slot, Default::default())))
                    // A part may be in flight at one offer. By the next, it is lost.
                    && (fetches || step.then(step.event.clone()).sent().count() == 1)
            }
            Event::Message(_, Message::State(part)) => {
                let is_next = place(before) == Some((part.slot, part.from.clone()));
                match is_next && part.slot > before.delivered() {
                    true if part.next.is_some() => fetches,
                    true => after.transfers.incoming.is_none() && after.state.slot == part.slot,
                    false => step.is_ignored(),
                }
            }
            Event::Message(_, Message::FetchState { slot, .. }) => match offer(before) {
                Some((offered, _)) if offered == *slot => {
                    offer(after) == Some((offered, true))
                        && after.weight_on_hold() == before.weight_on_hold().or(Some(0))
                }
                _ => step.is_ignored(),
            },
            Event::Timer(Timer::Retry) => {
                let is_awaited = before.leadership.leader == Some(before.me)
                    && before.transfers.offered.as_ref().is_some_and(|it| it.spare_periods > 0);
                let used = offer(before).filter(|(_, is_in_use)| *is_in_use || is_awaited);
                offer(after) == used.map(|(slot, _)| (slot, false))
                    && (used.is_none() || step.sets(&Timer::Retry))
            }
            _ => step.sent().all(|(_, message)| {
                let Message::OfferState { slot } = *message else { return true };
                let usable = offer(before).filter(|(old, _)| after.order.base_at(*old).is_some());
                offer(after) == Some((slot, true))
                    && after.is_retry_set
                    && before.order.base_at(slot).is_some()
                    && usable.is_none_or(|(old, _)| old == slot)
            }),
        }
    }

    /// A node has executed its log while it read it, so the log was never in memory as a whole.
    pub(super) fn recovery_executes(step: &Transition<Self>) -> bool {
        let node = step.before;
        step.event != Event::Start || node.order.clone().replay(node.state.slot + 1).is_none()
    }

    /// Returns the weight of the commands that are kept for a transfer, if one has begun.
    fn weight_on_hold(&self) -> Option<u64> {
        self.transfers.offered.as_ref()?.held_weight
    }

    /// Returns whether this replica still has a request, or these effects respond to it.
    fn keeps_or_answers(&self, request: u64, effects: &[Effect<Self>]) -> bool {
        use Indication::{Reply, Unknown};
        let is_response = |effect: &Effect<Self>| match effect {
            Effect::Indicate(Reply { id, .. } | Unknown { id }) => *id == request,
            _ => false,
        };
        self.request_ids().any(|id| id == request) || effects.iter().any(is_response)
    }

    /// Returns whether the commands executed since an earlier state count towards the kept weight.
    /// While another node fetches a state, nothing is discarded until they outweigh it.
    pub(super) fn counts_weight_since(&self, before: &Self) -> bool {
        if self.is_distrusting() {
            return true; // It keeps commands by its checkpoints.
        }
        let count = (self.state.slot - before.state.slot) as usize;
        let executed = before.execution.commands.iter().take(count).flatten();
        let added: usize = executed.map(|it| M::weight(&it.body)).sum();
        if let Some(earlier) = before.weight_on_hold() {
            let Some((offered, held)) = self.transfers.offered.as_ref().zip(self.weight_on_hold())
            else {
                return true;
            };
            let is_held =
                (self.kept.from, self.kept.weight) == (before.kept.from, before.kept.weight);
            return held == earlier + added as u64
                && (added == 0 || is_held == (held <= offered.state.machine.size()));
        }
        let weight = before.kept.weight + added;
        match weight < self.limits.kept_weight {
            true => self.kept.weight == weight,
            false => self.kept.from > before.state.slot,
        }
    }

    /// Returns whether the order would accept a proposal now.
    fn would_accept(&self, body: M::Command) -> bool {
        let origin = Origin { node: self.me, incarnation: self.incarnation.number, number: 0 };
        let proposal = order::Request::Propose(Command { origin, time: 0, body });
        let trial = Transition::new(&self.order, Event::Request(proposal), Moment::ZERO);
        trial.after.last_slot() > self.order.last_slot()
    }
}

impl<M: Machine, O: Order> Replica<O, M> {
    /// Returns the ids of all requests that this replica keeps.
    pub(super) fn request_ids(&self) -> impl Iterator<Item = u64> {
        let in_batches = self.reads.batches.values().flat_map(|batch| &batch.reads);
        let by_slot = self.reads.by_slot.values().flatten();
        let waiting = self.reads.early.iter().chain(&self.execution.reads);
        let reads = self.reads.unsent.iter().chain(in_batches).chain(by_slot).chain(waiting);
        self.updates.pending.values().map(|update| update.id).chain(reads.map(|(id, _)| *id))
    }
}

/// Returns a buffer for the effects of a trial.
pub(super) fn scratch<P: Process>() -> Out<P> {
    Out::new(Choices::Seeded(Random::new(0)))
}
