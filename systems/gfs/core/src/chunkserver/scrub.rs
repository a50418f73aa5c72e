//! The scrub, which finds rot that no client reads (§5.2).
//!
//! It reads all replicas in the order of their chunks, one job at a time. Each tick allows it some
//! bytes, so small replicas take no longer than a large one of their size. It stores its place, so
//! a node that restarts often still reaches its last replica.

use super::integrity::check_length;
use super::{Chunkserver, Work};
use crate::chunk::Version;
use crate::disk::{Done, Fault, Job, Name, ScrubPlace};
use crate::effects::Context;
use crate::settings::{Settings, Ticks};

/// The time in milliseconds in which it reads a piece: 10 MiB a second. A shorter tick has one too.
const MILLIS_PER_PIECE: u64 = 100;

/// The number of reads that cost as much as a piece, however short they are: 16 KiB each. That
/// bounds the seeks to 640 a second.
const READS_PER_PIECE: usize = 64;

/// The state of the scrub.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Scrub {
    place: ScrubPlace,
    /// The place that its file has, or will have after a job.
    saved: ScrubPlace,
    /// The tick from which it reads again.
    resumes: Ticks,
    /// The bytes that it may still read. The last read overdraws them.
    allowance: i64,
    has_job: bool,
}

impl Chunkserver {
    /// Reads the place at which the last process has left the scrub.
    pub(super) fn load_scrub(&mut self, cx: &mut Context<'_>) {
        if !self.replicas.is_empty() {
            self.run_scrub(Job::LoadScrub, Work::LoadScrub, cx);
        }
    }

    pub(super) fn tick_scrub(&mut self, cx: &mut Context<'_>) {
        let share = bytes_per_tick(cx.settings);
        // A second share makes up for a read that has taken longer than a tick.
        self.scrub.allowance = (self.scrub.allowance + share).min(2 * share);
        let is_due = cx.now.is_multiple_of(cx.settings.step.div_ceil(2));
        if is_due && self.scrub.saved != self.scrub.place {
            self.scrub.saved = self.scrub.place;
            self.run(Job::SaveScrub(self.scrub.place), Work::SaveScrub, cx);
        }
        self.continue_scrub(cx);
    }

    pub(super) fn finish_scrub_load(&mut self, result: Result<Done, Fault>) {
        self.scrub.has_job = false;
        if let Ok(Done::Scrubbed(place)) = result {
            self.scrub.place = place;
            self.scrub.saved = place;
        }
    }

    pub(super) fn finish_scrub(
        &mut self,
        name: Name,
        result: Result<Done, Fault>,
        cx: &mut Context<'_>,
    ) {
        let ScrubPlace { chunk, offset } = self.scrub.place;
        let length = if let Ok(Done::Read(data)) = &result { data.len() } else { 0 };
        self.scrub.has_job = false;
        self.scrub.allowance -= length.max(cx.settings.piece.div_ceil(READS_PER_PIECE)) as i64;
        let end = offset + length as u64;
        if length == cx.settings.piece {
            self.scrub.place.offset = end;
            return self.continue_scrub(cx);
        }
        self.scrub.place = ScrubPlace { chunk: chunk + 1, offset: 0 };
        if let Err(fault) = result.and_then(|_| check_length(name, end, cx)) {
            // The error may pass. Meanwhile it would put every replica in doubt.
            if matches!(fault, Fault::Io(_)) {
                self.scrub.resumes = cx.now + cx.settings.retry;
            }
            self.note_fault(name, Some(fault), cx);
        }
        self.continue_scrub(cx);
    }

    /// Reads the next piece if it may, or begins the pause after the last replica.
    fn continue_scrub(&mut self, cx: &mut Context<'_>) {
        let Scrub { place, resumes, allowance, has_job, .. } = self.scrub;
        if has_job || cx.now < resumes || allowance <= 0 {
            return;
        }
        let next = self.replicas.range(place.chunk..).next();
        let Some(replica) = next.and_then(|(chunk, _)| self.current((*chunk, Version::NONE), cx))
        else {
            self.scrub.place = ScrubPlace::default();
            self.scrub.resumes = cx.now + cx.settings.scrub_pause;
            return;
        };
        let offset = if replica.0 == place.chunk { place.offset } else { 0 };
        self.scrub.place = ScrubPlace { chunk: replica.0, offset };
        let job = self.read_job(replica, offset, cx.settings.piece as u32, cx);
        self.run_scrub(job, Work::Scrub(replica), cx);
    }

    fn run_scrub(&mut self, job: Job, work: Work, cx: &mut Context<'_>) {
        assert!(!self.scrub.has_job, "The scrub reads one piece at a time.");
        self.scrub.has_job = true;
        self.run(job, work, cx);
    }
}

fn bytes_per_tick(settings: &Settings) -> i64 {
    let millis = (settings.tick.as_millis() as u64).max(MILLIS_PER_PIECE);
    (settings.piece as u64 * millis / MILLIS_PER_PIECE) as i64
}
