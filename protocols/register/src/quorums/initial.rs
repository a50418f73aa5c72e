//! The copies that the homes have at the start, as an exercise gives them.

use std::collections::BTreeSet;

use exhibit::Setting;
use model::NodeId;

use crate::abd::{Timestamp, Version};

/// The time and the value of each home's copy, from `n0` on. Prints as `10@5,-,8@3`.
#[derive(Clone, Debug, Default)]
pub struct InitialCopies(Vec<Option<(u64, u64)>>);

impl InitialCopies {
    /// Returns the number of homes in the list.
    pub(super) fn homes(&self) -> usize {
        self.0.len()
    }

    /// Returns the copy of a home. The first home that has a copy counts as its writer.
    pub(super) fn version(&self, home: NodeId) -> Option<Version<u64>> {
        let (number, value) = (*self.0.get(home.index())?)?;
        let writer = self.0.iter().position(|copy| *copy == Some((number, value)))?;
        let timestamp = Timestamp { number, writer: NodeId(writer as u16) };
        Some(Version { timestamp, value: Some(value) })
    }

    /// Returns the written values, oldest first, each with whether its write is complete: whether
    /// `quorum` homes have it or a later one.
    pub(super) fn writes(&self, quorum: usize) -> impl Iterator<Item = (u64, bool)> {
        let writes: BTreeSet<(u64, u64)> = self.0.iter().flatten().copied().collect();
        writes.into_iter().map(move |(time, value)| {
            let homes = self.0.iter().flatten().filter(|(other, _)| *other >= time);
            (value, homes.count() >= quorum)
        })
    }
}

impl Setting for InitialCopies {
    fn show(&self) -> String {
        let show = |copy: &Option<(u64, u64)>| {
            copy.map_or("-".to_string(), |(time, value)| format!("{value}@{time}"))
        };
        let copies: Vec<String> = self.0.iter().map(show).collect();
        if copies.is_empty() { "none".to_string() } else { copies.join(",") }
    }

    fn read(text: &str) -> Result<InitialCopies, String> {
        if text == "none" {
            return Ok(InitialCopies::default());
        }
        let copies = text.split(',').map(read_copy).collect::<Result<Vec<_>, _>>()?;
        let writes = Vec::from_iter(copies.iter().flatten().collect::<BTreeSet<_>>());
        if let Some(pair) = writes.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            let (&(time, one), &(_, other)) = (pair[0], pair[1]);
            return Err(format!(
                "gives {one} and {other} the same time {time}; give each write a time of its own"
            ));
        }
        Ok(InitialCopies(copies))
    }
}

/// Parses one copy. A time has 32 bits, so that later writes never run out of numbers.
fn read_copy(text: &str) -> Result<Option<(u64, u64)>, String> {
    if text == "-" {
        return Ok(None);
    }
    let copy = text.split_once('@').and_then(|(value, time)| {
        let time = time.parse::<u32>().ok().filter(|time| *time > 0)?;
        Some((u64::from(time), value.parse().ok()?))
    });
    copy.map(Some).ok_or_else(|| {
        format!(
            "takes VALUE@TIME or - for each replica, with times from 1 to {}, such as 10@5,-,8@3, \
             not {text:?}",
            u32::MAX
        )
    })
}
