//! The rule of Hadoop's `FieldSelectionMapReduce`, which works like `cut`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::lines::find;

/// The fields of a line that form a key, and those that form a value. They count from 0.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Selection {
    separator: Vec<u8>,
    key: FieldList,
    value: FieldList,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct FieldList {
    ranges: Vec<RangeInclusive<u16>>,
    /// The start of an open range, which follows the others wherever it is written.
    rest: Option<u16>,
}

impl Selection {
    /// Parses a specification such as `6,5,1-3:0-`. The separator of fields is not empty.
    ///
    /// # Errors
    /// Returns the part that is invalid.
    pub fn parse(specification: &str, separator: &[u8]) -> Result<Selection, String> {
        let (key, value) = specification.split_once(':').unwrap_or((specification, ""));
        // Hadoop ignores an open range in a key.
        let key = FieldList { rest: None, ..FieldList::parse(key)? };
        Ok(Selection { separator: separator.into(), key, value: FieldList::parse(value)? })
    }

    /// Returns the bytes between two fields.
    pub fn separator(&self) -> &[u8] {
        &self.separator
    }

    /// Returns the key and the value of a line. Each is absent if no field is named for it.
    pub fn select(&self, line: &[u8]) -> (Option<Vec<u8>>, Option<Vec<u8>>) {
        let mut fields = Vec::new();
        let mut rest = line;
        while let Some(at) = find(rest, &self.separator) {
            fields.push(&rest[..at]);
            rest = &rest[at + self.separator.len()..];
        }
        fields.push(rest);
        // Java's `split` drops the empty fields at the end.
        while fields.last().is_some_and(|field| field.is_empty()) {
            fields.pop();
        }
        (self.key.join(&fields, &self.separator), self.value.join(&fields, &self.separator))
    }
}

impl FieldList {
    fn parse(text: &str) -> Result<FieldList, String> {
        let mut list = FieldList { ranges: Vec::new(), rest: None };
        for part in text.split(',').filter(|part| !part.is_empty()) {
            let number = |text: &str| {
                text.parse::<u16>().map_err(|_| format!("{part} is none of 3, 1-3, -3 and 3-"))
            };
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            let first = if first.is_empty() { 0 } else { number(first)? };
            if last.is_empty() {
                list.rest = Some(first);
            } else if first <= number(last)? {
                list.ranges.push(first..=number(last)?);
            }
        }
        Ok(list)
    }

    fn join(&self, fields: &[&[u8]], separator: &[u8]) -> Option<Vec<u8>> {
        if self.ranges.is_empty() && self.rest.is_none() {
            return None;
        }
        let named = self.ranges.iter().cloned().flatten().map(usize::from);
        let rest = self.rest.map_or(0..0, |first| usize::from(first)..fields.len());
        let chosen = named.chain(rest).map(|index| fields.get(index).copied().unwrap_or_default());
        Some(Vec::from_iter(chosen).join(separator))
    }
}
