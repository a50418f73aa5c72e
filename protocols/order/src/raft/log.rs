//! The log of a node.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::NodeSet;
use model::order::Configurations;
use serde::{Deserialize, Serialize};

use super::members::Members;

/// The position of an entry: its index, counted from 1, and the term of the leader that appended
/// it. Index 0 in term 0 is the position before the first entry. Prints as `3@1`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
pub struct Position {
    /// The index, counted from 1.
    pub index: u64,
    /// The leader's term.
    pub term: u64,
}

impl Position {
    /// Returns whether a log that ends here is at least as up to date as one that ends at `other`:
    /// the later term wins, then the longer log (Raft §5.4.1).
    pub fn is_up_to_date_with(self, other: Position) -> bool {
        (self.term, self.index) >= (other.term, other.index)
    }

    /// Returns the more up-to-date of two ends of a log.
    pub(super) fn or_later(self, other: Position) -> Position {
        if self.is_up_to_date_with(other) { self } else { other }
    }
}

impl fmt::Debug for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}

impl Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.index, self.term)
    }
}

/// An entry of the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Entry<V> {
    /// The term of the leader that appended it.
    pub term: u64,
    /// What the entry says.
    pub content: Content<V>,
}

/// The content of an entry.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Content<V> {
    /// Nothing: a leader begins its term with such an entry.
    NoOp,
    /// A command of the layer above.
    Command(V),
    /// The members from this entry on.
    Members(Members),
}

impl<V> Content<V> {
    /// Returns the command, if there is one.
    pub fn command(&self) -> Option<&V> {
        match self {
            Content::Command(command) => Some(command),
            Content::NoOp | Content::Members(_) => None,
        }
    }
}

impl<V: Display> Display for Content<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Content::NoOp => f.write_str("no-op"),
            Content::Command(command) => write!(f, "{command}"),
            Content::Members(members) => write!(f, "members {members}"),
        }
    }
}

/// The place from which a log continues: the position of the last entry that it no longer has, and
/// the members at that point.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Base {
    /// The position of the last entry before the log.
    pub position: Position,
    /// The members after that entry.
    pub members: Members,
}

impl Display for Base {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.position, self.members)
    }
}

/// The entries of a node after its base.
///
/// Invariants:
/// - every entry up to the base is committed, so it is the same on all nodes that have it;
/// - terms never decrease from one entry to the next;
/// - entries up to `saved` are on disk or being written to it;
/// - entries after `saved` exist only at a leader, which has not sent them and deletes them when it
///   steps down;
/// - `members` has the base's members, then those of every entry that changes them, by index.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Log<V> {
    base: Position,
    entries: Vec<Entry<V>>,
    saved: u64,
    pub(super) members: Vec<(u64, Members)>,
}

impl<V: Clone> Log<V> {
    /// Creates a log without entries that continues from `base`.
    pub fn new(base: Base) -> Log<V> {
        let Base { position, members } = base;
        let members = Vec::from([(position.index, members)]);
        Log { base: position, entries: Vec::new(), saved: position.index, members }
    }

    /// Returns the position of the last entry that the log no longer has.
    pub fn base(&self) -> Position {
        self.base
    }

    /// Returns the position of the last entry, or the base if there is none.
    pub fn last(&self) -> Position {
        let index = self.base.index + self.entries.len() as u64;
        Position { index, term: self.entries.last().map_or(self.base.term, |entry| entry.term) }
    }

    /// Returns the index of the last saved entry.
    pub fn saved(&self) -> u64 {
        self.saved
    }

    /// Returns the members that are in effect: those of the last entry that changes them.
    pub fn members(&self) -> Members {
        self.members_at(u64::MAX)
    }

    /// Returns the index of the last entry that changes the members, or that of the base.
    pub fn members_index(&self) -> u64 {
        self.members.last().map_or(0, |(index, _)| *index)
    }

    /// Returns the members that may still count if only the entries up to `commit` are certain:
    /// those after that entry, and all later ones.
    pub fn possible_members(&self, commit: u64) -> impl Iterator<Item = Members> {
        let certain = self.members.iter().rposition(|(index, _)| *index <= commit);
        self.members[certain.unwrap_or(0)..].iter().map(|(_, members)| *members)
    }

    /// Returns the configurations in the log, given that the entries up to `commit` are committed.
    pub(crate) fn configurations(&self, commit: u64) -> Configurations {
        let members = self.members();
        let possible = self.possible_members(commit);
        // A joint configuration has only voters that the one before it names. Skipping it lets a
        // leader that ends a change go on counting while its machine is busy.
        let mut earlier = self.members.iter().rev().skip(1);
        let previous = earlier.find(|(_, members)| !members.is_joint());
        Configurations {
            voters: members.voters.union(members.outgoing),
            named: possible.fold(NodeSet::EMPTY, |named, members| named.union(members.all())),
            last_slot: self.members_index(),
            previous_slot: previous.map_or(0, |(index, _)| *index),
        }
    }

    /// Returns the members after the entry at `index`, which must not be before the base.
    fn members_at(&self, index: u64) -> Members {
        let mut known = self.members.iter().rev();
        known.find(|(at, _)| *at <= index).map_or(Members::default(), |(_, members)| *members)
    }

