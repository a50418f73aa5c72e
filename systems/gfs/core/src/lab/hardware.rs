//! The faults of a computer's disk and links that requests begin, and that timers end.

use files::Image;
use model::{NodeId, Random};

use super::disk::Disk;
use super::interface::Action;
use super::links::Links;
use super::server::{Message, Timer};

/// The time for which a disk stays full.
const FULL_MILLIS: u16 = 1000;

/// The parts of a computer that can fail.
pub struct Hardware<'a> {
    pub disk: &'a mut Disk,
    pub links: &'a mut Links,
    /// Whether the disk may damage replicas.
    pub can_rot: bool,
}

/// The step that must follow the start of a fault.
pub enum Sequel {
    Nothing,
    /// The durable files have changed.
    Save,
    /// This timer ends the fault after so many milliseconds.
    End(Timer, u16),
}

impl Hardware<'_> {
    /// Begins the fault of a request. Returns `None` if the action is no fault.
    pub fn begin(self, id: u64, action: Action) -> Option<Sequel> {
        let Hardware { disk, links, can_rot } = self;
        Some(match action {
            Action::Rot | Action::Wipe | Action::Rollback { .. } | Action::IgnoreSyncs { .. }
                if !can_rot =>
            {
                Sequel::Nothing
            }
            Action::Rot => {
                disk.rot(&mut Random::new(id));
                Sequel::Save
            }
            Action::Wipe => {
                disk.restore(&Image::new());
                Sequel::Save
            }
            Action::Rollback { millis } => {
                disk.earlier = Some(disk.files.durable());
                Sequel::End(Timer::Rollback, millis)
            }
            Action::IgnoreSyncs { millis } => {
                disk.ignores_syncs = true;
                Sequel::End(Timer::Syncs, millis)
            }
            Action::Glitch(glitch) => {
                disk.glitches.push(glitch);
                Sequel::Nothing
            }
            Action::Stall { job, millis } => {
                disk.stalled = Some(job);
                Sequel::End(Timer::Stall, millis)
            }
            Action::Fill => {
                disk.files.is_full = true;
                Sequel::End(Timer::Room, FULL_MILLIS)
            }
            Action::Crowd { free } => {
                disk.capacity = Some(disk.used().saturating_add(free));
                Sequel::End(Timer::Room, FULL_MILLIS)
            }
            Action::Outage { millis } => {
                disk.is_failing = true;
                Sequel::End(Timer::Recovery, millis)
            }
            Action::Delay { kinds, millis } => {
                links.delayed = kinds;
                Sequel::End(Timer::Delay, millis)
            }
            Action::Echo { millis } => {
                links.has_echoes = true;
                Sequel::End(Timer::Echo, millis)
            }
            _ => return None,
        })
    }

    /// Ends a fault, and returns the messages that it has held back.
    pub fn end(self, timer: Timer) -> Vec<(NodeId, Message)> {
        let Hardware { disk, links, .. } = self;
        match timer {
            Timer::Node(_) | Timer::Disk => {}
            Timer::Rollback => {
                if let Some(earlier) = disk.earlier.take() {
                    disk.restore(&earlier);
                }
            }
            Timer::Syncs => disk.ignores_syncs = false,
            Timer::Stall => disk.stalled = None,
            Timer::Room => {
                disk.files.is_full = false;
                disk.capacity = None;
            }
            Timer::Recovery => disk.is_failing = false,
            Timer::Delay => return links.release(),
            Timer::Echo => links.has_echoes = false,
        }
        Vec::new()
    }
}
