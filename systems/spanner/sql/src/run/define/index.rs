//! Adds indexes, and fills them.

use spanner_syntax::ast::{self, Alteration, Definition, Name, ObjectKind};
use spanner_values::stored::has_pointers;
use spanner_values::{Collation, Error, Expr, Result, TermClass, Type, Volatility, fail};

use super::inheritance::index_in;
use super::methods::{BTREE_GIN, check_class, find_class, find_method, set_parameters};
use crate::activity::Progress;
use crate::bind::{inline_routines, without_collate};
use crate::catalog::{
    Class, Index, Key, Method, Object, Relation, TRIGRAMS, Table, Timing, index_prefix,
};
use crate::database::BuildPhase;
use crate::logical::{IndexRule, Typed};
use crate::run::{Context, TablePages, index_bytes};
use crate::store::{Budget, CHUNK_INDEX, Entry};

/// PostgreSQL's limit.
const MAX_INDEX_KEYS: usize = 32;

#[derive(Clone, Copy, PartialEq)]
pub enum Purpose {
    Plain,
    Unique(Timing),
    PrimaryKey(Timing),
}

impl Purpose {
    pub fn of_constraint(is_primary: bool, timing: Timing) -> Purpose {
        if is_primary { Purpose::PrimaryKey(timing) } else { Purpose::Unique(timing) }
    }

    fn is_deferrable(self) -> bool {
        match self {
            Purpose::Plain => false,
            Purpose::Unique(timing) | Purpose::PrimaryKey(timing) => {
                timing != Timing::NotDeferrable
            }
        }
    }
}

impl Context {
    /// Drops the indexes that need the operator classes of an extension, or fails if there is one.
    pub(super) async fn drop_indexes_of(
        &mut self,
        extension: &Object,
        cascades: bool,
    ) -> Result<()> {
        let names = self.namespace();
        // A database that is being dropped has lost its tables already.
        if extension.class() != Class::Extension(names.scope.database) {
            return Ok(());
        }
        let class = match extension.name.as_str() {
            TRIGRAMS => TermClass::Trigrams,
            BTREE_GIN => TermClass::Whole,
            _ => return Ok(()),
        };
        for table in
            names.tables().filter(|it| it.indexes.iter().any(|it| !it.method.has_entries()))
        {
            for (index, rule) in table.indexes.iter().zip(self.bind(|it| it.rules(table))?.indexes)
            {
                let mut keys = rule.types.iter().enumerate();
                if index.inherited_from.is_none()
                    && keys.any(|(place, ty)| index.term_class(place, *ty) == Some(class))
                {
                    let subject = format!("extension {}", extension.name);
                    self.cascade(cascades, &subject, format!("index {}", index.name))?;
                    self.drop_index(table.oid, index, cascades).await?;
                }
            }
        }
        Ok(())
    }

    /// Fails if a definition with CONCURRENTLY concerns an index of a partitioned table.
    pub(super) fn check_concurrent(&self, definition: &Definition) -> Result<()> {
        let name = match definition {
            Definition::CreateIndex { table, .. } => table,
            Definition::Drop { kind: ObjectKind::Index, names, .. } => &names[0],
            _ => return Ok(()),
        };
        let names = self.namespace();
        if let Ok((Relation::Table(table), _)) = names.find(name)
            && table.is_partitioned()
            && !names.catalog.is_temporary(&table.properties)
        {
            fail!(UNSUPPORTED, "CONCURRENTLY cannot be used with a partitioned table");
        }
        Ok(())
    }

    /// Runs CREATE INDEX.
    pub(super) async fn create_index(
        &mut self,
        table: &Name,
        is_optional: bool,
        new: &ast::Index,
    ) -> Result<()> {
        let is_only = table.is_only;
        let table = self.own_table(table)?;
        let schema = table.properties.schema;
        self.check_creation(schema)?;
        if let Some(name) = &new.name
            && !self.is_free(schema, name, is_optional)?
        {
            return Ok(());
        }
        if is_optional && new.name.is_none() {
            let wanted = self.bind_index(&table, new)?;
            let unnamed = |it: &Index| Index {
                oid: 0,
                name: String::new(),
                number: 0,
                is_inverted: false,
                ..it.clone()
            };
            if let Some(equal) = table.indexes.iter().find(|it| unnamed(it) == unnamed(&wanted)) {
                return self.is_free(schema, &equal.name, true).map(drop);
            }
        }
        self.exclude_table_locks(table.oid, true).await?;
        self.add_index(table.oid, new, Purpose::Plain, is_only).await?;
        let table = self.table(table.oid)?;
        let index = table.indexes.last().expect("It is the newest.");
        if !index.method.has_entries() && !index.is_inverted {
            let name = index.method.name();
            let message = format!("this {name} index has no entries, so queries scan the table");
            self.inform(message);
        }
        Ok(())
    }

