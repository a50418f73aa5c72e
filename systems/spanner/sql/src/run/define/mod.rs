//! Changes of the catalog. A transaction changes its own copy, which its commit writes and fences.

mod alter;
mod columns;
mod comments;
mod composites;
mod constraint;
mod create;
mod databases;
mod default_grants;
mod drop;
mod grants;
mod index;
mod inheritance;
mod inlined;
mod like;
mod locking;
mod materialized;
mod methods;
mod objects;
mod partitions;
mod places;
mod policies;
mod references;
mod reindex;
mod roles;
mod routine_uses;
mod routines;
mod sequences;
mod temporary;
mod triggers;
mod types;
mod version;
mod views;

use std::sync::Arc;

use spanner_keys::Request;
use spanner_syntax::ast::{self, Definition, Name, ObjectKind, Reindex, ReindexScope, Statement};
use spanner_values::stored::encode_key;
use spanner_values::{Deparser, Environment, Expr, Result, Type, Value, code, fail};

use crate::bind::{Binder, check_stored_constant};
use crate::catalog::{Catalog, FIRST_OID, Object, Properties, Relation, Table, index_prefix};
use crate::logical::{Query, Rules, Work};
use crate::plan::{PhysicalPlan, plan};
use crate::run::{Context, Frame, Operator, RowChange, SessionState, Spool, TablePages};
use crate::statistics::Statistics;
use crate::store::{listing_conflict, refusal_error};

/// The classes of the errors that another catalog may not cause.
const DEFINITION_ERRORS: [&str; 4] = ["0A", "23", "2B", "42"];

impl Context {
    /// Runs a statement that has no plan, and returns its command tag.
    pub async fn utility(&mut self, statement: &Statement) -> Result<String> {
        match statement {
            // Other transactions could wait for the locks and writes of the session's own.
            Statement::Define(tag, definition)
                if let Definition::Alone(inner) = &**definition
                    && let Definition::Reindex(reindex) = &**inner
                    && !self.transaction.has_locks
                    && self.transaction.buffer.is_empty() =>
            {
                Box::pin(self.reindex_apart(reindex)).await.map(|()| tag.clone())
            }
            Statement::Define(tag, definition) => {
                self.vacate_database(definition).await?;
                let before = self.transaction.mark_definitions();
                let count = Box::pin(self.define_with_locks(definition)).await?;
                Box::pin(self.exclude_writers(definition, &before)).await?;
                Ok(count.map_or(tag.clone(), |count| format!("SELECT {count}")))
            }
            Statement::Split(name, query) => {
                self.split(name, query).await.map(|()| "ALTER TABLE".into())
            }
            Statement::Lock(names, mode, wait) => {
                self.check_lock_rights(names, *mode)?;
                self.lock_tables(names, *mode, *wait).await.map(|()| "LOCK TABLE".into())
            }
            Statement::Do(body) => self.run_inline(body).await.map(|()| "DO".into()),
            Statement::Maintain(tag, names) => self.maintain(tag, names).await,
            _ => fail!(INTERNAL, "the statement needs a plan"),
        }
    }

    /// Makes a change with all that follows from it. Returns the number of rows, if it has a query.
    async fn define_checked(&mut self, definition: &Definition) -> Result<Option<usize>> {
        self.check_session()?;
        let before = self.before_alteration(definition);
        let catalog = self.catalog();
        let mark = self.transaction.buffer.mark();
        self.transaction.locked_together = self.tables_locked_together(definition);
        let count = match self.transaction.outdated_listing() {
            Some(_) => Box::pin(self.define_as_listed(definition)).await,
            None => Box::pin(self.define(definition)).await,
        };
        self.transaction.locked_together.clear();
        let count = count?;
        if let Some(before) = before {
            self.respell_routine_uses(&before)?;
        }
        self.check_template(definition, &catalog)?;
        self.check_version(&catalog)?;
        self.grant_defaults(&catalog);
        self.inherit_triggers()?;
        self.check_temporary_references()?;
        self.check_tables_in_use(&catalog, mark)?;
        self.check_inlined_routines(&catalog)?;
        Ok(count)
    }

