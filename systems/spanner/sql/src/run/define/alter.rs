//! ALTER of relations.

use std::sync::Arc;

use spanner_syntax::ast::{Alteration, CommitAction, Constraint, Name, ObjectKind, RoleName};
use spanner_values::{Error, Result, fail};

use super::columns::conversion;
use super::constraint::undefined_constraint;
use super::methods::set_parameters;
use super::places::{Found, Place};
use crate::bind::{StoredText, without_old_name};
use crate::catalog::{Index, OnCommit, Relation, Table, View};
use crate::run::Context;

impl Context {
    /// Runs the parts of an ALTER in PostgreSQL's order: drops, types, new columns, and the rest.
    pub(super) async fn alter_relation(
        &mut self,
        kind: ObjectKind,
        name: &Name,
        is_optional: bool,
        alterations: &[Alteration],
    ) -> Result<()> {
        let takes_any = matches!(kind, ObjectKind::Table | ObjectKind::Index);
        let Some(Found { relation, own }) =
            self.own_relation(kind, name, is_optional, takes_any)?
        else {
            return Ok(());
        };
        let mut ordered = Vec::from_iter(alterations);
        ordered.sort_by_key(|it| match it {
            Alteration::DropColumn { .. }
            | Alteration::DropConstraint { .. }
            | Alteration::DropIdentity { .. }
            | Alteration::DropExpression { .. }
            | Alteration::SetDefault(_, None)
            | Alteration::SetNotNull(_, false) => 0,
            Alteration::SetType(..)
            | Alteration::SetUserType(..)
            | Alteration::SetCollatedType(..)
            | Alteration::SetCollatedUserType(..) => 1,
            Alteration::AddColumn { .. } => 2,
            _ => 3,
        });
        if let Relation::Table(table) = &relation {
            self.check_conversions(table, &ordered)?;
            if table.oid == own && !alterations.iter().all(changes_only_name) {
                self.check_nothing_pending(table.oid, "ALTER TABLE").await?;
            }
            if table.oid == own {
                self.exclude_table_locks(table.oid, alterations.iter().all(admits_readers)).await?;
            }
        }
        for alteration in ordered {
            let before = self.namespace().stored();
            let Some(current) = before.catalog.relations.get(&relation.oid()) else { break };
            self.alter(current, own, alteration, name.is_only).await?;
            match alteration {
                Alteration::DropColumn { cascades, .. }
                | Alteration::DropConstraint { cascades, .. } => {
                    self.drop_references(&before, *cascades).await?
                }
                Alteration::DropIdentity { .. } => self.drop_references(&before, false).await?,
                _ => {}
            }
        }
        if let Relation::Table(table) = &relation {
            Box::pin(self.recheck_foreign_keys(table, alterations)).await?;
        }
        Ok(())
    }

    /// Fails if a logged table would then refer to an unlogged one.
    fn check_logging(&self, table: &Table, is_unlogged: bool) -> Result<()> {
        if self.is_lenient || table.is_unlogged == is_unlogged {
            return Ok(());
        }
        let catalog = self.catalog();
        for (child, key) in catalog.foreign_keys().filter(|(child, key)| child.oid != key.parent) {
            let is_broken = if is_unlogged {
                key.parent == table.oid && !child.is_unlogged
            } else {
                child.oid == table.oid && catalog.table(key.parent)?.is_unlogged
            };
            if is_broken {
                fail!(TABLE_DEFINITION, "a logged table may reference only logged tables");
            }
        }
        Ok(())
    }

    /// Obeys a clause that concerns a table as a whole.
    pub(super) fn set_table_option(&mut self, oid: u32, option: &Alteration) -> Result<()> {
        let mut table = Table::clone(&*self.table(oid)?);
        match option {
            Alteration::SetParameters(changes) => {
                set_parameters(&mut table.options, None, changes)?
            }
            Alteration::SetUnlogged(is_unlogged) => {
                self.check_logging(&table, *is_unlogged)?;
                table.is_unlogged = *is_unlogged;
            }
            Alteration::SetRowSecurity(is_enabled) => table.has_row_security = *is_enabled,
            Alteration::ForceRowSecurity(is_forced) => table.forces_row_security = *is_forced,
            Alteration::OnCommit(_) if !self.catalog().is_temporary(&table.properties) => {
                fail!(TABLE_DEFINITION, "ON COMMIT can only be used on temporary tables")
            }
            Alteration::OnCommit(CommitAction::PreserveRows) => {}
            Alteration::OnCommit(CommitAction::DeleteRows) => {
                table.on_commit = OnCommit::DeleteRows
            }
            Alteration::OnCommit(CommitAction::Drop) => table.on_commit = OnCommit::Drop,
            _ => return Err(Error::unsupported("this form of ALTER TABLE")),
        }
        self.edit_table(oid, |it| *it = table).map(drop)
    }

