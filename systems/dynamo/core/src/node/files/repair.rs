//! Patches the holes of a replica in place, about a page at a time.
//!
//! A step asks all members for the places of a hole, and reads those places itself. The keys that
//! it can read stay as they are. The others come from the answers, in one of two ways:
//!
//! | | it needs | it loses |
//! |---|---|---|
//! | copy | one replica that is sound there, and has all writes that this one claims | nothing |
//! | merge | the answers of all members, and a sound primary | the writes that no member can read |
//!
//! A hole may be a passing error of the system, or a file that somebody can bring back. So a merge
//! that may lose a write needs [an operator's consent](Node::accepting_loss). Without that, the
//! node reads its holes again and again.
//!
//! After a merge the replica still claims a lost write, so no member may ever produce that write.
//! Three rules see to that:
//! - A node *condemns* its holes first: it logs that it will not read them, even if its disk
//!   recovers. It does so only after [a while](crate::node::Settings::give_up_ticks), in which the
//!   messages with such a write arrive. The other damaged members must have condemned theirs too.
//! - It asks twice. A hint may move to a primary that has answered, but has arrived there before
//!   its holder drops it.
//! - It begins again if its replica adopts a vector that the answers may lack.
//!
//! Until a repair, a read of a damaged key goes to the next primary, or gets `TRYAGAIN` if there is
//! none. A write that the node coordinates waits for 3 s, and gets `NOREPLICAS`. Anti-entropy with
//! that node ends at the damaged keys of a partition meanwhile.
//!
//! The [amendment](crate::store::Amendment) of an unreadable row counts as unreadable too.
//!
//! A session does not notice a lost write. A damaged key that has grown beyond 30 MiB on the other
//! nodes stays damaged until it shrinks or is deleted there.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use dynamo_types::Dot;
use model::{NodeId, Out};
use served::Output;

use super::excerpts::{keys_in, merge};
use super::message::{Excerpt, FileMessage, Question};
use crate::key::Partition;
use crate::node::{Mutant, Node, is_retry};
use crate::store::{Condition, Hole, Layering, Patch, Salvaged};

/// The repairs of a node. One step runs at a time.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Repairs {
    step: Option<Step>,
    /// The lowest partition for the next step, unless no later one is damaged.
    turn: Partition,
    pause_until: u64,
    /// The patches since the start, and those of them that may have lost a write.
    pub patches: u64,
    pub lossy_patches: u64,
}

/// The repair of the beginning of a replica's first range.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Step {
    partition: Partition,
    /// It ends where the shortest answer does.
    question: Question,
    view: u64,
    began: u64,
    asked_at: u64,
    is_second_round: bool,
    /// The members that have not answered in this round.
    silent: BTreeSet<NodeId>,
    answers: Vec<(NodeId, Excerpt)>,
    /// Whether this node reads the places itself.
    is_reading: bool,
}

/// The end of a step.
enum Progress {
    /// The places up to this one are sound.
    Done(u64),
    /// The places up to this one wait until all other ranges have had their turn.
    Postponed(u64),
    Repeat,
}

impl Node {
    pub(super) fn tick_repairs(&mut self, out: &mut Out<Self>) {
        if self.files.damaged.is_empty() {
            return;
        }
        self.tick_damage();
        self.begin_check();
        if let Some(step) = &self.files.repairs.step
            && is_retry(self.ticks - step.asked_at)
        {
            step.silent.iter().for_each(|node| self.ask_for_excerpt(*node, out));
        }
        self.continue_repair(out);
    }

    /// Returns whether a repair reads a replica, whose files must stay as they are until then.
    pub(super) fn is_being_patched(&self, partition: Partition) -> bool {
        self.files
            .repairs
            .step
            .as_ref()
            .is_some_and(|it| it.is_reading && it.partition == partition)
    }

    pub(super) fn abort_repair(&mut self, partition: Partition) {
        self.files.repairs.step.take_if(|step| step.partition == partition);
    }

