//! The rows of `pg_depend`, by which pg_dump orders its statements.

use std::collections::BTreeSet;
use std::sync::Arc;

use spanner_syntax::parse_name;
use spanner_values::Row;

use super::constraints::{self, Holder, Rule};
use super::objects::class_of;
use super::types::operator_class;
use super::{Names, classes, policies, triggers};
use crate::bind::{Binder, StoredText, analyze_body, neutral_environment, policy_query};
use crate::catalog::layout::class;
use crate::catalog::{
    CITEXT, Catalog, Column, FIRST_OID, Key, Kind, Namespace, Object, Relation, TRIGRAM_CLASSES,
    TRIGRAMS, Table, TypeOid, View, row_type_oid,
};

/// The codes of `deptype`.
const NORMAL: &str = "n";
const AUTOMATIC: &str = "a";
const INTERNAL: &str = "i";
const MEMBER: &str = "e";

/// The class and the OID of an object, and the number of a column or 0.
type Address = (u32, u32, usize);

struct Dependencies<'a> {
    names: &'a Names,
    rows: Vec<Row>,
}

pub fn rows(names: &Names) -> Vec<Row> {
    let mut all = Dependencies { names, rows: Vec::new() };
    for relation in names.relations() {
        all.add_relation(relation);
    }
    for (oid, table, place, text) in classes::defaults(names) {
        let own = (class::DEFAULT, oid, 0);
        let kind = if table.columns[place].is_generated { INTERNAL } else { AUTOMATIC };
        all.add(own, column(table.oid, place), kind);
        all.add_names(own, text);
        all.add_calls(own, StoredText::Expression(table, text));
    }
    all.add_constraints();
    all.add_routines();
    all.add_policies();
    for object in names.objects() {
        let schema = (class::SCHEMA, object.properties.schema, 0);
        let own = (class::TYPE, object.oid, 0);
        if let Kind::Enum(_) | Kind::Composite(_) | Kind::Domain(_) = object.kind {
            all.add(own, schema, NORMAL);
            all.add((class::TYPE, TypeOid::new(object.oid).array(), 0), own, INTERNAL);
        }
        match &object.kind {
            Kind::Composite(composite) => {
                all.add(whole(composite.class), own, INTERNAL);
                for (place, it) in composite.attributes.iter().enumerate() {
                    all.add_type(column(composite.class, place), it);
                }
            }
            Kind::Domain(domain) => {
                all.add_type(own, &domain.base);
                all.add_names(own, domain.base.default.as_deref().unwrap_or_default());
                let table = domain.as_table();
                for text in domain.checks.iter().map(|it| &it.text).chain(&domain.base.default) {
                    all.add_calls(own, StoredText::Expression(&table, text));
                }
            }
            Kind::Extension { .. } => {
                let own = (class::EXTENSION, object.oid, 0);
                all.add(own, schema, NORMAL);
                if object.name == CITEXT {
                    all.add((class::TYPE, spanner_values::Type::Citext.oid(), 0), own, MEMBER);
                } else if object.name == TRIGRAMS {
                    for (method, name) in TRIGRAM_CLASSES {
                        let oid = operator_class(method, spanner_values::Type::Text, Some(name));
                        all.add((class::OPERATOR_CLASS, oid, 0), own, MEMBER);
                    }
                }
            }
            _ => {}
        }
    }
    all.rows
}

