//! The part of one request that happens at this node.

use std::ops::Range;
use std::sync::Arc;

use model::NodeId;
use spans::{Context, Kind, Record, Value};

use super::call::TracedCall;
use super::trailer::{Stage, Tag};
use super::{Cause, NODE, PEER, Sent, Step};

/// The length of a chain of exchanges. A write through a follower has two, and GFS has three.
const MAX_DEPTH: u8 = 4;

/// The exchanges and syncs of one visit. With [`MAX_DEPTH`], it ends every trace.
const MAX_EFFECTS: usize = 24;

/// The stages that a response reports.
const MAX_STAGES: usize = 100;

/// The nanoseconds without progress after which a visit ends: a little more than a call waits.
const PATIENCE: u64 = 8_000_000_000;

/// The same for a visit that waits for nothing, or only for peers that may never respond.
const LINGER: u64 = 1_000_000_000;

/// How a request has come to this node.
#[derive(Debug)]
pub enum Origin {
    /// As the call with this number.
    Call(u64, Arc<TracedCall>),
    /// As a message of a peer, with the span of this visit.
    Peer(NodeId, Box<Record>),
}

/// How far the request is in the log of a leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Entry {
    /// It cannot become an entry here.
    None,
    /// It may become one.
    Possible,
    /// It is in or before this slot since this time.
    Proposed { slot: u64, at: u64 },
    /// This node has known since this time that it is committed.
    Committed(u64),
}

/// Whether the next flush works for a visit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Flush {
    No,
    /// It does unless the process has had other input, for which it may work as well.
    IfAlone,
    Yes,
}

/// The part of one request that happens at this node.
#[derive(Debug)]
pub struct Visit {
    me: NodeId,
    /// The span below which its stages are.
    pub context: Context,
    pub origin: Origin,
    depth: u8,
    entry: Entry,
    /// Whether the current step works for it.
    pub is_stepping: bool,
    flush: Flush,
    /// The frames that it waits for, and the time of the first if it has saved any.
    frames: Option<(Range<u64>, Option<u64>)>,
    /// The peers that it has sent to, each with the span of its exchange while that is open.
    exchanges: Vec<(NodeId, Option<Record>)>,
    effects: usize,
    /// Whether it has passed work to the program, whose result comes back as a call.
    pub has_job: bool,
    /// Whether its job has ended, so that the next message to its origin is its response.
    is_due: bool,
    is_answered: bool,
    /// Whether the current step has the news of its commit.
    learns_commit: bool,
    /// The time of its last progress.
    active_at: u64,
    stages: Vec<Stage>,
}

impl Visit {
    /// Begins a visit with the step that follows.
    pub fn new(me: NodeId, origin: Origin, depth: u8, entry: Entry) -> Visit {
        let context = match &origin {
            Origin::Call(_, call) => call.context,
            Origin::Peer(_, span) => span.context,
        };
        Visit {
            me,
            context,
            origin,
            depth,
            entry,
            is_stepping: true,
            flush: Flush::Yes,
            frames: None,
            exchanges: Vec::new(),
            effects: 0,
            has_job: false,
            is_due: false,
            is_answered: false,
            learns_commit: false,
            active_at: spans::now(),
            stages: Vec::new(),
        }
    }

    /// Lets the next step work for this visit.
    fn resume(&mut self) {
        (self.is_stepping, self.flush) = (true, Flush::IfAlone);
    }

    /// Notes that a notice has passed its work to the program.
    pub fn begin_job(&mut self) {
        (self.has_job, self.is_due) = (true, false);
    }

    /// Lets the next step work for this visit, because it has the result of that work.
    pub fn end_job(&mut self) {
        self.is_due = self.effects == 0 && matches!(self.origin, Origin::Peer(..));
        self.resume();
    }

    /// Returns whether a step or a flush can concern it.
    pub fn is_watching(&self) -> bool {
        self.is_busy() || self.is_due && !self.is_answered
    }

    fn is_busy(&self) -> bool {
        let awaits_commit = self.entry != Entry::None && !self.is_answered;
        self.is_stepping || self.flush != Flush::No || awaits_commit
    }

    /// Returns whether it waits for frames to become durable.
    pub fn awaits_sync(&self) -> bool {
        self.frames.is_some()
    }

    /// Returns whether it has had no effect yet, so that it waits for other work of the process.
    pub fn is_waiting(&self) -> bool {
        self.effects == 0 && !self.has_job && !self.is_answered
    }