    pub(super) async fn add_index(
        &mut self,
        oid: u32,
        new: &ast::Index,
        purpose: Purpose,
        is_only: bool,
    ) -> Result<()> {
        let table = self.table(oid)?;
        let mut index = self.bind_index(&table, new)?;
        index.name = match &new.name {
            Some(name) => name.clone(),
            None => self.index_name(&table, &index, purpose)?,
        };
        self.create_bound_index(&table, index, purpose, is_only).await
    }

    /// Gives a table an index like one of another table, whose columns it has.
    pub(super) async fn copy_index(
        &mut self,
        source: &Table,
        model: &Index,
        oid: u32,
    ) -> Result<()> {
        let table = self.table(oid)?;
        let purpose = if model.is_constraint {
            Purpose::of_constraint(model.is_primary(), model.timing)
        } else {
            Purpose::Plain
        };
        let mut index = index_in(source, model, &table);
        index.name = self.index_name(&table, &index, purpose)?;
        self.create_bound_index(&table, index, purpose, false).await
    }

    /// Creates an index that has a name, and unless `is_only` its parts in the partitions.
    async fn create_bound_index(
        &mut self,
        table: &Table,
        mut index: Index,
        purpose: Purpose,
        is_only: bool,
    ) -> Result<()> {
        let mut keys = table.partitioning.iter().flat_map(|it| &it.keys);
        let is_indexed =
            |key: &Key| matches!(key, Key::Column(_)) && index.keys.iter().any(|it| it.0 == *key);
        if index.is_exclusion && table.is_partitioned() {
            fail!(UNSUPPORTED, "exclusion constraints are not supported on partitioned tables");
        } else if index.is_unique && !keys.all(is_indexed) {
            fail!(
                UNSUPPORTED,
                "unique constraint on partitioned table must include all partitioning columns"
            );
        }
        index.oid = self.new_oid();
        self.build_index(table, index, purpose).await?;
        let table = self.table(table.oid)?;
        let index = table.indexes.last().expect("It is the newest.");
        let partitions = if is_only { Vec::new() } else { self.catalog().partitions(&table) };
        for partition in partitions {
            self.inherit_index(&table, index, partition.oid, true).await?;
            if index.is_primary() {
                for column in index.columns().unwrap_or_default() {
                    let not_null = Alteration::SetNotNull(table.columns[column].name.clone(), true);
                    Box::pin(self.alter_family(&self.table(partition.oid)?, &not_null, false))
                        .await?;
                }
            }
        }
        Ok(())
    }

    fn index_name(&mut self, table: &Table, index: &Index, purpose: Purpose) -> Result<String> {
        let mut words: Vec<String> = Vec::new();
        let included = Vec::from_iter(index.included.iter().map(|it| Key::Column(*it)));
        for key in index.keys.iter().map(|it| &it.0).chain(&included) {
            words.push(match key {
                Key::Column(column) => table.columns[*column].name.clone(),
                Key::Expression(text) => match self.bind(|it| it.stored(table, text))?.expr {
                    Expr::Call(it, _) if it.name.starts_with(char::is_alphabetic) => {
                        it.name.trim_end_matches(Collation::ASCII_SUFFIX).into()
                    }
                    Expr::Coalesce(_) => "coalesce".into(),
                    _ => "expr".into(),
                },
            });
        }
        let stem = Vec::from_iter(words.iter().map(String::as_str));
        match purpose {
            Purpose::Plain => self.choose_name(table, &stem, "idx"),
            Purpose::Unique(_) if index.is_exclusion => self.choose_name(table, &stem, "excl"),
            Purpose::Unique(_) => self.choose_name(table, &stem, "key"),
            Purpose::PrimaryKey(_) => self.choose_name(table, &[], "pkey"),
        }
    }