    /// Refuses a USING that reads a changed column. PostgreSQL computes each from the old row.
    fn check_conversions(&self, table: &Table, alterations: &[&Alteration]) -> Result<()> {
        let mut changed = Vec::new();
        for alteration in alterations {
            let (name, using) = match alteration {
                _ if let Some(found) = conversion(alteration) => found,
                Alteration::DropColumn { name, .. } => (name, None),
                _ => continue,
            };
            if let Some(using) = using {
                let columns = self.bind(|it| it.over_table(table, using))?.expr.columns();
                if columns.iter().any(|it| changed.contains(&&table.columns[*it].name)) {
                    return Err(Error::unsupported(
                        "USING with a column that the statement changes",
                    ));
                }
            }
            changed.push(name);
        }
        Ok(())
    }

    /// Alters a relation, or its index with the OID `own`.
    async fn alter(
        &mut self,
        relation: &Relation,
        own: u32,
        alteration: &Alteration,
        is_only: bool,
    ) -> Result<()> {
        match (relation, alteration) {
            (Relation::Table(table), _) if table.oid != own => {
                self.alter_index(table, own, alteration)
            }
            (_, Alteration::Rename(name)) => {
                let place = Place { schema: relation.properties().schema, name: name.clone() };
                self.check_creation(place.schema)?;
                self.move_relation(relation, &place).await
            }
            (_, Alteration::SetSchema(schema)) => self.set_relation_schema(relation, schema).await,
            (_, Alteration::SetOwner(owner)) => self.set_relation_owner(relation, owner),
            (Relation::Table(table), _) => {
                if !matches!(
                    alteration,
                    Alteration::RenameColumn(..) | Alteration::SetParameters(_)
                ) {
                    table.check_writable()?;
                }
                self.alter_family(table, alteration, is_only).await
            }
            (Relation::Sequence(sequence), Alteration::Restart(value)) => {
                self.restart(sequence, *value).await
            }
            (Relation::Sequence(sequence), Alteration::SetSequence(options)) => {
                self.alter_sequence(sequence, options).await
            }
            (Relation::View(view), Alteration::SetParameters(options)) => {
                self.set_view_options(view.clone(), options)
            }
            _ => Err(Error::unsupported("this form of ALTER")),
        }
    }

    fn alter_index(&mut self, table: &Table, oid: u32, alteration: &Alteration) -> Result<()> {
        let place = table.indexes.iter().position(|it| it.oid == oid).expect("The table has it.");
        match alteration {
            Alteration::Rename(name) => self.rename_index(table, oid, name),
            Alteration::SetParameters(changes) => {
                let Index { mut options, method, .. } = table.indexes[place].clone();
                set_parameters(&mut options, Some(method), changes)?;
                self.edit_table(table.oid, |it| it.indexes[place].options = options).map(drop)
            }
            Alteration::Attach(name, None) => self.attach_index(table, &table.indexes[place], name),
            _ => Err(Error::unsupported("this form of ALTER INDEX")),
        }
    }

    pub(super) async fn alter_table(
        &mut self,
        table: &Arc<Table>,
        alteration: &Alteration,
        is_only: bool,
    ) -> Result<()> {
        match alteration {
            Alteration::AddConstraint(name, constraint) => {
                self.add_constraint(table.oid, name.as_deref(), constraint, is_only).await
            }
            Alteration::Attach(name, Some(bound)) => self.attach(table, name, bound).await,
            Alteration::Detach(name) => self.detach(table, name).await,
            Alteration::DropConstraint { name, is_optional, .. } if !table.has_constraint(name) => {
                if table.has_constraint_trigger(name) && !is_optional {
                    fail!(DEPENDENT_OBJECTS, "constraint {name} goes only with its trigger");
                }
                let error = undefined_constraint(table, name);
                self.skip(*is_optional, error.code, error.message.clone())
            }
            Alteration::DropConstraint { name, cascades, .. } => {
                self.drop_constraint(table, name, *cascades).await
            }
            Alteration::RenameConstraint(old, new) => self.rename_constraint(table, old, new),
            Alteration::SetTriggers(choice, state) => {
                self.set_triggers(table, choice, *state, is_only)
            }
            Alteration::ValidateConstraint(name) => self.validate_constraint(table, name).await,
            Alteration::SetTiming(name, timing) => self.set_timing(table, name, *timing).await,
            _ => self.alter_column(table, alteration).await,
        }
    }

