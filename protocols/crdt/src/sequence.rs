//! A text that several people write at once: the replicated growable array, RGA (Roh, Jeon, Kim and
//! Lee, "Replicated Abstract Data Types", 2011).
//!
//! "Insert at position 3" means different things to two copies, once one of them has another edit.
//! So an insertion names its left neighbour instead of a position.
//!
//! Each piece of the text has a [timestamp](protocols_clock::lamport::Timestamp) of its own, and
//! remembers the piece after which it was inserted. That gives a tree, and the text is the tree in
//! depth-first order. Pieces that were inserted at the same place are sorted by their timestamps,
//! the latest first, because a client expects a new piece right where it has inserted it. A deleted
//! piece stays in the tree as a *tombstone*: others may have been inserted after it.
//!
//! Why copies converge: a merge takes the union of the pieces and of the deletions, which is the
//! same in any order. The text depends on nothing else.
//!
//! Why words do not mix: if two people type at the same place, each letter was inserted after the
//! one before, so each word is a branch of the tree, and branches come one after the other. Only
//! texts that are typed backwards can mix (Kleppmann and others, "Interleaving Anomalies in
//! Collaborative Text Editors", 2019).
//!
//! Cost: two timestamps for each piece that was ever inserted. An edit waits for no message.
//!
//! Left out: removing tombstones, which needs to know that all nodes have seen them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::NodeId;
use protocols_clock::lamport::Timestamp;
use serde::{Deserialize, Serialize};

use super::DataType;

/// An update of the text. Places are counted in pieces.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Operation {
    /// Inserts a piece so that `at` pieces precede it, or at the end if there are fewer.
    Insert { at: u64, piece: String },
    /// Deletes the piece that `at` others precede, if there is one.
    Delete { at: u64 },
}

/// The text, as its pieces. Prints as `"Hello!"`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Text(pub Vec<String>);

/// A piece of the text.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Piece {
    /// Its own timestamp.
    id: Timestamp,
    /// That of the piece after which it was inserted, or `None` at the beginning.
    after: Option<Timestamp>,
    text: String,
}

/// The tree of pieces.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Sequence {
    pieces: BTreeSet<Piece>,
    /// The deleted pieces, which are still in `pieces`.
    deleted: BTreeSet<Timestamp>,
}

impl DataType for Sequence {
    type Operation = Operation;
    type Content = Text;

    fn change(&self, node: NodeId, operation: Operation) -> Sequence {
        let visible = self.visible();
        let mut change = Sequence::default();
        match operation {
            Operation::Insert { at, piece } => {
                let before = usize::try_from(at).unwrap_or(usize::MAX).min(visible.len());
                let after = before.checked_sub(1).map(|index| visible[index].id);
                // The new piece is later than all others here, so it comes first at its place.
                let latest = self.pieces.last().map_or(0, |piece| piece.id.time);
                let id = Timestamp { time: latest.saturating_add(1), node };
                change.pieces.insert(Piece { id, after, text: piece });
            }
            Operation::Delete { at } => {
                let found = usize::try_from(at).ok().and_then(|index| visible.get(index));
                change.deleted.extend(found.map(|piece| piece.id));
            }
        }
        change
    }

    fn merge(&mut self, other: &Sequence) {
        self.pieces.extend(other.pieces.iter().cloned());
        self.deleted.extend(&other.deleted);
    }

    fn content(&self) -> Text {
        Text(self.visible().into_iter().map(|piece| piece.text.clone()).collect())
    }

    fn has_effect(&self, operation: &Operation, result: &Sequence) -> bool {
        let Text(mut expected) = self.content();
        let length = expected.len() as u64;
        match operation {
            Operation::Insert { at, piece } => {
                expected.insert(length.min(*at) as usize, piece.clone())
            }
            Operation::Delete { at } if *at < length => _ = expected.remove(*at as usize),
            Operation::Delete { .. } => {}
        }
        result.content().0 == expected
    }
}

impl Sequence {
    /// Returns the pieces in the order of the text, without the deleted ones. A piece whose place
    /// has not arrived yet is missing.
    fn visible(&self) -> Vec<&Piece> {
        let mut children: BTreeMap<Option<Timestamp>, Vec<&Piece>> = BTreeMap::new();
        for piece in &self.pieces {
            children.entry(piece.after).or_default().push(piece);
        }
        // Pieces are sorted by time, so the latest one is on top of the stack.
        let mut stack = children.remove(&None).unwrap_or_default();
        let mut visible = Vec::new();
        while let Some(piece) = stack.pop() {
            if !self.deleted.contains(&piece.id) {
                visible.push(piece);
            }
            stack.extend(children.remove(&Some(piece.id)).unwrap_or_default());
        }
        visible
    }
}

impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operation::Insert { at, piece } => write!(f, "insert {piece:?} at {at}"),
            Operation::Delete { at } => write!(f, "delete at {at}"),
        }
    }
}

impl Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0.concat())
    }
}

impl Display for Sequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, Piece { id, after, text }) in self.pieces.iter().enumerate() {
            write!(f, "{}{text:?}@{id}", if index == 0 { "" } else { " " })?;
            if let Some(after) = after {
                write!(f, " after {after}")?;
            }
        }
        self.deleted.iter().try_for_each(|id| write!(f, " without {id}"))
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    /// Types the letters of a word one after another, from this place on.
    fn type_word(text: &mut Sequence, node: NodeId, mut at: u64, word: &str) {
        for letter in word.chars() {
            text.apply(node, Operation::Insert { at, piece: letter.to_string() });
            at += 1;
        }
    }

    /// The example of Kleppmann and others: two people insert a word at the same place.
    #[test]
    fn concurrent_words_do_not_mix() {
        let mut text = Sequence::default();
        type_word(&mut text, NodeId(0), 0, "Hello!");
        let mut other = text.clone();
        type_word(&mut text, NodeId(0), 5, " reader");
        type_word(&mut other, NodeId(1), 5, " Alice");
        let merged = {
            let mut merged = other.clone();
            merged.merge(&text);
            merged
        };
        text.merge(&other);
        assert_eq!(text.content(), merged.content());
        let text = text.content().0.concat();
        assert!(["Hello reader Alice!", "Hello Alice reader!"].contains(&text.as_str()), "{text}");
    }

    /// One person deletes a piece while another one inserts after it.
    #[test]
    fn an_insertion_after_a_deleted_piece_stays() {
        let mut text = Sequence::default();
        type_word(&mut text, NodeId(0), 0, "ab");
        let mut other = text.clone();
        text.apply(NodeId(0), Operation::Delete { at: 0 });
        type_word(&mut other, NodeId(1), 1, "x");
        text.merge(&other);
        assert_eq!(text.content().0.concat(), "xb");
    }
}
