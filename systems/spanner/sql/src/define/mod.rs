//! Changes of the catalog. A transaction changes its own copy, which its commit writes and fences.

mod alter;
mod constraint;
mod create;
mod drop;
mod references;

use std::sync::Arc;

use spanner_keys::{Lock, Request};
use spanner_syntax::ast::{self, Definition, Name, Statement};
use spanner_values::stored::{decode_row, encode_key};
use spanner_values::{Deparser, Expr, Result, Value, code, fail};

use crate::bind::{Binder, Rules};
use crate::catalog::{Catalog, FIRST_OID, Relation, Table, index_prefix};
use crate::run::{Context, Frame, Operator, RowChange};
use crate::store::{Cursor, Entry, PAGE_ROWS, listing_conflict, prefix_span, refusal_error};

/// The classes of the errors that another catalog may not cause.
const DEFINITION_ERRORS: [&str; 4] = ["0A", "23", "2B", "42"];

impl Context {
    /// Runs a statement that has no plan, and returns its command tag.
    pub async fn utility(&mut self, statement: &Statement) -> Result<String> {
        match statement {
            Statement::Define(tag, definition) => {
                self.transaction.lock_catalog().await?;
                let version = self.transaction.base.as_ref().map_or(0, |it| it.header.version);
                self.edit().header.version = version + 1;
                self.update_names();
                let count = match self.transaction.outdated_listing() {
                    Some(_) => Box::pin(self.define_as_listed(definition)).await?,
                    None => self.define(definition).await?,
                };
                Ok(count.map_or(tag.clone(), |count| format!("SELECT {count}")))
            }
            Statement::Split(name, query) => {
                self.split(name, query).await.map(|()| "ALTER TABLE".into())
            }
            Statement::Lock(names, mode, wait) => {
                self.lock_tables(names, *mode, *wait).await.map(|()| "LOCK TABLE".into())
            }
            Statement::Maintain(tag, names) => self.maintain(tag, names).await,
            _ => fail!(INTERNAL, "the statement needs a plan"),
        }
    }