    /// Notes what a step has done to the log. Afterwards, `is_stepping` says whether the step's
    /// messages and notices are those of this visit.
    pub fn note_step(&mut self, step: &Step) {
        match step.cause {
            Cause::Input => {}
            Cause::Flush { is_alone } => {
                self.is_stepping =
                    self.flush == Flush::Yes || self.flush == Flush::IfAlone && is_alone;
                self.flush = Flush::No;
            }
            Cause::Synced(frame) => self.note_sync(frame, step.start),
        }
        if self.is_stepping {
            self.active_at = step.end;
            self.note_frames(step);
        }
        self.note_commit(step);
    }

    fn note_sync(&mut self, frame: u64, now: u64) {
        let Some((frames, saved_at)) = self.frames.clone() else { return };
        self.is_stepping = frames.contains(&frame);
        if frame + 1 >= frames.end {
            self.frames = None;
            if let Some(saved_at) = saved_at {
                self.add_stage("log", saved_at, now);
                self.flush = Flush::IfAlone; // The process may have waited to tell itself.
            }
        }
    }

    fn note_frames(&mut self, step: &Step) {
        let Range { start, end } = step.saved;
        if matches!(self.entry, Entry::Committed(_)) || self.learns_commit {
            return; // The frames of this step are those of later requests.
        }
        if start < end && self.effects < MAX_EFFECTS {
            let (frames, saved_at) = self.frames.take().unwrap_or((start..end, None));
            self.frames = Some((frames.start..end, saved_at.or(Some(step.end))));
            self.effects += 1;
        } else if step.has_pending_frames && !matches!(step.cause, Cause::Synced(_)) {
            // A durable message waits for the last frame, whoever has saved it.
            self.frames.get_or_insert((end - 1..end, None));
        }
    }

    fn note_commit(&mut self, step: &Step) {
        let (before, after) = (step.before, step.after);
        let slot = after.committed + after.proposed;
        let has_proposed = after.proposed > 0 && slot > before.committed + before.proposed;
        let is_flush = matches!(step.cause, Cause::Flush { .. });
        match self.entry {
            Entry::Possible if self.is_stepping && has_proposed => {
                self.entry = Entry::Proposed { slot, at: step.end };
                if let Origin::Peer(_, span) = &mut self.origin {
                    span.name = "leader".into();
                }
            }
            Entry::Possible if self.is_stepping && is_flush => self.entry = Entry::None,
            Entry::Proposed { slot, at } if after.committed >= slot => {
                self.add_stage("quorum", at, step.start);
                self.learns_commit = true;
            }
            _ => {}
        }
        if std::mem::take(&mut self.learns_commit) {
            // A flush also applies what is committed.
            let end = if is_flush { step.start } else { step.end };
            self.add_stage("commit", step.start, end);
            self.entry = Entry::Committed(end);
        }
    }

    /// Returns what a message of the last step means for this visit.
    pub fn tag(&mut self, message: &Sent<'_>) -> Option<Tag> {
        let Sent { to, at: now, is_commit_notice, is_broadcast } = *message;
        let is_for_origin = matches!(self.origin, Origin::Peer(peer, _) if peer == to);
        let has_exchange = |is_open: bool| {
            self.exchanges.iter().any(|(peer, span)| *peer == to && (span.is_some() || !is_open))
        };
        match self.entry {
            // A leader may send an entry later than it proposes it.
            Entry::Proposed { .. } if is_commit_notice || has_exchange(false) => None,
            Entry::Proposed { .. } => self.request(to, true, now),
            Entry::Committed(_) if is_for_origin => self.respond(now),
            Entry::Committed(_) => None,
            _ if is_for_origin && self.is_due && self.effects == 0 => self.respond(now),
            _ if !self.is_stepping => None,
            _ if is_for_origin && matches!(self.frames, Some((_, Some(_)))) => None,
            _ if is_for_origin && !is_broadcast() => self.respond(now),
            _ if is_commit_notice || has_exchange(true) => None,
            _ => self.request(to, false, now),
        }
    }

    fn request(&mut self, to: NodeId, is_replication: bool, now: u64) -> Option<Tag> {
        if self.depth >= MAX_DEPTH || self.effects >= MAX_EFFECTS {
            return None;
        }
        let name =
            format!("{} {to}", if is_replication { "replicate to" } else { "exchange with" });
        let mut span =
            Record { kind: Kind::Client, ..Record::below(self.context, &name, now, now) };
        span.attributes.push((PEER, Value::Integer(to.0.into())));
        let Context { trace, span: exchange, is_sampled, .. } = span.context;
        self.exchanges.push((to, Some(span)));
        self.effects += 1;
        // The messages of a flush are less surely this visit's than those of its step.
        self.flush = self.flush.min_alone();
        Some(Tag::Request { trace, exchange, is_sampled, is_replication, depth: self.depth + 1 })
    }