    /// Makes a change whose outcome must also be right under outdated system tables.
    async fn define_as_listed(&mut self, definition: &Definition) -> Result<Option<usize>> {
        self.transaction.check_listed_objects()?;
        for name in subjects(definition) {
            self.transaction.check_listed_name(&name.name)?;
        }
        let before = self.catalog();
        match self.define(definition).await {
            Ok(count) => self.transaction.check_listed_changes(&before).map(|()| count),
            // The cause may be a relation that it does not name, such as a new view.
            Err(error) if DEFINITION_ERRORS.iter().any(|it| error.code.starts_with(it)) => {
                Err(listing_conflict())
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the number of rows, if the definition has a query.
    async fn define(&mut self, mut definition: &Definition) -> Result<Option<usize>> {
        if let Definition::Alone(inner) = definition {
            self.check_concurrent(inner)?;
            self.frame.is_concurrent = true;
            definition = inner;
        }
        match definition {
            Definition::CreateTable { name, is_optional, parts } => {
                if let Some(place) = self.free_place(name, *is_optional)? {
                    self.create_table(&place, parts).await?;
                }
            }
            Definition::CreateTableAs { name, is_optional, query } => {
                let table = ast::TableFromQuery {
                    name: name.clone(),
                    is_optional: *is_optional,
                    columns: Vec::new(),
                    parts: Vec::new(),
                    query: query.clone(),
                    has_data: true,
                };
                return self.create_table_from(&table).await;
            }
            Definition::CreateTableFrom(table) => return self.create_table_from(table).await,
            Definition::CreateMaterializedView(view) => {
                return self.create_materialized_view(view).await;
            }
            Definition::Refresh { name, is_concurrent, has_data } => {
                self.refresh(name, *is_concurrent, *has_data).await?
            }
            Definition::CreateSequence { name, is_optional, options } => {
                if let Some(place) = self.free_place(name, *is_optional)? {
                    self.create_free_sequence(&place, options)?;
                }
            }
            Definition::CreateIndex { table, is_optional, index } => {
                self.create_index(table, *is_optional, index).await?
            }
            Definition::CreateView { name, replaces, columns, text } => {
                self.create_view(name, *replaces, columns, text)?;
            }
            Definition::CreateViewWith(view, options) => self.create_view_with(view, options)?,
            Definition::Alter { kind, name, is_optional, alterations } if is_relation(*kind) => {
                self.alter_relation(*kind, name, *is_optional, alterations).await?
            }
            Definition::Drop { kind, names, is_optional, cascades } => {
                self.drop_all(*kind, names, *is_optional, *cascades).await?
            }
            Definition::Truncate { names, restarts, cascades } => {
                self.truncate(names, *restarts, *cascades).await?
            }
            Definition::Reindex(reindex) => Box::pin(self.reindex(reindex)).await?,
            _ => self.define_object(definition).await?,
        }
        Ok(None)
    }

    async fn define_object(&mut self, definition: &Definition) -> Result<()> {
        match definition {
            Definition::Alter { kind, name, is_optional, alterations } => {
                self.alter_object(*kind, name, *is_optional, alterations).await
            }
            Definition::CreateSchema { name, is_optional, owner } => {
                self.create_schema(name.as_deref(), *is_optional, owner.as_ref())
            }
            Definition::CreateDatabase { name, options } => self.create_database(name, options),
            Definition::CreateRole { name, options } => self.create_role(name, options),
            Definition::CreateEnum { name, labels } => self.create_enum(name, labels),
            Definition::CreateComposite { name, attributes } => {
                self.create_composite(name, attributes)
            }
            Definition::CreateDomain { name, base } => self.create_domain(name, base),
            Definition::CreateExtension { name, is_optional, schema, version } => {
                self.create_extension(name, *is_optional, schema.as_deref(), version.as_deref())
            }
            Definition::Comment { target, text } => self.comment(target, text.clone()),
            Definition::Routine(definition) => Box::pin(self.define_routine(definition)).await,
            Definition::Trigger(definition) => self.define_trigger(definition),
            Definition::Policy(definition) => Box::pin(self.define_policy(definition)).await,
            Definition::Grant(grant) => self.grant(grant),
            Definition::DefaultGrant(grant) => self.alter_default_grants(grant),
            Definition::GrantRoles(grant) => self.grant_roles(grant),
            _ => fail!(INTERNAL, "the definition is of a relation"),
        }
    }

    /// Fails if the session's database or role is gone, since new objects would refer to it.
    fn check_session(&self) -> Result<()> {
        let names = self.namespace();
        if names.catalog.object(names.scope.database).is_none() {
            fail!(UNDEFINED_DATABASE, "the database of this session was dropped");
        } else if names.catalog.object(names.scope.role).is_none() {
            fail!(PRIVILEGE, "the role of this session was dropped or revoked");
        }
        Ok(())
    }

    /// Keeps other writers from a table, because the commit would discard what they write after
    /// this statement has returned. A single statement needs only the locks of its commit.
    async fn lock_table(&mut self, table: u32) -> Result<()> {
        self.exclude_table_locks(table, false).await?;
        if self.is_single {
            return Ok(());
        }
        self.transaction.lock_with_partitions(table).await
    }

    /// Inserts rows that have a value for each column, and maybe more. Returns their number.
    async fn insert_spool(&mut self, rules: &Rules, rows: Spool) -> Result<usize> {
        let count = rows.len();
        let mut rows = rows.into_stream();
        while let page @ [_, ..] = &mut rows.take(self.transaction.page_rows(), self).await?[..] {
            let insertion = |row: &mut Vec<Value>| {
                row.truncate(rules.table.columns.len());
                RowChange { old: None, new: Some(std::mem::take(row)) }
            };
            self.apply(rules, &Vec::from_iter(page.iter_mut().map(insertion)), false).await?;
        }
        Ok(count)
    }

    /// Writes a table again under its current definition, which checks every row. The expressions
    /// compute new values for some columns.
    async fn rewrite(&mut self, oid: u32, assignments: &[(usize, Expr)]) -> Result<()> {
        self.routines.rewritten = Some(oid);
        let result = self.rewrite_rows(oid, assignments).await;
        self.routines.rewritten = None;
        result?;
        let table = self.table(oid)?;
        let names = self.namespace();
        // Rows in the memory of another session stay as they are. Only a cascading drop reaches
        // their table, and that changes no type.
        let is_of_other_session = names.catalog.is_temporary(&table.properties)
            && names.scope.temporary != Some(table.properties.schema);
        // Each row now has all columns, and a missing value may be of an earlier type.
        if table.has_missing_values() && !is_of_other_session {
            self.edit_table(oid, |it| it.columns.iter_mut().for_each(|it| it.missing = None))?;
        }
        Ok(())
    }

    async fn rewrite_rows(&mut self, oid: u32, assignments: &[(usize, Expr)]) -> Result<()> {
        let table = self.table(oid)?;
        let mut pages = TablePages::new(oid);
        let mut stored = Spool::default();
        while let Some(page) = self.lock_page(&mut pages).await? {
            for entry in page {
                let row = self.whole_row(&table, &entry).await?;
                stored.extend([row], self).await?;
            }
        }
        let mut rules: Rules = self.rules(&table)?;
        // A function of a user may read the table, and has accepted the values that stay.
        let is_settled = |check: &Expr| {
            check.contains(&mut |part| matches!(part, Expr::Routine(..)))
                && assignments.iter().all(|it| !check.columns().contains(&it.0))
        };
        rules.domain_checks.retain(|it| !is_settled(&it.0));
        for (rule, check) in rules.checks.iter_mut().zip(&table.checks) {
            if check.is_not_valid || is_settled(rule) {
                *rule = Expr::Constant(true.into(), Type::Bool);
            }
        }
        let mut exprs: Vec<_> = (0..table.columns.len()).map(Expr::Column).collect();
        assignments.iter().for_each(|(column, expr)| exprs[*column] = expr.clone());
        self.transaction.buffer.clear(&oid.to_be_bytes());
        let mut stored = stored.into_stream();
        loop {
            let mut rows = stored.take(self.transaction.page_rows(), self).await?;
            if rows.is_empty() {
                return Ok(());
            }
            if !assignments.is_empty() {
                rows = self.complete_rows(&rules, &exprs, rows).await?;
            }
            let rows = rows.into_iter().map(|row| RowChange { old: None, new: Some(row) });
            let changes = Vec::from_iter(rows);
            self.apply(&rules, &changes, false).await?;
            self.check_unique_rows(&rules, &changes).await?;
        }
    }

    /// Plans a query inside another statement, and returns its rows.
    async fn rows_of(&mut self, bind: impl FnOnce(&mut Binder) -> Result<Query>) -> Result<Spool> {
        let (work, frame, relations) = self.bind(|binder| {
            let query = bind(binder)?;
            if binder.variables.as_ref().is_some_and(|it| !it.table_slots.is_empty()) {
                fail!(UNSUPPORTED, "a transition table cannot be used in a definition");
            }
            let PhysicalPlan { work, subqueries, .. } = plan(
                binder.finish(Work::Query(query)),
                binder.environment,
                &Statistics::default(),
            )?;
            let values = match &self.variables {
                Some((_, values)) => values.clone(),
                None => self.frame.parameters.clone(),
            };
            let mut frame =
                Frame::new(&self.transaction.database, subqueries, binder.footprint.slots, values);
            frame.is_row_by_row = binder.is_row_by_row();
            Ok((work, frame, binder.footprint.relations.clone()))
        })?;
        let Work::Query(plan) = work else { unreachable!("A query stays one.") };
        relations.iter().for_each(|it| self.transaction.note_use(it));
        self.variables = None;
        self.frame = frame;
        let command = self.transaction.buffer.begin_command()?;
        self.frame.view = Some(command);
        let rows = Operator::new(&plan).spool(self).await;
        self.frame.view = None;
        self.transaction.buffer.end_command(command);
        rows
    }

    /// Begins a range at each of the primary keys, or of their prefixes, that a query returns.
    async fn split(&mut self, name: &Name, query: &ast::Query) -> Result<()> {
        let table = self.own_table(name)?;
        let columns = table.primary_key().and_then(|it| it.columns()).unwrap_or_default();
        let plan = |binder: &mut Binder| {
            let bound = binder.settled_query(query)?;
            if bound.fields.len() > columns.len() {
                fail!(
                    SYNTAX,
                    "SPLIT AT has more values than the primary key of \"{}\" has columns",
                    table.name
                );
            }
            binder.adapted(bound, &mut |binder, index, typed| {
                Ok(binder.cast(typed, (table.columns[columns[index]].ty(), -1))?.expr)
            })
        };
        let mut rows = self.rows_of(plan).await?.into_stream();
        while let Some(row) = rows.next(self).await? {
            let mut key = index_prefix(table.oid, 0);
            row.iter().for_each(|value| encode_key(value, &mut key));
            let call = self.transaction.database.map.call(Request::Split(key.into()));
            self.transaction.race(call).await?.map_err(refusal_error)?;
        }
        Ok(())
    }
}

impl SessionState {
    fn catalog(&self) -> Arc<Catalog> {
        self.transaction.snapshot.catalog.clone()
    }

    fn edit(&mut self) -> &mut Catalog {
        assert!(self.transaction.base.is_some(), "Only a definition changes the catalog.");
        Arc::make_mut(&mut self.transaction.snapshot.catalog)
    }

    fn table(&self, oid: u32) -> Result<Arc<Table>> {
        self.transaction.snapshot.catalog.table(oid).cloned()
    }

    /// Changes a table. Its revision grows, so the commit fences it.
    fn edit_table(&mut self, oid: u32, change: impl FnOnce(&mut Table)) -> Result<Arc<Table>> {
        let mut table = Table::clone(&*self.table(oid)?);
        change(&mut table);
        table.revision += 1;
        self.put(Relation::Table(table.into()));
        self.table(oid)
    }

    fn put(&mut self, relation: Relation) {
        self.edit().put(relation);
    }

    /// Changes the name or the properties of a relation or an object.
    fn edit_header(&mut self, oid: u32, change: impl FnOnce(&mut String, &mut Properties)) {
        let catalog = &self.transaction.snapshot.catalog;
        if let Some(mut relation) = catalog.relations.get(&oid).cloned() {
            let (name, properties) = relation.header_mut();
            change(name, properties);
            self.put(relation);
        } else {
            self.edit_object(oid, |it| change(&mut it.name, &mut it.properties));
        }
    }

    fn edit_object(&mut self, oid: u32, change: impl FnOnce(&mut Object)) {
        let found = self.transaction.snapshot.catalog.object(oid);
        let mut object = found.expect("The statement has found it.").clone();
        change(&mut object);
        self.edit().put_object(object.into());
    }

    fn new_oid(&mut self) -> u32 {
        self.edit().header.assigned_oids += 1;
        FIRST_OID + self.edit().header.assigned_oids
    }

    fn skip(&mut self, is_optional: bool, code: &'static str, message: String) -> Result<()> {
        if !is_optional {
            return Err(spanner_values::Error::new(code, message));
        }
        self.notify(
            "NOTICE",
            if message.ends_with("exists") { code } else { code::SUCCESS },
            message + ", skipping",
        );
        Ok(())
    }

    fn bind<T>(&self, bind: impl FnOnce(&mut Binder) -> Result<T>) -> Result<T> {
        let names = self.namespace();
        let environment = Environment { names: names.clone(), ..self.environment.clone() };
        let mut binder = Binder::new(&names, &environment);
        binder.is_verbatim = true;
        binder.keeps_collate = true;
        binder.is_lenient = self.is_lenient;
        if let Some((variables, _)) = &self.variables {
            binder.set_variables(variables.clone());
        }
        let bound = bind(&mut binder)?;
        binder.check_parameters()?;
        binder
            .footprint
            .relations
            .iter()
            .try_for_each(|it| self.transaction.check_listed(it.oid()))?;
        Ok(bound)
    }

    fn check_condition(&self, table: &Table, expr: &ast::Expr) -> Result<Expr> {
        self.bind(|it| {
            it.over_table(table, expr).and_then(|typed| it.require(typed, Type::Bool, "CHECK"))
        })
    }

    /// Returns the text under which an expression is stored.
    fn deparse(&self, table: &Table, expr: &Expr) -> Result<String> {
        self.deparse_over(&table.quoted_columns(), expr)
    }

    fn deparse_over(&self, columns: &[String], expr: &Expr) -> Result<String> {
        let mut types = Vec::new();
        expr.contains(&mut |part| {
            if let Expr::Constant(_, ty) = part {
                types.push(*ty);
            }
            false
        });
        types.into_iter().try_for_each(check_stored_constant)?;
        let environment =
            Environment { names: self.namespace().stored(), ..self.environment.clone() };
        let text = Deparser { environment: &environment, columns }.text(expr);
        spanner_syntax::parse_expression(&text).map(|_| text)
    }
}

/// Returns the names of the relations that a definition is about.
fn subjects(definition: &Definition) -> &[Name] {
    match definition {
        Definition::CreateTable { name, .. }
        | Definition::CreateTableAs { name, .. }
        | Definition::CreateSequence { name, .. }
        | Definition::CreateIndex { table: name, .. }
        | Definition::CreateView { name, .. }
        | Definition::Refresh { name, .. }
        | Definition::Alter { name, .. } => std::slice::from_ref(name),
        Definition::Drop { names, .. } | Definition::Truncate { names, .. } => names,
        Definition::CreateTableFrom(table) => std::slice::from_ref(&table.name),
        Definition::CreateMaterializedView(view) => std::slice::from_ref(&view.name),
        Definition::Alone(inner) | Definition::CreateViewWith(inner, _) => subjects(inner),
        Definition::Reindex(Reindex {
            scope: ReindexScope::Index | ReindexScope::Table | ReindexScope::Oid(_),
            name,
        }) => std::slice::from_ref(name),
        Definition::Grant(grant) => &grant.names,
        Definition::Policy(policy) => std::slice::from_ref(&policy.table),
        _ => &[],
    }
}

fn is_relation(kind: ObjectKind) -> bool {
    matches!(kind, ObjectKind::Table | ObjectKind::Index | ObjectKind::Sequence | ObjectKind::View)
        || kind == ObjectKind::MaterializedView
}
