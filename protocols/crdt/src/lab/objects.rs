//! What the content of each data type may be after its updates, and the updates themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;

use model::{NodeId, NodeSet, Random};
use monitors::ConvergentObject;

use super::Updates;
use crate::DataType;
use crate::counter::{self, Counter, GrowOnlyCounter, Increment};
use crate::multi_value::MultiValue;
use crate::or_map::{self, Entries, OrMap};
use crate::or_set::{self, Elements};
use crate::register::{Content, LastWriterWins, Write};
use crate::sequence::{self, Sequence, Text};
use crate::set::{Add, GrowOnlySet};

/// The updates that nodes have made, with how often each was made.
type Made<O> = BTreeMap<(NodeId, O), u32>;

/// The content of a counter is the sum of all updates.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct CountedUpdates;

/// The content of a grow-only counter is the number of increments.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct OnlyIncrements;

/// A set has the elements that were added and never removed. Of the others, it may have any.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct KeptElements<T>(PhantomData<T>);

/// A grow-only set has all elements that were added.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct AllElements;

/// A register has a value that was written.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LastWrite;

/// A multi-value register has values that were written, at most one of each correct node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct AllValues;

/// A map has the keys that were written and never removed, with values that were written for them.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct MapWrites;

/// A text consists of pieces that were inserted, each once.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Pieces;

/// Checks the elements of a set: each was added, and those that a correct node has added are there,
/// unless they were removed.
fn check_elements(
    content: &BTreeSet<u64>,
    added: &[(NodeId, u64)],
    removed: &BTreeSet<u64>,
    correct: NodeSet,
) -> Result<(), String> {
    if let Some(element) = content.iter().find(|element| !added.iter().any(|(_, e)| e == *element))
    {
        return Err(format!("{element} is in the set, but no node added it."));
    }
    let is_lost = |(node, element): &&(NodeId, u64)| {
        correct.contains(*node) && !removed.contains(element) && !content.contains(element)
    };
    match added.iter().find(is_lost) {
        Some((node, element)) => {
            Err(format!("{node} added {element}, and no node removed it: it is lost."))
        }
        None => Ok(()),
    }
}

impl ConvergentObject for CountedUpdates {
    type Operation = counter::Operation;
    type Content = i64;

    fn check(
        updates: &Made<counter::Operation>,
        correct: NodeSet,
        &content: &i64,
    ) -> Result<(), String> {
        let (mut least, mut most) = (0, 0);
        for (&(node, operation), &count) in updates {
            let (certain, count) = (correct.contains(node), i64::from(count));
            match operation {
                counter::Operation::Increment => {
                    least += if certain { count } else { 0 };
                    most += count;
                }
                counter::Operation::Decrement => {
                    least -= count;
                    most -= if certain { count } else { 0 };
                }
            }
        }
        match (least..=most).contains(&content) {
            true => Ok(()),
            false => Err(format!("The counter is {content}, not {least} to {most}.")),
        }
    }
}

impl ConvergentObject for OnlyIncrements {
    type Operation = Increment;
    type Content = u64;

    fn check(updates: &Made<Increment>, correct: NodeSet, &content: &u64) -> Result<(), String> {
        let sum = |is_counted: &dyn Fn(NodeId) -> bool| -> u64 {
            let counted = updates.iter().filter(|((node, _), _)| is_counted(*node));
            counted.map(|(_, count)| u64::from(*count)).sum()
        };
        let (least, most) = (sum(&|node| correct.contains(node)), sum(&|_| true));
        match (least..=most).contains(&content) {
            true => Ok(()),
            false => Err(format!("The counter is {content}, not {least} to {most}.")),
        }
    }
}

impl<T: DataType> ConvergentObject for KeptElements<T> {
    type Operation = or_set::Operation;
    type Content = Elements;

    fn check(
        updates: &Made<or_set::Operation>,
        correct: NodeSet,
        Elements(content): &Elements,
    ) -> Result<(), String> {
        let (mut added, mut removed) = (Vec::new(), BTreeSet::new());
        for (node, operation) in updates.keys() {
            match operation {
                or_set::Operation::Add(element) => added.push((*node, *element)),
                or_set::Operation::Remove(element) => _ = removed.insert(*element),
            }
        }
        check_elements(content, &added, &removed, correct)
    }
}

