//! The laws of a lattice, checked on random states of every data type.

use alloc::string::ToString;
use alloc::vec::Vec;

use model::{NodeId, Random};

use super::counter::{self, Counter, GrowOnlyCounter, Increment};
use super::multi_value::MultiValue;
use super::or_map::{self, OrMap};
use super::or_set::{self, OrSet};
use super::register::{LastWriterWins, Write};
use super::sequence::{self, Sequence};
use super::set::{Add, GrowOnlySet, TwoPhaseSet};
use super::{DataType, Shipping};

/// The number of copies, which belong to different nodes.
const COPIES: usize = 3;

/// Returns the merge of two states.
fn merged<T: DataType>(one: &T, other: &T) -> T {
    let mut merged = one.clone();
    merged.merge(other);
    merged
}

/// Updates copies at random, and lets some of the news reach other copies, as whole states or as
/// changes, in any order and more than once. Then checks that merging is commutative, associative
/// and idempotent, and that updates only raise a state.
fn check<T: DataType>(draw: impl Fn(&mut Random) -> T::Operation) {
    for seed in 0..200 {
        let mut random = Random::new(seed);
        let mut copies: Vec<T> = alloc::vec![T::default(); COPIES];
        let mut news = Vec::new();
        for _ in 0..12 {
            let node = random.below(COPIES as u64) as usize;
            let before = copies[node].clone();
            let change = before.change(NodeId(node as u16), draw(&mut random));
            copies[node].merge(&change);
            assert_eq!(merged(&before, &copies[node]), copies[node], "an update raises the state");
            let shipping = if random.chance(1, 2) { Shipping::States } else { Shipping::Changes };
            news.push(if shipping == Shipping::Changes { change } else { copies[node].clone() });
            let (to, arrives) = (random.below(COPIES as u64), random.below(news.len() as u64));
            copies[to as usize].merge(&news[arrives as usize]);
        }
        let [a, b, c] = &copies[..] else { unreachable!("There are three copies.") };
        assert_eq!(merged(a, b), merged(b, a), "merging is commutative");
        assert_eq!(merged(&merged(a, b), c), merged(a, &merged(b, c)), "merging is associative");
        assert_eq!(merged(a, a), *a, "merging is idempotent");
        assert_eq!(merged(&merged(a, b), b), merged(a, b), "a merge is above both states");
    }
}

#[test]
fn counters_are_lattices() {
    check::<GrowOnlyCounter>(|_| Increment);
    check::<Counter>(|random| match random.chance(1, 2) {
        true => counter::Operation::Increment,
        false => counter::Operation::Decrement,
    });
}

#[test]
fn sets_are_lattices() {
    let draw = |random: &mut Random| match random.chance(1, 2) {
        true => or_set::Operation::Add(random.below(3)),
        false => or_set::Operation::Remove(random.below(3)),
    };
    check::<GrowOnlySet>(|random| Add(random.below(9)));
    check::<TwoPhaseSet>(draw);
    check::<OrSet>(draw);
}

#[test]
fn registers_and_maps_are_lattices() {
    check::<LastWriterWins>(|random| Write(random.below(9)));
    check::<MultiValue>(|random| Write(random.below(9)));
    check::<OrMap>(|random| {
        let (key, value) = (random.below(3), random.below(9));
        match random.chance(2, 3) {
            true => or_map::Operation::Put { key, value },
            false => or_map::Operation::Remove { key },
        }
    });
}

#[test]
fn sequences_are_lattices() {
    check::<Sequence>(|random| {
        let at = random.below(5);
        match random.chance(3, 4) {
            true => sequence::Operation::Insert { at, piece: random.below(10).to_string() },
            false => sequence::Operation::Delete { at },
        }
    });
}
