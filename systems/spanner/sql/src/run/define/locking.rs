//! Runs a definition under its locks.
//!
//! It first locks the relations that it names, so that it waits before it works. It then runs
//! against one catalog, and locks whatever else its result needs. If a change that those locks
//! exclude has committed meanwhile, it begins again.

use std::ops::Range;

use spanner_keys::{Lock, Timestamp};
use spanner_syntax::ast::{
    Alteration, Definition, Name, ObjectKind, RoutineDefinition, TriggerDefinition,
};
use spanner_values::{Result, code};

use super::{is_relation, subjects};
use crate::catalog::{Catalog, CatalogLocks, Relation, TEMPORARY_SCHEMA};
use crate::run::{Context, SessionState};
use crate::store::{DefinitionMark, Mark, related_change};

/// The OIDs that a definition claims before it runs. Few need more, and a concurrent one skips all.
const USUAL_OIDS: u32 = 4;

/// Each attempt keeps its locks for the next one, so few definitions need a third.
const MAX_ATTEMPTS: usize = 8;

/// The relations that a definition is about.
#[derive(Default)]
struct Subjects<'a> {
    names: &'a [Name],
    is_creation: bool,
}

impl Context {
    /// Returns the number of rows, if the definition has a query.
    pub(super) async fn define_with_locks(
        &mut self,
        definition: &Definition,
    ) -> Result<Option<usize>> {
        // The statement could not begin again without taking back its changes.
        self.may_restart = false;
        if self.transaction.is_defining {
            // A definition has called a function, and locks the changes of that with its own.
            return self.define_checked(definition).await;
        }
        let variables = self.variables.clone();
        let notices = self.notices.len();
        let used = self.transaction.used.len();
        let time = self.transaction.statement_time;
        let mut oid_count = USUAL_OIDS;
        for _ in 0..MAX_ATTEMPTS {
            let oids = self.prepare_definition(definition, oid_count).await?;
            let version = self.transaction.committed_catalog().header.version;
            let checkpoint = self.checkpoint_with_all_locks();
            let mark = self.transaction.mark_definitions();
            let claimed = oid_count;
            let outcome = self.attempt_definition(definition, oids, &mut oid_count).await;
            if outcome.is_err() {
                // These changes may lack their locks, so no rebase may carry them along.
                self.transaction.roll_back_definitions(&mark);
            }
            let error = match outcome {
                Err(error) if error.code == code::SERIALIZATION && !error.is_raised => error,
                outcome => return outcome,
            };
            if self.transaction.is_lost || self.sequences.has_set || self.must_restart {
                self.must_restart = false;
                return Err(error);
            }
            self.roll_back_to(&checkpoint).await;
            self.variables.clone_from(&variables);
            self.notices.truncate(notices);
            self.transaction.used.truncate(used);
            self.transaction.statement_time = time;
            self.transaction.refresh(Timestamp::default()).await?;
            let is_overtaken = self.transaction.committed_catalog().header.version > version;
            if !is_overtaken && oid_count == claimed {
                return Err(error);
            }
        }
        Err(related_change())
    }

    /// Keeps the writers from the tables that a definition has changed, if PostgreSQL does. The
    /// later statements of its transaction would miss their rows.
    pub(super) async fn exclude_writers(
        &mut self,
        definition: &Definition,
        before: &DefinitionMark,
    ) -> Result<()> {
        if self.is_single || admits_writers(definition) {
            return Ok(());
        }
        let mut tables = self.transaction.tables_changed_since(before);
        // A clause with IF EXISTS or IF NOT EXISTS may have changed nothing.
        if let Definition::Alter { kind: ObjectKind::Table, name, .. } = definition
            && let Ok(table) = self.namespace().find_table(name)
        {
            let family = self.catalog().family(table.oid);
            let count = if name.is_only { 1 } else { family.len() };
            tables.extend(family.iter().take(count).map(|it| it.oid));
            tables.sort_unstable();
            tables.dedup();
        }
        self.transaction.lock_for_change(&tables).await
    }

