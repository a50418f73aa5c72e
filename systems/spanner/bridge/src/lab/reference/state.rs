//! The tables of the reference model, and queries of them.

use std::sync::Arc;

use spanner_sql::code;

use super::table::{Expected, ForeignKey, Rejection, Sequence, Table, require};
use crate::lab::probe::Probe;
use crate::lab::statement::{Query, Rows};
use crate::lab::terms::{Column, KEYS, NULL};

pub const VIEW_COLUMNS: [Column; 3] = [Column::K, Column::U, Column::V];

/// The tables that exist, in the order of their creation.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub struct State(pub(super) Vec<Arc<Table>>);

impl State {
    /// Counts the keys that a map has for this state, outside the catalog.
    pub fn count_keys(&self) -> usize {
        self.0.iter().map(|table| table.count_keys()).sum()
    }

    pub fn has_table(&self, name: usize) -> bool {
        self.table(name).is_ok()
    }

    pub fn has_column(&self, name: usize, column: Column) -> bool {
        self.table(name).is_ok_and(|it| it.has(column))
    }

    /// Returns whether a table has the same rows in another state.
    pub fn has_same_rows(&self, other: &State, name: usize) -> bool {
        self.table(name).map(|it| &it.rows) == other.table(name).map(|it| &it.rows)
    }

    /// Returns a table that a later state lacks, or has with other columns or without its view.
    pub fn find_reshaped_table(&self, later: &State) -> Option<usize> {
        let is_kept = |old: &Table| {
            let Ok(new) = later.table(old.name) else { return false };
            new.columns == old.columns && (new.view.is_some() || old.view.is_none())
        };
        self.0.iter().find(|it| !is_kept(it)).map(|it| it.name)
    }

    /// Returns the series of its sequences without a cache that a later state has restarted.
    pub fn uncached_series_ended_in(&self, later: &State) -> Vec<i64> {
        let is_restarted = |old: &Sequence| {
            later.sequences().any(|new| new.start == old.start && new.restarts > old.restarts)
        };
        let ended = self.sequences().filter(|it| !it.is_cached && is_restarted(it));
        ended.map(|it| it.series).collect()
    }

    fn sequences(&self) -> impl Iterator<Item = Sequence> {
        self.0.iter().filter_map(|table| table.sequence)
    }

    pub(super) fn table(&self, name: usize) -> Expected<&Arc<Table>> {
        self.0.iter().find(|it| it.name == name).ok_or(Rejection::Definition)
    }

    pub(super) fn edit(&mut self, name: usize) -> Expected<&mut Table> {
        self.0.iter_mut().find(|it| it.name == name).map(Arc::make_mut).ok_or(Rejection::Definition)
    }

    /// Returns the sequence that was named after a table, and the present name of that table.
    pub(super) fn sequence(&self, name: usize) -> Expected<(Sequence, usize)> {
        let mut all = self.0.iter().filter_map(|table| Some((table.sequence?, table.name)));
        all.find(|(it, _)| it.name == Some(name)).ok_or(Rejection::Definition)
    }

    /// Returns each foreign key with the name of its table.
    pub(super) fn foreign_keys(&self) -> impl Iterator<Item = (usize, &ForeignKey)> {
        self.0.iter().flat_map(|table| table.foreign_keys.iter().map(|key| (table.name, key)))
    }

    pub(super) fn check_foreign_keys(&self) -> Expected<()> {
        for (child, key) in self.foreign_keys() {
            let parents = &self.table(key.parent).expect("A foreign key has a parent.").rows;
            for row in &self.table(child)?.rows {
                let wanted = row.pick(&key.columns);
                let mut keys = parents.iter().map(|it| it.pick(key.reference.parent_columns()));
                if !wanted.contains(&NULL) && !keys.any(|it| it == wanted) {
                    return Err(Rejection::Values(vec![code::FOREIGN_KEY]));
                }
            }
        }
        Ok(())
    }

    pub(super) fn list(&self, name: usize) -> Vec<i64> {
        let counts = |it: &Arc<Table>| vec![it.columns.len() as i64, it.indexes.len() as i64];
        self.table(name).map_or(vec![0, 0], counts)
    }

    /// Returns the number of columns of a probe.
    pub(super) fn probe(&self, name: usize, probe: Probe) -> Expected<usize> {
        let table = self.table(name)?;
        match probe {
            Probe::Column => require(table.has(Column::W)).map(|()| 1),
            Probe::View => require(table.view.is_some()).map(|()| VIEW_COLUMNS.len()),
            _ => Ok(table.columns.len()),
        }
    }

    pub(super) fn query(&self, name: usize, query: &Query) -> Expected<Rows> {
        use Column::{K, U, V};
        let table = self.table(name)?;
        let rows = table.rows.iter();
        Ok(match *query {
            Query::Rows(ref filter) | Query::ForUpdate(ref filter) => {
                table.show(table.select(filter)?)
            }
            Query::Ends { column, is_descending, limit, offset } => {
                let mut values = Vec::from_iter(rows.map(|row| row[column]));
                values.sort_by_key(|value| (*value == NULL, *value));
                if is_descending {
                    values.reverse();
                }
                values.into_iter().skip(offset).take(limit).map(|value| vec![value]).collect()
            }
            Query::Union(other) => {
                rows.chain(&self.table(other)?.rows).map(|row| row.pick(&[K, U, V])).collect()
            }
            Query::LeftJoin(other, column) => {
                let others = &self.table(other)?.rows;
                let mut joined = Rows::new();
                for left in rows {
                    let partners = others.iter().filter(|right| right[column] == left[K]);
                    let mut values = Vec::from_iter(partners.map(|right| right[V]));
                    if values.is_empty() {
                        values.push(NULL);
                    }
                    joined.extend(values.into_iter().map(|value| vec![left[K], left[V], value]));
                }
                joined
            }
            Query::View | Query::OuterView => {
                let greatest =
                    if *query == Query::View { Some(i64::MAX) } else { table.outer_view };
                let (least, greatest) = table.view.zip(greatest).ok_or(Rejection::Definition)?;
                let shown = rows.filter(|row| (least..=greatest).contains(&row[K]));
                shown.map(|row| row.pick(&VIEW_COLUMNS)).collect()
            }
            Query::Divisors if table.rows.iter().any(|row| row[K] == 0) => {
                return Err(Rejection::Values(vec![code::DIVISION_BY_ZERO]));
            }
            Query::Divisors => rows.filter(|it| KEYS / it[K] > 1).map(|it| vec![it[K]]).collect(),
            Query::Report(report) => report.run(&Vec::from_iter(rows.map(|it| (it[K], it[U])))),
        })
    }
}
