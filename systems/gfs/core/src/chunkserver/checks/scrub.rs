//! The order and the rate of the scrub.

use crate::chunk::ChunkId;
use crate::chunkserver::{Chunkserver, Work};
use crate::disk::{Done, Fault, Job, ScrubPlace};
use crate::settings::Ticks;
use crate::witness::{Checked, Step, require};

/// The progress of the scrub, as its jobs show it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Scrub {
    /// The place after its last read, or the one that it has loaded.
    next: ScrubPlace,
    /// The bytes that it has read since the start.
    bytes: u64,
    /// The tick at which its last job has ended.
    ended: Ticks,
}

impl Scrub {
    pub fn note_result(
        &mut self,
        job: &Job,
        work: &Work,
        result: &Result<Done, Fault>,
        step: &Step<'_>,
    ) {
        match (job, work, result) {
            (Job::LoadScrub, _, Ok(Done::Scrubbed(place))) => self.next = *place,
            (&Job::Read { replica: (chunk, _), offset, length }, Work::Scrub(_), _) => {
                let found = if let Ok(Done::Read(data)) = result { data.len() as u64 } else { 0 };
                self.bytes += found;
                self.next = if found == u64::from(length) {
                    ScrubPlace { chunk, offset: offset + found }
                } else {
                    ScrubPlace { chunk: chunk + 1, offset: 0 }
                };
            }
            _ => return,
        }
        self.ended = step.cx.now;
    }

    pub fn check_job(
        &self,
        job: &Job,
        work: &Work,
        server: &Chunkserver,
        step: &Step<'_>,
    ) -> Checked {
        let (&Job::Read { replica: (chunk, _), offset, .. }, Work::Scrub(_)) = (job, work) else {
            return Ok(());
        };
        let settings = step.cx.settings;
        require!(self.bytes < step.cx.now * settings.piece as u64, "faster than a piece a tick");
        let is_first_from = |place: ScrubPlace| {
            let first: Option<ChunkId> =
                server.replicas.range(place.chunk..).next().map(|it| *it.0);
            first == Some(chunk) && offset == if chunk == place.chunk { place.offset } else { 0 }
        };
        let has_paused = step.cx.now >= self.ended + settings.scrub_pause;
        let begins_again = has_paused && is_first_from(ScrubPlace::default());
        require!(is_first_from(self.next) || begins_again, "instead of {:?}", self.next);
        Ok(())
    }
}
