//! Changes of the schema in the reference model.

use std::sync::Arc;

use super::state::{State, VIEW_COLUMNS};
use super::table::{Expected, ForeignKey, Index, IndexName, Rejection, Sequence, Table, require};
use crate::lab::definition::{Definition, IndexKind, Shape};
use crate::lab::terms::{Column, NULL, Operand};

impl State {
    pub(super) fn define(&mut self, name: usize, definition: Definition) -> Expected<()> {
        let exists = self.table(name).is_ok();
        match definition {
            Definition::Create { .. } | Definition::CreateAs(_) if exists => {}
            Definition::Create { start, cache, has_key, has_w } => {
                self.create(name, start, cache, has_key, has_w);
            }
            Definition::CreateAs(other) => {
                let mut table = Table::new(name);
                table.rows.clone_from(&self.table(other)?.rows);
                table.fill(Column::W, NULL);
                table.fill(Column::X, NULL);
                self.0.push(table.into());
            }
            Definition::DropIndex { shape, cascades } => {
                if let Some((owner, index)) = self.index((name, Some(shape))) {
                    require(!index.is_constraint())?;
                    self.drop_index(owner, (name, Some(shape)), cascades)?;
                }
            }
            Definition::Restart(series) => {
                let (mut sequence, owner) = self.sequence(name)?;
                sequence.restart(series);
                self.edit(owner)?.sequence = Some(sequence);
            }
            Definition::DropView { .. } if !exists => {}
            _ => self.alter(&self.table(name)?.clone(), definition)?,
        }
        if let Ok(table) = self.edit(name) {
            table.rows.sort();
            table.check()?;
        }
        self.check_foreign_keys()
    }

    /// Makes a change that may concern other tables too.
    fn alter(&mut self, table: &Table, definition: Definition) -> Expected<()> {
        let name = table.name;
        match definition {
            Definition::Drop { cascades } => self.drop_tables(&[name], cascades)?,
            Definition::DropWith(other) => self.drop_tables(&[name, other], false)?,
            Definition::AddCheck(check) => {
                require(table.has(check.column) && table.check.is_none())?;
                require(check.referent.is_none_or(|it| self.has_table(it)))?;
                self.edit(name)?.check = Some(check);
            }
            Definition::Truncate { cascades, restarts } => {
                self.truncate(name, cascades, restarts)?
            }
            Definition::Rename(new) => {
                require(self.table(new).is_err() && table.view.is_none())?;
                self.edit(name)?.name = new;
                let keys = self.0.iter_mut().flat_map(|it| &mut Arc::make_mut(it).foreign_keys);
                keys.filter(|key| key.parent == name).for_each(|key| key.parent = new);
                let checks = self.0.iter_mut().flat_map(|it| &mut Arc::make_mut(it).check);
                checks
                    .filter(|it| it.referent == Some(name))
                    .for_each(|it| it.referent = Some(new));
            }
            Definition::AddIndex(shape, kind) => self.add_index(table, shape, kind)?,
            Definition::DropKey { shape, cascades } => {
                let is_it = |it: &Index| it.is_constraint() && it.name == Some((name, shape));
                if table.indexes.iter().any(is_it) {
                    self.drop_index(name, (name, shape), cascades)?;
                }
            }
            Definition::SetType { column, rotates } => {
                require(table.has(column) && !table.is_in_view(column))?;
                if rotates {
                    self.edit(name)?.rows.iter_mut().for_each(|row| row.rotate(column));
                }
            }
            Definition::AddForeignKey { reference, parent, on_delete, on_update } => {
                let columns = reference.columns().to_vec();
                require(columns.iter().all(|column| table.has(*column)))?;
                require(table.foreign_keys.iter().all(|it| it.reference != reference))?;
                let mut indexes = self.table(parent)?.indexes.iter();
                let found = indexes.find(|it| it.is_unique_on(reference.parent_shape()));
                let index = found.ok_or(Rejection::Definition)?.name;
                let key = ForeignKey { reference, columns, parent, index, on_delete, on_update };
                self.edit(name)?.foreign_keys.push(key);
            }
            _ => self.edit(name)?.alter(definition)?,
        }
        Ok(())
    }

    fn create(&mut self, name: usize, start: i64, cache: u64, has_key: bool, has_w: bool) {
        let mut table = Table::new(name);
        let sequence_name = self.sequence(name).is_err().then_some(name);
        table.sequence = Some(Sequence {
            name: sequence_name,
            start,
            series: start,
            restarts: 0,
            is_cached: cache > 1,
        });
        if has_key {
            let key_name = self.index((name, None)).is_none().then_some((name, None));
            table.indexes.push(Index::new(key_name, Shape::K, IndexKind::Primary));
        }
        if has_w {
            table.columns.push(Column::W);
        }
        self.0.push(table.into());
    }

    fn drop_tables(&mut self, names: &[usize], cascades: bool) -> Expected<()> {
        for name in names {
            require(self.table(*name)?.view.is_none() || cascades)?;
        }
        self.0.retain(|it| !names.contains(&it.name));
        for table in &mut self.0 {
            if table.check.and_then(|it| it.referent).is_some_and(|it| names.contains(&it)) {
                require(cascades)?;
                Arc::make_mut(table).check = None;
            }
        }
        self.drop_foreign_keys(|key| names.contains(&key.parent), cascades)
    }