    async fn drop_constraint(&mut self, table: &Table, name: &str, cascades: bool) -> Result<()> {
        let oid = table.oid;
        if let Some(index) = table.indexes.iter().find(|it| it.is_constraint && it.name == name) {
            return self.drop_index(oid, index, cascades).await;
        }
        self.edit_table(oid, |it| it.checks.retain(|check| check.name != name))?;
        let Some(key) = table.foreign_keys.iter().find(|it| it.name == name) else { return Ok(()) };
        let dropped = self.catalog().with_inheritors(table, key.oid);
        self.drop_foreign_keys(&|_, key| dropped.contains(&key.oid), true, "")
    }

    /// Gives a relation another name, or another schema.
    async fn move_relation(&mut self, relation: &Relation, place: &Place) -> Result<()> {
        let (old_name, oid) = relation.identity();
        self.is_free(place.schema, &place.name, false)?;
        let is_renamed = place.schema == relation.properties().schema;
        if !is_renamed {
            for (index, _) in relation.names().skip(1) {
                self.is_free(place.schema, index, false)?;
            }
        }
        match relation {
            Relation::Table(_) => self.lock_table(oid).await?,
            Relation::View(view) => self.fence_under(view)?,
            Relation::Sequence(_) => {}
        }
        self.claim(place)?;
        let before = self.namespace().stored();
        self.edit_header(oid, |name, properties| {
            name.clone_from(&place.name);
            properties.schema = place.schema;
        });
        self.respell_references(&before, is_renamed.then_some(old_name))?;
        let after = self.namespace().stored();
        for view in self.views_of(oid) {
            if let Some(text) = without_old_name(&view.text, old_name, &place.name)
                && let plain = (View { text, ..View::clone(&view) })
                && StoredText::View(&plain).analyze(&after).is_valid
            {
                self.set_query_text(plain.oid, plain.text);
            }
        }
        Ok(())
    }

    async fn set_relation_schema(&mut self, relation: &Relation, schema: &str) -> Result<()> {
        let schema = self.new_schema(relation.properties(), schema)?;
        if schema == relation.properties().schema {
            return Ok(());
        }
        for moved in self.with_sequences(relation)? {
            let current = self.catalog().relations[&moved.oid()].clone();
            self.move_relation(&current, &Place { schema, name: moved.identity().0.into() })
                .await?;
        }
        Ok(())
    }

    fn set_relation_owner(&mut self, relation: &Relation, owner: &RoleName) -> Result<()> {
        let Some(owner) = self.new_owner(relation.properties(), owner)? else { return Ok(()) };
        for owned in self.with_sequences(relation)? {
            self.edit_header(owned.oid(), |_, it| it.set_owner(owned.securable(), owner));
        }
        Ok(())
    }

    /// Returns a relation and the sequences that share its schema and its owner.
    fn with_sequences(&self, relation: &Relation) -> Result<Vec<Relation>> {
        if matches!(relation, Relation::Sequence(it) if it.owner.is_some()) {
            fail!(UNSUPPORTED, "a sequence keeps the schema and the owner of its table");
        }
        let catalog = self.catalog();
        let owned =
            catalog.sequences().filter(|it| it.owner.is_some_and(|it| it.0 == relation.oid()));
        Ok([relation.clone()].into_iter().chain(owned.cloned().map(Relation::Sequence)).collect())
    }
}

fn changes_only_name(alteration: &Alteration) -> bool {
    matches!(
        alteration,
        Alteration::Rename(_)
            | Alteration::RenameColumn(..)
            | Alteration::RenameConstraint(..)
            | Alteration::SetSchema(_)
    )
}

/// Returns whether PostgreSQL makes a change under a lock that does not block queries.
fn admits_readers(alteration: &Alteration) -> bool {
    use Alteration::{AddConstraint, Attach, SetParameters, SetTriggers, ValidateConstraint};
    match alteration {
        AddConstraint(_, constraint) => is_foreign_key(constraint),
        ValidateConstraint(_) | SetParameters(_) | SetTriggers(..) | Attach(..) => true,
        _ => false,
    }
}

fn is_foreign_key(constraint: &Constraint) -> bool {
    match constraint {
        Constraint::Deferrable(inner, _) | Constraint::NotValid(inner) => is_foreign_key(inner),
        _ => matches!(constraint, Constraint::Foreign { .. }),
    }
}
