//! The FROM clause.

use std::ops::Range;
use std::sync::Arc;

use spanner_syntax::ast::{self, Alias, JoinCondition, JoinKind};
use spanner_values::{Body, Comparison, Error, Expr, Result, Type, fail};

use super::declared::declared_in;
use super::variables::record_field;
use super::{AliasedTable, Binder, Captured, without_position};
use crate::catalog::{
    Column, Declared, Derivation, Element, Relation, RowType, Sequence, Table, TypeOid, View,
    is_polymorphic, privilege, row_type_oid,
};
use crate::logical::{
    Capture, Field, FromClause, FromItem, MAX_TABLES, Query, RowLock, Source, Typed,
};

impl Binder<'_> {
    pub(super) fn tables(&mut self, from: &[ast::From]) -> Result<Vec<FromItem>> {
        from.iter().map(|item| self.deeper(|it| it.item(item))).collect()
    }

    /// Adds a table's names. The column after its own holds the key of the row.
    pub(super) fn add_table(&mut self, table: &Table, alias: &Alias) -> Result<Range<usize>> {
        let limit = self.width_limit(table.oid);
        let mut fields = stored_fields(table.oid, &table.columns[..limit.min(table.columns.len())]);
        if table.oid == 0 {
            // In the check of a domain, VALUE has the collation of the base type.
            fields.iter_mut().for_each(|it| it.collation = Derivation::declared(it.value.ty, None));
        }
        if table.materialized.is_some()
            && let Some(relation) = self.catalog.relations.get(&table.oid)
        {
            for (field, column) in fields.iter_mut().zip(self.declared_columns(relation).iter()) {
                field.value.declared = column.domain;
            }
        }
        self.declare_rows(alias, table.oid);
        let columns = self.add_fields(alias, fields, table.columns.len() + 1)?;
        if let Some(key) = table.primary_key().and_then(|it| it.columns()) {
            self.level()
                .keys
                .push((key.iter().map(|it| columns.start + it).collect(), columns.clone()));
        }
        Ok(columns)
    }

    /// Notes that the rows under an alias have the type of a relation.
    pub(super) fn declare_rows(&mut self, alias: &Alias, relation: u32) {
        self.level().declared_rows.push((alias.name.clone(), row_type_oid(relation)));
    }

    pub(super) fn stored_table(
        &mut self,
        table: &Arc<Table>,
        alias: &Alias,
        is_only: bool,
        lock: Option<RowLock>,
    ) -> Result<FromItem> {
        self.note_use(&Relation::Table(table.clone()));
        let source = self.table_source(table, is_only, lock)?;
        let columns = self.add_table(table, alias)?;
        self.add_table_oid(table, alias, columns.end - 1);
        if lock.is_some() {
            // The lock needs the key of the row.
            self.level().used[columns.end - 1] = true;
        }
        let mut item = FromItem::new(source, columns);
        if self.obeys_policies(table)? {
            let commands = [privilege::SELECT, privilege::UPDATE];
            let needed = if lock.is_some() { &commands } else { &commands[..1] };
            self.hide_rows(&mut item, table, self.role, needed)?;
        }
        Ok(item)
    }

    /// Adds fields whose expressions are their columns within a part of the wide row.
    pub(super) fn add_fields(
        &mut self,
        alias: &Alias,
        mut fields: Vec<Field>,
        width: usize,
    ) -> Result<Range<usize>> {
        // A list of aliases depends on the columns that it counts.
        self.read_columns.extend(fields.iter().take(alias.columns.len()).map(|it| it.origin));
        rename(&mut fields, alias)?;
        let level = self.level();
        if level.table(&alias.name).is_some() {
            fail!(DUPLICATE_ALIAS, "table name \"{}\" specified more than once", alias.name);
        } else if level.tables.len() == MAX_TABLES {
            fail!(TOO_COMPLEX, "a FROM clause may have at most {MAX_TABLES} tables");
        }
        let offset = level.used.len();
        level.operators += 1;
        for field in &mut fields {
            field.value.expr.substitute(&|column| Expr::Column(offset + column));
            field.collation = field.collation.implicit();
        }
        // Every part has a column, by which the planner tells it from the others.
        level.used.resize(offset + width.max(1), false);
        level.fields.extend(fields.iter().cloned());
        level.tables.push(AliasedTable { alias: alias.name.clone(), fields });
        Ok(offset..level.used.len())
    }

    pub(super) fn leaf(
        &mut self,
        alias: &Alias,
        fields: Vec<Field>,
        query: Query,
        captures: Vec<Capture>,
    ) -> Result<FromItem> {
        let width = fields.len();
        let columns = self.add_fields(alias, numbered(fields), width)?;
        let source = if let Query::Common(it) = query { &self.common[it].query } else { &query };
        if matches!(source, Query::Select(it) if it.shown == width && it.has_present_result()) {
            self.level().present_rows.push(alias.name.clone());
        }
        // A rewrite rule may copy the item. Only those that rules change are planned for each copy.
        let query = match query {
            Query::Select(_) | Query::Common(_) => query,
            // The definition of a view is checked by planning its common queries.
            Query::Set { .. } if self.literals.is_none() => query,
            _ => self.add_common(query, None, false),
        };
        Ok(FromItem { captures, ..FromItem::new(Source::Query(query), columns) })
    }

    /// Returns the wide rows of the current query.
    pub(super) fn wide_rows(&mut self, items: Vec<FromItem>, predicates: Vec<Expr>) -> Query {
        Query::WideRows(FromClause::new(items, predicates, self.level().used.clone()))
    }

    pub(super) fn item(&mut self, item: &ast::From) -> Result<FromItem> {
        let named = |name: &str| Alias { name: name.into(), columns: Vec::new() };
        match item {
            ast::From::Table(name, alias) => {
                self.relation(name, alias.as_ref().unwrap_or(&named(&name.name)), alias.is_some())
            }
            ast::From::Query(query, is_lateral, alias) => {
                let level = self.level();
                let hidden = (!is_lateral).then(|| {
                    (std::mem::take(&mut level.tables), std::mem::take(&mut level.fields))
                });
                self.pass_lock_down(&alias.name);
                let Captured { bound, captures, .. } =
                    self.capturing(|it| it.settled_query(query))?;
                if let Some(names) = hidden {
                    (self.level().tables, self.level().fields) = names;
                }
                self.leaf(alias, bound.fields, bound.select.into(), captures)
            }
            ast::From::Function(call, has_ordinality, alias) => {
                let alias = alias.clone().unwrap_or(named(&call.name.name));
                self.refuse_lock_of(&alias.name, "a function")?;
                self.function(call, *has_ordinality, &alias)
            }
            ast::From::Join(kind, pair, condition) => self.join(*kind, pair, condition),
        }
    }

    fn function(
        &mut self,
        call: &ast::Call,
        has_ordinality: bool,
        alias: &Alias,
    ) -> Result<FromItem> {
        let definitions = self.column_definitions(call)?;
        if let Some(tree) = self.json_records(call, has_ordinality, alias, &definitions)? {
            return Ok(tree);
        } else if call.name.name == "unnest" && call.arguments.len() > 1 && definitions.is_empty() {
            return self.unnest_together(call, has_ordinality, alias);
        }
        let bind = |it: &mut Self| it.routine_call(call)?.map_or_else(|| it.scalar_call(call), Ok);
        let Captured { bound: (mut typed, collation), captures, .. } =
            self.capturing(|it| it.within(|it| it.apart(bind)))?;
        let is_aggregate =
            matches!(typed.expr, Expr::Call(it, _) if matches!(it.body, Body::Aggregate(_)));
        if is_aggregate {
            fail!(GROUPING, "aggregate functions are not allowed in functions in FROM");
        } else if call.window.is_some() {
            return Err(Error::unsupported("this call in FROM"));
        }
        let mut fields = self.function_fields(call, &mut typed, &definitions, alias)?;
        if !typed.ty.is_record() {
            fields[0] = fields[0].clone().derived(collation);
        }
        if has_ordinality {
            fields.push(Field::new("ordinality", Typed::new(Expr::Column(1), Type::Int8)));
        }
        if fields.len() == 1 && !typed.ty.is_record() {
            self.level().scalars.push(alias.name.clone());
        } else if typed.ty.is_named_record() && !has_ordinality {
            self.level().row_types.push((alias.name.clone(), typed.ty));
        } else if let (Some(oid), false) = (typed.declared, has_ordinality) {
            self.level().declared_rows.push((alias.name.clone(), oid));
        }
        let mut query = Query::Functions { calls: vec![typed.expr], is_numbered: has_ordinality };
        if typed.ty.is_record() {
            query = query.project(fields.iter().map(|it| it.value.expr.clone()).collect());
        }
        self.leaf(alias, fields, query, captures)
    }

    /// Returns the columns that the alias of a function defines.
    fn column_definitions(&mut self, call: &ast::Call) -> Result<Vec<Column>> {
        let mut columns: Vec<Column> = Vec::new();
        for ast::ColumnDefinition { name, ty } in &call.columns {
            let (oid, modifier) = self.names.find_data_type(ty)?;
            let declared = self.catalog.declared(oid, None)?;
            if columns.iter().any(|it| it.name == *name) {
                fail!(DUPLICATE_COLUMN, "column name \"{name}\" specified more than once");
            } else if declared.ty.is_record() || is_polymorphic(oid) {
                return Err(Error::unsupported("this type in a list of column definitions"));
            } else if let ast::DataType::User(user) = ty {
                self.has_user_types = true;
                self.note_name(&user.name, TypeOid::new(oid).scalar(), false);
            }
            let column = Column::new(name, declared.ty, modifier.max(declared.modifier));
            columns.push(Column { domain: declared.domain, ..column });
        }
        Ok(columns)
    }

    /// Returns the fields of a function's rows, which read its result from the column 0. A routine
    /// that returns `record` is told the defined columns.
    fn function_fields(
        &mut self,
        call: &ast::Call,
        typed: &mut Typed,
        definitions: &[Column],
        alias: &Alias,
    ) -> Result<Vec<Field>> {
        let value = Typed { expr: Expr::Column(0), ..*typed };
        let has_known_fields = self.declared_row(typed).is_some();
        let own_name = match (&mut typed.expr, typed.ty, definitions) {
            (Expr::Routine(routine, _), Type::Record, [_, ..]) => {
                if definitions.iter().any(|it| it.domain.is_some()) {
                    return Err(Error::unsupported("a domain in this list of column definitions"));
                }
                let row = RowType::new(
                    definitions.iter().map(|it| (it.name.clone(), Declared::of_column(it))),
                );
                Arc::make_mut(routine).columns = Some(row.shape.clone());
                let field = |(place, column): (usize, &Column)| {
                    let mut field = record_field(Expr::Column(0), &row, place);
                    field.value.expr = self.assign(field.value.clone(), column)?;
                    Ok(field)
                };
                return definitions.iter().enumerate().map(field).collect();
            }
            (Expr::Routine(..), Type::Record, []) if has_known_fields => None,
            (Expr::Routine(..), Type::Record, []) => {
                fail!(SYNTAX, "a column definition list is required for functions returning record")
            }
            (_, Type::Record, _) => return Err(Error::unsupported("this call in FROM")),
            (_, _, [_, ..]) => {
                fail!(SYNTAX, "a column definition list is only for functions returning record")
            }
            (Expr::Routine(routine, _), ..) => {
                let routine = self.catalog.object(routine.oid).and_then(|it| it.routine());
                let output = routine.and_then(|it| it.outputs().next());
                output.map(|(_, output)| output.name.as_str()).filter(|it| !it.is_empty())
            }
            _ if call.name.name == "pg_get_keywords" => {
                self.footprint.has_system_table = true;
                Some("word")
            }
            (Expr::Call(function, _), ..) => function.column.as_deref(),
            _ => None,
        };
        let Some(mut fields) = self.declared_fields(typed, Expr::Column(0)) else {
            return Ok(vec![Field::new(own_name.unwrap_or(&alias.name), value)]);
        };
        if let Expr::Routine(call, _) = &typed.expr
            && let Some(routine) = self.catalog.object(call.oid).and_then(|it| it.routine())
            && let Some(row) = self.catalog.result_of(routine, Element::of(call))?.row
        {
            fields.iter_mut().zip(&row.fields).for_each(|(it, own)| it.collation = own.collation);
        }
        self.trace_fields(typed, &mut fields);
        Ok(fields)
    }

    fn relation(&mut self, name: &ast::Name, alias: &Alias, has_alias: bool) -> Result<FromItem> {
        for depth in (0..self.levels.len()).rev().filter(|_| name.schema.is_none()) {
            if let Some(common) =
                self.levels[depth].common.iter_mut().rfind(|it| it.name == name.name)
            {
                common.references += 1;
                let (common, innermost) = (common.clone(), self.levels.len() - 1);
                for level in &mut self.levels[depth..innermost] {
                    level.outer_slots.extend(&common.outer_slots);
                }
                self.level().reads_recursion |= matches!(common.query, Query::Working(_));
                self.descend(common.height)?;
                self.refuse_lock_of(&alias.name, "a WITH query")?;
                return self.leaf(alias, common.fields, common.query, Vec::new());
            }
        }
        if name.schema.is_none() && self.recursive_names.contains(&name.name) {
            return Err(Error::unsupported(format!(
                "a reference to \"{}\" before its definition",
                name.name
            )));
        } else if let Some(tree) = self.transition_table(name, alias) {
            return tree;
        } else if let Some(table) = self.names.system_table(name) {
            if self.literals.is_some() && self.names.stored().system_table(name).is_none() {
                return Err(Error::unsupported("this name without its schema in a view"));
            }
            if let Some(extension) = self.names.clone().extension(table.name) {
                self.note_name(name, extension.oid, false);
            }
            return self.system_table(table, alias);
        }
        match self.names.clone().find(name)? {
            (relation, oid) if relation.oid() == oid => {
                self.note_name(name, oid, !has_alias);
                self.user_relation(relation, alias, name.is_only)
            }
            _ => fail!(WRONG_OBJECT, "\"{}\" is an index", name.name),
        }
    }

    fn user_relation(
        &mut self,
        relation: &Relation,
        alias: &Alias,
        is_only: bool,
    ) -> Result<FromItem> {
        let lock = self.lock_of(&alias.name);
        self.check_right(relation, privilege::SELECT)?;
        if lock.is_some() {
            self.check_right(relation, privilege::UPDATE)?;
        }
        self.note_use(relation);
        // A fence vouches only for a table that is read, and a view may read none.
        self.footprint.reads_catalog |= !matches!(relation, Relation::Table(_));
        match relation {
            Relation::Table(table) if lock.is_some() && table.materialized.is_some() => {
                fail!(WRONG_OBJECT, "cannot lock rows in materialized view \"{}\"", table.name)
            }
            Relation::Table(table) => self.stored_table(table, alias, is_only, lock),
            Relation::View(view) => self.view(view, alias),
            Relation::Sequence(_) if lock.is_some() => {
                fail!(WRONG_OBJECT, "cannot lock rows in sequence \"{}\"", alias.name)
            }
            Relation::Sequence(sequence) => self.sequence(sequence, alias),
        }
    }

    /// Binds the one row of a sequence.
    fn sequence(&mut self, sequence: &Sequence, alias: &Alias) -> Result<FromItem> {
        let mut part = |name| self.apply(name, vec![Typed::constant(sequence.oid, Type::Oid)]);
        let fields = vec![
            Field::new("last_value", part("sequence/last_value")?),
            Field::new("log_cnt", Typed::constant(0, Type::Int8)),
            Field::new("is_called", part("sequence/is_called")?),
        ];
        let row = fields.iter().map(|it| it.value.expr.clone()).collect();
        self.leaf(alias, fields, Query::Values(vec![row]), Vec::new())
    }

    /// Binds a view's query as if it were the statement.
    pub fn view_definition(&mut self, view: &View) -> Result<()> {
        self.widths.clone_from(&view.uses);
        let query = query_of(view)?;
        self.settled_query(&query).map(drop)
    }

    /// Returns the columns of a view's query. Only those tell collations and declared types.
    pub fn view_fields(&mut self, view: &View) -> Result<Vec<Field>> {
        let query = query_of(view)?;
        Ok(self.in_view(view, |it| it.settled_query(&query))?.fields)
    }

    /// Binds a view's query, which sees no name of the statement.
    pub(super) fn view(&mut self, view: &View, alias: &Alias) -> Result<FromItem> {
        let query = query_of(view)?;
        self.pass_lock_down(&alias.name);
        let bound = self.in_view(view, |it| it.settled_query(&query))?;
        if !alias.columns.is_empty() {
            self.level().renamed_views.push(alias.name.clone());
        }
        let mut fields = stored_fields(view.oid, &view.columns);
        if fields.len() == bound.fields.len() {
            for (field, own) in fields.iter_mut().zip(&bound.fields) {
                field.collation = own.collation;
                field.value.declared = declared_in(field.value.ty, &own.value);
            }
        }
        self.declare_rows(alias, view.oid);
        let types = bound.fields.iter().map(|it| it.value.ty);
        let mut query = Query::from(bound.select);
        if types.ne(view.columns.iter().map(Column::ty)) {
            query = query.project(self.stored_columns(view, &bound.fields)?);
        }
        self.leaf(alias, fields, query, Vec::new())
    }

    /// Binds a part of a view's text, with the rights of the view's owner.
    pub(super) fn in_view<T>(
        &mut self,
        view: &View,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let levels = std::mem::replace(&mut self.levels, vec![Default::default()]);
        let widths = std::mem::replace(&mut self.widths, view.uses.clone());
        let names = std::mem::take(&mut self.recursive_names);
        let outer = self.view.replace(view.name.clone());
        let role = self.role;
        if self.checks_views {
            self.role = view.properties.owner;
        }
        let bound = self.in_stored_text(bind);
        self.role = role;
        self.view = outer;
        (self.levels, self.widths, self.recursive_names) = (levels, widths, names);
        bound.map_err(without_position)
    }

    /// Returns a view's columns as it has stored them. A system table may have changed since: its
    /// columns can have other types, and `*` can return more, among which names then choose.
    fn stored_columns(&mut self, view: &View, fields: &[Field]) -> Result<Vec<Expr>> {
        let mut exprs = Vec::new();
        for (place, column) in view.columns.iter().enumerate() {
            let is_meant = |(index, field): &(usize, &Field)| {
                if fields.len() == view.columns.len() {
                    *index == place
                } else {
                    field.name == column.name
                }
            };
            let mut found = fields.iter().enumerate().filter(is_meant);
            let (Some((index, field)), None) = (found.next(), found.next()) else {
                fail!(
                    PREREQUISITE,
                    "the tables of view \"{}\" have changed: create it again",
                    view.name
                );
            };
            let value = Typed::new(Expr::Column(index), field.value.ty);
            exprs.push(self.cast(value, (column.ty(), -1))?.expr);
        }
        Ok(exprs)
    }

    fn join(
        &mut self,
        kind: JoinKind,
        pair: &[ast::From; 2],
        condition: &JoinCondition,
    ) -> Result<FromItem> {
        let (first_table, first_field) = (self.level().tables.len(), self.level().fields.len());
        let before_left = self.recursive_references();
        let left = self.deeper(|it| it.item(&pair[0]))?;
        let before_right = self.recursive_references();
        let middle = self.level().fields.len();
        let right = self.deeper(|it| it.item(&pair[1]))?;
        self.check_joined_recursion(kind, [before_left, before_right])?;
        let fields = &self.level().fields;
        let predicates = match condition {
            JoinCondition::On(expr) => {
                // The condition sees only the two sides.
                let tables: Vec<_> = self.level().tables.drain(..first_table).collect();
                let fields: Vec<_> = self.level().fields.drain(..first_field).collect();
                let predicates = self.filter(Some(expr), "JOIN conditions")?;
                self.level().tables.splice(..0, tables);
                self.level().fields.splice(..0, fields);
                predicates
            }
            JoinCondition::Using(names) => self.merge(kind, names, first_field, middle)?,
            JoinCondition::Natural(keyword, end) => {
                let names = fields[first_field..middle].iter().map(|it| it.name.clone());
                let names: Vec<_> = names
                    .filter(|name| fields[middle..].iter().any(|it| it.name == *name))
                    .collect();
                self.spell_natural(keyword, *end, &names);
                self.merge(kind, &names, first_field, middle)?
            }
        };
        Ok(match kind {
            JoinKind::Inner => left.inner_join(right, predicates),
            JoinKind::Left => left.left_join(right, predicates),
            JoinKind::Right => right.left_join(left, predicates),
            JoinKind::Full => left.full_join(right, predicates),
        })
    }

    /// Merges the columns of USING, and returns their equalities.
    fn merge(
        &mut self,
        kind: JoinKind,
        names: &[String],
        start: usize,
        middle: usize,
    ) -> Result<Vec<Expr>> {
        let (mut right, mut left) =
            (self.level().fields.split_off(middle), self.level().fields.split_off(start));
        let (mut predicates, depth) = (Vec::new(), self.levels.len() - 1);
        for name in names {
            let mut take = |fields: &mut Vec<Field>, side| {
                let mut found = fields.extract_if(.., |it| it.name == *name);
                match (found.next(), found.next()) {
                    (Some(field), None) => Ok(self.reach(depth, field)),
                    (None, _) => fail!(
                        UNDEFINED_COLUMN,
                        "column \"{name}\" specified in USING clause does not exist in {side} table"
                    ),
                    _ => fail!(
                        AMBIGUOUS_COLUMN,
                        "common column name \"{name}\" appears more than once in {side} table"
                    ),
                }
            };
            let (a, b) = (take(&mut left, "left")?, take(&mut right, "right")?);
            predicates.push(self.compare(Comparison::Equal, a.value.clone(), b.value.clone())?);
            let (mut both, common) = self.unify(vec![a.value, b.value], "JOIN/USING")?;
            let collation = match kind {
                JoinKind::Full => a.collation.max(b.collation),
                JoinKind::Right => b.collation,
                _ => a.collation,
            };
            let expr = if kind == JoinKind::Full {
                Expr::Coalesce(both)
            } else {
                both.remove(usize::from(kind == JoinKind::Right))
            };
            self.level().fields.push(Field::new(name, Typed { expr, ..common }).derived(collation));
        }
        self.level().fields.extend(left.into_iter().chain(right));
        Ok(predicates)
    }
}

