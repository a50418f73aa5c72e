//! Transactions on single cells: blind writes, deletions, and scans in pages.

use std::fmt::{self, Display};
use std::ops::Range;

use bigtable_rows::ByteRange;
use model::Random;
use serde::{Deserialize, Serialize};

use super::bigtable::{COPIES, LISTS};
use crate::Address;
use crate::limits::PARALLEL_REQUESTS;
use crate::read::Query;

/// The columns of a row.
pub const COLUMNS: u8 = 4;

/// The rows that most statements use.
pub const ROWS: u8 = 4;

/// The rows of a large statement, which need several batches of requests.
const MANY_ROWS: u8 = PARALLEL_REQUESTS as u8 + 4;

/// A cell. Its row is sorted before the lists of its table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Place {
    pub table: u8,
    pub row: u8,
    pub column: u8,
}

/// Some columns of some rows.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Area {
    pub table: u8,
    pub rows: Range<u8>,
    pub columns: Range<u8>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Statement {
    /// Writes the transaction's number.
    Set(Area),
    Delete(Area),
    /// Reads one column or all, with this many rows in a page.
    Scan(Area, u64),
}

impl Place {
    pub fn address(self) -> Address {
        Address::new(table_name(self.table), row_key(self.row), [b'0' + self.column])
    }

    pub fn of(table: u8, row: &[u8], column: &[u8]) -> Place {
        let row = str::from_utf8(row).ok().and_then(|digits| digits.parse().ok());
        Place { table, row: row.expect("A scan has only numbered rows."), column: column[0] - b'0' }
    }
}

impl Area {
    pub fn places(&self) -> impl Iterator<Item = Place> {
        let table = self.table;
        let row = move |row| self.columns.clone().map(move |column| Place { table, row, column });
        self.rows.clone().flat_map(row)
    }

    pub fn query(&self, page_rows: u64) -> Query {
        let rows = ByteRange::new(row_key(self.rows.start), row_key(self.rows.end));
        let mut query = Query::rows(table_name(self.table), rows);
        query.page_rows = page_rows;
        if self.columns.len() == 1 {
            query = query.column(&[b'0' + self.columns.start]).expect("A digit is a name.");
        }
        query
    }
}

/// Returns the statements of a random transaction.
pub fn draw(random: &mut Random) -> Vec<Statement> {
    (0..1 + random.below(3)).map(|_| draw_statement(random)).collect()
}

fn draw_statement(random: &mut Random) -> Statement {
    let table = random.below(2) as u8;
    let mut rows = draw_range(random, ROWS);
    let mut columns = draw_range(random, COLUMNS);
    if random.chance(1, 2) {
        if random.chance(1, 10) {
            rows.end = MANY_ROWS;
        }
        if columns.len() > 1 {
            columns = 0..COLUMNS;
        }
        let page_rows = if rows.end == MANY_ROWS { 40 } else { 1 + random.below(4) };
        return Statement::Scan(Area { table, rows, columns }, page_rows);
    }
    if random.chance(1, 150) {
        rows = 0..MANY_ROWS;
        columns.end = columns.start + 1;
    }
    let area = Area { table, rows, columns };
    if random.chance(1, 4) { Statement::Delete(area) } else { Statement::Set(area) }
}

fn draw_range(random: &mut Random, count: u8) -> Range<u8> {
    let start = random.below(count.into()) as u8;
    let further = if random.chance(1, 2) { 0 } else { random.below((count - start).into()) as u8 };
    start..start + 1 + further
}

fn table_name(table: u8) -> &'static str {
    if table == 0 { LISTS } else { COPIES }
}

fn row_key(row: u8) -> String {
    format!("{row:03}")
}

impl Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address().fmt(f)
    }
}

impl Display for Statement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, Area { table, rows, columns }) = match self {
            Statement::Set(area) => ("set", area),
            Statement::Delete(area) => ("delete", area),
            Statement::Scan(area, _) => ("scan", area),
        };
        write!(f, "{verb} {}/{rows:?}/{columns:?}", table_name(*table))
    }
}
