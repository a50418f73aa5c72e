//! INSERT, UPDATE and DELETE, and the parts that MERGE shares with them.

use spanner_syntax::ast::{self, Alias, ChangeKind, Expr as Syntax, LockStrength, MergeAction};
use spanner_values::{Error, Expr, Result, error, fail};

use super::Binder;
use super::destination::Destination;
use super::grouped_sets::has_set;
use super::policies::Tested;
use super::rules::without_user_types;
use crate::catalog::{Table, privilege};
use crate::logical::predicates::conjuncts;
use crate::logical::{
    Action, Arbiters, Change, Conflict, Field, IndexRule, Query, RowCheck, RowLock, Rules,
    is_address, is_implied, no_arbiter,
};

/// The parts of a change that depend on its kind.
struct Parts {
    source: Query,
    action: Action,
    /// The columns of RETURNING.
    fields: Vec<Field>,
    row_checks: Vec<RowCheck>,
    has_late_currval: bool,
}

impl Parts {
    fn new(source: Query, action: Action, fields: Vec<Field>) -> Parts {
        Parts { source, action, fields, row_checks: Vec::new(), has_late_currval: false }
    }
}

impl Binder<'_> {
    pub fn change(&mut self, change: &ast::Change) -> Result<(Change<Query>, Vec<Field>)> {
        let commands = needed_privileges(&change.kind);
        let to = self.destination(&change.table, &commands)?;
        self.note_changed_name(&change.table);
        let name = change.alias.clone().unwrap_or(to.name().into());
        let alias = Alias { name, columns: Vec::new() };
        let rules = self.rules(&to.table)?;
        self.footprint.takes_locks = true;
        self.footprint.is_shared_write |= !self.catalog.is_temporary(&to.table.properties);
        self.with(&change.with)?;
        let target = (&to, &rules);
        let mut parts = match &change.kind {
            ChangeKind::Insert(insert) => self.insertion(target, &alias, change, insert)?,
            ChangeKind::Update(_, from, filter) | ChangeKind::Delete(from, filter) => {
                self.within(|it| it.change_of_rows(target, &alias, change, from, filter.as_ref()))?
            }
            ChangeKind::Merge(merge) => {
                let (source, action) =
                    self.within(|it| it.merge_action(target, &alias, merge, &commands))?;
                Parts::new(source, action, Vec::new())
            }
        };
        self.check_returning(&change.with)?;
        let family = self.family(&to.table)?;
        for member in family.iter().flat_map(|it| &it.members) {
            self.note_triggers(&member.table);
        }
        rules.bounds.iter().for_each(|it| self.note_triggers(&it.parent));
        if !matches!(parts.action, Action::Delete) {
            parts.row_checks.extend(to.checks());
        }
        let Parts { source, action, fields, row_checks, has_late_currval } = parts;
        let bound = Change {
            rules: rules.into(),
            family,
            source,
            row_checks,
            action,
            returning: fields.iter().map(|it| it.value.expr.clone()).collect(),
            has_late_currval,
            with: Vec::new(),
        };
        Ok((bound, fields))
    }

    fn insertion(
        &mut self,
        (to, rules): (&Destination, &Rules),
        alias: &Alias,
        change: &ast::Change,
        insert: &ast::Insert,
    ) -> Result<Parts> {
        let (source, row) = self.insert((to, rules), insert)?;
        let reads = self.sequence_calls.reads;
        let written = insert.conflict.as_ref();
        let conflict = written.map(|it| self.within(|own| own.conflict((to, rules), alias, it)));
        let (fields, returns_columns) = self.within(|binder| {
            binder.add_destination(to, alias)?;
            binder.add_own_table_oid(to, alias);
            if !to.is_view() {
                binder.add_xmax(alias);
            }
            Ok((binder.returning(change)?, binder.reads_destination(to)))
        })?;
        let has_late_currval = self.sequence_calls.reads > reads;
        let has_target = written.is_some_and(|it| it.constraint.is_some() || !it.keys.is_empty());
        let is_read = returns_columns || has_target;
        let mut conflict = conflict.transpose()?;
        let mut row_checks = Vec::new();
        if let Some(conflict) = &mut conflict {
            let commands = needed_privileges(&change.kind);
            *conflict.checks = self.mixed_checks(to, &commands, is_read, is_read)?;
        } else {
            row_checks = self.policy_checks(to, privilege::INSERT, Tested::New, is_read)?;
        }
        let action = Action::Insert(row, conflict);
        Ok(Parts { source, action, fields, row_checks, has_late_currval })
    }

    /// Binds an UPDATE or a DELETE.
    fn change_of_rows(
        &mut self,
        (to, rules): (&Destination, &Rules),
        alias: &Alias,
        change: &ast::Change,
        from: &[ast::From],
        filter: Option<&Syntax>,
    ) -> Result<Parts> {
        // An UPDATE takes the stronger lock only for a row whose unique values it changes.
        let (command, strength) = match change.kind {
            ChangeKind::Update(..) => (privilege::UPDATE, LockStrength::NoKeyUpdate),
            _ => (privilege::DELETE, LockStrength::Update),
        };
        let mut items = vec![self.read_destination(to, alias, Some(RowLock::waiting(strength)))?];
        items.extend(self.tables(from)?);
        if self.is_strict() && self.reads_destination(to) {
            let name = &alias.name;
            fail!(COLUMN_REFERENCE, "invalid reference to FROM-clause entry for table \"{name}\"");
        }
        let predicates = [to.predicates.clone(), self.filter(filter, "WHERE")?].concat();
        let (action, fields) = self.update_or_delete((to, rules), change)?;
        // The conditions of views and policies do not mark the columns that they read.
        if !to.is_view() && to.policy_role.is_none() {
            let mut carried = rules.carried_columns(&action.set_columns());
            carried.retain(|column| !self.level().used[*column]);
            items[0].carry(carried);
        }
        let is_read = self.finish_destination(to, &mut items[0], Some(command))?;
        let mut parts = Parts::new(self.wide_rows(items, predicates), action, fields);
        if command == privilege::UPDATE {
            parts.row_checks = self.policy_checks(to, command, Tested::New, is_read)?;
        }
        Ok(parts)
    }

    fn returning(&mut self, change: &ast::Change) -> Result<Vec<Field>> {
        self.level().clause = Some("RETURNING");
        let fields = self.items(&change.returning)?;
        // A view can give it another name.
        if fields.iter().any(|it| it.value.expr.contains(&mut is_address)) {
            return Err(Error::unsupported("ctid in RETURNING"));
        }
        fields.into_iter().map(|it| Ok(Field { value: self.settle(it.value)?, ..it })).collect()
    }

    /// Binds RETURNING, and the SET of an UPDATE.
    fn update_or_delete(
        &mut self,
        target: (&Destination, &Rules),
        change: &ast::Change,
    ) -> Result<(Action, Vec<Field>)> {
        let ChangeKind::Update(assignments, ..) = &change.kind else {
            return Ok((Action::Delete, self.returning(change)?));
        };
        if self.has_released_order {
            let action = Action::Update(self.assignments(target, assignments)?);
            return Ok((action, self.returning(change)?));
        }
        let fields = self.returning(change)?;
        Ok((Action::Update(self.assignments(target, assignments)?), fields))
    }

    /// Binds a row of VALUES for some columns.
    pub(super) fn stored_row(
        &mut self,
        rules: &Rules,
        columns: &[usize],
        row: &[Syntax],
        may_override: bool,
    ) -> Result<Vec<Expr>> {
        let mut values = Vec::new();
        for (column, expr) in columns.iter().zip(row) {
            values.push(self.new_value(rules, *column, expr, may_override)?);
        }
        self.end_row();
        Ok(values)
    }

    fn new_value(
        &mut self,
        rules: &Rules,
        column: usize,
        expr: &Syntax,
        may_override: bool,
    ) -> Result<Expr> {
        if let Syntax::Default = expr {
            return Ok(rules.defaults[column].clone());
        }
        check_identity(&rules.table, column, may_override)?;
        let column = &rules.table.columns[column];
        let value = self.expr(expr)?;
        // PostgreSQL gives a bare parameter its column's type only at the end of the row.
        self.early_parameters.extend(value.untyped_parameter());
        self.assign(value, column)
    }

    fn end_row(&mut self) {
        if !self.has_released_order {
            self.early_parameters.clear();
        }
    }

    pub(super) fn assignments(
        &mut self,
        (to, rules): (&Destination, &Rules),
        all: &[(String, Syntax)],
    ) -> Result<Vec<(usize, Expr)>> {
        self.level().clause = Some("UPDATE");
        let mut columns = Vec::new();
        let mut values = Vec::new();
        let mut row = Vec::new().into_iter();
        for (name, expr) in all {
            let column = to.column(name)?;
            if columns.contains(&column) {
                fail!(SYNTAX, "multiple assignments to same column \"{name}\"");
            }
            if let Syntax::RowQuery(query, width) = expr {
                row = self.deeper(|it| it.row_query(query, *width))?.into_iter();
            }
            let value = match row.next() {
                Some(value) => {
                    check_identity(&rules.table, column, false)?;
                    self.assign(value, &rules.table.columns[column])?
                }
                None => self.new_value(rules, column, expr, false)?,
            };
            columns.push(column);
            values.push(value);
        }
        self.end_row();
        let mut assignments = Vec::from_iter(columns.into_iter().zip(values));
        // PostgreSQL computes them in the order of the columns, which `currval` shows.
        assignments.sort_by_key(|(column, _)| *column);
        Ok(assignments)
    }

    fn insert(
        &mut self,
        (to, rules): (&Destination, &Rules),
        insert: &ast::Insert,
    ) -> Result<(Query, Vec<Expr>)> {
        let (table, query) = (&rules.table, &insert.source);
        let is_plain = query.with.is_empty()
            && query.order.is_empty()
            && query.limit.is_none()
            && query.offset.is_none();
        let expanded = if is_plain { row_as_select(query) } else { None };
        let query = expanded.as_ref().unwrap_or(query);
        let (source, columns) = match &query.body {
            ast::Body::Values(rows)
                if is_plain && rows.iter().all(|it| it.len() == rows[0].len()) =>
            {
                let columns = to.inserted_columns(&insert.columns, rows[0].len())?;
                let row = |row: &Vec<Syntax>| {
                    self.stored_row(rules, &columns, row, insert.overrides_identity)
                };
                let mut rows: Vec<Vec<Expr>> = rows.iter().map(row).collect::<Result<_>>()?;
                // PostgreSQL computes a single row with its defaults in the order of the columns.
                if let [only] = &mut rows[..]
                    && self.sequence_calls.is_ordered()
                {
                    let mut exprs = rules.defaults.clone();
                    for (column, value) in columns.iter().zip(only.drain(..)) {
                        exprs[*column] = value;
                    }
                    return Ok((Query::Values(rows), exprs));
                }
                (Query::Values(rows), columns)
            }
            _ => {
                let bound = self.query(query)?;
                if expanded.is_some() && bound.select.grouping.is_some() {
                    fail!(GROUPING, "aggregate functions are not allowed in VALUES");
                } else if expanded.is_some() && !bound.select.windows.is_empty() {
                    fail!(WINDOWING, "window functions are not allowed in VALUES");
                }
                let columns = to.inserted_columns(&insert.columns, bound.fields.len())?;
                let rows = self.adapted(bound, &mut |binder, index, typed| {
                    check_identity(table, columns[index], insert.overrides_identity)?;
                    binder.assign(typed, &table.columns[columns[index]])
                })?;
                (rows, columns)
            }
        };
        Ok((source, rules.row_from(&columns)))
    }

    fn conflict(
        &mut self,
        (to, rules): (&Destination, &Rules),
        alias: &Alias,
        conflict: &ast::Conflict,
    ) -> Result<Conflict> {
        self.add_destination(to, alias)?;
        let mut arbiters = Arbiters::default();
        if conflict.constraint.is_some() || !conflict.keys.is_empty() {
            arbiters = self.arbiters(rules, conflict)?;
        } else if !conflict.assignments.is_empty() {
            fail!(
                SYNTAX,
                "ON CONFLICT DO UPDATE requires inference specification or constraint name"
            );
        }
        if conflict.assignments.is_empty() {
            return Ok(Conflict { arbiters, ..Conflict::default() });
        } else if alias.name == "excluded" {
            return Err(Error::unsupported("ON CONFLICT DO UPDATE of a table named excluded"));
        }
        self.add_destination(to, &Alias { name: "excluded".into(), columns: Vec::new() })?;
        let assignments = self.assignments((to, rules), &conflict.assignments)?;
        let filter = Expr::all_of(self.filter(conflict.filter.as_ref(), "WHERE")?);
        Ok(Conflict { arbiters, assignments, filter, ..Conflict::default() })
    }

    /// Returns the indexes that ON CONFLICT names, or that its keys mean.
    fn arbiters(&mut self, rules: &Rules, conflict: &ast::Conflict) -> Result<Arbiters> {
        let table = &rules.table;
        let keys = conflict.keys.iter().map(|it| Ok(self.expr(&it.expr)?.expr));
        let mut keys = keys.collect::<Result<Vec<_>>>()?;
        let mut predicates = self.filter(conflict.predicate.as_ref(), "WHERE")?;
        keys.iter_mut().chain(&mut predicates).for_each(without_user_types);
        let known = Vec::from_iter(predicates.iter().flat_map(conjuncts));
        let has_parameter = predicates
            .iter()
            .any(|predicate| predicate.contains(&mut |it| matches!(it, Expr::Parameter(_))));
        self.needs_literals |= has_parameter;
        let has_keys = |index: &IndexRule| {
            index.keys.iter().all(|it| keys.contains(it))
                && keys.iter().all(|it| index.keys.contains(it))
        };
        let mut arbiters = Arbiters::default();
        for (index, rule) in table.indexes.iter().zip(&rules.indexes) {
            let is_meant = match &conflict.constraint {
                Some(name) => index.name == *name,
                None => has_keys(rule) && !index.is_exclusion,
            };
            if !is_meant || !index.is_unique || !self.catalog.is_complete(table, index) {
                continue;
            } else if index.is_exclusion && !conflict.assignments.is_empty() {
                fail!(
                    WRONG_OBJECT,
                    "ON CONFLICT DO UPDATE not supported with exclusion constraints"
                );
            }
            let is_named = conflict.constraint.is_some();
            if is_named || rule.predicate.iter().all(|needed| is_implied(needed, &known)) {
                arbiters.certain.push(index.oid);
            } else if has_parameter && let Some(predicate) = &rule.predicate {
                arbiters.possible.insert(index.oid, predicate.clone());
            }
        }
        arbiters.predicates = predicates;
        match &conflict.constraint {
            _ if !arbiters.certain.is_empty() || !arbiters.possible.is_empty() => Ok(arbiters),
            Some(name) if table.has_constraint(name) => {
                fail!(WRONG_OBJECT, "constraint in ON CONFLICT clause has no associated index")
            }
            Some(name) => fail!(
                UNDEFINED_OBJECT,
                "constraint \"{name}\" for table \"{}\" does not exist",
                table.name
            ),
            None => Err(no_arbiter()),
        }
    }
}