impl Dependencies<'_> {
    fn add(&mut self, own: Address, other: Address, kind: &str) {
        self.rows.push(row![own.0, own.1, own.2, other.0, other.1, other.2, kind]);
    }

    fn add_relation(&mut self, relation: &Relation) {
        let own = whole(relation.oid());
        self.add(own, (class::SCHEMA, relation.properties().schema, 0), NORMAL);
        for (place, it) in relation.columns().iter().enumerate().filter(|it| !it.1.is_dropped) {
            self.add_type(column(relation.oid(), place), it);
        }
        if !matches!(relation, Relation::Sequence(_)) {
            let rows = (class::TYPE, row_type_oid(relation.oid()), 0);
            self.add(rows, own, INTERNAL);
            self.add((class::TYPE, rows.1 + 1, 0), rows, INTERNAL);
        }
        match relation {
            Relation::Table(table) => {
                self.add_indexes(table);
                if let Some(parent) = table.parent() {
                    self.add(own, whole(parent), AUTOMATIC);
                } else if let Some(query) = table.query() {
                    self.add_view(&query);
                }
            }
            Relation::View(view) => self.add_view(view),
            Relation::Sequence(sequence) => {
                if let Some((oid, place)) = sequence.owner
                    && let Ok(table) = self.names.catalog.table(oid)
                {
                    let is_identity = table.columns[place].identity.is_some();
                    self.add(
                        own,
                        column(oid, place),
                        if is_identity { INTERNAL } else { AUTOMATIC },
                    );
                }
            }
        }
    }

    fn add_indexes(&mut self, table: &Table) {
        for index in &table.indexes {
            let own = whole(index.oid);
            if index.is_constraint {
                self.add(own, (class::CONSTRAINT, index.oid, 0), INTERNAL);
                continue;
            }
            for (key, _) in &index.keys {
                match key {
                    Key::Column(place) => self.add(own, column(table.oid, *place), AUTOMATIC),
                    Key::Expression(_) => self.add(own, whole(table.oid), AUTOMATIC),
                }
            }
        }
    }

    fn add_view(&mut self, view: &View) {
        let rule = (class::RULE, view.oid, 0);
        self.add(rule, whole(view.oid), INTERNAL);
        self.add_names(rule, &view.text);
        self.add_calls(rule, StoredText::View(view));
        let has_groups = view.text.to_ascii_lowercase().contains("group");
        for (oid, _) in &view.uses {
            if self.names.catalog.relations.contains_key(oid) {
                self.add(rule, whole(*oid), NORMAL);
            }
            if has_groups
                && let Ok(table) = self.names.catalog.table(*oid)
                && let Some(key) = table.primary_key()
                && needs_primary_key(self.names, view, table)
            {
                self.add(rule, (class::CONSTRAINT, key.oid, 0), NORMAL);
            }
        }
    }

    fn add_constraints(&mut self) {
        for constraint in constraints::all(self.names) {
            let own = (class::CONSTRAINT, constraint.oid, 0);
            match constraint.holder {
                Holder::Domain(domain) => self.add(own, (class::TYPE, domain.oid, 0), AUTOMATIC),
                Holder::Table(table) => {
                    for place in constraint.columns(self.names) {
                        self.add(own, column(table.oid, place), AUTOMATIC);
                    }
                }
            }
            match constraint.rule {
                Rule::Key(_) => {}
                Rule::Trigger(trigger) => {
                    self.add(own, (class::TRIGGER, trigger.oid, 0), INTERNAL);
                    if let Some(table) = constraint.table() {
                        self.add(own, whole(table.oid), AUTOMATIC);
                    }
                }
                Rule::Check(check) => {
                    self.add_names(own, &check.text);
                    if let Holder::Table(table) = constraint.holder {
                        self.add_calls(own, StoredText::Expression(table, &check.text));
                    }
                }
                Rule::Reference(key) => {
                    for place in &key.parent_columns {
                        self.add(own, column(key.parent, *place), NORMAL);
                    }
                    self.add(own, whole(key.parent_index), NORMAL);
                }
            }
        }
    }

    fn add_routines(&mut self) {
        let names = self.names;
        for (object, routine) in names.routines() {
            let own = (class::ROUTINE, object.oid, 0);
            self.add(own, (class::SCHEMA, object.properties.schema, 0), NORMAL);
            for oid in BTreeSet::from_iter(routine.types().filter(|it| *it >= FIRST_OID)) {
                let is_row = names.catalog.relations.contains_key(&oid);
                self.add(own, if is_row { whole(oid) } else { (class::TYPE, oid, 0) }, NORMAL);
            }
            if routine.is_standard {
                self.add_body(own, object);
            }
            for text in routine.parameters.iter().flat_map(|it| &it.default) {
                self.add_names(own, text);
                self.add_calls(own, StoredText::Expression(&Table::default(), text));
            }
        }
        for (table, trigger) in triggers::all(names) {
            let own = (class::TRIGGER, trigger.oid, 0);
            self.add(own, whole(table.oid), AUTOMATIC);
            self.add(own, (class::ROUTINE, trigger.function, 0), NORMAL);
        }
    }

    fn add_policies(&mut self) {
        let stored = self.names.stored();
        for (table, policy) in policies::all(&stored) {
            let own = (policies::CLASS, policy.oid, 0);
            self.add(own, whole(table.oid), AUTOMATIC);
            for condition in policy.conditions() {
                let query = policy_query(&stored, table.oid, condition);
                self.add_calls(own, StoredText::View(&query));
                for (oid, number) in StoredText::View(&query).analyze(&stored).columns {
                    if oid >= FIRST_OID {
                        self.add(own, (class::RELATION, oid, number.max(0) as usize), NORMAL);
                    }
                }
            }
        }
    }

    /// Adds the objects that a body of the standard's form names.
    fn add_body(&mut self, own: Address, routine: &Object) {
        let stored = self.names.stored();
        let Ok(analysis) = analyze_body(&stored, routine) else { return };
        let relations = stored.relations().map(|it| whole(it.oid()));
        for other in relations.chain(stored.objects().map(|it| (class_of(it), it.oid, 0))) {
            if analysis.literals.refers_to(other.1) {
                self.add(own, other, NORMAL);
            }
        }
    }

    /// Adds the routines that a stored text calls.
    fn add_calls(&mut self, own: Address, stored: StoredText) {
        let names = self.names;
        let text = stored.text().to_lowercase();
        let named = names.routines().filter(|it| text.contains(&it.0.name.to_lowercase()));
        let mut literals = None;
        for (object, _) in named {
            let literals = literals.get_or_insert_with(|| stored.analyze(&names.stored()).literals);
            if literals.refers_to(object.oid) {
                self.add(own, (class::ROUTINE, object.oid, 0), NORMAL);
            }
        }
    }

    /// Adds the type of a column, if a user has defined it.
    fn add_type(&mut self, own: Address, column: &Column) {
        let oid = column.domain.unwrap_or(column.type_oid);
        if oid >= FIRST_OID {
            self.add(own, (class::TYPE, oid, 0), NORMAL);
        }
    }

    /// Adds the relations that a stored text names in a `regclass` or a call of `nextval`.
    fn add_names(&mut self, own: Address, text: &str) {
        let parts = Vec::from_iter(text.split('\''));
        for around in parts.windows(3).step_by(2) {
            if (around[2].starts_with("::regclass") || around[0].ends_with("val("))
                && let Ok(name) = parse_name(around[1])
                && let Ok((_, oid)) = self.names.stored().find(&name)
            {
                self.add(own, whole(oid), NORMAL);
            }
        }
    }
}

/// Returns whether a view groups by the primary key of a table, and reads its other columns.
fn needs_primary_key(names: &Names, view: &View, table: &Table) -> bool {
    let mut without_key = table.clone();
    without_key.indexes.retain(|it| it.number != 0);
    let mut catalog = Catalog::clone(&names.catalog);
    catalog.put(Relation::Table(without_key.into()));
    let names = Namespace::of_stored_texts(&Arc::new(catalog), names.scope.database);
    let environment = neutral_environment(names.clone());
    let bound = Binder::new(&names, &environment).view_definition(view);
    bound.is_err_and(|it| it.code == spanner_values::code::GROUPING)
}

fn whole(relation: u32) -> Address {
    (class::RELATION, relation, 0)
}

fn column(relation: u32, place: usize) -> Address {
    (class::RELATION, relation, place + 1)
}
