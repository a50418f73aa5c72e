//! The reference model: a database for one client, without keys, indexes, locks or caches.
//!
//! A statement changes lists of rows, and then every constraint is checked on all rows. A sequence
//! always returns its start, because its steps follow no order of transactions.

use spanner_sql::code;

use super::statement::{
    Action, Assignment, Change, Definition, Filter, KEYS, LOG, NULL, NewRow, PARENT, Query, Rows,
    Statement, TABLES,
};

/// The rows that a statement returns, or the codes with any of which it may fail.
pub type Expected<T = Rows> = Result<T, Vec<&'static str>>;

/// The tables that exist.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub struct State([Option<Table>; TABLES.len()]);

/// A transaction in progress.
pub struct Reference {
    pub state: State,
    savepoints: Vec<State>,
    cursor: Rows,
}

#[derive(Clone, PartialEq, Hash, Debug, Default)]
struct Table {
    rows: Vec<Row>,
    /// The start of its sequence.
    start: i64,
    /// The default of `w`, if it has that column.
    default: Option<i64>,
    has_index: bool,
    is_unique: bool,
    forbidden: Option<i64>,
    foreign_key: Option<Action>,
    view: Option<Filter>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
struct Row {
    k: i64,
    u: i64,
    v: i64,
    w: Option<i64>,
}

impl Reference {
    pub fn begin(state: State) -> Reference {
        Reference { state, savepoints: Vec::new(), cursor: Rows::new() }
    }

    /// Runs a statement. One that fails has no effect.
    pub fn run(&mut self, statement: &Statement) -> Expected {
        let mut next = self.state.clone();
        let mut rows = Rows::new();
        match *statement {
            Statement::Query(table, query) => rows = next.query(table, query)?,
            Statement::Change(table, ref change) => rows = next.change(table, change)?,
            Statement::Define(table, definition) => next.define(table, definition)?,
            Statement::List(table) => rows.push(next.list(table)),
            Statement::NextValue(table) => rows.push(vec![next.table(table)?.start]),
            Statement::Declare(table) => self.cursor = next.table(table)?.select(Filter::All),
            Statement::Fetch => rows = std::mem::take(&mut self.cursor),
            Statement::Savepoint => self.savepoints.push(next.clone()),
            Statement::RollbackTo => next = self.savepoints.last().expect("It has one.").clone(),
            Statement::Release => _ = self.savepoints.pop(),
        }
        next.check_constraints()?;
        next.0.iter_mut().flatten().for_each(|table| table.rows.sort());
        self.state = next;
        rows.sort();
        Ok(rows)
    }
}

impl State {
    fn table(&mut self, table: usize) -> Expected<&mut Table> {
        self.0[table].as_mut().ok_or_else(|| vec![code::UNDEFINED_TABLE])
    }

    /// Returns the tables that refer to this one.
    fn children(&mut self, table: usize) -> impl Iterator<Item = &mut Table> {
        self.0.iter_mut().flatten().filter(move |it| table == PARENT && it.foreign_key.is_some())
    }

    fn list(&self, table: usize) -> Vec<i64> {
        let Some(own) = &self.0[table] else { return vec![0, 0] };
        let columns = 3 + i64::from(own.default.is_some());
        vec![columns, i64::from(table != LOG) + i64::from(own.has_index)]
    }

    fn query(&mut self, table: usize, query: Query) -> Expected {
        let own = self.table(table)?;
        let mut rows = own.select(Filter::All);
        match query {
            Query::Rows(filter) | Query::ForUpdate(filter) => return Ok(own.select(filter)),
            Query::Ends { is_descending, limit } => {
                if is_descending {
                    rows.reverse();
                }
                return Ok(rows.iter().take(limit).map(|row| vec![row[0]]).collect());
            }
            Query::Union(other) => rows.extend(self.table(other)?.select(Filter::All)),
            Query::View => rows = own.select(own.view.ok_or(vec![code::UNDEFINED_TABLE])?),
        }
        rows.iter_mut().for_each(|row| row.truncate(3));
        Ok(rows)
    }

    fn change(&mut self, table: usize, change: &Change) -> Expected {
        let own = self.table(table)?;
        let mut returned = Vec::new();
        // The old key of each changed row, and its new one.
        let mut moves = Vec::new();
        match *change {
            Change::Insert(ref rows) => returned.extend(rows.iter().map(|it| own.insert(*it))),
            Change::Copy(new) => _ = own.insert(new),
            Change::Upsert(new) | Change::InsertIfAbsent(new) if own.forbidden == Some(new.u) => {
                return Err(vec![code::CHECK]);
            }
            Change::Upsert(new) => match own.rows.iter_mut().find(|it| it.k == new.k) {
                Some(row) => {
                    row.u = new.u;
                    returned.push(*row);
                }
                None => returned.push(own.insert(new)),
            },
            Change::InsertIfAbsent(new) => {
                if own.count_rivals(table, new.k, new.u) == 0 {
                    returned.push(own.insert(new));
                }
            }
            Change::Update(filter, assignment) => {
                for row in own.rows.iter_mut().filter(|it| it.passes(filter)) {
                    let old = row.k;
                    row.assign(assignment);
                    moves.push((old, Some(row.k)));
                    returned.push(*row);
                }
            }
            Change::Delete(filter) => {
                returned.extend(own.rows.extract_if(.., |it| it.passes(filter)));
                moves.extend(returned.iter().map(|it| (it.k, None)));
            }
        }
        moves.retain(|(old, new)| Some(*old) != *new);
        self.children(table).for_each(|child| child.follow(&moves));
        Ok(returned.iter().map(Row::values).collect())
    }