impl ConvergentObject for AllElements {
    type Operation = Add;
    type Content = Elements;

    fn check(
        updates: &Made<Add>,
        correct: NodeSet,
        Elements(content): &Elements,
    ) -> Result<(), String> {
        let added: Vec<_> = updates.keys().map(|(node, Add(element))| (*node, *element)).collect();
        check_elements(content, &added, &BTreeSet::new(), correct)
    }
}

impl ConvergentObject for LastWrite {
    type Operation = Write;
    type Content = Content;

    fn check(updates: &Made<Write>, correct: NodeSet, content: &Content) -> Result<(), String> {
        let is_written = |value| updates.keys().any(|&(_, Write(other))| other == value);
        match content.0 {
            Some(value) if !is_written(value) => Err(format!("No node has written {value}.")),
            None if updates.keys().any(|(node, _)| correct.contains(*node)) => {
                Err("A correct node has written, but the register is empty.".to_string())
            }
            _ => Ok(()),
        }
    }
}

impl ConvergentObject for AllValues {
    type Operation = Write;
    type Content = Elements;

    fn check(
        updates: &Made<Write>,
        correct: NodeSet,
        Elements(content): &Elements,
    ) -> Result<(), String> {
        let mut writers = NodeSet::EMPTY;
        for value in content {
            // No two random writes have the same value.
            let writer = updates.keys().find(|(_, Write(written))| written == value);
            match writer {
                None => return Err(format!("No node has written {value}.")),
                // If a node has crashed, its last write may be lost that replaced the one before.
                Some((node, _)) if correct.contains(*node) && !writers.insert(*node) => {
                    return Err(format!("{node} has replaced one of its values, but both stay."));
                }
                Some(_) => {}
            }
        }
        match content.is_empty() && updates.keys().any(|(node, _)| correct.contains(*node)) {
            true => Err("A correct node has written, but the register is empty.".to_string()),
            false => Ok(()),
        }
    }
}

impl ConvergentObject for MapWrites {
    type Operation = or_map::Operation;
    type Content = Entries;

    fn check(
        updates: &Made<or_map::Operation>,
        correct: NodeSet,
        Entries(content): &Entries,
    ) -> Result<(), String> {
        let (mut written, mut removed) = (Vec::new(), BTreeSet::new());
        for (node, operation) in updates.keys() {
            match operation {
                or_map::Operation::Put { key, .. } => written.push((*node, *key)),
                or_map::Operation::Remove { key } => _ = removed.insert(*key),
            }
        }
        for (&key, values) in content {
            let is_written = |value: &u64| {
                let put = or_map::Operation::Put { key, value: *value };
                updates.keys().any(|(_, operation)| *operation == put)
            };
            if let Some(value) = values.iter().find(|value| !is_written(value)) {
                return Err(format!("Key {key} has the value {value}, which no node has written."));
            }
        }
        check_elements(&content.keys().copied().collect(), &written, &removed, correct)
    }
}

impl ConvergentObject for Pieces {
    type Operation = sequence::Operation;
    type Content = Text;

    fn check(
        updates: &Made<sequence::Operation>,
        correct: NodeSet,
        Text(content): &Text,
    ) -> Result<(), String> {
        // For each piece, how often all nodes, and correct nodes, have inserted it.
        let mut inserted: BTreeMap<&str, (u32, u32)> = BTreeMap::new();
        let mut deletions = 0;
        for ((node, operation), count) in updates {
            match operation {
                sequence::Operation::Insert { piece, .. } => {
                    let counts = inserted.entry(piece).or_default();
                    counts.0 += count;
                    counts.1 += if correct.contains(*node) { *count } else { 0 };
                }
                sequence::Operation::Delete { .. } => deletions += count,
            }
        }
        let mut missing = 0;
        for (piece, (most, least)) in &inserted {
            let found = content.iter().filter(|other| other == piece).count() as u32;
            if found > *most {
                return Err(format!("{piece:?} is in the text more often than it was inserted."));
            }
            missing += least.saturating_sub(found);
        }
        if content.iter().any(|piece| !inserted.contains_key(piece.as_str())) {
            return Err("The text has a piece that no node has inserted.".to_string());
        }
        match missing > deletions {
            true => Err(format!("{missing} pieces are missing after {deletions} deletions.")),
            false => Ok(()),
        }
    }
}

