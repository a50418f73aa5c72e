//! What a request does to the replica of its coordinator.

use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use dynamo_types::commands::{self, Evidence, MAX_KEY_BYTES};
use dynamo_types::{Author, Dot, Edit, Field, Kind, Object, Reply, Stamp, VersionVector};
use model::Out;

use super::operation::Operation;
use super::outage::Outage;
use super::scripts::Runner;
use super::{Mutant, Node, micros};
use crate::key::{Key, Partition};
use crate::request::{Action, Answer, Consistency, Failure, Outcome, Quorum, Request};
use crate::store::{BundledWrite, Record, Replica, State, Update};

/// The most bytes of the replies to one request. A message has at most 64 MiB.
const MAX_ANSWER_BYTES: usize = 48 << 20;

/// The most bytes of the siblings in one message.
const MAX_SIBLING_BYTES: usize = 63 << 20;

/// The most that one write adds to an oversized key, with its markers. Its removals take at most
/// one bit for each version, so its record fits into the 64 MiB of a frame.
const MAX_ADDED_BYTES: usize = MAX_KEY_BYTES + (4 << 20);

/// The most fields of a hash that each request may sweep.
const SMALL_HASH: usize = 16;

/// What a write knows of its key after its reads.
#[derive(Clone, Copy)]
struct Knowledge {
    /// Whether a key that seems absent is absent.
    knows_key: bool,
    is_majority: bool,
    may_miss_writes: bool,
}