    fn define(&mut self, table: usize, definition: Definition) -> Expected<()> {
        let has_parent = self.0[PARENT].is_some();
        match (definition, &self.0[table]) {
            (Definition::Create { start, .. }, None) => {
                self.0[table] = Some(Table { start, ..Table::default() });
            }
            (Definition::DropIndex | Definition::DropView, None) => return Ok(()),
            _ => {}
        }
        let own = self.table(table)?;
        let refuse = |code| Err(vec![code]);
        match definition {
            Definition::Create { .. } => {}
            Definition::Drop => {
                self.0[table] = None;
                self.children(table).for_each(|it| it.foreign_key = None);
            }
            Definition::Truncate => {
                own.rows.clear();
                self.children(table).for_each(|it| it.rows.clear());
            }
            Definition::CreateIndex { .. } if own.has_index => {}
            Definition::CreateIndex { is_unique } => {
                own.has_index = true;
                own.is_unique = is_unique;
            }
            Definition::DropIndex => {
                own.has_index = false;
                own.is_unique = false;
            }
            Definition::AddColumn(_) if own.default.is_some() => {}
            Definition::AddColumn(default) => own.set_column(Some(default)),
            Definition::SetDefault(_) if own.default.is_none() => refuse(code::UNDEFINED_COLUMN)?,
            Definition::SetDefault(default) => own.default = Some(default),
            Definition::DropColumn if own.default.is_some() && own.view.is_some() => {
                refuse(code::UNSUPPORTED)?
            }
            Definition::DropColumn => own.set_column(None),
            Definition::AddCheck(_) if own.forbidden.is_some() => refuse(code::DUPLICATE_OBJECT)?,
            Definition::AddCheck(value) => own.forbidden = Some(value),
            Definition::DropCheck => own.forbidden = None,
            Definition::AddForeignKey(_) if !has_parent => refuse(code::UNDEFINED_TABLE)?,
            Definition::AddForeignKey(_) if own.foreign_key.is_some() => {
                refuse(code::DUPLICATE_OBJECT)?
            }
            Definition::AddForeignKey(action) => own.foreign_key = Some(action),
            Definition::DropForeignKey => own.foreign_key = None,
            Definition::Restart(start) => own.start = start,
            Definition::CreateView(key) => own.view = Some(Filter::KeysFrom(key)),
            Definition::DropView => own.view = None,
        }
        Ok(())
    }

    fn check_constraints(&self) -> Expected<()> {
        let parents = self.0[PARENT].as_ref().map_or(&[][..], |it| &it.rows);
        let mut codes = Vec::new();
        for (table, own) in self.0.iter().enumerate() {
            let Some(own) = own else { continue };
            for row in &own.rows {
                if own.count_rivals(table, row.k, row.u) > 1 {
                    codes.push(code::UNIQUE);
                }
                if own.forbidden == Some(row.u) {
                    codes.push(code::CHECK);
                }
                let needs_parent = own.foreign_key.is_some() && row.u != NULL;
                if needs_parent && !parents.iter().any(|it| it.k == row.u) {
                    codes.push(code::FOREIGN_KEY);
                }
            }
        }
        codes.dedup();
        if codes.is_empty() { Ok(()) } else { Err(codes) }
    }
}

impl Table {
    fn select(&self, filter: Filter) -> Rows {
        self.rows.iter().filter(|it| it.passes(filter)).map(Row::values).collect()
    }

    fn insert(&mut self, NewRow { k, u, v }: NewRow) -> Row {
        *self.rows.push_mut(Row { k, u, v: v.unwrap_or(self.start), w: self.default })
    }

    fn set_column(&mut self, default: Option<i64>) {
        self.default = default;
        self.rows.iter_mut().for_each(|row| row.w = default);
    }

    /// Counts the rows that have one of these values in a unique column.
    fn count_rivals(&self, table: usize, k: i64, u: i64) -> usize {
        let is_unique = self.is_unique && u != NULL;
        self.rows
            .iter()
            .filter(|it| (table != LOG && it.k == k) || (is_unique && it.u == u))
            .count()
    }

    /// Runs the action of its foreign key for the parents that have moved or are gone.
    fn follow(&mut self, moves: &[(i64, Option<i64>)]) {
        self.rows.retain_mut(|row| {
            match (self.foreign_key, moves.iter().find(|it| it.0 == row.u)) {
                (Some(Action::Cascade), Some((_, None))) => return false,
                (Some(Action::Cascade), Some((_, Some(key)))) => row.u = *key,
                (Some(Action::SetNull), Some(_)) => row.u = NULL,
                _ => {}
            }
            true
        });
    }
}

impl Row {
    fn values(&self) -> Vec<i64> {
        [self.k, self.u, self.v].into_iter().chain(self.w).collect()
    }

    fn passes(&self, filter: Filter) -> bool {
        match filter {
            Filter::All => true,
            Filter::Key(it) => self.k == it,
            Filter::KeysFrom(it) => self.k >= it,
            Filter::Indexed(it) => self.u == it,
            Filter::IndexedFrom(it) => self.u >= it,
        }
    }

    fn assign(&mut self, assignment: Assignment) {
        match assignment {
            Assignment::NextKey => self.k = (self.k + 1) % KEYS,
            Assignment::NextIndexed if self.u == NULL => {}
            Assignment::NextIndexed => self.u = (self.u + 1) % KEYS,
            Assignment::Value(it) => self.v = it,
        }
    }
}