    /// Returns the place from which another log can continue after the entry at `index`, if this
    /// log still knows it.
    pub fn base_at(&self, index: u64) -> Option<Base> {
        let position = self.position(index)?;
        Some(Base { position, members: self.members_at(index) })
    }

    /// Returns the term of the entry at `index`, or that of the base.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        match index.checked_sub(self.base.index)? {
            0 => Some(self.base.term),
            after => self.entries.get(after as usize - 1).map(|entry| entry.term),
        }
    }

    /// Returns the position of the entry at `index`.
    pub fn position(&self, index: u64) -> Option<Position> {
        self.term_at(index).map(|term| Position { index, term })
    }

    /// Returns whether the log has an entry with this index and term, or had it before its base.
    /// Entries up to the base are committed, so no leader has others there.
    pub fn contains(&self, position: Position) -> bool {
        position.index < self.base.index || self.term_at(position.index) == Some(position.term)
    }

    /// Returns the entry at `index`, counted from 1.
    pub fn entry(&self, index: u64) -> Option<&Entry<V>> {
        self.entries.get(index.checked_sub(self.base.index + 1)? as usize)
    }

    /// Returns the entries after `index`, or all entries if the base is later.
    pub fn entries_after(&self, index: u64) -> &[Entry<V>] {
        let from = index.saturating_sub(self.base.index) as usize;
        self.entries.get(from..).unwrap_or_default()
    }

    /// Returns whether the entries after an index may take long on a narrow link: they fill an
    /// eighth of a message, which a served node sends in a quarter of a second at 4 Mbit/s. A state
    /// that replaces them counts as heavy, too.
    pub(crate) fn is_heavy_after(
        &self,
        index: u64,
        weight_of: fn(&V) -> usize,
        full: usize,
    ) -> bool {
        let commands = self.entries_after(index).iter().filter_map(|entry| entry.content.command());
        let mut sums = commands.scan(0, |sum, command| {
            *sum += weight_of(command);
            Some(*sum)
        });
        index < self.base.index || sums.any(|sum| sum >= full.div_ceil(8))
    }

    /// Appends an entry that is not yet saved.
    pub fn push(&mut self, entry: Entry<V>) {
        assert!(entry.term >= self.last().term, "Terms must not decrease along the log.");
        if let Content::Members(members) = entry.content {
            self.members.push((self.last().index + 1, members));
        }
        self.entries.push(entry);
    }

    /// Marks the entries up to `index` as saved.
    pub fn mark_saved(&mut self, index: u64) {
        assert!(index <= self.last().index, "A saved entry must be in the log.");
        self.saved = index;
    }

    /// Deletes the entries that are not saved.
    pub fn delete_unsaved(&mut self) {
        self.truncate(self.saved);
    }

    /// Replaces the entries after `index` with entries that the current step saves.
    pub fn replace_after(&mut self, index: u64, entries: &[Entry<V>]) {
        assert!(index <= self.last().index, "The log must not have a gap.");
        assert!(index >= self.base.index, "Entries up to the base never change.");
        self.truncate(index);
        entries.iter().for_each(|entry| self.push(entry.clone()));
        self.saved = self.last().index;
    }

    /// Deletes the entries after `index`, and with them the members that they introduced.
    fn truncate(&mut self, index: u64) {
        self.entries.truncate((index - self.base.index) as usize);
        self.members.retain(|(at, _)| *at <= index.max(self.base.index));
    }

    /// Discards the entries up to `index`, which must be committed.
    pub fn discard_up_to(&mut self, index: u64) {
        let Some(base) = self.base_at(index.min(self.saved)) else {
            return; // They were discarded before.
        };
        self.entries.drain(..(base.position.index - self.base.index) as usize);
        // After a restart, the log has held everything since the last checkpoint.
        if self.entries.capacity() > 8 * self.entries.len() {
            self.entries.shrink_to_fit();
        }
        self.base = base.position;
        self.members.retain(|(at, _)| *at > base.position.index);
        self.members.insert(0, (base.position.index, base.members));
    }

    /// Continues from `base`. Keeps the entries after it if the log contains the base, because they
    /// may be committed.
    pub fn restore(&mut self, base: Base) {
        if self.position(base.position.index) == Some(base.position) {
            return self.discard_up_to(base.position.index);
        }
        *self = Log::new(base);
    }

    /// Returns the last position up to `limit.index` whose term is at most `limit.term`, or `limit`
    /// itself if it is before the base. Terms never decrease along a log, so a log with an entry at
    /// `limit` cannot share a later entry with this one.
    pub fn last_possible_match(&self, limit: Position) -> Position {
        let end = limit.index.min(self.last().index);
        let Some(after) = end.checked_sub(self.base.index) else {
            return limit;
        };
        let entries = &self.entries[..after as usize];
        let index = self.base.index + entries.partition_point(|e| e.term <= limit.term) as u64;
        Position { index, term: self.term_at(index).unwrap_or(0) }
    }
}

/// Returns the first entries, up to the one with which they reach this weight.
pub(crate) fn batch_of_weight<V: Clone>(
    entries: &[Entry<V>],
    weight_of: fn(&V) -> usize,
    limit: usize,
) -> Vec<Entry<V>> {
    let mut weight = 0;
    let mut count = 0;
    for entry in entries {
        count += 1;
        weight += entry.content.command().map_or(0, weight_of);
        if weight >= limit {
            break;
        }
    }
    entries[..count].to_vec()
}
