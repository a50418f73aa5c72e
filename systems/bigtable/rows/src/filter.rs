//! Filters, which select and transform the cells of a row.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{ByteRange, Error, Matcher, Name, TimeRange};

/// Google's `RowFilter`. Regular expressions have RE2's syntax, and must match all of the bytes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum Filter {
    /// Passes every cell.
    #[default]
    PassAll,
    /// Passes no cell.
    BlockAll,
    /// Applies each filter to the output of the one before it.
    Chain(Vec<Filter>),
    /// Applies each filter to a copy of the row, and merges the outputs. Duplicates stay.
    Interleave(Vec<Filter>),
    /// Applies one of two filters.
    Condition {
        /// The filter that decides.
        predicate: Box<Filter>,
        /// The filter for a row of which the predicate yields a cell.
        if_matched: Box<Filter>,
        /// The filter for every other row.
        otherwise: Box<Filter>,
    },
    /// Sends its input to the result of the read, and nothing to the filter around it.
    Sink,
    /// Passes the rows whose keys match.
    RowKeyRegex(Bytes),
    /// Passes a row with a probability of this number divided by 2³².
    RowSample(u32),
    /// Passes the cells whose families match.
    FamilyRegex(Bytes),
    /// Passes the cells whose qualifiers match.
    QualifierRegex(Bytes),
    /// Passes the cells of a family whose qualifiers are in a range.
    ColumnRange(Name, ByteRange),
    /// Passes the cells whose timestamps are in a range.
    TimeRange(TimeRange),
    /// Passes the cells whose values match.
    ValueRegex(Bytes),
    /// Passes the cells whose values are in a range.
    ValueRange(ByteRange),
    /// Passes the cells whose values are as long as a mask, and have all of its bits.
    ValueBitmask(Bytes),
    /// Skips the first cells of the row.
    CellsPerRowOffset(u32),
    /// Passes the first cells of the row.
    CellsPerRowLimit(u32),
    /// Passes the newest cells of each column.
    CellsPerColumnLimit(u32),
    /// Replaces each value by the empty string.
    StripValue,
    /// Gives each cell a label.
    Label(Name),
}

impl Filter {
    /// Returns the filter that passes the versions of one column.
    pub fn column(family: &str, qualifier: &[u8]) -> Filter {
        Filter::ColumnRange(family.into(), ByteRange::single(qualifier))
    }

    /// Returns the filter that passes the cells of one family.
    pub fn family(family: &str) -> Filter {
        Filter::ColumnRange(family.into(), ByteRange::default())
    }

    /// Returns a [`Filter::Condition`].
    pub fn condition(predicate: Filter, if_matched: Filter, otherwise: Filter) -> Filter {
        let [predicate, if_matched, otherwise] = [predicate, if_matched, otherwise].map(Box::new);
        Filter::Condition { predicate, if_matched, otherwise }
    }

    /// Validates the filter, and compiles its regular expressions.
    pub fn compile(&self) -> Result<Matcher, Error> {
        Matcher::new(self)
    }
}
