//! Version vectors as vector clocks: one covers another exactly if its event happened later.

use std::cmp::Ordering;
use std::fmt::{self, Display};

use dynamo_types::{Actor, Dot, VersionVector};
use model::{NodeId, Random};
use monitors::{CausalTimestamps, Monitor};
use serde::{Deserialize, Serialize};

use super::{assert_caught, assert_holds};

const NODES: u16 = 4;
const EVENTS: u64 = 120;

/// A version vector, in the partial order of [`VersionVector::covers`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Timestamp(VersionVector);

/// The message that an event sends, the one that it receives, and its timestamp.
type Event = (Option<u64>, Option<u64>, Timestamp);

/// A wrong use of the vectors.
#[derive(Clone, Copy, PartialEq)]
enum Defect {
    /// A receiver ignores the vector of a message.
    SkipsJoin,
    /// Two nodes write as one actor.
    SharesActor,
}

#[test]
fn version_vectors_characterize_causality() {
    assert_holds(|seed| run(seed, None));
}

#[test]
fn the_monitor_catches_a_missing_join_and_a_shared_actor() {
    assert_caught(" happened before", |seed| run(seed, Some(Defect::SkipsJoin)));
    assert_caught("did not happen before", |seed| run(seed, Some(Defect::SharesActor)));
}

/// Lets nodes write, receive any earlier message, and become new actors.
fn run(seed: u64, defect: Option<Defect>) -> Result<(), String> {
    let mut random = Random::new(seed);
    let monitor = &mut CausalTimestamps::<u64, Timestamp>::new();
    let mut actors = Vec::from_iter((0..NODES).map(|node| Actor::new(node, random.bits())));
    if defect == Some(Defect::SharesActor) {
        actors[1] = actors[0];
    }
    let mut vectors = vec![VersionVector::default(); NODES.into()];
    let mut messages = Vec::new();
    for number in 0..EVENTS {
        let node = NodeId(random.below(NODES.into()) as u16);
        if random.chance(1, 20) {
            actors[node.index()] = Actor::new(node.0, random.bits());
        }
        let (actor, vector) = (actors[node.index()], &mut vectors[node.index()]);
        let received = (number > 0 && random.chance(1, 2)).then(|| random.below(number));
        match received {
            Some(_) if defect == Some(Defect::SkipsJoin) => {}
            Some(message) => vector.join(&messages[message as usize]),
            None => Monitor::<(), Event>::requested(monitor, node, &()),
        }
        vector.add(Dot { actor, count: vector.count(actor) + 1 });
        messages.push(vector.clone());
        let event = (Some(number), received, Timestamp(vector.clone()));
        Monitor::<(), Event>::indicated(monitor, node, &event)?;
    }
    Ok(())
}

impl PartialOrd for Timestamp {
    fn partial_cmp(&self, other: &Timestamp) -> Option<Ordering> {
        match (self.0.covers(&other.0), other.0.covers(&self.0)) {
            (true, true) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Greater),
            (false, true) => Some(Ordering::Less),
            (false, false) => None,
        }
    }
}

impl Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
