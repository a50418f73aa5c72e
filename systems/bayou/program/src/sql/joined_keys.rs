//! The keys by which a statement changes rows, and whose values it takes from other rows.
//!
//! No lookup can repeat a join with a table. So each row that the write changes counts as named by
//! such a key, and the write fails if the key has passed to another row.

use std::collections::BTreeSet;

use rusqlite::{Connection, Result};

use super::equalities::{Equality, Role, Values};
use super::fragment::Fragment;
use super::links;
use super::table::{Table, Tables};
use super::unique_key::UniqueKey;

/// The rows of a trigger and of an upsert. Their values come from the statement itself.
const OWN_ROWS: [&str; 3] = ["new", "old", "excluded"];

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct JoinedKey {
    pub table: String,
    pub key: UniqueKey,
    /// Whether the statement inserts a row where none has the key.
    pub is_upsert: bool,
    /// Whether it is a rowid from a column that no replica takes for a reference. That number stays
    /// as it is when its row gets another rowid.
    pub is_plain_number: bool,
}

/// A statement that changes the rows of a table.
pub struct Change<'a> {
    pub connection: &'a Connection,
    pub tables: &'a Tables,
    pub table: &'a Table,
    pub statement: Fragment<'a>,
    /// All names in the statement.
    pub names: &'a BTreeSet<String>,
    /// Its equalities about that table.
    pub equalities: &'a [Equality<'a>],
}

impl Change<'_> {
    /// Returns whether it equates each part of a key with something, and one with other rows.
    pub fn joins(&self, key: &UniqueKey) -> Result<bool> {
        for terms in key.spellings() {
            if !terms.iter().all(|term| self.equalities_of(term).next().is_some()) {
                continue;
            }
            let mut is_joined = false;
            for term in terms {
                let operands = self.equalities_of(term).flat_map(|(it, at)| operands(it, at));
                let operands = Vec::from_iter(operands.filter(|it| self.reads_other_rows(*it)));
                if !operands.is_empty() && !self.refers_to_named_table(term)? {
                    let references = self.references()?;
                    is_joined |= operands.iter().any(|operand| {
                        !operand.tokens().iter().any(|it| references.contains(&it.name()))
                    });
                }
            }
            if is_joined {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether the statement can find the table's present rowids: in the table itself, or
    /// in a column that refers to it.
    pub fn reads_rowids(&self) -> Result<bool> {
        let name = &self.table.name;
        let tokens = (self.statement.start..).zip(self.statement.tokens());
        let uses =
            tokens.filter(|(at, it)| it.name() == *name && !self.statement.has_at(at + 1, &["."]));
        if uses.count() > 1 {
            return Ok(true);
        }
        for other in self.names.iter().filter_map(|it| self.tables.get(it)) {
            let links = links::find(self.connection, self.tables, other)?;
            if links.iter().any(|it| it.parent.name == *name && self.names.contains(&it.column)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the equalities that select rows by a term, each with the term's place.
    fn equalities_of(&self, term: &str) -> impl Iterator<Item = (&Equality<'_>, usize)> {
        let selecting = self.equalities.iter().filter(|it| it.role != Role::Test);
        selecting.filter_map(move |it| Some((it, it.place(term)?)))
    }

    /// Returns whether an operand is no constant, and no query that finds keys in the table itself.
    fn reads_other_rows(&self, operand: Fragment<'_>) -> bool {
        let operand = operand.unwrap();
        let source = operand.after(operand.find(&["FROM"])).tokens().first();
        let qualifier = operand.column().and_then(|it| it.qualifier);
        (!operand.is_constant() || operand.text().ends_with('*'))
            && source.is_none_or(|it| it.name() != self.table.name)
            && qualifier.is_none_or(|it| !OWN_ROWS.contains(&it.as_str()))
    }

    /// Returns whether a column refers to a table that the statement names. It follows that table's
    /// rows to other rowids, so its value identifies no row.
    fn refers_to_named_table(&self, column: &String) -> Result<bool> {
        let is_named = |it: &Table| it.name != self.table.name && self.names.contains(&it.name);
        let declared = self.table.foreign_keys(self.connection, self.tables)?;
        let links = links::find(self.connection, self.tables, self.table)?;
        Ok(declared.iter().any(|it| it.from.contains(column) && is_named(it.parent))
            || links.iter().any(|it| it.column == *column && is_named(it.parent)))
    }

    /// Returns the columns of the named tables that have a foreign key to this one. SQLite lets no
    /// such value outlast its row.
    fn references(&self) -> Result<BTreeSet<String>> {
        let mut columns = BTreeSet::new();
        for child in self.names.iter().filter_map(|name| self.tables.get(name)) {
            let keys = child.foreign_keys(self.connection, self.tables)?.into_iter();
            columns
                .extend(keys.filter(|it| it.parent.name == self.table.name).flat_map(|it| it.from));
        }
        Ok(columns)
    }
}

/// Returns what an equality has for one of its terms. In a row with `*`, any item may be it.
fn operands<'a>(equality: &Equality<'a>, place: usize) -> Vec<Fragment<'a>> {
    match &equality.values {
        Values::Query(query) => vec![*query],
        Values::Rows(rows) => {
            let is_whole = |row: &[Fragment<'_>]| row.len() == equality.terms.len();
            let items =
                rows.iter().flat_map(|row| if is_whole(row) { &row[place..=place] } else { row });
            items.copied().collect()
        }
    }
}
