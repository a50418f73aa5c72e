//! The faults of a server's disk and links that requests begin, and that timers end.

use std::time::Duration;

use files::Image;
use model::{Out, Random};

use super::interface::Action;
use super::rehearsal;
use super::server::{Server, Timer};

/// The time for which a disk stays full.
const FULL_MILLIS: u16 = 1000;

impl Server {
    /// Carries out an action that needs no node. Returns `false` for any other.
    pub(super) fn begin_trouble(&mut self, id: u64, action: Action, out: &mut Out<Self>) -> bool {
        let mut end = |timer: Timer, millis: u16| {
            let delay = Duration::from_millis(millis.into());
            out.set(timer, delay..delay);
        };
        match action {
            Action::Rot | Action::Wipe | Action::Rollback { .. } | Action::IgnoreSyncs { .. }
                if !self.can_rot => {}
            Action::Rot => {
                self.disk.rot(&mut Random::new(id));
                self.save_files(out);
            }
            Action::Wipe => {
                self.disk.restore(&Image::new());
                self.save_files(out);
            }
            Action::Rollback { millis } => {
                self.disk.earlier = Some(self.disk.files.durable());
                end(Timer::Rollback, millis);
            }
            Action::IgnoreSyncs { millis } => {
                self.disk.ignores_syncs = true;
                end(Timer::Syncs, millis);
            }
            Action::Glitch(glitch) => self.disk.glitches.push(glitch),
            Action::Stall { job, millis } => {
                self.disk.stalled = Some(job);
                end(Timer::Stall, millis);
            }
            Action::Fill => {
                self.disk.files.is_full = true;
                end(Timer::Room, FULL_MILLIS);
            }
            Action::Crowd { free } => {
                self.disk.capacity = Some(self.disk.used().saturating_add(free));
                end(Timer::Room, FULL_MILLIS);
            }
            Action::Outage { millis } => {
                self.disk.is_failing = true;
                end(Timer::Recovery, millis);
            }
            Action::Delay { kinds, millis } => {
                self.links.delayed = kinds;
                end(Timer::Delay, millis);
            }
            Action::Echo { millis } => {
                self.links.has_echoes = true;
                end(Timer::Echo, millis);
            }
            Action::AllowReserve => self.allow_reserve(),
            Action::Rehearse { seed } => {
                self.violation = self.violation.take().or(rehearsal::perform(seed).err());
            }
            _ => return false,
        }
        true
    }

    pub(super) fn end_trouble(&mut self, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Node(_) | Timer::Disk => {}
            Timer::Rollback => {
                if let Some(earlier) = self.disk.earlier.take() {
                    self.disk.restore(&earlier);
                    self.save_files(out);
                }
            }
            Timer::Syncs => {
                self.disk.ignores_syncs = false;
                self.save_files(out);
            }
            Timer::Stall => {
                self.disk.stalled = None;
                self.wake_disk(out);
            }
            Timer::Room => {
                self.disk.files.is_full = false;
                self.disk.capacity = None;
            }
            Timer::Recovery => self.disk.is_failing = false,
            Timer::Delay => {
                for (from, message) in self.links.release() {
                    self.receive(from, message, out);
                }
            }
            Timer::Echo => self.links.has_echoes = false,
        }
    }
}