    /// Sends the current question to a member, if that has not answered.
    fn ask_for_excerpt(&self, to: NodeId, out: &mut Out<Self>) {
        if let Some(step) = &self.files.repairs.step
            && !step.is_reading
            && step.silent.contains(&to)
            && self.can_reach(to)
        {
            // It follows the earlier writes of this node, which the answer then has.
            out.send_durable(to, FileMessage::Question(step.question.clone()).into());
        }
    }

    pub(super) fn take_answer(
        &mut self,
        from: NodeId,
        number: u64,
        excerpt: Excerpt,
        out: &mut Out<Self>,
    ) {
        if let Some(step) = &mut self.files.repairs.step
            && !step.is_reading
            && step.question.number == number
            && step.question.first <= excerpt.last
            && step.silent.remove(&from)
        {
            step.question.last = step.question.last.min(excerpt.last);
            step.answers.push((from, excerpt));
            self.continue_repair(out);
        }
    }

    /// Begins a step, its second round or its own read, if that is due.
    pub(super) fn continue_repair(&mut self, out: &mut Out<Self>) {
        if self.files.repairs.step.is_none() {
            self.begin_repair(out);
        }
        let Some(step) = self.files.repairs.step.as_ref().filter(|it| !it.is_reading) else {
            return;
        };
        let Some(replica) = self.store.replicas().get(&step.partition) else { return };
        if self.original(step).is_none() {
            if step.silent.iter().any(|node| self.can_reach(*node)) {
                return;
            }
            let is_condemned = replica.layers.is_condemned(step.question.first);
            if is_condemned && !step.is_second_round && self.has_final_answers(step) {
                return self.begin_round(true, out);
            }
        }
        if self.engine.flushing_tree() == Some(step.partition) {
            return;
        }
        let keys = keys_in(step.answers.iter().map(|(_, it)| it), step.question.last);
        let question = Question { keys: keys.into_iter().collect(), ..step.question };
        if let Some(step) = &mut self.files.repairs.step {
            step.is_reading = true;
        }
        self.begin_salvage(None, question, out);
    }

    /// Ends the step with a number, given this node's own keys unless these are out of date.
    pub(super) fn end_repair_step(
        &mut self,
        number: u64,
        own: Option<Salvaged>,
        out: &mut Out<Self>,
    ) {
        let Some(step) = self.files.repairs.step.take_if(|it| it.question.number == number) else {
            return;
        };
        let Some(own) = own else { return };
        let pause = 1 + own.inspection.bytes / self.settings.scrub_bytes();
        let progress = self.conclude_repair(&step, own, out);
        let Some(damage) = self.files.damaged.get_mut(&step.partition) else { return };
        if let Progress::Done(last) | Progress::Postponed(last) = progress
            && let Some((_, end)) = damage.ranges.pop_front()
            && last < end
        {
            damage.ranges.push_front((last + 1, end));
        }
        if let Progress::Postponed(last) = progress {
            damage.ranges.push_back((step.question.first, last));
            self.files.repairs.turn = step.partition + 1;
            self.files.repairs.pause_until = self.ticks + pause;
        }
        self.begin_check();
        self.continue_repair(out);
    }

    fn begin_repair(&mut self, out: &mut Out<Self>) {
        let Repairs { turn, pause_until, .. } = self.files.repairs;
        // A patch needs a dot, and memory.
        if !self.is_ready || self.engine.is_congested() || self.ticks < pause_until {
            return;
        }
        let all = self.files.damaged.range(turn..).chain(self.files.damaged.range(..turn));
        let mut idle = all.filter(|(partition, _)| self.files.checked != Some(**partition));
        let next = idle.find_map(|(partition, damage)| Some((*partition, *damage.ranges.front()?)));
        let Some((partition, (first, last))) = next else { return };
        self.files.repairs.turn = partition;
        self.files.repairs.step = Some(Step {
            partition,
            question: Question { number: 0, first, last, keys: Vec::new() },
            view: self.ring.view(),
            began: self.ticks,
            asked_at: self.ticks,
            is_second_round: false,
            silent: BTreeSet::new(),
            answers: Vec::new(),
            is_reading: false,
        });
        self.begin_round(false, out);
    }