    /// Gives an index its number and its entries. It replaces one with the same OID.
    async fn build_index(
        &mut self,
        table: &Table,
        mut index: Index,
        purpose: Purpose,
    ) -> Result<()> {
        let is_primary = matches!(purpose, Purpose::PrimaryKey(_));
        let holds_rows = purpose == Purpose::PrimaryKey(Timing::NotDeferrable);
        let number = (u8::from(!holds_rows)..=u8::MAX).find(|it| self.is_free_number(table, *it));
        if number.is_none() || index.keys.len() + index.included.len() > MAX_INDEX_KEYS {
            fail!(
                LIMIT_EXCEEDED,
                "a table may have 254 secondary indexes of {MAX_INDEX_KEYS} keys each"
            );
        } else if is_primary && table.declared_primary_key().is_some() {
            fail!(
                TABLE_DEFINITION,
                "multiple primary keys for table \"{}\" are not allowed",
                table.name
            );
        }
        index.number = number.unwrap_or_default();
        index.is_deferrable_primary_key = is_primary && !holds_rows;
        if let Purpose::Unique(timing) | Purpose::PrimaryKey(timing) = purpose {
            index.is_constraint = true;
            index.timing = timing;
        }
        let place = table.indexes.iter().take_while(|it| it.oid != index.oid).count();
        if let Some(old) = table.indexes.get(place) {
            self.transaction.buffer.clear(&index_prefix(table.oid, old.number));
        }
        self.edit_table(table.oid, |table| {
            for column in index.columns().unwrap_or_default() {
                table.columns[column].is_not_null |= is_primary;
            }
            table.indexes.retain(|it| it.oid != index.oid);
            table.indexes.insert(place, index);
        })?;
        if !is_primary {
            self.fill_index(table.oid, place).await
        } else if holds_rows && Box::pin(self.sort_by_primary_key(table.oid, place)).await? {
            Ok(())
        } else {
            self.rewrite(table.oid, &[]).await
        }
    }

    /// Gives the stored rows of a table the keys of its new primary key, and fills its other
    /// indexes again. Returns false, and writes nothing, if only a rewrite can do that or can name
    /// the row that prevents it.
    async fn sort_by_primary_key(&mut self, oid: u32, position: usize) -> Result<bool> {
        let table = self.table(oid)?;
        let rules = self.rules(&table)?;
        let session = self.transaction.signal.session;
        let index = table.indexes[position].oid;
        let mut progress = Progress::begin(&self.database, session, oid, index, false);
        let mut memory = self.transaction.database.budget(usize::MAX);
        let pages = &mut TablePages::new(oid);
        let (mut rows, is_whole) =
            self.first_rows((pages, &mut memory), None, &mut progress).await?;
        // With equal NULLs, the sorting would not notice one.
        if !is_whole
            || rows.is_empty()
            || table.indexes[position].has_equal_nulls
            || rows.iter().any(|(_, row)| has_pointers(row))
        {
            return Ok(false);
        }
        let Some(blocks) = self.sorted_blocks(&rules, position, &mut rows).await? else {
            return Ok(false);
        };
        for index in &table.indexes {
            self.transaction.buffer.clear(&index_prefix(oid, index.number));
        }
        self.write_blocks(&rules, blocks).await?;
        drop((memory, progress));
        for other in (0..table.indexes.len()).filter(|it| *it != position) {
            self.fill_index(oid, other).await?;
        }
        Ok(true)
    }

    /// Returns whether a new index of a table may have a number.
    pub(super) fn is_free_number(&self, table: &Table, number: u8) -> bool {
        number != CHUNK_INDEX
            && table.indexes.iter().all(|it| it.number != number)
            && !self.transaction.staged_indexes.contains(&(table.oid, number))
    }

    /// Makes a unique index that of a constraint, which gives it its name.
    pub(super) async fn adopt_index(
        &mut self,
        table: &Table,
        index: &str,
        name: Option<&str>,
        purpose: Purpose,
    ) -> Result<()> {
        let Some(place) = table.indexes.iter().position(|it| it.name == index) else {
            fail!(UNDEFINED_OBJECT, "index \"{index}\" does not exist on table \"{}\"", table.name);
        };
        let old = &table.indexes[place];
        let is_collated = !old.collations.is_empty() && !self.is_lenient;
        let is_plain =
            !is_collated && old.classes.is_empty() && old.keys.iter().all(|it| it.1 == 0);
        let columns = old.columns().unwrap_or_default();
        if old.is_constraint {
            fail!(PREREQUISITE, "index \"{index}\" is already associated with a constraint");
        } else if !old.is_unique || old.predicate.is_some() || columns.is_empty() || !is_plain {
            fail!(WRONG_OBJECT, "\"{index}\" is not a plain unique index of columns");
        } else if purpose.is_deferrable() && old.inherited_from.is_some() {
            return Err(Error::unsupported("deferring a part of a partitioned table's index"));
        } else if purpose.is_deferrable()
            && self.catalog().foreign_keys().any(|it| it.1.parent_index == old.oid)
        {
            return Err(Error::unsupported("deferring an index that a foreign key uses"));
        }
        let name = name.unwrap_or(index);
        if name != index {
            self.rename_index(table, old.oid, name)?;
        }
        if purpose == Purpose::Unique(Timing::NotDeferrable) {
            return self
                .edit_table(table.oid, |it| it.indexes[place].is_constraint = true)
                .map(drop);
        }
        let table = self.table(table.oid)?;
        self.build_index(&table, table.indexes[place].clone(), purpose).await
    }