    /// Returns the partitioned tables that a definition names, and their partitions, if it will
    /// lock them all. It would deadlock with a writer if it took one after the other.
    pub(super) fn tables_locked_together(&self, definition: &Definition) -> Vec<u32> {
        let locks_all = match definition {
            Definition::CreateIndex { .. }
            | Definition::Drop { kind: ObjectKind::Table, .. }
            | Definition::Truncate { .. } => true,
            // The batches of a new column would skip the rows of a locked partition.
            Definition::Alter { kind: ObjectKind::Table, alterations, .. } => {
                !admits_writers(definition)
                    && !alterations.iter().any(|it| matches!(it, Alteration::AddColumn { .. }))
            }
            _ => false,
        };
        let mut tables = Vec::new();
        if locks_all {
            let names = self.namespace();
            for name in subjects(definition).iter().filter(|it| !it.is_only) {
                if let Ok(table) = names.find_table(name)
                    && table.is_partitioned()
                {
                    tables.extend(names.catalog.family(table.oid).iter().map(|it| it.oid));
                }
            }
        }
        tables
    }

    /// Waits for the relations that a definition names. A transaction that holds the header while
    /// it waits would keep their holder from its commit.
    pub async fn await_subjects(&mut self, definition: &Definition) -> Result<()> {
        let locks = self.subject_locks(definition);
        self.transaction.await_catalog_locks(&locks).await
    }

    /// Locks the subjects of a definition and some OIDs, and moves to the latest catalog.
    async fn prepare_definition(
        &mut self,
        definition: &Definition,
        oids: u32,
    ) -> Result<Range<u32>> {
        let mut locked = CatalogLocks::default();
        let mut claim: Option<Range<u32>> = None;
        loop {
            let wanted = self.subject_locks(definition).without(&self.transaction.catalog_locks);
            let missing = wanted.without(&locked);
            let assigned = self.transaction.snapshot.catalog.header.assigned_oids;
            claim.take_if(|it| it.start <= assigned);
            if missing.is_empty()
                && let Some(claim) = claim
            {
                self.transaction.begin_changes().await?;
                self.transaction.hold_catalog_locks(locked);
                self.transaction.confirm_base().await?;
                return Ok(claim);
            }
            self.transaction.await_catalog_locks(&missing).await?;
            locked.extend(missing);
            if claim.is_none() {
                claim = Some(self.transaction.claim_oids(oids).await?);
            }
            if self.transaction.listing.is_some() {
                self.transaction.lock_catalog().await?;
            }
            self.transaction.refresh(Timestamp::default()).await?;
        }
    }

    /// Runs a definition once. Raises `oid_count` to the number of the OIDs that it has needed.
    async fn attempt_definition(
        &mut self,
        definition: &Definition,
        claim: Range<u32>,
        oid_count: &mut u32,
    ) -> Result<Option<usize>> {
        let before = self.catalog();
        let mark = self.transaction.buffer.mark();
        self.begin_version();
        self.edit().header.assigned_oids = claim.start - 1;
        // No fence tells a definition that the sequence of some cached values has restarted.
        self.sequences.forget_all();
        self.transaction.is_defining = true;
        let count = self.define_checked(definition).await;
        self.transaction.is_defining = false;
        let taken_names = std::mem::take(&mut self.transaction.taken_names);
        let count = count?;

        let end = self.catalog().header.assigned_oids + 1;
        if end == claim.start {
            self.edit().header.assigned_oids = before.header.assigned_oids;
        }
        *oid_count = (*oid_count).max(end - claim.start);
        let further_oids = claim.end..end;
        let mut needed = self.result_locks(definition, &before, mark);
        needed.extend(taken_names);
        let missing = needed.without(&self.transaction.catalog_locks);
        if !missing.is_empty() || !further_oids.is_empty() {
            self.transaction.await_catalog_locks(&missing).await?;
            let is_taken = self.transaction.last_taken_oid(further_oids.clone()).await?.is_some();
            self.transaction.hold_catalog_locks(missing);
            self.transaction.refresh(Timestamp::default()).await?;
            let assigned = self.transaction.committed_catalog().header.assigned_oids;
            if is_taken || !further_oids.is_empty() && further_oids.start <= assigned {
                return Err(related_change());
            }
        }
        if self.transaction.listing.is_some() {
            self.transaction.lock_catalog_for_listing().await?;
        }
        Ok(count)
    }
}

impl SessionState {
    fn begin_version(&mut self) {
        let version = self.transaction.committed_catalog().header.version;
        self.edit().header.version = version + 1;
    }

