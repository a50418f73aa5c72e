//! Gives the definitions of a backup the OIDs that they have in another catalog.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use spanner_values::{Result, fail, quote_name};

use crate::catalog::{
    Catalog, Check, Class, Column, Composite, Domain, FIRST_OID, ForeignKey, Grant, Index, Kind,
    Object, Properties, Relation, Routine, Sequence, Table, TypeOid, View,
};

/// The new OIDs. A role keeps its name, and anything else gets the next OID when it is first met.
pub struct Renumbering<'a> {
    pub source: &'a Catalog,
    pub target: &'a Catalog,
    pub next: u32,
    /// The new OIDs of the relations that have keys.
    pub stored: BTreeMap<u32, u32>,
    known: BTreeMap<u32, u32>,
    missing_roles: BTreeSet<String>,
}

impl<'a> Renumbering<'a> {
    pub fn new(source: &'a Catalog, target: &'a Catalog, first: u32) -> Renumbering<'a> {
        Renumbering {
            source,
            target,
            next: first,
            stored: BTreeMap::new(),
            known: BTreeMap::new(),
            missing_roles: BTreeSet::new(),
        }
    }

    /// Lets an object of the target stand for one of the backup.
    pub fn equate(&mut self, old: &Object, new: u32) {
        self.known.insert(old.oid, new);
        if let Class::Type(_) = old.class() {
            self.known.insert(TypeOid::new(old.oid).array(), TypeOid::new(new).array());
        }
    }

    /// Gives an object a new OID, even if it is built in. This must precede its other uses.
    pub fn add(&mut self, object: &Object) {
        let count = if let Class::Type(_) = object.class() { TypeOid::STRIDE } else { 1 };
        let oid = self.next.next_multiple_of(count);
        self.next = oid + count;
        self.equate(object, oid);
    }

    /// Replaces any OID but that of a role.
    pub fn oid(&mut self, oid: &mut u32) {
        if let Some(new) = self.known.get(oid) {
            *oid = *new;
        } else if *oid >= FIRST_OID {
            self.known.insert(*oid, self.next);
            *oid = self.next;
            self.next += 1;
        }
    }

    pub fn role(&mut self, oid: &mut u32) {
        if *oid < FIRST_OID {
            return;
        }
        let name = self.source.object_name(*oid);
        match self.target.object_named(Class::Role, name) {
            Some(role) => *oid = role.oid,
            None => _ = self.missing_roles.insert(quote_name(name)),
        }
    }

    /// Fails if the target lacks a role. Another owner, or a lost policy, could give more rights.
    pub fn check_roles(&self) -> Result<()> {
        if !self.missing_roles.is_empty() {
            let names = Vec::from_iter(self.missing_roles.iter().cloned()).join(", ");
            fail!(UNDEFINED_OBJECT, "the cluster lacks roles of the backup. Create them: {names}");
        }
        Ok(())
    }

    pub fn grants(&mut self, grants: &mut [Grant]) {
        for Grant { grantee, grantor, privileges: _, options: _ } in grants {
            self.role(grantee);
            grantor.iter_mut().for_each(|it| self.role(it));
        }
    }

    pub fn relation(&mut self, mut relation: Relation) -> Relation {
        let old = relation.oid();
        match &mut relation {
            Relation::Table(table) => self.table(Arc::make_mut(table)),
            Relation::Sequence(sequence) => self.sequence(Arc::make_mut(sequence)),
            Relation::View(view) => {
                let view = Arc::make_mut(view);
                self.properties(&mut view.properties);
                self.query(view);
                return relation;
            }
        }
        self.stored.insert(old, relation.oid());
        relation
    }

    pub fn object(&mut self, mut object: Object) -> Object {
        let Object { oid, name: _, properties, kind } = &mut object;
        self.oid(oid);
        self.properties(properties);
        match kind {
            Kind::Database { settings } => {
                settings.iter_mut().for_each(|it| self.oid(&mut it.database))
            }
            Kind::Schema { database, is_temporary: _ }
            | Kind::Extension { database, version: _ } => self.oid(database),
            Kind::Enum(_) => {}
            Kind::Domain(Domain { base, checks }) => {
                self.columns(std::slice::from_mut(base));
                self.checks(checks);
            }
            Kind::Composite(Composite { class, attributes }) => {
                self.oid(class);
                self.columns(attributes);
            }
            Kind::Routine(routine) => self.routine(routine),
            Kind::Role(_) | Kind::FormerRole => unreachable!("No database has a role."),
        }
        object
    }

    fn properties(&mut self, Properties { schema, owner, grants, comment: _ }: &mut Properties) {
        self.oid(schema);
        self.role(owner);
        grants.iter_mut().for_each(|it| self.grants(it));
    }

    fn table(&mut self, table: &mut Table) {
        let Table {
            oid,
            columns,
            indexes,
            checks,
            foreign_keys,
            properties,
            policies,
            triggers,
            partition,
            materialized,
            name: _,
            revision: _,
            options: _,
            is_unlogged: _,
            has_row_security: _,
            forces_row_security: _,
            on_commit: _,
            partitioning: _,
        } = table;
        self.oid(oid);
        self.properties(properties);
        self.columns(columns);
        self.checks(checks);
        for Index { oid, inherited_from, .. } in indexes {
            self.oids([oid].into_iter().chain(inherited_from));
        }
        for ForeignKey { oid, parent, parent_index, inherited_from, disabled_parents, .. } in
            foreign_keys
        {
            self.oids([oid, parent, parent_index].into_iter().chain(inherited_from));
            self.oids(disabled_parents);
        }
        for policy in policies {
            self.oid(&mut policy.oid);
            policy.roles.iter_mut().for_each(|it| self.role(it));
        }
        for trigger in triggers.iter_mut().map(Arc::make_mut) {
            self.oids([&mut trigger.oid, &mut trigger.function]);
            self.oids(&mut trigger.inherited_from);
        }
        self.oids(partition.iter_mut().map(|it| &mut it.parent));
        if let Some(materialized) = materialized {
            // The properties of this query do not count, and may name a role that is gone.
            let query = Arc::make_mut(&mut materialized.query);
            query.properties = properties.clone();
            self.query(query);
        }
    }

    fn sequence(&mut self, Sequence { oid, owner, properties, .. }: &mut Sequence) {
        self.oid(oid);
        self.oids(owner.iter_mut().map(|(table, _)| table));
        self.properties(properties);
    }

    fn query(&mut self, view: &mut View) {
        let View { oid, columns, uses, name: _, text: _, properties: _, check_option: _ } = view;
        self.oid(oid);
        self.columns(columns);
        self.oids(uses.iter_mut().map(|(relation, _)| relation));
    }

    fn routine(&mut self, Routine { parameters, result, widths, .. }: &mut Routine) {
        self.oids(parameters.iter_mut().map(|it| &mut it.type_oid).chain([result]));
        self.oids(widths.iter_mut().map(|(table, _)| table));
    }

    fn columns(&mut self, columns: &mut [Column]) {
        for Column { type_oid, domain, .. } in columns {
            self.oids([type_oid].into_iter().chain(domain));
        }
    }

    fn checks(&mut self, checks: &mut [Check]) {
        self.oids(checks.iter_mut().map(|it| &mut it.oid));
    }

    fn oids<'b>(&mut self, oids: impl IntoIterator<Item = &'b mut u32>) {
        oids.into_iter().for_each(|oid| self.oid(oid));
    }
}
