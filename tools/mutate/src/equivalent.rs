//! Mutants that behave like the original, each with its reason. The lists are model-labelled.
//!
//! A file `equivalent/PROTOCOL.txt` holds groups of entries like this one. An entry is what the
//! report prints for a survivor, after its number; the indented lines give the reason.
//!
//! ```text
//! nth_largest: n.max(1) → n
//!     Every quorum has at least one node.
//! ```
//!
//! A reason that begins with `Speed:` marks mutants that behave differently but keep every
//! guarantee: they send more messages, or act earlier or later. Reports count them separately.
//! One that begins with `Outside the system model:` marks mutants that remove a check against a
//! fault that no run has. Reports count them as equivalent.

use std::fs;
use std::path::Path;

use crate::mutants::{Mutant, Name};

/// The entries of one file.
#[derive(Debug, Default)]
pub struct Equivalents {
    entries: Vec<String>,
    /// Those of them that only affect speed.
    speed: Vec<String>,
}

/// The beginning of the reason for mutants that only affect speed.
const SPEED: &str = "Speed:";

/// The maximum length of an entry, in characters. The rest is cut off.
const MAX_ENTRY: usize = 160;

/// Returns a mutant's line in a list of equivalent mutants.
pub fn entry_of(name: &Name) -> String {
    shortened(&format!("{}: {}", name.function, name.change))
}

/// Returns a text without its end, if it is longer than an entry may be.
pub fn shortened(text: &str) -> String {
    match text.char_indices().nth(MAX_ENTRY) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_string(),
    }
}

impl Equivalents {
    /// Reads the file of a target, if there is one.
    ///
    /// # Errors
    /// An entry has no reason.
    pub fn read(folder: &Path, target: &str) -> Result<Equivalents, String> {
        let file = folder.join(format!("{target}.txt"));
        let text = fs::read_to_string(&file).unwrap_or_default();
        let mut list = Equivalents::default();
        // The entries that have no reason yet.
        let mut open = Vec::new();
        for line in text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with('#')) {
            if line.starts_with(' ') {
                if line.trim().starts_with(SPEED) {
                    list.speed.extend_from_slice(&open);
                }
                list.entries.append(&mut open);
            } else {
                open.push(line.trim().to_string());
            }
        }
        match open.last() {
            Some(entry) => Err(format!("{}: no reason is given for {entry:?}", file.display())),
            None => Ok(list),
        }
    }

    /// Returns whether the list contains a mutant.
    pub fn contains(&self, name: &Name) -> bool {
        self.entries.contains(&entry_of(name))
    }

    /// Returns whether the list says that a mutant only affects speed.
    pub fn affects_speed(&self, name: &Name) -> bool {
        self.speed.contains(&entry_of(name))
    }

    /// Returns the entries that no mutant matches any more.
    pub fn outdated(&self, mutants: &[&Mutant]) -> Vec<&String> {
        let exists = |entry: &&String| mutants.iter().any(|m| entry_of(&m.name) == **entry);
        self.entries.iter().filter(|entry| !exists(entry)).collect()
    }
}
