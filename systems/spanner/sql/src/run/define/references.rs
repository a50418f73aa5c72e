//! The references of stored texts to other objects, such as `FROM t`, `nextval('s')` and `'a'::e`.
//!
//! A reference means one object for good: a rename changes its text, and a drop needs CASCADE.
//! The texts are bound in the namespace from before the change, in which their names still hold.

use std::collections::BTreeSet;
use std::sync::Arc;

use spanner_values::{Error, Result};

use crate::bind::{StoredText, spell_view};
use crate::catalog::{Class, Column, Domain, Key, Namespace, Object, Table, View};
use crate::run::{Context, SessionState};

/// An object as it was before a change.
struct Referent<'a> {
    names: &'a Arc<Namespace>,
    noun: &'static str,
    name: &'a str,
    oid: u32,
}

impl SessionState {
    /// Gives all references the present names of their objects. If only one object has changed, its
    /// old name spares binding most texts.
    pub(super) fn respell_references(
        &mut self,
        before: &Arc<Namespace>,
        old: Option<&str>,
    ) -> Result<()> {
        let after = self.namespace().stored();
        let respell = |stored: StoredText| match stored.text() {
            text if old.is_some_and(|name| !may_have_name(text, name)) => Ok(text.to_owned()),
            text => stored.analyze(before).literals.respell(text, &after),
        };
        let mut views = Vec::new();
        for view in before.queries() {
            if respell(StoredText::View(&view))? != view.text {
                // A renamed table may need an alias, for which `TABLE t` has no room.
                let spelled = View { text: spell_view(before, &view), ..View::clone(&view) };
                self.set_query_text(view.oid, respell(StoredText::View(&spelled))?);
                views.push(view);
            }
        }
        let respell_all = |table: &Table| {
            let mut changed = table.clone();
            for text in changed.texts() {
                *text = respell(StoredText::Expression(table, text))?;
            }
            Ok::<_, Error>(changed)
        };
        for table in self.namespace().tables() {
            let changed = respell_all(table)?;
            if changed != **table {
                self.edit_table(table.oid, |it| *it = changed)?;
            }
        }
        for (object, domain) in domains(&after) {
            self.set_domain(object.oid, Domain::from_table(respell_all(&domain.as_table())?))?;
        }
        self.rewrite_policies(before, |query| respell(StoredText::View(query)))?;
        self.refuse_broken_views(before, &views)
    }
}

impl Context {
    /// Drops everything that refers to an object which is gone since `before`.
    pub(super) async fn drop_references(
        &mut self,
        before: &Arc<Namespace>,
        cascades: bool,
    ) -> Result<()> {
        let mut left = referents(before);
        loop {
            self.drop_routine_uses(before, cascades)?;
            let current = self.namespace();
            let existing = BTreeSet::from_iter(referents(&current).iter().map(|it| it.oid));
            let gone = Vec::from_iter(left.extract_if(.., |it| !existing.contains(&it.oid)));
            if gone.is_empty() {
                return Ok(());
            }
            for referent in &gone {
                let current = self.namespace();
                let views = current.queries().filter(|it| referent.is_in(StoredText::View(it)));
                self.drop_views(&Vec::from_iter(views), &referent.title(), cascades).await?;
                let refers = |query: &View| referent.is_in(StoredText::View(query));
                self.drop_policies(before, refers, &referent.title(), cascades)?;
                for oid in self.namespace().tables().map(|it| it.oid) {
                    self.drop_expressions(&*self.table(oid)?, referent, cascades).await?;
                }
                for (object, domain) in domains(&current) {
                    let table = Table { name: object.name.clone(), ..domain.as_table() };
                    let kept = self.without_references(&table, referent, cascades)?;
                    self.set_domain(object.oid, Domain::from_table(kept))?;
                }
            }
        }
    }

