//! The page cache after a failed sync (Rebello and others, "Can Applications Recover from fsync
//! Failures?", 2020).
//!
//! The kernel marks the pages of a failed sync as clean, although the disk does not have them. The
//! process stops, but its machine stays up, so recovery reads these frames like all others. No
//! later sync writes them. Recovery must therefore write them again before the node starts.
//!
//! Otherwise the next power cut leaves a gap in the log. The simulated log ends at the gap, so the
//! node also loses the frames after it.

use super::Simulation;
use super::hardware::{Hardware, WrittenLog};
use crate::trace::EventKind;

impl Hardware {
    /// Notes that the next frame of the log reaches only the page cache.
    pub(super) fn begin_gap(&mut self) {
        let log = || WrittenLog { process: self.disk.duplicate(), frames: self.durable };
        self.written.get_or_insert_with(log);
    }
}

impl Simulation<'_> {
    /// Makes the frames durable that recovery has read, unless recovery trusts the page cache.
    pub(super) fn rewrite_cached_frames(&mut self, index: usize) {
        let hardware = &mut self.nodes[index].hardware;
        let Some(written) = &hardware.written else { return };
        let (me, first) = (hardware.me, written.frames + 1);
        if self.env.conditions.trusts_page_cache {
            let what = format_args!("{me} recovers frame {first}, which is only in the page cache");
            return self.env.record_event(None, EventKind::Fault, what);
        }
        self.env.fault_counts.frames_rewritten += hardware.durable - written.frames;
        hardware.written = None;
    }

    /// Empties the page cache of a node, as a power cut does.
    pub(super) fn lose_page_cache(&mut self, index: usize) {
        let hardware = &mut self.nodes[index].hardware;
        let Some(WrittenLog { process, frames }) = hardware.written.take() else { return };
        let (me, first, last) = (hardware.me, frames + 1, hardware.durable);
        (hardware.disk, hardware.durable) = (process, frames);
        hardware.log.iter_mut().for_each(|log| log.truncate(frames as usize));
        self.env.fault_counts.frames_lost_with_cache += last - frames;
        let what = format_args!("{me} loses its page cache, and with it frames {first} to {last}");
        self.env.record_event(None, EventKind::Fault, what);
    }
}