pub(super) fn rename(fields: &mut [Field], alias: &Alias) -> Result<()> {
    if alias.columns.len() > fields.len() {
        fail!(
            COLUMN_REFERENCE,
            "table \"{}\" has {} columns available but {} columns specified",
            alias.name,
            fields.len(),
            alias.columns.len()
        );
    }
    fields.iter_mut().zip(&alias.columns).for_each(|(field, name)| field.name = name.clone());
    Ok(())
}

/// Makes each field read the column at its own position.
pub(super) fn numbered(mut fields: Vec<Field>) -> Vec<Field> {
    fields.iter_mut().enumerate().for_each(|(index, field)| field.value.expr = Expr::Column(index));
    fields
}

pub(super) fn query_of(view: &View) -> Result<Box<ast::Query>> {
    match spanner_syntax::parse(&view.text)?.pop() {
        Some(ast::Statement::Query(query)) => Ok(query),
        _ => fail!(DATA_CORRUPTED, "the view \"{}\" has no query", view.name),
    }
}

pub(super) fn stored_fields(oid: u32, columns: &[Column]) -> Vec<Field> {
    let field = |(index, column): (usize, &Column)| Field {
        name: column.name.clone(),
        value: Typed {
            expr: Expr::Column(index),
            ty: column.ty(),
            modifier: column.modifier,
            declared: column.domain,
        },
        origin: (oid, index as i16 + 1),
        collation: column.derivation(),
    };
    columns.iter().enumerate().filter(|(_, column)| !column.is_dropped).map(field).collect()
}