    /// Drops the defaults, checks, indexes and generated columns of a table that have a reference.
    async fn drop_expressions(
        &mut self,
        table: &Table,
        referent: &Referent<'_>,
        cascades: bool,
    ) -> Result<()> {
        let refers = |text: &String| referent.is_in(StoredText::Expression(table, text));
        let mut keys = table.partitioning.iter().flat_map(|it| &it.keys);
        if keys.any(|key| matches!(key, Key::Expression(text) if refers(text))) {
            if cascades {
                // PostgreSQL would drop the whole table.
                return Err(Error::unsupported("a drop that cascades to a partition key"));
            }
            return self.cascade(false, &referent.title(), format!("table {}", table.name));
        }
        let kept = self.without_references(table, referent, cascades)?;
        let indexes = Vec::from_iter(table.indexes.iter().filter(|index| {
            index.predicate.as_ref().is_some_and(refers)
                || index.keys.iter().any(|it| matches!(&it.0, Key::Expression(it) if refers(it)))
        }));
        let is_orphan = |(_, it): &(usize, &Column)| it.is_generated && it.default.is_none();
        let orphans = Vec::from_iter(kept.live_columns().filter(is_orphan).map(|it| it.0));
        if kept != *table {
            self.edit_table(table.oid, |it| *it = kept)?;
        }
        for index in indexes {
            self.cascade(cascades, &referent.title(), format!("index {}", index.name))?;
            self.drop_index(table.oid, index, cascades).await?;
        }
        for position in orphans {
            self.drop_column(table.oid, position, cascades).await?;
        }
        Ok(())
    }

    /// Returns a table without the defaults and checks that have a reference.
    fn without_references(
        &mut self,
        table: &Table,
        referent: &Referent,
        cascades: bool,
    ) -> Result<Table> {
        let refers = |text: &String| referent.is_in(StoredText::Expression(table, text));
        let mut kept = table.clone();
        for (position, column) in table.live_columns() {
            if column.default.as_ref().is_some_and(refers) {
                let dependent =
                    format!("default value for column {} of table {}", column.name, table.name);
                self.cascade(cascades && column.identity.is_none(), &referent.title(), dependent)?;
                kept.columns[position].default = None;
            }
        }
        for check in kept.checks.extract_if(.., |it| refers(&it.text)) {
            let dependent = format!("constraint {} on table {}", check.name, table.name);
            self.cascade(cascades, &referent.title(), dependent)?;
        }
        Ok(kept)
    }
}

impl Referent<'_> {
    fn title(&self) -> String {
        format!("{} {}", self.noun, self.name)
    }

    fn is_in(&self, stored: StoredText) -> bool {
        let text = stored.text();
        // A text has the names of an extension's functions, and not its own.
        let may_be_in = self.noun == "extension"
            || may_have_name(text, self.name)
            || text.contains(&self.oid.to_string());
        may_be_in && stored.analyze(self.names).literals.refers_to(self.oid)
    }
}

/// Returns false only if a text has no spelling of a name.
fn may_have_name(text: &str, name: &str) -> bool {
    let text = text.to_ascii_lowercase();
    text.contains('\\')
        || name.to_ascii_lowercase().split(['"', '\'']).all(|part| text.contains(part))
}

fn domains(names: &Namespace) -> impl Iterator<Item = (&Arc<Object>, &Domain)> {
    names.objects().filter_map(|object| Some((object, object.domain()?)))
}

fn referents(names: &Arc<Namespace>) -> Vec<Referent<'_>> {
    let mut all = Vec::new();
    for relation in names.relations() {
        for (name, oid) in relation.names() {
            let noun = if oid == relation.oid() { relation.noun() } else { "index" };
            all.push(Referent { names, noun, name, oid });
        }
    }
    for object in names.objects().filter(|it| !matches!(it.class(), Class::Database | Class::Role))
    {
        all.push(Referent { names, noun: object.noun(), name: &object.name, oid: object.oid });
    }
    all
}
