//! What operators and new servers ask at the port for peers.

pub mod answers;
pub mod commands;
pub mod rows;

use bigtable::{CompactionKind, TabletStatus};
use bytes::Bytes;
use model::NodeId;
use serde::{Deserialize, Serialize};

/// The first byte of an order. The platform's questions are JSON, which never begins with it.
const ORDER: u8 = 1;

/// A question of an operator. A table is named by its ID or by its whole name. The answer is a
/// `Result<Vec<Summary>, String>`.
#[derive(Serialize, Deserialize)]
enum Order {
    /// Asks for as many tablets as fit into an answer, from this index on.
    Tablets {
        table: Option<String>,
        from: usize,
    },
    Split {
        table: String,
        row: Bytes,
    },
    Move {
        table: String,
        row: Bytes,
        to: NodeId,
    },
    Compact {
        table: String,
    },
}

/// A tablet without the list of its files.
#[derive(Serialize, Deserialize)]
pub struct Summary {
    pub table: String,
    pub start: Bytes,
    pub server: Option<NodeId>,
    pub state: String,
    pub files: usize,
    pub file_bytes: u64,
    pub memtable_bytes: u64,
    pub load: u64,
}

impl Summary {
    pub fn of(tablet: &TabletStatus) -> Summary {
        let state = match (tablet.server, tablet.is_serving, tablet.compaction) {
            (None, ..) => "unassigned".into(),
            (_, false, _) => "loading".into(),
            (.., None) => "serving".into(),
            (.., Some(kind)) => format!("{} compaction", kind_name(kind)),
        };
        let files = tablet.runs.iter().flatten();
        Summary {
            table: tablet.table.clone(),
            start: tablet.start.clone(),
            server: tablet.server,
            state,
            files: files.clone().count(),
            file_bytes: files.map(|file| file.bytes).sum(),
            memtable_bytes: tablet.memtable_bytes,
            load: tablet.load,
        }
    }
}

pub fn kind_name(kind: CompactionKind) -> &'static str {
    match kind {
        CompactionKind::Minor => "minor",
        CompactionKind::Merging => "merging",
        CompactionKind::Major => "major",
    }
}

/// Returns the last part of a table's name.
pub fn table_id(name: &str) -> &str {
    name.rsplit('/').next().unwrap_or(name)
}

/// Returns the one table among `names` that has this ID or this whole name.
pub fn find_table<'a>(
    names: impl IntoIterator<Item = &'a str>,
    given: &str,
) -> Result<&'a str, String> {
    let mut found =
        Vec::from_iter(names.into_iter().filter(|it| [it, table_id(it)].contains(&given)));
    found.dedup();
    match found[..] {
        [name] => Ok(name),
        [] => Err(format!("there is no table {given:?}")),
        [first, second, ..] => Err(format!("{given} is ambiguous: write {first} or {second}")),
    }
}