impl Updates for OnlyIncrements {
    type Type = GrowOnlyCounter;

    fn choices(_: NodeId) -> Vec<Increment> {
        vec![Increment]
    }

    fn draw(_: u64, _: &mut Random) -> Increment {
        Increment
    }
}

impl Updates for CountedUpdates {
    type Type = Counter;

    fn choices(_: NodeId) -> Vec<counter::Operation> {
        vec![counter::Operation::Increment, counter::Operation::Decrement]
    }

    fn draw(_: u64, random: &mut Random) -> counter::Operation {
        let is_up = random.chance(2, 3);
        if is_up { counter::Operation::Increment } else { counter::Operation::Decrement }
    }
}

impl<T> Updates for KeptElements<T>
where
    T: DataType<Operation = or_set::Operation, Content = Elements> + Send + Sync,
{
    type Type = T;

    fn choices(_: NodeId) -> Vec<or_set::Operation> {
        vec![or_set::Operation::Add(1), or_set::Operation::Remove(1)]
    }

    /// Draws from few elements, so that nodes add and remove the same ones.
    fn draw(_: u64, random: &mut Random) -> or_set::Operation {
        let element = random.below(20);
        match random.chance(2, 3) {
            true => or_set::Operation::Add(element),
            false => or_set::Operation::Remove(element),
        }
    }
}

impl Updates for AllElements {
    type Type = GrowOnlySet;

    fn choices(node: NodeId) -> Vec<Add> {
        vec![Add(u64::from(node.0) + 1), Add(9)]
    }

    fn draw(_: u64, random: &mut Random) -> Add {
        Add(random.below(100))
    }
}

impl Updates for LastWrite {
    type Type = LastWriterWins;

    fn choices(node: NodeId) -> Vec<Write> {
        vec![Write(u64::from(node.0))]
    }

    fn draw(count: u64, _: &mut Random) -> Write {
        Write(count)
    }
}

impl Updates for AllValues {
    type Type = MultiValue;

    fn choices(node: NodeId) -> Vec<Write> {
        vec![Write(u64::from(node.0) + 1)]
    }

    fn draw(count: u64, _: &mut Random) -> Write {
        Write(count)
    }
}

impl Updates for MapWrites {
    type Type = OrMap;

    fn choices(node: NodeId) -> Vec<or_map::Operation> {
        let value = u64::from(node.0) + 1;
        vec![or_map::Operation::Put { key: 1, value }, or_map::Operation::Remove { key: 1 }]
    }

    /// Draws from few keys, so that nodes write and remove the same ones.
    fn draw(count: u64, random: &mut Random) -> or_map::Operation {
        let key = random.below(10);
        match random.chance(2, 3) {
            true => or_map::Operation::Put { key, value: count },
            false => or_map::Operation::Remove { key },
        }
    }
}

impl Updates for Pieces {
    type Type = Sequence;

    /// Returns insertions and a deletion at the beginning. The pieces show which node inserts them.
    fn choices(node: NodeId) -> Vec<sequence::Operation> {
        let pieces = ["a", "b"].map(|letter| format!("{letter}{}", node.0));
        let [first, second] = pieces.map(|piece| sequence::Operation::Insert { at: 0, piece });
        vec![first, second, sequence::Operation::Delete { at: 0 }]
    }

    /// Draws places near the beginning, so that nodes often insert at the same one.
    fn draw(count: u64, random: &mut Random) -> sequence::Operation {
        let at = random.below(5);
        match random.chance(3, 4) {
            true => sequence::Operation::Insert { at, piece: count.to_string() },
            false => sequence::Operation::Delete { at },
        }
    }
}