    /// Fails unless the indexes of a table still fit the types of its columns.
    pub(super) fn check_indexes(&mut self, oid: u32) -> Result<()> {
        let table = self.table(oid)?;
        for (index, rule) in table.indexes.iter().zip(self.rules(&table)?.indexes) {
            rule.keys.iter().chain(&rule.predicate).try_for_each(check_immutable)?;
            for (place, ty) in rule.types.iter().enumerate() {
                check_class(
                    &self.namespace(),
                    index.method,
                    *ty,
                    index.classes.get(place).and_then(Option::as_deref),
                )?;
            }
        }
        Ok(())
    }

    /// Returns an index without its identity.
    fn bind_index(&self, table: &Table, new: &ast::Index) -> Result<Index> {
        let method = find_method(new.method.as_deref())?;
        check_abilities(method, new)?;
        let mut index = Index { method, is_unique: new.is_unique, ..Index::default() };
        index.has_equal_nulls = new.has_equal_nulls;
        index.is_exclusion = new.is_exclusion;
        for (place, key) in new.keys.iter().enumerate() {
            let (Typed { expr, ty, .. }, collation) =
                self.bind(|it| it.collated_key(table, &key.expr))?;
            let mut expr = without_collate(expr);
            inline_routines(&self.namespace(), &mut expr);
            check_immutable(&expr)?;
            let class = new.classes.get(place).and_then(Option::as_deref);
            let class = class.map(|it| find_class(&self.namespace(), it)).transpose()?;
            if ty.is_record() && !self.is_lenient {
                fail!(TABLE_DEFINITION, "a key of an index cannot have the pseudo-type record");
            }
            index.classes.push(check_class(&self.namespace(), method, ty, class)?);
            index.is_inverted |= index.term_class(place, ty).is_some();
            let stored = match expr {
                Expr::Column(column) => Key::Column(column),
                _ => Key::Expression(self.deparse(table, &expr)?),
            };
            let own = self.bind(|it| Ok(it.key_collation(table, &stored)))?;
            let other = collation.filter(|name| own.as_deref() != Some(*name));
            index.collations.push(other.map(String::from));
            index
                .keys
                .push((stored, u8::from(key.is_descending) | u8::from(key.has_nulls_first) << 1));
        }
        if index.classes.iter().all(Option::is_none) {
            index.classes.clear();
        }
        if index.collations.iter().all(Option::is_none) {
            index.collations.clear();
        }
        index.included = new.included.iter().map(|it| table.column(it)).collect::<Result<_>>()?;
        set_parameters(&mut index.options, Some(method), &new.parameters)?;
        if let Some(predicate) = &new.predicate {
            let mut expr = self.bind(|binder| {
                let typed = binder.over_table(table, predicate)?;
                binder.require(typed, Type::Bool, "WHERE")
            })?;
            inline_routines(&self.namespace(), &mut expr);
            check_immutable(&expr)?;
            index.predicate = Some(self.deparse(table, &expr)?);
        }
        Ok(index)
    }