    fn begin_round(&mut self, is_second: bool, out: &mut Out<Self>) {
        let number = self.next_number();
        let Some(step) = &mut self.files.repairs.step else { return };
        let keys = keys_in(step.answers.iter().map(|(_, it)| it), step.question.last);
        step.question.keys = keys.into_iter().collect();
        step.question.number = number;
        step.asked_at = self.ticks;
        step.is_second_round = is_second;
        step.silent = self.exchanges.keys().copied().collect();
        self.exchanges.keys().for_each(|node| self.ask_for_excerpt(*node, out));
    }

    /// Returns an answer that may be copied. A replica that has missed a write takes none: it may
    /// have lost a tombstone, whose key only a silent member still has.
    fn original<'a>(&self, step: &'a Step) -> Option<&'a Excerpt> {
        let top = &self.files.damaged.get(&step.partition)?.baseline.top;
        let seen = &self.store.replicas().get(&step.partition)?.header().seen;
        if seen.covers(top) { self.covering_answer(step) } else { None }
    }

    /// Returns a sound answer with all writes that this replica claims for its unreadable keys.
    fn covering_answer<'a>(&self, step: &'a Step) -> Option<&'a Excerpt> {
        let claimed = &self.files.damaged.get(&step.partition)?.baseline.claimed;
        let answers = step.answers.iter().map(|(_, excerpt)| excerpt);
        let mut sound = answers.filter(|excerpt| excerpt.condition == Condition::Sound);
        sound.find(|excerpt| excerpt.seen.covers(claimed) || self.is(Mutant::DiscardsEarly))
    }

    /// Returns whether all members have answered lately, and another primary is sound. Without one
    /// the keys stay refused, so that a fault of all disks at once destroys nothing.
    fn may_give_up(&self, step: &Step) -> bool {
        let is_sound_primary = |(node, excerpt): &(NodeId, Excerpt)| {
            excerpt.condition == Condition::Sound && self.ring.is_primary(*node, step.partition)
        };
        step.silent.is_empty()
            && self.ticks - step.began < self.settings.give_up_ticks
            && step.view == self.ring.view()
            && step.answers.iter().all(|(_, excerpt)| excerpt.view == step.view)
            && step.answers.iter().any(is_sound_primary)
    }

    /// Returns whether no member can ever have more than it has answered.
    fn has_final_answers(&self, step: &Step) -> bool {
        self.may_give_up(step)
            && step.answers.iter().all(|(_, excerpt)| excerpt.condition != Condition::Damaged)
    }

    fn conclude_repair(&mut self, step: &Step, own: Salvaged, out: &mut Out<Self>) -> Progress {
        if own.condition == Condition::Sound {
            return Progress::Done(own.last);
        }
        if let Some(original) = self.original(step) {
            return self.patch(step, own, &[original], out);
        }
        let is_lossy = self.covering_answer(step).is_none();
        if is_lossy && !self.files.accepts_loss {
            self.warn_of_last_copy(step, out);
            return Progress::Postponed(own.last);
        }
        if own.condition == Condition::Damaged && self.may_give_up(step) {
            return self.condemn(step, &own, out);
        }
        if !(step.is_second_round && self.has_final_answers(step)) {
            return Progress::Postponed(own.last);
        }
        let seen = &self.store.replicas()[&step.partition].header().seen;
        let outdated = Excerpt::new(&own, seen, step.view);
        let all = Vec::from_iter(step.answers.iter().map(|(_, it)| it).chain([&outdated]));
        let progress = self.patch(step, own, &all, out);
        if is_lossy && matches!(progress, Progress::Done(_)) {
            self.warn_of_loss(step.partition, out);
        }
        progress
    }

    /// Gives up the holes at the places of a step, if they have lasted long enough.
    fn condemn(&mut self, step: &Step, own: &Salvaged, out: &mut Out<Self>) -> Progress {
        let first = step.question.first;
        let holes = own.inspection.holes.iter().filter(|(hole, _)| hole.contains(first));
        let holes = Vec::from_iter(holes.map(|(hole, _)| Hole { first, last: own.last, ..*hole }));
        let is_old = |hole: &Hole| {
            let damage = self.files.damaged.get(&step.partition);
            let found_at = damage.and_then(|damage| damage.found_at.get(&hole.block));
            found_at.is_some_and(|tick| self.ticks - tick >= self.settings.give_up_ticks)
        };
        if !holes.iter().all(is_old) {
            return Progress::Postponed(own.last);
        }
        self.save_layering(step.partition, Layering::Condemn(holes), out);
        Progress::Repeat
    }

    /// Keeps the keys that this node can read, and takes the others from some excerpts.
    fn patch(
        &mut self,
        step: &Step,
        Salvaged { mut last, known, .. }: Salvaged,
        excerpts: &[&Excerpt],
        out: &mut Out<Self>,
    ) -> Progress {
        let Step { partition, question: Question { first, .. }, .. } = *step;
        let mut states = Vec::new();
        for key in keys_in(excerpts.iter().copied(), last) {
            let is_known = known.binary_search_by(|slot| slot.key.cmp(&key)).is_ok();
            if key.place() < first || is_known || self.store.use_key(&key) {
                continue;
            }
            match merge(excerpts, &key) {
                Some(state) => states.push(state),
                None if key.place() == first => return Progress::Postponed(first),
                None => {
                    last = key.place() - 1;
                    break;
                }
            }
        }
        states.retain(|state| state.key.place() <= last);
        self.store.change_replica(partition, |replica| {
            let rows = known.into_iter().filter(|it| it.key.place() <= last && !it.is_empty());
            rows.for_each(|slot| replica.keep_clean(slot));
        });
        self.make_clean_keys_dirty(first, last, usize::MAX, out);
        let header = self.store.replicas()[&partition].header();
        let dot = Dot { actor: header.actor, count: header.seen.count(header.actor) + 1 };
        let patch = Patch { first, last, dot, states: states.clone() };
        self.save_layering(partition, Layering::Patch(Box::new(patch)), out);
        self.save_baseline(partition, out);
        for state in states {
            self.saved_bytes += state.bytes();
            let dots = state.entries.iter().map(|entry| entry.version.dot);
            self.note_merge(&state.key, true, dots, None, out);
        }
        self.files.repairs.patches += 1;
        Progress::Done(last)
    }

    /// Tells the operator of lasting holes that only a loss could close.
    fn warn_of_last_copy(&mut self, step: &Step, out: &mut Out<Self>) {
        if self.may_give_up(step)
            && let Some(damage) = self.files.damaged.get_mut(&step.partition)
            && !damage.has_warned_of_last_copy
            && self.ticks - damage.found_at.values().min().unwrap_or(&0)
                >= self.settings.give_up_ticks
        {
            damage.has_warned_of_last_copy = true;
            let text = format!(
                "the unreadable blocks of partition {} may have the last copy of a write, so their \
                 keys stay refused. Make the files readable. If they are lost for good, restart \
                 this node with --accept-data-loss, which also gives up the later changes of a \
                 large collection in those blocks",
                step.partition
            );
            out.indicate(Output::Warning { event: "last_copy".into(), text });
        }
    }

    fn warn_of_loss(&mut self, partition: Partition, out: &mut Out<Self>) {
        self.files.repairs.lossy_patches += 1;
        if let Some(damage) = self.files.damaged.get_mut(&partition)
            && !damage.has_warned_of_loss
        {
            damage.has_warned_of_loss = true;
            let text = format!(
                "no other node had all writes of partition {partition}. A write that was only in \
                 its damaged blocks, or in this node's later changes of a collection there, is \
                 lost. Its key has the latest state that a node can read"
            );
            out.indicate(Output::Warning { event: "loss".into(), text });
        }
    }
}