    /// Returns the locks that the names in a definition of relations need.
    fn subject_locks(&self, definition: &Definition) -> CatalogLocks {
        let names = self.namespace();
        let catalog = &*names.catalog;
        let mut locks = CatalogLocks::default();
        let Subjects { names: subjects, is_creation } = relation_subjects(definition);
        for name in subjects {
            let first = self.settings.search_path().first().map(String::as_str);
            let schemas = match name.schema.as_deref() {
                Some(schema) => Vec::from_iter(names.schema(schema).map(|it| it.oid)),
                None if !is_creation => names.search_order().collect(),
                None if first == Some(TEMPORARY_SCHEMA) => Vec::from_iter(names.scope.temporary),
                None => Vec::from_iter(names.scope.path.first().copied()),
            };
            let lock = if is_creation { Lock::Exclusive } else { Lock::Shared };
            for schema in schemas {
                locks.add_name(catalog, schema, &name.name, lock);
                if let Some((relation, _)) = catalog.lookup(schema, &name.name) {
                    locks.add_relation(catalog, relation);
                    break;
                }
            }
        }
        locks
    }

    /// Returns the locks that a definition needs for what it has done since `before` and `mark`.
    fn result_locks(&self, definition: &Definition, before: &Catalog, mark: Mark) -> CatalogLocks {
        let after = self.catalog();
        let committed = self.transaction.committed_catalog();
        let mut locks = CatalogLocks::of_changes(before, &after, committed);
        // TRUNCATE changes no definition.
        for table in after.tables() {
            if self.transaction.buffer.has_cleared_since(mark, &table.oid.to_be_bytes()) {
                locks.add_relation(&after, &Relation::Table(table.clone()));
            }
        }
        // No name shows on which other definitions the outcome of some depends.
        let reads_all = match definition {
            Definition::Grant(grant) if grant.is_of_schemas => true,
            Definition::CreateSchema { .. } | Definition::CreateExtension { .. } => false,
            _ => {
                locks.is_empty()
                    && relation_subjects(definition).names.is_empty()
                    && !self.is_single
            }
        };
        let lock = if reads_all { Lock::Exclusive } else { Lock::Shared };
        locks.add_database(self.transaction.database.login.database, lock);
        locks
    }
}

/// Returns whether PostgreSQL locks the tables that a definition changes in a mode below SHARE.
fn admits_writers(definition: &Definition) -> bool {
    use Alteration::{Attach, SetParameters, SetStatistics, ValidateConstraint};
    match definition {
        Definition::Alter { kind: ObjectKind::Table, alterations, .. } => {
            alterations.iter().all(|it| {
                matches!(
                    it,
                    Attach(..) | SetParameters(_) | SetStatistics(_) | ValidateConstraint(_)
                )
            })
        }
        Definition::Drop { kind, .. } => {
            matches!(kind, ObjectKind::View | ObjectKind::MaterializedView)
        }
        Definition::Trigger(trigger) => matches!(**trigger, TriggerDefinition::Comment { .. }),
        Definition::Routine(routine) => !matches!(**routine, RoutineDefinition::Drop { .. }),
        Definition::CreateTable { .. }
        | Definition::CreateIndex { .. }
        | Definition::Policy(_)
        | Definition::Reindex(_) => false,
        _ => true,
    }
}

fn relation_subjects(definition: &Definition) -> Subjects<'_> {
    match definition {
        Definition::Alone(inner) | Definition::CreateViewWith(inner, _) => relation_subjects(inner),
        Definition::CreateTable { .. }
        | Definition::CreateTableAs { .. }
        | Definition::CreateTableFrom(_)
        | Definition::CreateSequence { .. }
        | Definition::CreateView { .. }
        | Definition::CreateMaterializedView(_) => {
            Subjects { names: subjects(definition), is_creation: true }
        }
        Definition::Alter { kind, .. } | Definition::Drop { kind, .. } if !is_relation(*kind) => {
            Subjects::default()
        }
        Definition::Grant(grant) if grant.is_of_schemas || !is_relation(grant.kind) => {
            Subjects::default()
        }
        Definition::Trigger(trigger) => {
            let table = match &**trigger {
                TriggerDefinition::Create(new) => &new.table,
                TriggerDefinition::Rename { table, .. }
                | TriggerDefinition::Drop { table, .. }
                | TriggerDefinition::Comment { table, .. } => table,
            };
            Subjects { names: std::slice::from_ref(table), is_creation: false }
        }
        _ => Subjects { names: subjects(definition), is_creation: false },
    }
}