    fn truncate(&mut self, name: usize, cascades: bool, restarts: bool) -> Expected<()> {
        let mut names = vec![name];
        loop {
            let mut keys = self.foreign_keys();
            let next =
                keys.find(|(child, key)| names.contains(&key.parent) && !names.contains(child));
            let Some((child, _)) = next else { break };
            require(cascades)?;
            names.push(child);
        }
        for name in names {
            let table = self.edit(name)?;
            table.rows.clear();
            if restarts && let Some(sequence) = &mut table.sequence {
                sequence.restart(sequence.start);
            }
        }
        Ok(())
    }

    /// Returns the index with a name, and the name of its table.
    fn index(&self, name: IndexName) -> Option<(usize, &Index)> {
        let mut all = self.0.iter().flat_map(|it| it.indexes.iter().map(|index| (it.name, index)));
        all.find(|(_, index)| index.name == Some(name))
    }

    fn add_index(&mut self, table: &Table, shape: Shape, kind: IndexKind) -> Expected<()> {
        let is_primary = kind == IndexKind::Primary;
        let name = (table.name, if is_primary { None } else { Some(shape) });
        let index = Index::new(Some(name), shape, kind);
        if self.index(name).is_some() {
            return require(!index.is_constraint());
        }
        require(index.keys.iter().all(|key| table.has(key.column())))?;
        let table = self.edit(table.name)?;
        if is_primary {
            require(table.indexes.iter().all(|it| it.kind != IndexKind::Primary))?;
            table.not_null.extend(index.keys.iter().map(|key| key.column()));
        }
        table.indexes.push(index);
        Ok(())
    }

    fn drop_index(&mut self, table: usize, name: IndexName, cascades: bool) -> Expected<()> {
        self.edit(table)?.indexes.retain(|it| it.name != Some(name));
        self.drop_foreign_keys(|key| key.index == Some(name), cascades)
    }

    fn drop_foreign_keys(
        &mut self,
        is_dropped: impl Fn(&ForeignKey) -> bool,
        cascades: bool,
    ) -> Expected<()> {
        for table in self.0.iter_mut().filter(|it| it.foreign_keys.iter().any(&is_dropped)) {
            require(cascades)?;
            Arc::make_mut(table).foreign_keys.retain(|key| !is_dropped(key));
        }
        Ok(())
    }
}

impl Table {
    fn is_in_view(&self, column: Column) -> bool {
        self.view.is_some() && VIEW_COLUMNS.contains(&column)
    }

    /// Makes a change that concerns no other table.
    fn alter(&mut self, definition: Definition) -> Expected<()> {
        match definition {
            Definition::AddColumn { .. } if self.has(Column::W) => {}
            Definition::AddColumn { default, is_not_null } => {
                self.columns.push(Column::W);
                self.fill(Column::W, default);
                self.not_null.extend(is_not_null.then_some(Column::W));
            }
            Definition::DropColumn(column) if !self.has(column) => {}
            Definition::DropColumn(column) => {
                require(!self.is_in_view(column))?;
                self.columns.retain(|it| *it != column);
                self.fill(column, NULL);
                self.not_null.retain(|it| *it != column);
                self.indexes.retain(|it| !it.uses(column));
                self.check.take_if(|it| it.column == column);
                self.foreign_keys.retain(|it| !it.columns.contains(&column));
            }
            Definition::ReplaceColumn(default) => {
                self.alter(Definition::DropColumn(Column::W))?;
                self.alter(Definition::AddColumn { default, is_not_null: false })?;
            }
            Definition::RenameColumn(column) => self.rename_column(column)?,
            Definition::SetDefault(column, value) => {
                require(self.has(column))?;
                self.defaults[column] = value;
            }
            Definition::SetNotNull(column, is_not_null) => {
                let is_key = |it: &Index| it.kind == IndexKind::Primary && it.uses(column);
                require(self.has(column) && (is_not_null || !self.indexes.iter().any(is_key)))?;
                self.not_null.retain(|it| *it != column);
                self.not_null.extend(is_not_null.then_some(column));
            }
            Definition::DropCheck => self.check = None,
            Definition::DropForeignKey(name) => self.foreign_keys.retain(|it| it.reference != name),
            Definition::CreateView(least) => self.view = Some(least),
            Definition::CreateOuterView(greatest) => {
                require(self.view.is_some())?;
                self.outer_view = Some(greatest);
            }
            Definition::DropView { cascades } => {
                require(cascades || self.outer_view.is_none())?;
                self.view = None;
                self.outer_view = None;
            }
            _ => unreachable!("{definition:?} concerns more than one table."),
        }
        Ok(())
    }

    /// Sets the default of a column, and its value in all rows.
    fn fill(&mut self, column: Column, value: i64) {
        self.rows.iter_mut().chain([&mut self.defaults]).for_each(|row| row[column] = value);
    }

    fn rename_column(&mut self, old: Column) -> Expected<()> {
        let new = old.counterpart();
        require(self.has(old) && !self.has(new) && !self.is_in_view(old))?;
        for row in self.rows.iter_mut().chain([&mut self.defaults]) {
            row.0.swap(old as usize, new as usize);
        }
        let keys = self.indexes.iter_mut().flat_map(|it| &mut it.keys);
        keys.map(|(Operand::Plain(column) | Operand::Sum(column))| column)
            .chain(&mut self.columns)
            .chain(&mut self.not_null)
            .chain(self.check.iter_mut().map(|it| &mut it.column))
            .chain(self.foreign_keys.iter_mut().flat_map(|it| &mut it.columns))
            .filter(|column| **column == old)
            .for_each(|column| *column = new);
        Ok(())
    }
}