    fn respond(&mut self, now: u64) -> Option<Tag> {
        let Origin::Peer(_, span) = &mut self.origin else { return None };
        if std::mem::replace(&mut self.is_answered, true) {
            return None;
        }
        (span.end, self.flush) = (now.max(span.start), Flush::No);
        span.clone().finish();
        let mut stages = vec![Stage::new(span, self.me)];
        stages.append(&mut self.stages);
        for open in self.exchanges.iter().filter_map(|(_, span)| span.as_ref()) {
            let name = format!("{} (not awaited)", open.name);
            stages.push(Stage::new(&Record { name, end: now, ..open.clone() }, self.me));
        }
        let is_committed = matches!(self.entry, Entry::Committed(_));
        Some(Tag::Response { exchange: span.parent, is_committed, stages })
    }

    /// Ends an exchange if it is one of this visit, and returns whether it is.
    pub fn receive(
        &mut self,
        from: NodeId,
        exchange: u64,
        is_committed: bool,
        stages: &mut [Stage],
    ) -> bool {
        let mut spans = self.exchanges.iter_mut().filter(|(peer, _)| *peer == from);
        let is_it = |span: &mut Record| span.context.span == exchange;
        let Some(mut span) = spans.find_map(|(_, span)| span.take_if(is_it)) else { return false };
        span.end = spans::now().max(span.start);
        if is_committed {
            span.name = format!("routing to {from}");
        }
        Stage::align(stages, &span);
        self.finish_stage(span);
        for stage in stages.iter().take(MAX_STAGES.saturating_sub(self.stages.len())) {
            stage.to_record(self.context).remember();
            self.stages.push(stage.clone());
        }
        if matches!(self.entry, Entry::None | Entry::Possible) {
            self.learns_commit = is_committed;
            self.resume();
        }
        true
    }

    /// Notes that the process has replied to a call, if it is that of this visit.
    pub fn note_reply(&mut self, id: u64) {
        let Origin::Call(own, call) = &self.origin else { return };
        if *own != id || self.is_answered {
            return;
        }
        let (now, parent) = (spans::now(), call.parent);
        _ = call.replied.set(now);
        (self.is_answered, self.flush, self.active_at) = (true, self.flush.min_alone(), now);
        if let Entry::Committed(at) = self.entry {
            self.add_stage("state machine", at, now);
            self.flush = Flush::No;
        } else if let Some(parent) = parent {
            self.context.span = parent; // Further work outlasts the call, but not its caller.
        }
    }

    /// Adds a span that has ended.
    pub fn add_stage(&mut self, name: &str, start: u64, end: u64) {
        self.finish_stage(Record::below(self.context, name, start, end));
    }

    fn finish_stage(&mut self, mut span: Record) {
        self.stages.push(Stage::new(&span, self.me));
        span.attributes.push((NODE, Value::Integer(self.me.0.into())));
        span.finish();
    }

    /// Returns the time at which the visit is over, unless more happens.
    pub fn end(&self) -> u64 {
        let is_open = self.exchanges.iter().any(|(_, span)| span.is_some());
        let is_called = matches!(self.origin, Origin::Call(..));
        let is_busy = self.is_busy() || self.awaits_sync();
        match () {
            () if is_busy || !self.is_answered && is_called => self.active_at + PATIENCE,
            () if is_open || self.has_job || !self.is_answered => self.active_at + LINGER,
            () => 0,
        }
    }

    /// Ends the spans that are still open. A message without a response takes no time.
    pub fn close(mut self) {
        for (peer, span) in std::mem::take(&mut self.exchanges) {
            if let Some(span) = span {
                let name = format!("message to {peer}");
                self.finish_stage(Record { name, kind: Kind::Producer, ..span });
            }
        }
        if let (Origin::Peer(_, span), false) = (self.origin, self.is_answered) {
            Record { end: self.active_at.max(span.start), ..*span }.finish();
        }
    }
}

impl Flush {
    /// Returns this, but at most [`Flush::IfAlone`].
    fn min_alone(self) -> Flush {
        if self == Flush::Yes { Flush::IfAlone } else { self }
    }
}