fn needed_privileges(kind: &ChangeKind) -> Vec<char> {
    use privilege::{DELETE, INSERT, SELECT, UPDATE};
    match kind {
        ChangeKind::Insert(insert) => {
            let conflict = insert.conflict.as_ref();
            let updates = conflict.is_some_and(|it| !it.assignments.is_empty());
            let reads = conflict.is_some_and(|it| it.constraint.is_some());
            let all = [updates.then_some(UPDATE), reads.then_some(SELECT), Some(INSERT)];
            all.into_iter().flatten().collect()
        }
        ChangeKind::Update(..) => vec![UPDATE],
        ChangeKind::Delete(..) => vec![DELETE],
        ChangeKind::Merge(merge) => {
            let needed = |clause: &ast::MergeClause| match clause.action {
                MergeAction::Insert { .. } => INSERT,
                MergeAction::Update(_) => UPDATE,
                MergeAction::Delete => DELETE,
                MergeAction::Nothing => SELECT,
            };
            merge.clauses.iter().map(needed).collect()
        }
    }
}

fn check_identity(table: &Table, column: usize, may_override: bool) -> Result<()> {
    let column = &table.columns[column];
    if column.is_generated {
        fail!(
            GENERATED_ALWAYS,
            "the generated column \"{}\" can only be set to DEFAULT",
            column.name
        );
    } else if column.identity == Some('a') && !may_override {
        let error =
            error!(GENERATED_ALWAYS, "column \"{}\" can only be set to DEFAULT", column.name);
        return Err(error.with_hint("In an INSERT, use OVERRIDING SYSTEM VALUE to override."));
    }
    Ok(())
}

/// Returns a single row of VALUES as a SELECT, if it calls a function that returns rows.
fn row_as_select(query: &ast::Query) -> Option<ast::Query> {
    let ast::Body::Values(rows) = &query.body else { return None };
    let [row] = &rows[..] else { return None };
    if !row.iter().any(has_set) || row.iter().any(|it| matches!(it, Syntax::Default)) {
        return None;
    }
    let items = row.iter().map(|expr| (expr.clone(), None)).collect();
    let select = ast::Select { items, ..ast::Select::default() };
    Some(ast::Query { body: ast::Body::Select(select.into()), ..query.clone() })
}
