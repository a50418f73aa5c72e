//! Shows the steps of the process to its [`Visits`](crate::traces::Visits), while any cares.

use served::{Output, Progress, Served};

use super::EventLoop;
use crate::traces::{Cause, Sent, Step, name_of};

/// The kinds of input that a process has had.
#[derive(Debug, Default)]
pub struct Inputs {
    pub has_timer: bool,
    has_recorded: bool,
    pub has_unrecorded: bool,
}

impl Inputs {
    /// Notes a call or a message.
    #[inline]
    pub fn note(&mut self, is_recorded: bool) {
        self.has_recorded |= is_recorded;
        self.has_unrecorded |= !is_recorded;
    }

    /// Returns whether there were only timers.
    pub fn is_timed(&self) -> bool {
        self.has_timer && !self.has_recorded && !self.has_unrecorded
    }
}

/// The node before a step.
pub struct Watch {
    start: u64,
    before: Progress,
    saved: u64,
    indications: usize,
}

impl<P: Served> EventLoop<P> {
    /// Holds the messages of the next step back, because their tags depend on its outcome.
    #[inline(never)]
    pub(super) fn begin_watch(&mut self) -> Watch {
        self.environment.outbox = Some(Vec::new());
        let (saved, indications) = (self.environment.saved, self.environment.indications.len());
        Watch { start: spans::now(), before: self.host.process().progress(), saved, indications }
    }

    /// Attributes the effects of that step, and sends its messages.
    #[inline(never)]
    pub(super) fn end_watch(&mut self, watch: Watch, cause: Cause) {
        let EventLoop { host, environment, visits, contexts, .. } = self;
        let Watch { start, before, saved, indications } = watch;
        let (end, after, saved) =
            (spans::now(), host.process().progress(), saved..environment.saved);
        let has_pending_frames = host.pending_frames() > 0;
        visits.note_step(&Step { cause, start, end, before, after, saved, has_pending_frames });
        let outputs = indications..environment.indications.len();
        for output in &environment.indications[outputs.clone()] {
            if let Output::Reply { id, .. } | Output::Unknown { id } = output {
                visits.note_reply(*id);
            }
        }
        let outbox = environment.outbox.take().unwrap_or_default();
        let tags = outbox.iter().map(|(to, message)| {
            let is_broadcast = || {
                let name = name_of(message);
                outbox.iter().any(|(peer, other)| peer != to && name_of(other) == name)
            };
            let is_commit_notice = P::is_commit_notice(message);
            visits.tag(&Sent { to: *to, at: end, is_commit_notice, is_broadcast: &is_broadcast })
        });
        for (tags, (to, message)) in Vec::from_iter(tags).into_iter().zip(outbox) {
            environment.send_tagged(to, message, &tags);
        }
        for index in outputs {
            if let Output::Notice(notice) = &environment.indications[index] {
                let context = visits.claim_notice(self.queue.is_shared_work(notice));
                contexts.extend(context.map(|context| (index, context)));
            }
        }
        visits.end_step();
    }

    /// Marks frames as durable, which sends the messages that have waited for them.
    pub(super) fn release_frames(&mut self, mut frames: usize) {
        while frames > 0 && self.visits.awaits_sync() {
            let frame = self.environment.saved - self.host.pending_frames() as u64;
            let watch = self.begin_watch();
            self.host.synced(1, &mut self.environment);
            self.end_watch(watch, Cause::Synced(frame));
            frames -= 1;
        }
        self.host.synced(frames, &mut self.environment);
    }

    /// Returns the number among the responses of the notice at this place of the indications.
    pub(super) fn number_notice(&mut self, index: usize, notice: &P::Reply) -> u64 {
        let own = self.contexts.pop_front_if(|(place, _)| *place == index).map(|(_, it)| it);
        let is_shared = own.is_none() && self.queue.is_shared_work(notice);
        let context = if is_shared { self.visits.claim_notice(true) } else { own };
        self.queue.number_notice(context)
    }
}
