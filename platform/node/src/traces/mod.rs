//! Follows recorded requests through the event loop and between nodes, for any process.
//!
//! A process knows nothing of traces, so the simulator runs what is served. The node watches from
//! outside instead. A request that is recorded has a [`Visit`] at each node that it reaches. The
//! frames, messages and notices of its step are its own, and so are those of the flush after it,
//! in which a process sends its batches. Its messages carry [`Tag`]s, and the first message back
//! ends the exchange. [`Progress`] shows when a leader proposes and commits it.
//!
//! A batch is thus attributed to each request in it, and a trace shows what its request has waited
//! for. docs/systems/tracing/systems.md has the limits of this.

mod call;
mod names;
mod periodic;
pub mod trailer;
mod visit;

use std::collections::VecDeque;
use std::fmt::Debug;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use model::NodeId;
use served::Progress;
use spans::{Context, Kind, Record, Value};

pub use call::TracedCall;
pub use names::name_of;
pub use periodic::Periodic;
use trailer::Tag;
use visit::{Entry, Origin, Visit};

/// The attribute with the number of the node at which a span has happened.
pub const NODE: &str = "synod.node";

/// The attribute with the number of the node at the other end of an exchange.
pub const PEER: &str = "synod.peer";

/// The visits at a time. Each costs every step a few nanoseconds. A further request has only the
/// span of its call.
const MAX_VISITS: usize = 128;

/// The time between two requests that are recorded for the console.
const CONSOLE_INTERVAL: Duration = Duration::from_millis(200);

/// The reason for a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cause {
    /// A call, a message or a timer.
    Input,
    /// A flush, and whether all input since the last one was recorded.
    Flush { is_alone: bool },
    /// The frame with this number has become durable.
    Synced(u64),
}

/// A step of the process that has ended.
#[derive(Debug)]
pub struct Step {
    pub cause: Cause,
    pub start: u64,
    pub end: u64,
    pub before: Progress,
    pub after: Progress,
    /// The numbers of the frames that it has saved.
    pub saved: Range<u64>,
    pub has_pending_frames: bool,
}

/// A message of a step.
pub struct Sent<'a> {
    pub to: NodeId,
    pub at: u64,
    pub is_commit_notice: bool,
    /// Returns whether the step sends the same kind to another peer. A response goes to one.
    pub is_broadcast: &'a dyn Fn() -> bool,
}

/// The visits of one node.
#[derive(Debug)]
pub struct Visits {
    me: NodeId,
    /// The recorded calls that the process has not had yet.
    pub queued: VecDeque<(u64, Arc<TracedCall>)>,
    open: Vec<Visit>,
    /// Whether a step can concern any of them.
    is_watching: bool,
    next_for_console: Instant,
}

impl Visits {
    pub fn new(me: NodeId, now: Instant) -> Visits {
        let (queued, open) = (VecDeque::new(), Vec::new());
        Visits { me, queued, open, is_watching: false, next_for_console: now }
    }

    /// Returns whether the next step or flush must be passed to [`Visits::note_step`].
    #[inline]
    pub fn is_watching(&self) -> bool {
        self.is_watching
    }

    /// Returns whether the next sync must be passed to it, frame by frame.
    pub fn awaits_sync(&self) -> bool {
        self.open.iter().any(Visit::awaits_sync)
    }

    /// Returns whether this call may be recorded.
    #[inline]
    pub fn has_call(&self, id: u64) -> bool {
        self.queued.front().is_some_and(|(first, _)| *first <= id)
    }

