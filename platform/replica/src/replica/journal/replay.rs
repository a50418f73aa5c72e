//! Turns the entries of a journal into changes, and a base with its changes into a machine.

use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::ops::RangeInclusive;

use super::labels::{Point, slot_of};
use super::window::Entry;
use crate::Machine;
use crate::replica::interface::Command;
use crate::replica::state::State;

/// Consecutive slots with the same time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Change {
    /// The position of the last one.
    pub position: u64,
    /// The microseconds since 1970.
    pub time: u64,
    /// What [`Replay::apply`] takes.
    pub bytes: Vec<u8>,
}

/// The error for bytes that cannot be decoded, or that do not continue the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Damaged;

/// A machine that follows a log without being a member.
#[derive(Debug)]
pub struct Replay<M>(State<M>);

/// Returns the changes in a piece that follows a position. Their times do not decrease, and are
/// moved into the range in which they can have been committed, which limits the harm of a leader's
/// wrong clock. If that range is empty, its start counts.
///
/// # Errors
/// Fails unless the piece has the next slots.
pub fn changes_in(
    mut piece: &[u8],
    after: u64,
    times: RangeInclusive<u64>,
) -> Result<Vec<Change>, Damaged> {
    let mut changes: Vec<Change> = Vec::new();
    let mut slot = slot_of(after);
    let mut time = *times.start();
    while !piece.is_empty() {
        let entry = Entry::take(&mut piece).ok_or(Damaged)?;
        slot += 1;
        if slot_of(entry.position) != slot {
            return Err(Damaged);
        }
        time = time.max(entry.time.min(*times.end()));
        if changes.last().is_none_or(|last| last.time != time) {
            let bytes = postcard::to_vec(&slot).expect("A vector has room.");
            changes.push(Change { position: entry.position, time, bytes });
        }
        let last = changes.last_mut().expect("The first entry begins a change.");
        last.position = entry.position;
        last.bytes.extend_from_slice(entry.command);
    }
    Ok(changes)
}

impl<M: Machine> Replay<M> {
    /// Begins with the first record of a base.
    ///
    /// # Errors
    /// Fails if it is none.
    pub fn new(record: &[u8]) -> Result<Replay<M>, Damaged> {
        let (slot, time, sessions) = postcard::from_bytes_exact(record).map_err(|_| Damaged)?;
        Ok(Replay(State { slot, time, sessions, ..State::new(M::default()) }))
    }

    /// Adds the next record of the base.
    ///
    /// # Errors
    /// Fails if it is no part of this machine.
    pub fn add_part(&mut self, record: &[u8]) -> Result<(), Damaged> {
        self.0.machine.add_part(postcard::from_bytes_exact(record).map_err(|_| Damaged)?);
        Ok(())
    }

    /// Executes the next change. The base may already have its first slots.
    ///
    /// # Errors
    /// Fails if slots are missing before it, or if it does not lead to its position.
    pub fn apply(&mut self, position: u64, change: &[u8]) -> Result<(), Damaged> {
        let (mut slot, mut rest) = postcard::take_from_bytes::<u64>(change).map_err(|_| Damaged)?;
        if slot > self.0.slot + 1 {
            return Err(Damaged);
        }
        while !rest.is_empty() {
            let command: Option<Command<M::Command>>;
            (command, rest) = postcard::take_from_bytes(rest).map_err(|_| Damaged)?;
            if slot > self.0.slot {
                self.0.execute(command);
            }
            slot += 1;
        }
        if Point::of(&self.0).position() == position { Ok(()) } else { Err(Damaged) }
    }

    /// Returns the machine.
    pub fn into_machine(self) -> M {
        self.0.machine
    }
}

impl Display for Damaged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the commands cannot be read by this release, or do not continue the log")
    }
}

impl core::error::Error for Damaged {}
