//! Decides which executed writes a new order undoes.
//!
//! The paper undoes every tentative write that a late one precedes (Terry 1995, 6). But two writes
//! whose *footprints* share no part of the database have the same results in either order. So the
//! replica undoes only the writes that are connected, through shared parts, to one that is new or
//! has overtaken another. The rest commute with all of these, and keep their order among
//! themselves. The result is therefore that of a full redo.
//!
//! The connection must be transitive, and goes in both directions: an undo takes a row back to the
//! committed state, which removes the changes of all earlier writes too.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::mutant::Mutant;
use crate::write::WriteId;

/// A part of a database. Its numbers may be hashes: a collision only causes a needless redo.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Part {
    /// A set of items, such as the rows of a table.
    pub area: u64,
    /// One of those items, or else all of them.
    pub item: Option<u64>,
}

/// The parts that a write may read or change, wherever the order puts it.
pub type Footprint = Vec<Part>;

/// The executed writes that must be redone.
#[derive(Default, Debug)]
pub struct Dependents {
    /// Their names.
    pub writes: BTreeSet<WriteId>,
    /// Their parts, and those of the new writes. No write that stays has any of these.
    pub parts: BTreeSet<Part>,
}

impl Part {
    /// Returns all items of an area.
    pub const fn whole(area: u64) -> Part {
        Part { area, item: None }
    }

    /// Returns one item of an area.
    pub const fn one(area: u64, item: u64) -> Part {
        Part { area, item: Some(item) }
    }
}

/// Returns the `executed` writes that must be undone to reach an order, unless that order lacks
/// one of them. Each write of the order has a footprint.
pub(crate) fn dependents(
    executed: &[WriteId],
    order: &[WriteId],
    footprints: &[Footprint],
    mutant: Option<Mutant>,
) -> Option<Dependents> {
    assert!(order.len() == footprints.len(), "Each write must have a footprint.");
    let places = BTreeMap::from_iter(executed.iter().zip(0_usize..));
    let former_places = Vec::from_iter(order.iter().map(|id| places.get(id).copied()));
    if former_places.iter().flatten().count() < executed.len() {
        return None;
    }
    let mut pending = displaced(&former_places);
    let mut is_affected = Vec::from_iter(order.iter().map(|_| false));
    for &index in &pending {
        is_affected[index] = true;
    }
    let mut holders = BTreeMap::<Part, Vec<usize>>::new();
    for (index, footprint) in footprints.iter().enumerate() {
        for part in footprint {
            holders.entry(*part).or_default().push(index);
        }
    }
    while let Some(index) = pending.pop() {
        for part in &footprints[index] {
            for holder in take_holders(&mut holders, *part) {
                if !is_affected[holder] && mutant != Some(Mutant::KeepsIndirectDependents) {
                    pending.push(holder);
                }
                is_affected[holder] = true;
            }
        }
    }
    let mut dependents = Dependents::default();
    for index in (0..order.len()).filter(|index| is_affected[*index]) {
        dependents.parts.extend(&footprints[index]);
        if former_places[index].is_some() {
            dependents.writes.insert(order[index].clone());
        }
    }
    Some(dependents)
}

/// Returns the indexes of the writes that are new, or now precede one that was executed earlier.
fn displaced(former_places: &[Option<usize>]) -> Vec<usize> {
    let mut displaced = Vec::new();
    let mut lowest_later_place = usize::MAX;
    for (index, place) in former_places.iter().enumerate().rev() {
        match *place {
            Some(place) if place < lowest_later_place => lowest_later_place = place,
            _ => displaced.push(index),
        }
    }
    displaced
}

/// Removes and returns the holders of all parts that overlap one. So each is visited once.
fn take_holders(holders: &mut BTreeMap<Part, Vec<usize>>, part: Part) -> Vec<usize> {
    let whole = Part::whole(part.area);
    if part == whole {
        let area = whole..=Part::one(part.area, u64::MAX);
        return holders.extract_if(area, |_, _| true).flat_map(|(_, it)| it).collect();
    }
    [whole, part].iter().filter_map(|it| holders.remove(it)).flatten().collect()
}
