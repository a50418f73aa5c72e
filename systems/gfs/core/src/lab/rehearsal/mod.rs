//! Rehearsals: random runs of parts of a node, without consensus.
//!
//! A command costs a cluster a round of consensus, so its clients send few of each kind, and few
//! arrive late. A rehearsal applies hundreds in the same time, lets days pass, and checks the whole
//! state after each one.

mod chunks;
mod large;
mod names;
mod roles;
mod tree;
mod turns;

use model::Random;

use crate::witness::Checked;

/// The number of commands that a violation shows.
const SHOWN: usize = 12;

/// Performs the rehearsal that a seed draws.
pub fn perform(seed: u64) -> Checked {
    let mut random = Random::child(seed, "rehearsal");
    let mut commands = Vec::new();
    let result = match random.below(18) {
        0 if random.chance(1, 24) => large::rehearse(&mut random, &mut commands),
        0 => turns::rehearse(&mut random, &mut commands),
        1..4 => chunks::rehearse(&mut random, &mut commands),
        4..7 => names::rehearse(&mut random, &mut commands),
        _ => roles::rehearse(&mut random, &mut commands),
    };
    let last = &commands[commands.len().saturating_sub(SHOWN)..];
    result.map_err(|why| format!("rehearses `{}`, and then {why}", last.join("`, `")))
}
