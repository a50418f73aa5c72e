//! The references of stored texts to relations, such as `'t'::regclass` and `nextval('s')`.
//!
//! A reference means one relation for good: a rename changes its text, and a drop needs CASCADE.
//! The texts are bound under the catalog from before the change, in which their names still hold.

use std::sync::Arc;

use spanner_syntax::ast::ObjectKind;
use spanner_values::Result;

use super::plain;
use crate::bind::{Binder, Literals, neutral_environment};
use crate::catalog::{Catalog, Key, Relation, Table, View};
use crate::run::Context;

/// A relation or an index, as it was before a change.
struct Referent<'a> {
    catalog: &'a Arc<Catalog>,
    name: &'a str,
    oid: u32,
}

impl Context {
    /// Gives the references to a table or an index its new name.
    pub(super) fn rename_references(&mut self, before: &Arc<Catalog>, oid: u32) -> Result<()> {
        let referent = referents(before).find(|it| it.oid == oid).expect("It was renamed.");
        for view in before.views() {
            if let Some(literals) = referent.find_in_view(view) {
                let text = literals.rename(&view.text, oid, &self.environment)?;
                self.put(Relation::View(View { text, ..View::clone(view) }.into()));
            }
        }
        for table in self.catalog().tables() {
            let mut changed = Table::clone(table);
            for text in changed.texts() {
                if let Some(literals) = referent.find_in_expression(table, text) {
                    *text = literals.rename(text, oid, &self.environment)?;
                }
            }
            if changed != **table {
                self.edit_table(table.oid, |it| *it = changed)?;
            }
        }
        Ok(())
    }

    /// Drops everything that refers to a relation or an index which is gone since `before`.
    pub(super) async fn drop_references(
        &mut self,
        before: &Arc<Catalog>,
        cascades: bool,
    ) -> Result<()> {
        let mut left = Vec::from_iter(referents(before));
        loop {
            let catalog = self.catalog();
            let gone =
                Vec::from_iter(left.extract_if(.., |it| {
                    catalog.lookup(crate::catalog::PUBLIC, it.name).is_none()
                }));
            if gone.is_empty() {
                return Ok(());
            }
            for referent in &gone {
                for view in catalog.views() {
                    if referent.find_in_view(view).is_some()
                        && self.catalog().relations.contains_key(&view.oid)
                    {
                        self.cascade(cascades, &referent.title(), format!("view {}", view.name))?;
                        self.drop_all(ObjectKind::View, &[plain(&view.name)], false, true).await?;
                    }
                }
                for table in self.catalog().tables() {
                    self.drop_expressions(table, referent, cascades).await?;
                }
            }
        }
    }

    /// Drops the defaults, checks and indexes of a table that have a reference.
    async fn drop_expressions(
        &mut self,
        table: &Table,
        referent: &Referent<'_>,
        cascades: bool,
    ) -> Result<()> {
        let refers = |text: &String| referent.find_in_expression(table, text).is_some();
        for (position, column) in table.live_columns() {
            if column.default.as_ref().is_some_and(refers) {
                let dependent =
                    format!("default value for column {} of table {}", column.name, table.name);
                self.cascade(cascades && column.identity.is_none(), &referent.title(), dependent)?;
                self.edit_table(table.oid, |it| it.columns[position].default = None)?;
            }
        }
        for check in table.checks.iter().filter(|it| refers(&it.text)) {
            let dependent = format!("constraint {} on table {}", check.name, table.name);
            self.cascade(cascades, &referent.title(), dependent)?;
            self.edit_table(table.oid, |it| it.checks.retain(|other| other.oid != check.oid))?;
        }
        for index in &table.indexes {
            if index.predicate.as_ref().is_some_and(refers)
                || index.keys.iter().any(|it| matches!(&it.0, Key::Expression(it) if refers(it)))
            {
                self.cascade(cascades, &referent.title(), format!("index {}", index.name))?;
                self.drop_index(table.oid, index, cascades).await?;
            }
        }
        Ok(())
    }
}

impl Referent<'_> {
    fn title(&self) -> String {
        let kind = match self.catalog.relations.get(&self.oid) {
            Some(Relation::Table(_)) => "table",
            Some(Relation::Sequence(_)) => "sequence",
            Some(Relation::View(_)) => "view",
            None => "index",
        };
        format!("{kind} {}", self.name)
    }

    fn find_in_view(&self, view: &View) -> Option<Literals> {
        self.find(&view.text, |it| it.view_definition(view))
    }

    fn find_in_expression(&self, table: &Table, text: &str) -> Option<Literals> {
        self.find(text, |it| {
            it.over_table(table, &spanner_syntax::parse_expression(text)?).map(drop)
        })
    }

    /// Returns the strings of a text, if one of them is a reference.
    fn find(&self, text: &str, bind: impl FnOnce(&mut Binder) -> Result<()>) -> Option<Literals> {
        if !self.may_be_in(text) {
            return None;
        }
        let names = crate::catalog::Namespace::of_stored_texts(self.catalog, 5);
        let environment = neutral_environment(names.clone());
        let mut binder = Binder::new(&names, &environment);
        binder.literals = Some(Literals::default());
        // An earlier version may have left a name without its relation. That blocks no change.
        _ = bind(&mut binder);
        binder.literals.filter(|it| it.has_name_of(self.oid))
    }

    /// Returns false only if a text has no spelling of the name. That spares binding most texts.
    fn may_be_in(&self, text: &str) -> bool {
        let text = text.to_ascii_lowercase();
        text.contains('\\')
            || text.contains(&self.oid.to_string())
            || self.name.to_ascii_lowercase().split(['"', '\'']).all(|part| text.contains(part))
    }
}

fn referents(catalog: &Arc<Catalog>) -> impl Iterator<Item = Referent<'_>> {
    let names = catalog.relations.values().flat_map(Relation::names);
    names.map(move |(name, oid)| Referent { catalog, name, oid })
}
