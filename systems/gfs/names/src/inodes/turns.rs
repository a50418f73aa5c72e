//! The order of the requests for a file.
//!
//! A write is answered before it is durable, so later requests must not overtake it. A request
//! waits for the earlier writes that it overlaps. Writes to different bytes run together.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Range;

use crate::contents::FileId;

/// The bytes of a file that a request needs.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Access {
    /// It writes these.
    Write(Range<u64>),
    /// It depends on all of them. Nothing waits for it, because it is never answered early.
    Whole,
}

/// The writes in progress and the requests that wait for them, each under a number.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Turns(BTreeMap<FileId, Vec<Turn>>);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Turn {
    number: u64,
    access: Access,
    /// The number of earlier writes that it overlaps.
    obstacles: usize,
}

impl Turns {
    /// Adds a request, and returns whether it may begin now.
    pub fn enter(&mut self, file: FileId, number: u64, access: Access) -> bool {
        let earlier = self.0.get(&file).into_iter().flatten();
        let obstacles = earlier.filter(|it| it.access.blocks(&access)).count();
        if obstacles > 0 || access != Access::Whole {
            self.0.entry(file).or_default().push(Turn { number, access, obstacles });
        }
        obstacles == 0
    }

    /// Removes a request that has ended, and returns those that may begin now.
    pub fn leave(&mut self, file: FileId, number: u64) -> Vec<u64> {
        let mut ready = Vec::new();
        let Some(turns) = self.0.get_mut(&file) else { return ready };
        let Some(index) = turns.iter().position(|it| it.number == number) else { return ready };
        let ended = turns.remove(index).access;
        for later in turns[index..].iter_mut().filter(|it| ended.blocks(&it.access)) {
            later.obstacles -= 1;
            ready.extend((later.obstacles == 0).then_some(later.number));
        }
        turns.retain(|it| it.obstacles > 0 || it.access != Access::Whole);
        if turns.is_empty() {
            self.0.remove(&file);
        }
        ready
    }
}

impl Access {
    fn blocks(&self, later: &Access) -> bool {
        match (self, later) {
            (Access::Whole, _) => false,
            (Access::Write(_), Access::Whole) => true,
            (Access::Write(own), Access::Write(other)) => {
                own.start < other.end && other.start < own.end
            }
        }
    }
}
