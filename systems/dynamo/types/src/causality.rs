//! Names for writes, and for sets of them (Preguiça and others, "Dotted Version Vectors", 2010).

use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde::{Deserialize, Deserializer, Serialize};

use crate::few::Few;

/// One replica of one partition, for as long as it is sure to know all its own writes. A node that
/// may have lost one becomes another actor, so no two writes ever have the same dot.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Actor(pub u64);

/// A write: its actor, and its number among that actor's writes, from 1.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Dot {
    /// The replica that has executed it.
    pub actor: Actor,
    /// Its number there.
    pub count: u64,
}

/// The writes of each actor up to a number.
///
/// Invariant: the dots are in the order of their actors, one for each, and none has the count 0.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub struct VersionVector(Few<Dot>);

impl Actor {
    /// Returns the actor of a node with this random number.
    pub fn new(node: u16, random: u64) -> Actor {
        Actor(u64::from(node) << 48 | random & ((1 << 48) - 1))
    }
}

impl VersionVector {
    /// Returns the number of an actor's last write.
    pub fn count(&self, actor: Actor) -> u64 {
        self.0.binary_search_by_key(&actor, |dot| dot.actor).map_or(0, |at| self.0[at].count)
    }

    /// Returns whether it includes a write.
    pub fn contains(&self, dot: Dot) -> bool {
        self.count(dot.actor) >= dot.count
    }

    /// Returns whether it includes all writes of another one.
    pub fn covers(&self, other: &VersionVector) -> bool {
        other.0.iter().all(|dot| self.contains(*dot))
    }

    /// Includes a write, and the earlier ones of its actor.
    pub fn add(&mut self, dot: Dot) {
        match self.0.binary_search_by_key(&dot.actor, |dot| dot.actor) {
            Ok(at) => self.0[at].count = self.0[at].count.max(dot.count),
            Err(at) if dot.count > 0 => self.0.insert(at, dot),
            Err(_) => {}
        }
    }

    /// Includes all writes of another one.
    pub fn join(&mut self, other: &VersionVector) {
        other.0.iter().for_each(|dot| self.add(*dot));
    }

    /// Keeps only the actors for which it has more than another one.
    pub fn strip(&mut self, other: &VersionVector) {
        self.0.retain(|dot| !other.contains(*dot));
    }

    /// Returns the last write of each actor.
    pub fn dots(&self) -> &[Dot] {
        &self.0
    }

    /// Returns whether it includes no write.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl From<Vec<Dot>> for VersionVector {
    fn from(mut dots: Vec<Dot>) -> VersionVector {
        dots.retain(|dot| dot.count > 0);
        dots.sort_unstable_by_key(|dot| (dot.actor, u64::MAX - dot.count));
        dots.dedup_by_key(|dot| dot.actor);
        VersionVector(dots.into())
    }
}

impl<'de> Deserialize<'de> for VersionVector {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<VersionVector, D::Error> {
        Ok(match Few::<Dot>::deserialize(deserializer)? {
            Few::One(dot) if dot.count == 0 => VersionVector::default(),
            Few::One(dot) => VersionVector(Few::One(dot)),
            Few::Other(dots) => dots.into(),
        })
    }
}

impl Display for Dot {
    /// Writes the node, the end of the actor's random number, and the count.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}.{:02x}:{}", self.actor.0 >> 48, self.actor.0 as u8, self.count)
    }
}

impl Display for VersionVector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[")?;
        for (index, dot) in self.0.iter().enumerate() {
            write!(f, "{}{dot}", if index == 0 { "" } else { " " })?;
        }
        f.write_str("]")
    }
}