    /// Begins the visit of a call before its step. Returns whether the call is recorded.
    pub fn begin_call(&mut self, id: u64, call: &dyn Debug, may_update: bool) -> bool {
        while self.queued.pop_front_if(|(first, _)| *first < id).is_some() {} // They timed out.
        let Some((_, traced)) = self.queued.pop_front_if(|(it, _)| *it == id) else { return false };
        let name = traced.name.get_or_init(|| name_of(call));
        self.is_watching = true;
        // The result of a job continues the visit that has begun the job.
        if let Some(visit) =
            self.open.iter_mut().find(|it| it.has_job && Some(it.context.span) == traced.parent)
        {
            visit.end_job();
        } else if self.open.len() < MAX_VISITS {
            let is_read = name.split('.').any(|it| it == "Read" || it == "LocalRead");
            let entry = if may_update && !is_read { Entry::Possible } else { Entry::None };
            let submitted = traced.submitted;
            let visit = Visit::new(self.me, Origin::Call(id, traced), 0, entry);
            self.open.push_mut(visit).add_stage("queue", submitted, spans::now());
        }
        true
    }

    /// Begins and continues visits before the step of a message.
    pub fn receive(&mut self, from: NodeId, tags: Vec<Tag>, message: &dyn Debug, is_forward: bool) {
        self.is_watching = true;
        for tag in tags {
            match tag {
                Tag::Request { .. } if self.open.len() >= MAX_VISITS => {}
                Tag::Request { trace, exchange, is_sampled, is_replication, depth } => {
                    let parent = Context { trace, span: exchange, is_sampled, is_recorded: true };
                    let (kind, now) = (name_of(message), spans::now());
                    let name = if is_replication { "replica" } else { &kind };
                    let number = |node: NodeId| Value::Integer(node.0.into());
                    let nodes = [(NODE, number(self.me)), (PEER, number(from))];
                    let mut span = Record::below(parent, name, now, now);
                    span.kind = Kind::Server;
                    span.attributes
                        .extend(nodes.into_iter().chain([("synod.message", (*kind).into())]));
                    let entry = if is_forward { Entry::Possible } else { Entry::None };
                    self.open.push(Visit::new(
                        self.me,
                        Origin::Peer(from, span.into()),
                        depth,
                        entry,
                    ));
                }
                Tag::Response { exchange, is_committed, mut stages } => {
                    let receive =
                        |it: &mut Visit| it.receive(from, exchange, is_committed, &mut stages);
                    self.open.iter_mut().any(receive);
                }
            }
        }
    }

    /// Notes a step. Its messages and outputs follow, and then [`Visits::end_step`].
    pub fn note_step(&mut self, step: &Step) {
        self.open.iter_mut().for_each(|visit| visit.note_step(step));
    }

    /// Returns the tags of a message of that step.
    pub fn tag(&mut self, message: &Sent<'_>) -> Vec<Tag> {
        self.open.iter_mut().filter_map(|visit| visit.tag(message)).collect()
    }

    /// Returns the context of a notice of that step. A notice that `is_shared` also works for the
    /// visits that wait. It has one parent, so only the first visit shows its work.
    pub fn claim_notice(&mut self, is_shared: bool) -> Option<Context> {
        let visits = self.open.iter_mut();
        visits.filter(|it| it.is_stepping || is_shared && it.is_waiting()).fold(
            None,
            |first, it| {
                it.begin_job();
                first.or(Some(it.context))
            },
        )
    }

    /// Notes the reply to a call.
    #[inline]
    pub fn note_reply(&mut self, id: u64) {
        self.open.iter_mut().for_each(|visit| visit.note_reply(id));
    }

    /// Ends that step.
    pub fn end_step(&mut self) {
        self.open.iter_mut().for_each(|visit| visit.is_stepping = false);
        self.is_watching = self.open.iter().any(Visit::is_watching);
    }

    /// Closes the visits that are over, and asks for the console's next trace when it is due.
    /// Returns when the next visit is over.
    pub fn tick(&mut self, now: Instant) -> Option<Instant> {
        if now >= self.next_for_console {
            self.next_for_console = now + CONSOLE_INTERVAL;
            spans::record_next();
        }
        let time = (!self.open.is_empty()).then(spans::now)?;
        self.open.extract_if(.., |visit| visit.end() <= time).for_each(Visit::close);
        self.is_watching = self.open.iter().any(Visit::is_watching);
        self.open.iter().map(|visit| now + Duration::from_nanos(visit.end() - time)).min()
    }
}