    /// Makes a change whose outcome must also be right under outdated system tables.
    async fn define_as_listed(&mut self, definition: &Definition) -> Result<Option<usize>> {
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

    async fn define(&mut self, definition: &Definition) -> Result<Option<usize>> {
        match definition {
            Definition::CreateTable { name, is_optional, parts }
                if self.is_free(name, *is_optional)? =>
            {
                self.create_table(name, parts).await?
            }
            Definition::CreateTableAs { name, is_optional, query }
                if self.is_free(name, *is_optional)? =>
            {
                return self.create_table_as(name, query).await.map(Some);
            }
            Definition::CreateSequence { name, is_optional, options }
                if self.is_free(name, *is_optional)? =>
            {
                self.create_sequence(&name.name, options, None)?
            }
            Definition::CreateIndex { table, is_optional, index } => {
                let oid = self.namespace().find_table(table)?.oid;
                if index
                    .name
                    .as_ref()
                    .map_or(Ok(true), |it| self.is_free(&plain(it), *is_optional))?
                {
                    self.add_index(oid, index, None).await?;
                }
            }
            Definition::CreateView { name, replaces, columns, text } => {
                self.create_view(name, *replaces, columns, text)?
            }
            Definition::Alter { kind, name, is_optional, alterations } => {
                // ALTER TABLE and ALTER INDEX take a relation of any kind.
                let is_general = matches!(kind, ast::ObjectKind::Table | ast::ObjectKind::Index);
                let oids = match self.namespace().find(name) {
                    Ok((relation, own)) if is_general => Some((relation.oid(), own)),
                    _ => self.existing(*kind, name, *is_optional)?,
                };
                if let Some(oids) = oids {
                    self.alter_all(oids, alterations).await?;
                }
            }
            Definition::Drop { kind, names, is_optional, cascades } => {
                let before = self.catalog();
                self.drop_all(*kind, names, *is_optional, *cascades).await?;
                self.drop_references(&before, *cascades).await?
            }
            Definition::Truncate { names, restarts, cascades } => {
                self.truncate(names, *restarts, *cascades).await?
            }
            _ => {}
        }
        Ok(None)
    }

    fn catalog(&self) -> Arc<Catalog> {
        self.transaction.snapshot.catalog.clone()
    }

    fn edit(&mut self) -> &mut Catalog {
        assert!(self.transaction.base.is_some(), "Only its locker changes the catalog.");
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
        self.update_names();
    }

    fn new_oid(&mut self) -> u32 {
        self.edit().header.assigned_oids += 1;
        FIRST_OID + self.edit().header.assigned_oids
    }

    /// Returns whether a name is free. If it is not, that is an error or a notice.
    fn is_free(&mut self, name: &Name, is_optional: bool) -> Result<bool> {
        self.transaction.check_listed_name(&name.name)?;
        if let Some(schema) = name.schema.as_ref().filter(|it| *it != "public") {
            fail!(UNDEFINED_SCHEMA, "schema \"{schema}\" does not exist, or cannot be changed");
        } else if self.catalog().lookup(crate::catalog::PUBLIC, &name.name).is_none() {
            return Ok(true);
        }
        self.skip(
            is_optional,
            code::DUPLICATE_TABLE,
            format!("relation \"{}\" already exists", name.name),
        )
        .map(|()| false)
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

    /// Returns the OID of the relation that holds a name, and the name's own.
    fn existing(
        &mut self,
        kind: ast::ObjectKind,
        name: &Name,
        is_optional: bool,
    ) -> Result<Option<(u32, u32)>> {
        let (catalog, noun) = (self.namespace(), format!("{kind:?}").to_lowercase());
        let Ok((relation, own)) = catalog.find(name) else {
            let code = if kind == ast::ObjectKind::Index {
                code::UNDEFINED_OBJECT
            } else {
                code::UNDEFINED_TABLE
            };
            return self
                .skip(is_optional, code, format!("{noun} \"{}\" does not exist", name.name))
                .map(|()| None);
        };
        let found = match relation {
            Relation::Table(table) if table.oid != own => ast::ObjectKind::Index,
            Relation::Table(_) => ast::ObjectKind::Table,
            Relation::Sequence(_) => ast::ObjectKind::Sequence,
            Relation::View(_) => ast::ObjectKind::View,
        };
        if found != kind {
            fail!(
                WRONG_OBJECT,
                "\"{}\" is not {} {noun}",
                name.name,
                if noun == "index" { "an" } else { "a" }
            );
        }
        Ok(Some((relation.oid(), own)))
    }

    /// Returns a name like `t_a_key` that no relation and no constraint of the table has.
    fn choose_name(&self, table: &Table, columns: &[&str], suffix: &str) -> Result<String> {
        let stem = [&[table.name.as_str()], columns].concat().join("_");
        let name = |number: usize| {
            let suffix = if number == 0 { suffix.into() } else { format!("{suffix}{number}") };
            format!("{}_{suffix}", &stem[..stem.floor_char_boundary(62 - suffix.len())])
        };
        let mut number = 0;
        loop {
            let name = name(number);
            self.transaction.check_listed_name(&name)?;
            if self.catalog().lookup(crate::catalog::PUBLIC, &name).is_none()
                && !table.has_constraint(&name)
            {
                return Ok(name);
            }
            number += 1;
        }
    }

    fn bind<T>(&self, bind: impl FnOnce(&mut Binder) -> Result<T>) -> Result<T> {
        let names = self.namespace();
        let mut binder = Binder::new(&names, &self.environment);
        let bound = bind(&mut binder)?;
        if !binder.parameters.is_empty() {
            fail!(UNDEFINED_PARAMETER, "there is no parameter ${}", binder.parameters.len());
        }
        binder.relations.iter().try_for_each(|it| self.transaction.check_listed(it.oid()))?;
        Ok(bound)
    }

    /// Returns the text under which an expression is stored.
    fn deparse(&self, table: &Table, expr: &Expr) -> Result<String> {
        let text = Deparser { environment: &self.environment, columns: &table.quoted_columns() }
            .text(expr);
        spanner_syntax::parse_expression(&text).map(|_| text)
    }

    /// Keeps other writers from a table, because the commit would discard what they write after
    /// this statement has returned. A single statement needs only the locks of its commit.
    async fn lock_table(&mut self, table: u32) -> Result<()> {
        if self.is_single {
            return Ok(());
        }
        self.transaction.lock_rows(table, Lock::Exclusive.into()).await
    }

    /// Locks a table, and returns its keys and encoded rows.
    async fn entries_of(&mut self, table: u32) -> Result<Vec<Entry>> {
        let (mut cursor, mut entries) =
            ([Cursor::scan(prefix_span(&index_prefix(table, 0)), false, None)], Vec::new());
        while !cursor[0].is_done() {
            let access = Lock::Exclusive.into();
            let page = self.transaction.fetch(&mut cursor, PAGE_ROWS, access).await?.remove(0);
            self.frame.budget.take(page.len() * size_of::<Entry>())?;
            self.tick(page.len()).await?;
            entries.extend(page);
        }
        Ok(entries)
    }

    /// Writes a table again under its current definition, which checks every row. The expressions
    /// compute new values for some columns.
    async fn rewrite(&mut self, oid: u32, assignments: &[(usize, Expr)]) -> Result<()> {
        let (table, entries) = (self.table(oid)?, self.entries_of(oid).await?);
        let rules: Rules = self.rules(&table)?;
        let mut exprs: Vec<_> = (0..table.columns.len()).map(Expr::Column).collect();
        assignments.iter().for_each(|(column, expr)| exprs[*column] = expr.clone());
        self.transaction.buffer.clear(&oid.to_be_bytes());
        for page in entries.chunks(self.transaction.page_rows()) {
            let mut rows =
                page.iter().map(|it| decoded(&table, &it.1)).collect::<Result<Vec<_>>>()?;
            if !assignments.is_empty() {
                rows = self.complete_rows(&exprs, rows).await?;
            }
            self.apply(
                &rules,
                &Vec::from_iter(
                    rows.into_iter().map(|row| RowChange { old: None, new: Some(row) }),
                ),
                false,
            )
            .await?;
        }
        Ok(())
    }

    /// Plans a query inside another statement, and returns its rows.
    async fn rows_of(
        &mut self,
        plan: impl FnOnce(&mut Binder) -> Result<crate::plan::Plan>,
    ) -> Result<Vec<Vec<Value>>> {
        let (plan, frame) = self.bind(|binder| {
            let plan = plan(binder)?;
            let subqueries = std::mem::take(&mut binder.subqueries).into();
            let mut frame =
                Frame::new(&self.transaction.database, subqueries, binder.slots, Vec::new());
            frame.is_row_by_row = binder.sequence_calls.is_ordered();
            Ok((plan, frame))
        })?;
        self.frame = frame;
        Operator::new(&plan.into()).collect(self, usize::MAX).await
    }

    /// Begins a range at each of the primary keys, or of their prefixes, that a query returns.
    async fn split(&mut self, name: &Name, query: &ast::Query) -> Result<()> {
        let table = self.namespace().find_table(name)?.clone();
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
        for row in self.rows_of(plan).await? {
            let mut key = index_prefix(table.oid, 0);
            row.iter().for_each(|value| encode_key(value, &mut key));
            let call = self.transaction.database.map.call(Request::Split(key.into()));
            self.transaction.race(call).await?.map_err(refusal_error)?;
        }
        Ok(())
    }
}

impl Table {
    pub(crate) fn has_constraint(&self, name: &str) -> bool {
        let indexes = self.indexes.iter().filter(|it| it.is_constraint).map(|it| &it.name);
        indexes
            .chain(self.checks.iter().map(|it| &it.name))
            .chain(self.foreign_keys.iter().map(|it| &it.name))
            .any(|it| it == name)
    }

    /// Returns its stored expressions, to change them.
    fn texts(&mut self) -> impl Iterator<Item = &mut String> {
        let indexes = self.indexes.iter_mut().flat_map(|index| {
            let keys = index.keys.iter_mut().filter_map(|it| {
                if let crate::catalog::Key::Expression(text) = &mut it.0 {
                    Some(text)
                } else {
                    None
                }
            });
            keys.chain(&mut index.predicate)
        });
        indexes
            .chain(self.checks.iter_mut().map(|it| &mut it.text))
            .chain(self.columns.iter_mut().flat_map(|it| &mut it.default))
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
        | Definition::Alter { name, .. } => std::slice::from_ref(name),
        Definition::Drop { names, .. } | Definition::Truncate { names, .. } => names,
    }
}

fn plain(name: &str) -> Name {
    Name { name: name.into(), ..Name::default() }
}

fn decoded(table: &Table, bytes: &[u8]) -> Result<Vec<Value>> {
    let mut row = vec![Value::Null; table.columns.len()];
    decode_row(bytes, |it| !table.columns[it].is_dropped, &mut row).map(|()| row)
}
