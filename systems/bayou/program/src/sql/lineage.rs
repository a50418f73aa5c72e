//! Follows the rows of each table through the trial of a write that renames, copies and computes.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::Connection;

use super::equalities::{self, Role, Target};
use super::fragment::Fragment;
use super::migration::Migration;
use super::table::{self, ROWID, Table, Tables};

/// Where the rows of a table come from.
#[derive(Clone, Default)]
pub struct Descent {
    /// The table that had them before the write.
    pub former: Option<String>,
    /// Whether the write has created the table.
    pub is_new: bool,
    /// The columns whose values are not those of the former table's column of the same name.
    pub foreign: BTreeSet<String>,
    /// The columns that the write has updated, or has filled from a query or other rows.
    pub computed: BTreeSet<String>,
    /// Whether the write has inserted rows that are no copies.
    pub has_insertion: bool,
    /// Whether a new table has rows under other keys than they had in the former one.
    has_other_keys: bool,
}

pub struct Lineage {
    /// The tables by their present names. One that is missing is new and empty.
    tables: BTreeMap<String, Descent>,
}

impl Lineage {
    pub fn read(connection: &Connection) -> rusqlite::Result<Lineage> {
        let mut tables = BTreeMap::new();
        for name in table::names(connection)? {
            tables.insert(name.clone(), Descent { former: Some(name), ..Descent::default() });
        }
        Ok(Lineage { tables })
    }

    pub fn descent(&self, table: &str) -> Option<&Descent> {
        self.tables.get(table)
    }

    /// Returns the new tables that have the name, the rows and the keys of a former one.
    pub fn rebuilt(&self) -> impl Iterator<Item = (&String, &Descent)> {
        let tables = self.tables.iter();
        tables.filter(|(name, it)| {
            it.is_new && it.former.as_ref() == Some(name) && !it.has_other_keys
        })
    }

    pub fn note_migration(&mut self, migration: Migration) {
        match migration {
            Migration::DropTable(table) => _ = self.tables.remove(&table),
            Migration::RenameTable { from, to } => {
                let moved = self.tables.remove(&from);
                self.tables.extend(moved.map(|descent| (to, descent)));
            }
            Migration::RenameColumn { table, from, to } => {
                self.entry(&table).foreign.extend([from, to]);
            }
            Migration::DropColumn { .. } => {}
        }
    }

    /// Notes a statement that changes rows, also one of a trigger.
    pub fn note_statement(&mut self, statement: Fragment<'_>, tables: &Tables) {
        let Some(target) = Target::of(statement) else { return };
        let Some(table) = tables.get(&target.table) else { return };
        let assignments = equalities::find(statement).into_iter();
        let assigned = assignments.filter(|it| it.role == Role::Assignment).flat_map(|it| it.terms);
        let assigned = Vec::from_iter(assigned.flatten().map(|it| table.column_for(&it.text)));
        let descent = self.entry(&table.name);
        if descent.is_new {
            descent.has_other_keys |= assigned.iter().any(|it| table.is_key_column(it));
            descent.foreign.extend(assigned.iter().cloned());
        }
        descent.computed.extend(assigned);
        if target.verb != "INSERT" || self.note_copy(&target, table, tables) {
            return;
        }
        let descent = self.entry(&table.name);
        let has_query = target.rows.is_empty() || target.from.is_some();
        descent.has_other_keys |= has_query;
        descent.has_insertion = true;
        let columns = target.columns_among(&table.columns);
        for (at, column) in columns.iter().enumerate() {
            let is_constant = |row: &Vec<Fragment<'_>>| {
                row.is_empty() || (row.len() == columns.len() && row[at].is_constant())
            };
            if has_query || !target.rows.iter().all(is_constant) {
                descent.computed.insert(table.column_for(column));
            }
        }
    }

    /// Notes an insertion that fills a new table from an older one. Returns whether it is one.
    fn note_copy(&mut self, target: &Target<'_>, table: &Table, tables: &Tables) -> bool {
        let Some(from) = target.from else { return false };
        let name = from.until(&["WHERE"]).tokens().iter().find(|it| !it.is_any(&["main", "."]));
        let Some(source) = name.and_then(|it| tables.get(&it.name())) else { return false };
        let Some(original) = self.tables.get(&source.name).cloned() else { return false };
        let descent = self.entry(&table.name);
        let is_first_source = descent.former.is_none() || descent.former == original.former;
        if !descent.is_new || original.former.is_none() || !is_first_source {
            return false;
        }
        let copied = copied_columns(target, from, table, source);
        let is_kept = |column: &String| match copied.get(column) {
            Some(Some(old)) => old == column && !original.foreign.contains(old),
            _ => false,
        };
        let all = table.stored.iter().cloned().chain([table.column_for(ROWID[0])]);
        descent.foreign.extend(all.filter(|column| !is_kept(column)));
        descent.computed.extend(original.computed);
        let key = |table: &Table| {
            Vec::from_iter(table.key_columns().iter().map(|it| table.column_for(it)))
        };
        let given = Vec::from_iter(key(table).iter().map(|column| copied.get(column).cloned()));
        let is_same_key =
            given.iter().cloned().eq(key(source).into_iter().map(|it| Some(Some(it))));
        // SQLite chooses new rowids, and their origins tell that.
        let is_renumbered =
            source.primary_key.is_empty() && table.is_keyed_by_rowid() && given == [None];
        descent.has_other_keys |= original.has_other_keys || !(is_same_key || is_renumbered);
        descent.former = original.former;
        true
    }

    fn entry(&mut self, table: &str) -> &mut Descent {
        let new = || Descent { is_new: true, ..Descent::default() };
        self.tables.entry(table.into()).or_insert_with(new)
    }
}

/// Returns the columns that an insertion fills, each with the source's column if it copies one.
fn copied_columns(
    target: &Target<'_>,
    from: Fragment<'_>,
    table: &Table,
    source: &Table,
) -> BTreeMap<String, Option<String>> {
    let mut results = Vec::new();
    for result in target.rows.iter().flatten() {
        let is_own = match result.tokens() {
            [.., qualifier, _, _] => equalities::is_name_of(from, &source.name, &qualifier.name()),
            _ => true,
        };
        if is_own && result.has_at(result.end.wrapping_sub(1), &["*"]) {
            results.extend(source.stored.iter().cloned().map(Some));
        } else if is_own {
            results.push(result.column().map(|it| source.column_for(&it.text)));
        } else {
            results.push(None);
        }
    }
    let columns = target.columns_among(&table.columns);
    if results.len() != columns.len() {
        results = vec![None; columns.len()];
    }
    columns.iter().map(|it| table.column_for(it)).zip(results).collect()
}
