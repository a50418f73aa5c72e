//! Draws the changes of the schema.

use super::Author;
use crate::lab::definition::{Action, Check, Definition, IndexKind, Reference, Shape};
use crate::lab::mix::{Kind, Subject, pick};
use crate::lab::statement::Statement;
use crate::lab::terms::{Column, SERIES, SPARE};

impl Author<'_> {
    /// Returns the definitions of a new table, and of the parents that it needs.
    pub(super) fn layout(&mut self, table: usize) -> Vec<(usize, Definition)> {
        let mut definitions = vec![(table, self.create())];
        for _ in 0..self.random.below(3) {
            definitions.push((table, self.add_index()));
        }
        for _ in 0..pick(self.random, &[1, 1, 2]) {
            if self.percent(self.mix.percent.linked) {
                let reference = pick(self.random, &self.mix.references);
                // Each table often refers to the one before it, so that chains form.
                let any = pick(self.random, &self.mix.tables);
                let parent = pick(self.random, &[any, table.saturating_sub(1)]);
                if self.random.chance(1, 4) {
                    definitions.push((parent, self.create()));
                }
                if reference.parent_shape() != Shape::K {
                    let index = Definition::AddIndex(reference.parent_shape(), IndexKind::Unique);
                    definitions.push((parent, index));
                }
                definitions.push((table, self.foreign_key(reference, parent)));
            }
        }
        definitions.extend(self.dependents().into_iter().map(|it| (table, it)));
        if self.mix.actions.contains(&Action::SetDefault) {
            definitions.push((table, Definition::SetDefault(self.column(), self.key())));
        }
        let is_wide = |it: &(usize, Definition)| match it.1 {
            Definition::AddIndex(shape, _) => {
                shape.keys().iter().any(|it| it.column() == Column::W)
            }
            Definition::AddForeignKey { reference, .. } => reference != Reference::UToK,
            _ => false,
        };
        if definitions.iter().any(is_wide) {
            let default = self.nullable();
            definitions.insert(1, (table, Definition::AddColumn { default, is_not_null: false }));
        }
        definitions
    }

    /// Returns the views and checks of a new table, if later changes of the schema concern those.
    fn dependents(&mut self) -> Vec<Definition> {
        let subjects = &self.mix.subjects;
        let mut definitions = Vec::new();
        if subjects.contains(&Subject::View) && self.random.chance(2, 3) {
            definitions.push(Definition::CreateView(self.key()));
            definitions.push(Definition::CreateOuterView(self.key()));
        }
        if subjects.contains(&Subject::Name) || subjects.contains(&Subject::Table) {
            let other = pick(self.random, &self.mix.tables);
            let check = self.check(Column::U, other);
            definitions.extend(self.random.chance(2, 3).then_some(check));
        }
        definitions
    }

    pub(super) fn definition(&mut self) -> Statement {
        let mut table = self.table();
        let other = pick(self.random, &self.mix.tables);
        let cascades = self.random.chance(2, 3);
        let column = self.column();
        let optional = pick(self.random, &[Column::W, Column::X]);
        let choices = match pick(self.random, &self.mix.subjects) {
            Subject::Table if self.random.chance(1, 6) => vec![Definition::DropWith(other)],
            Subject::Table if self.mix.has_primary_keys() => {
                vec![self.create(), Definition::Drop { cascades }]
            }
            Subject::Table => {
                vec![self.create(), Definition::CreateAs(other), Definition::Drop { cascades }]
            }
            Subject::Truncation => vec![Definition::Truncate { cascades, restarts: false }],
            Subject::Reset => vec![Definition::Truncate { cascades, restarts: true }],
            Subject::Name if self.random.chance(1, 2) => vec![Definition::Rename(SPARE)],
            Subject::Name => {
                table = SPARE;
                vec![Definition::Rename(other), Definition::Drop { cascades }]
            }
            Subject::Index => self.index_changes(cascades),
            Subject::PrimaryKey => vec![
                Definition::AddIndex(
                    pick(self.random, &[Shape::K, Shape::UAndK]),
                    IndexKind::Primary,
                ),
                Definition::DropKey { shape: None, cascades },
            ],
            Subject::Column => vec![
                Definition::AddColumn { default: self.nullable(), is_not_null: self.percent(20) },
                Definition::SetDefault(column, self.nullable()),
                Definition::DropColumn(Column::W),
                Definition::ReplaceColumn(self.nullable()),
            ],
            Subject::ColumnName => vec![
                Definition::RenameColumn(Column::W),
                Definition::RenameColumn(Column::X),
                Definition::AddColumn { default: self.nullable(), is_not_null: false },
                Definition::DropColumn(optional),
            ],
            Subject::Type => vec![Definition::SetType { column, rotates: self.percent(70) }],
            Subject::NotNull => vec![Definition::SetNotNull(column, self.percent(60))],
            Subject::Check => vec![self.check(column, other), Definition::DropCheck],
            Subject::ForeignKey => {
                let reference = pick(self.random, &self.mix.references);
                let add = self.foreign_key(reference, other);
                vec![add, add, Definition::DropForeignKey(reference)]
            }
            Subject::Sequence => vec![self.restart()],
            Subject::View => {
                let create = Definition::CreateView(self.key());
                let outer = Definition::CreateOuterView(self.key());
                vec![create, create, outer, Definition::DropView { cascades }]
            }
        };
        Statement::Define(table, pick(self.random, &choices))
    }

    pub(super) fn restart(&mut self) -> Definition {
        Definition::Restart(self.value() * SERIES)
    }

    fn check(&mut self, column: Column, other: usize) -> Definition {
        // A `regclass` follows the latest catalog, even where system tables do not.
        let may_refer = !self.mix.kinds.contains(&Kind::List);
        let referent = (may_refer && self.random.chance(3, 4)).then_some(other);
        Definition::AddCheck(Check { column, forbidden: self.key(), referent })
    }

    fn index_changes(&mut self, cascades: bool) -> Vec<Definition> {
        let add = self.add_index();
        let shape = pick(self.random, &self.mix.shapes);
        let drop = Definition::DropIndex { shape, cascades };
        vec![add, add, add, drop, drop, Definition::DropKey { shape: Some(shape), cascades }]
    }

    fn add_index(&mut self) -> Definition {
        use IndexKind::{Constraint, Plain, Unique};
        let shape = pick(self.random, &self.mix.shapes);
        let kinds: &[IndexKind] = match shape {
            Shape::Partial | Shape::Sum => &[Plain, Unique],
            _ => &[Plain, Plain, Unique, Unique, Constraint],
        };
        Definition::AddIndex(shape, pick(self.random, kinds))
    }

    fn foreign_key(&mut self, reference: Reference, parent: usize) -> Definition {
        let on_delete = pick(self.random, &self.mix.actions);
        let on_update = pick(self.random, &self.mix.actions);
        Definition::AddForeignKey { reference, parent, on_delete, on_update }
    }

    fn create(&mut self) -> Definition {
        Definition::Create {
            start: self.value() * SERIES,
            cache: pick(self.random, &[1, 4]),
            has_key: !self.percent(self.mix.percent.keyless),
            has_w: self.mix.percent.wide > 0,
        }
    }
}