/// What a write does once its key is prepared.
type Run = fn(&Action, &mut Edit<'_>, Knowledge, &mut Runner) -> Outcome;

impl Node {
    /// Returns whether a blocked pop may find something in a key.
    pub(super) fn exists(&self, key: &Key, out: &Out<Self>) -> bool {
        self.store.get(key).0.is_some_and(|it| commands::has_unclaimed(it, micros(out) / 1_000))
    }

    /// Returns whether a request is a write that must wait for a rename of its key.
    pub(super) fn is_held(&self, Request { key, action, .. }: &Request, out: &Out<Self>) -> bool {
        if !action.writes() {
            return false;
        }
        let slot = self.store.replica(key.place()).and_then(|replica| replica.slot(key));
        let now = micros(out) / 1_000;
        slot.is_some_and(|it| commands::must_wait(action.commands(), &it.object, now))
    }

    /// Returns the versions of a key that its next write would begin with.
    pub(super) fn visible(&self, key: &Key, object: &Arc<Object>, now: u64) -> Arc<Object> {
        let needs_sweep = object.has_markers_to_apply() && !self.swept.contains(key);
        visible(object, needs_sweep, self.settings.part_bytes, now)
    }

    /// Forgets the swept keys at the end of an outage, except those that are slow to sweep again.
    pub(super) fn forget_swept(&mut self) {
        self.swept.retain(|key| self.store.peek(key).is_some_and(|it| is_slow_to_sweep(it)));
    }

    /// Executes a request that changes nothing.
    pub(super) fn read(&mut self, request: &Request, out: &Out<Self>) -> Outcome {
        let (stored, context) = self.store.get(&request.key);
        let micros = micros(out);
        let stamp = Stamp { time: micros, tag: self.last_number };
        let now = if self.is(Mutant::ReadsExpired) { 0 } else { micros / 1_000 };
        let author = Author { dot: Dot::default(), stamp, now };
        let mut object = stored.map(|it| self.visible(&request.key, it, now)).unwrap_or_default();
        // The markers have changed nothing, so the next reads can skip them.
        let is_large = self.is_large(&object) && object.has_markers_to_apply();
        if (is_large || is_slow_to_sweep(&object))
            && stored.is_some_and(|it| Arc::ptr_eq(it, &object))
        {
            self.swept.insert(request.key.clone());
        }
        let mut runner = self.runner();
        let answer = execute(&request.action, &mut Edit::new(&mut object, author), &mut runner);
        self.script_time = runner.spent;
        let answer = with_context(answer?, context);
        self.note_use(request, out);
        Ok(answer)
    }

    /// Executes a request, and saves its change. Returns its answer, the digest of the key before
    /// it, and the update for the other replicas.
    pub(super) fn write(
        &mut self,
        operation: &mut Operation,
        out: &mut Out<Self>,
    ) -> Result<(Answer, u64, Arc<Update>), Failure> {
        if self.would_hide_put(&operation.request, out) {
            self.write_with(operation, freeze_counter, out)?;
        }
        let key = &operation.request.key;
        if operation.origin.is_none() && self.evictions.begin_write(key) == Some(self.digest(key)) {
            let has_value = self.store.peek(key).is_some_and(|it| it.kind(0).is_some());
            self.evictions.count += u64::from(has_value);
            return self.write_with(operation, evict, out);
        }
        let written = self.write_with(operation, execute_write, out)?;
        self.evictions.renew();
        self.note_use(&operation.request, out);
        Ok(written)
    }

    /// Executes a plain `SET` of a bundle on a copy of its key. All primaries have the same
    /// versions, so it needs no outage markers.
    pub(super) fn stage_write(
        &mut self,
        Request { key, action, .. }: &Request,
        dot: Dot,
        tag: u64,
        out: &Out<Self>,
    ) -> BundledWrite {
        assert!(self.is_ready, "A node writes only once it knows that its dots are new.");
        let time = self.stamp_time(true, false, out).max(self.store.clock().saturating_add(1));
        self.store.observe(time);
        let (object, mut context) = self.store.get(key);
        let mut object = object.cloned().unwrap_or_default();
        let author = Author { dot, stamp: Stamp { time, tag }, now: micros(out) / 1_000 };
        let knowledge = Knowledge { knows_key: true, is_majority: true, may_miss_writes: false };
        let mut edit = Edit::new(&mut object, author);
        edit.set_context(&context);
        edit.enable_flags(true);
        let answer = execute_write(action, &mut edit, knowledge, &mut self.runner());
        let change = edit.finish();
        assert!(answer.is_ok() && !change.is_empty(), "A plain SET adds a version.");
        context.add(dot);
        BundledWrite { dot, state: State { key: key.clone(), entries: object.entries(), context } }
    }

    /// Returns whether a request is a put whose key has a view that must stay as a sibling.
    fn would_hide_put(&self, Request { key, action, .. }: &Request, out: &Out<Self>) -> bool {
        let Action::Put(seen, _) = action else { return false };
        let Some(stored) = self.store.get(key).0 else { return false };
        let now = micros(out) / 1_000;
        let mut object = self.visible(key, stored, now);
        let author = Author { dot: Dot::default(), stamp: Stamp::default(), now };
        let edit = Edit::new(&mut object, author);
        edit.kind() == Some(Kind::String) && edit.has_unseen_view(&Field::first(Kind::String), seen)
    }

    fn write_with(
        &mut self,
        operation: &mut Operation,
        run: Run,
        out: &mut Out<Self>,
    ) -> Result<(Answer, u64, Arc<Update>), Failure> {
        let Operation { origin, request, earlier, is_majority, .. } = &*operation;
        let Request { key, action, .. } = &**request;
        assert!(self.is_ready, "A node writes only once it knows that its dots are new.");
        let tag = origin.map_or(0, |it| it.tag);
        let knows_key = self.has_evidence(operation, Evidence::ReadQuorum);
        self.open_replica(self.partition(key.place()), out);
        let is_full = self.is_full();
        let knowledge =
            Knowledge { knows_key, is_majority: *is_majority, may_miss_writes: !self.is_drained() };
        let outage = self.outage(operation, out);
        if self.may_lose_increment(operation, outage) {
            return Err(Failure::Unavailable);
        }
        let stamp = Stamp { time: self.stamp_time(*is_majority, outage.is_possible, out), tag };
        let stable = if origin.is_none() { self.stable_writes(key) } else { Default::default() };
        let keeps_order = self.asks_for_majorities(request.consistency);
        let mut runner = self.writing_runner(operation, outage);
        self.make_dirty(key, out);
        let oversized = self.store.oversized(key);
        let may_overflow = oversized.is_some();
        let (result, update) = self.store.write_stamped(key, stamp, micros(out) / 1_000, |edit| {
            let before = edit.object().digest();
            edit.enable_large_keys(self.settings.part_bytes);
            let answer = check_growth(action, edit, is_full).and_then(|()| {
                if edit.object().is_void(tag) {
                    return Err(Failure::Unknown);
                }
                if edit.object().has_markers_to_apply() && self.swept.insert(key.clone()) {
                    edit.apply_outage_markers();
                }
                edit.enable_flags(*is_majority);
                outage.enable_markers(edit, knows_key);
                if keeps_order {
                    check_room_for_subtotals(action, edit)?;
                }
                clean_up(edit, origin.is_none(), outage.is_possible, &stable);
                earlier.iter().filter(|_| action.writes()).for_each(|tag| edit.void(*tag));
                let mut run = |edit: &mut Edit<'_>| run(action, edit, knowledge, &mut runner);
                let answer = if may_overflow { run_within_frame(edit, run)? } else { run(edit)? };
                if outage.is_possible && edit.object().has_outage_markers() {
                    // Its own markers remove nothing more, so reads need not apply them.
                    self.swept.insert(key.clone());
                }
                Ok(answer)
            });
            if edit.is_record_full() {
                // The sweep may be unfinished, so reads and the next write must repeat it.
                self.swept.remove(key);
            }
            (answer, before, edit.has_reset_counter())
        });
        let (answer, before, has_reset) = result;
        self.script_time = runner.spent;
        operation.reset_at = has_reset.then(|| out.now());
        operation.may_be_undone = has_reset && !outage.expects_rival();
        let update = self.save_write(update, oversized.as_deref(), out);
        Ok((with_context(answer?, update.context.clone()), before, update))
    }

    fn runner(&self) -> Runner {
        Runner::new(self.settings.engine, self.settings.tick, self.script_time)
    }

    /// Returns a runner that checks the commands of scripts as a write checks its own.
    fn writing_runner(&self, operation: &Operation, outage: Outage) -> Runner {
        let mut runner = self.runner();
        runner.increments = self.increment_check(operation, outage);
        runner.needs_subtotals = self.asks_for_majorities(operation.request.consistency);
        runner
    }

    /// Saves a write of this node, given the versions before it if the key was oversized.
    fn save_write(
        &mut self,
        update: Update,
        before: Option<&Object>,
        out: &mut Out<Self>,
    ) -> Arc<Update> {
        let is_reflected = update.dot.is_none_or(|dot| update.context.contains(dot));
        assert!(is_reflected, "The context of a write includes it, or a merge would drop it.");
        if update.change.clears()
            && let Some(object) = before
        {
            self.remains.keep(object);
        }
        let update = Arc::new(update);
        if update.dot.is_some() {
            self.has_been_active = true;
            self.saved_bytes += update.bytes();
            self.note_late_versions(&update.key, update.added_dots(), None);
            out.save(Record::of(update.clone(), before, self.store.frame));
        }
        update
    }

    /// Deletes the expired keys that this node coordinates. Reads have ignored them already. It
    /// asks a majority of the primaries, because one of them may know a later expiry.
    ///
    /// The same write ends a key's outage markers, once this node has fetched from all members.
    pub(super) fn delete_expired(&mut self, out: &mut Out<Self>) {
        let mut background = self.operations.values().filter(|it| it.origin.is_none());
        let is_deleting = background.any(|it| !self.evictions.has(&it.request.key));
        if !self.is_ready || is_deleting || self.is(Mutant::KeepsExpired) {
            return;
        }
        let now = micros(out) / 1_000;
        let expired = self.coordinated_replicas().flat_map(|(_, replica)| replica.expired(now));
        let mut keys = Vec::from_iter(expired.take(self.settings.batch).cloned());
        self.expired_keys += keys.len() as u64;
        if self.is_drained() {
            // A primary that lacks a key would get all of it at once, and those bytes have no pace.
            let all = self.store.replicas().iter();
            let settled = all.filter(|(at, _)| self.cleans(**at) && !self.is_being_fetched(**at));
            let marked = settled.flat_map(|(_, replica)| replica.marked());
            keys.extend(marked.take(self.settings.batch).cloned());
        }
        keys.into_iter().for_each(|key| self.write_in_background(key, out));
    }

    /// Iterates over the replicas in which this node deletes keys by itself.
    pub(super) fn coordinated_replicas(&self) -> impl Iterator<Item = (Partition, &Replica)> {
        let all = self.store.replicas().iter().map(|(partition, replica)| (*partition, replica));
        all.filter(|(partition, _)| self.is_coordinator_of(*partition))
    }

    /// Returns whether this node coordinates a partition, and reaches a majority of its primaries.
    pub(super) fn is_coordinator_of(&self, partition: Partition) -> bool {
        self.coordinating_primary(partition) == Some(self.me)
            && self.reaches_background_quorum(partition)
    }

    /// Returns whether this node is the first primary of a partition that it reaches, and reaches a
    /// majority of them. Only its writes end outage markers, even if it has stepped back.
    pub(super) fn cleans(&self, partition: Partition) -> bool {
        let first = self.ring.primaries(partition).iter().find(|it| self.can_reach(**it));
        first == Some(&self.me) && self.reaches_background_quorum(partition)
    }

    fn reaches_background_quorum(&self, partition: Partition) -> bool {
        let primaries = self.ring.primaries(partition).iter().filter(|it| self.can_reach(**it));
        primaries.count() >= self.background_reads()
    }

    /// Begins a write without a client, which deletes what a key no longer needs.
    pub(super) fn write_in_background(&mut self, key: Key, out: &mut Out<Self>) {
        let read = self.background_reads() as u8;
        let consistency = Consistency { read, write: 1, quorum: Quorum::Strict };
        let request =
            Request { key, action: Action::Commands(Vec::new()), consistency, past: None };
        self.coordinate(None, request.into(), Vec::new(), out);
    }

    fn background_reads(&self) -> usize {
        if self.is(Mutant::ExpiresAlone) { 1 } else { self.majority() }
    }
}

/// Returns the versions that the next write of an object would begin with.
pub(super) fn visible(
    object: &Arc<Object>,
    needs_sweep: bool,
    part_bytes: usize,
    now: u64,
) -> Arc<Object> {
    let mut object = object.clone();
    let author = Author { dot: Dot::default(), stamp: Stamp::default(), now };
    let mut edit = Edit::new(&mut object, author);
    edit.enable_large_keys(part_bytes);
    if needs_sweep {
        edit.apply_outage_markers();
    }
    edit.remove_expired();
    object
}

/// Refuses siblings that do not fit into the message to their origin.
pub(super) fn check_answer(answer: Answer) -> Outcome {
    if let Answer::Siblings(values, _) = &answer
        && values.iter().map(Bytes::len).sum::<usize>() > MAX_SIBLING_BYTES
    {
        return Err(Failure::TooLarge);
    }
    Ok(answer)
}

/// Returns whether a key is a large hash with views. Those outlast the outage, and a sweep reads
/// the tally of each.
fn is_slow_to_sweep(object: &Object) -> bool {
    object.length(Kind::Hash) > SMALL_HASH
        && object.has_markers_to_apply()
        && !object.needs_cleanup()
}

fn with_context(mut answer: Answer, context: VersionVector) -> Answer {
    if let Answer::Replies(_, known) | Answer::Siblings(_, known) = &mut answer {
        *known = context;
    }
    answer
}

/// Runs a write, and undoes it if it adds too much, as the markers of very many removals do.
fn run_within_frame<'a>(
    edit: &mut Edit<'a>,
    run: impl FnOnce(&mut Edit<'a>) -> Outcome,
) -> Outcome {
    edit.attempt(|edit| {
        let answer = run(edit)?;
        if edit.added_bytes() > MAX_ADDED_BYTES { Err(Failure::TooLarge) } else { Ok(answer) }
    })
}

/// Removes what a key no longer needs. Only a write in the background reads the whole key.
fn clean_up(edit: &mut Edit<'_>, is_background: bool, is_outage: bool, stable: &VersionVector) {
    if is_background {
        edit.remove_hidden();
    }
    if !is_outage {
        edit.remove_old_fences();
        if is_background && edit.are_tallies_stable(|dot| stable.contains(dot)) {
            edit.remove_outage_markers();
        }
    }
}

/// Executes a write, and stores what a merge must know about the key's expiry and type.
fn execute_write(
    action: &Action,
    edit: &mut Edit<'_>,
    knowledge: Knowledge,
    runner: &mut Runner,
) -> Outcome {
    let Knowledge { knows_key, is_majority, may_miss_writes } = knowledge;
    let has_existed = edit.kind().is_some();
    let had_expiry = edit.object().expiry().is_some();
    let answer = execute(action, edit, runner)?;
    let overwrites = runner.has_overwritten;
    // An addition must not take the expiry from a value that fallback nodes have.
    let ends_expiry = edit.has_cleared() || !is_majority;
    let is_new = overwrites || (knows_key && !has_existed && ends_expiry);
    if had_expiry || (may_miss_writes && is_new) {
        edit.confirm_no_expiry();
    }
    if !overwrites && (knows_key || !has_existed) {
        edit.set_fragment(!knows_key);
    }
    Ok(answer)
}

fn evict(_: &Action, edit: &mut Edit<'_>, _: Knowledge, _: &mut Runner) -> Outcome {
    edit.evict();
    Ok(Answer::Replies(Vec::new(), VersionVector::default()))
}

/// Makes a sibling of the counter that a put has not seen.
fn freeze_counter(_: &Action, edit: &mut Edit<'_>, _: Knowledge, _: &mut Runner) -> Outcome {
    edit.remove_hidden();
    edit.freeze_counter(&Field::first(Kind::String));
    Ok(Answer::Replies(Vec::new(), VersionVector::default()))
}

/// Refuses a request with an increment whose subtotal the key cannot take.
fn check_room_for_subtotals(action: &Action, edit: &Edit<'_>) -> Result<(), Failure> {
    if action.commands().iter().any(|it| edit.lacks_room_for_subtotal(it)) {
        return Err(Failure::Unavailable);
    }
    Ok(())
}

/// Refuses a request that adds data beyond a limit. Commands check the size of their key
/// themselves.
fn check_growth(action: &Action, edit: &Edit<'_>, is_full: bool) -> Result<(), Failure> {
    match action {
        Action::Commands(all) if is_full && all.iter().any(|it| commands::grows(it)) => {
            Err(Failure::Full)
        }
        Action::Put(..) if is_full => Err(Failure::Full),
        Action::Put(_, value) if edit.object().bytes() + value.len() > MAX_KEY_BYTES => {
            Err(Failure::TooLarge)
        }
        _ => Ok(()),
    }
}

/// Executes commands. A reply that would not fit into the message becomes an error.
fn execute_all(all: &[Vec<Bytes>], edit: &mut Edit<'_>, runner: &mut Runner) -> Vec<Reply> {
    let mut bytes = 0;
    let replies = all.iter().map(|command| {
        let reply = runner.execute(command, edit);
        match bytes + reply.bytes() {
            sum @ ..=MAX_ANSWER_BYTES => bytes = sum,
            _ => {
                return Reply::Error(
                    "TOOLARGE the command has run, but the replies exceed 48 MiB".into(),
                );
            }
        }
        reply
    });
    replies.collect()
}

/// Executes a request. Its answer has no context yet.
fn execute(action: &Action, edit: &mut Edit<'_>, runner: &mut Runner) -> Outcome {
    let (field, kind) = (Field::first(Kind::String), edit.kind());
    let replies = match action {
        Action::Commands(all) => execute_all(all, edit, runner),
        Action::Siblings | Action::Put(..) if kind.is_some_and(|kind| kind != Kind::String) => {
            return Err(Failure::WrongType);
        }
        Action::Siblings => {
            let values = kind.map(|_| edit.object().siblings(&field)).unwrap_or_default();
            return Ok(Answer::Siblings(values, Default::default()));
        }
        Action::Put(context, value) => {
            edit.remove_hidden();
            edit.set_after(field, context, value.clone());
            Vec::from([Reply::Status("OK".into())])
        }
        _ => Vec::new(),
    };
    Ok(Answer::Replies(replies, Default::default()))
}
