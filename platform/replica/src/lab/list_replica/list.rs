//! A machine with few states: a list to which clients append values. Its state shows which commands
//! were executed, in which order, and how often.

use std::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::Machine;

/// The values that were appended, oldest first. Every reply is the whole list.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct List(pub Vec<u64>);

/// The command that appends a value.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Append(pub u64);

/// The query that returns the list.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Read;

/// The place of the second part of a state.
const LAST_VALUE: Bytes = Bytes::from_static(b"last");

impl Machine for List {
    type Command = Append;
    type Query = Read;
    type Reply = List;
    type Part = List;

    /// Returns all values but the last, or the last one. A node that mixes the parts of a list and
    /// of a longer one therefore lacks a value.
    fn part(&self, from: &Bytes) -> (List, Option<Bytes>) {
        let (older, last) = self.0.split_at(self.0.len().saturating_sub(1));
        match from.is_empty() {
            true => (List(older.to_vec()), Some(LAST_VALUE)),
            false => (List(last.to_vec()), None),
        }
    }

    fn add_part(&mut self, part: List) {
        self.0.extend(part.0);
    }

    fn apply(&mut self, Append(value): Append, _: u64) -> List {
        self.0.push(value);
        self.clone()
    }

    fn query(&self, _: &Read) -> List {
        self.clone()
    }

    fn size(&self) -> u64 {
        self.0.len() as u64
    }
}

impl Display for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values: Vec<String> = self.0.iter().map(u64::to_string).collect();
        write!(f, "[{}]", values.join(" "))
    }
}

impl Display for Append {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "append {}", self.0)
    }
}

impl Display for Read {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("read")
    }
}