    /// Writes the entries of the index at a position.
    pub(super) async fn fill_index(&mut self, oid: u32, position: usize) -> Result<()> {
        let table = self.table(oid)?;
        let rules = self.rules(&table)?;
        let index = &rules.indexes[position];
        let prefix = index_prefix(oid, index.number);
        if !index.is_usable() {
            self.transaction.buffer.clear(&prefix);
            return Ok(());
        }
        let session = self.transaction.signal.session;
        let index = table.indexes[position].oid;
        let is_concurrent = self.frame.is_concurrent;
        let progress = &mut Progress::begin(&self.database, session, oid, index, is_concurrent);
        let may_stage = self.may_stage_index(&rules, position);
        if may_stage
            && is_concurrent
            && Box::pin(self.stage_index_concurrently(&rules, position, progress)).await?
        {
            return Ok(());
        }
        let staged = may_stage.then_some(&rules.indexes[position]);
        let mut rest = TablePages::new(oid);
        let mut memory = self.transaction.database.budget(usize::MAX);
        let (mut rows, is_whole) =
            self.first_rows((&mut rest, &mut memory), staged, progress).await?;
        progress.begin_phase(if is_whole { BuildPhase::Loading } else { BuildPhase::Scanning });
        if may_stage && !is_whole {
            return Box::pin(self.stage_index((&rules, position), (rows, rest), progress)).await;
        }
        self.transaction.buffer.clear(&prefix);
        if is_whole
            && let Some(blocks) = Box::pin(self.sorted_blocks(&rules, position, &mut rows)).await?
        {
            return Box::pin(self.write_blocks(&rules, blocks)).await;
        }
        let columns = rules.indexes[position].columns();
        loop {
            progress.advance(rows.len());
            for entry in rows {
                let row = self.partial_row(&table, &entry, &columns).await?;
                let key = entry.0;
                for posting in self.postings(&rules, &rules.indexes[position], &key, &row)? {
                    self.transaction.buffer.write(posting, Some(key.clone()), false)?;
                    self.relieve_buffer().await?;
                    self.tick(1).await?;
                }
                self.index_row(&rules, position, key, &row).await?;
                self.tick(1).await?;
            }
            let Some(page) = self.lock_page(&mut rest).await? else { return Ok(()) };
            rows = page;
        }
    }

    /// Locks and returns the first rows of a table, and whether those are all. It stops when they
    /// fill half of the statement's memory, or when their entries in an index should be `staged`.
    async fn first_rows(
        &mut self,
        (pages, memory): (&mut TablePages, &mut Budget),
        staged: Option<&IndexRule>,
        progress: &mut Progress,
    ) -> Result<(Vec<Entry>, bool)> {
        let most_held = self.transaction.database.limits.statement_bytes / 2;
        let mut rows = Vec::new();
        let mut written = 0;
        while let Some(page) = self.lock_page(pages).await? {
            let bytes = page.iter().map(|(key, row)| size_of::<Entry>() + key.len() + row.len());
            let is_full = memory.take(bytes.sum()).is_err() || memory.used > most_held;
            written += staged.map_or(Ok(0), |index| index_bytes(index, &page))?;
            progress.advance(page.len());
            rows.extend(page);
            if is_full || written > self.most_buffered_bytes() {
                return Ok((rows, false));
            }
        }
        Ok((rows, true))
    }
}

fn check_immutable(expr: &Expr) -> Result<()> {
    super::routine_uses::refuse_immutable_routine(expr, "an index")?;
    // A declaration is not enough here: an entry is found again only if its key is the same.
    let may_vary =
        |body: &Expr| body.volatility() != Volatility::Immutable || body.has_styled_cast();
    if expr.contains(
        &mut |it| matches!(it, Expr::Routine(call, _) if call.inlined.0.iter().any(may_vary)),
    ) {
        return Err(Error::unsupported("an index on a function whose body is not immutable"));
    }
    let mut expr = expr.clone();
    hide_format_type(&mut expr);
    if expr.volatility() != Volatility::Immutable {
        fail!(OBJECT_DEFINITION, "functions in index expression must be marked IMMUTABLE");
    }
    Ok(())
}

/// Keeps only the arguments of `format_type`. An index holds a form of it that is immutable.
fn hide_format_type(expr: &mut Expr) {
    expr.arguments_mut().iter_mut().for_each(hide_format_type);
    if let Expr::Call(function, arguments) = expr
        && function.name == "format_type"
    {
        *expr = Expr::Coalesce(std::mem::take(arguments));
    }
}

fn check_abilities(method: Method, index: &ast::Index) -> Result<()> {
    let feature = match method {
        Method::Btree => return Ok(()),
        _ if index.is_unique => "a unique index",
        _ if index.keys.iter().any(|it| it.is_descending || it.has_nulls_first) => "an order",
        _ if method != Method::Gist && !index.included.is_empty() => "INCLUDE",
        Method::Hash if index.keys.len() > 1 => "an index of several columns",
        _ => return Ok(()),
    };
    Err(Error::unsupported(format!("{feature} with the access method {}", method.name())))
}
