//! Creates views, and finds those that a change of a table concerns.

use std::sync::Arc;

use spanner_syntax::ast::{Definition, Name, Statement, StorageParameters};
use spanner_values::{Error, Result, fail};

use super::create::columns_of;
use super::places::Place;
use crate::bind::{Literals, StoredText};
use crate::catalog::{
    CheckOption, Column, Derivation, Namespace, Relation, SUPERUSER, Table, View,
};
use crate::logical::Work;
use crate::plan::plan;
use crate::run::SessionState;
use crate::statistics::Statistics;

impl SessionState {
    pub(super) fn create_view(
        &mut self,
        name: &Name,
        replaces: bool,
        aliases: &[String],
        text: &str,
    ) -> Result<Arc<View>> {
        let mut view = self.bind_view(aliases, text)?;
        let place = Place { schema: self.view_schema(name, &view)?, name: name.name.clone() };
        view.name.clone_from(&name.name);
        match self.catalog().lookup(place.schema, &place.name) {
            Some((Relation::View(old), _)) if replaces => {
                self.prepare_replacement(old, &mut view)?
            }
            Some(_) if replaces => fail!(WRONG_OBJECT, "\"{}\" is not a view", name.name),
            _ => {
                self.is_free(place.schema, &place.name, false)?;
                self.claim(&place)?;
                view.oid = self.new_oid();
                view.properties = self.new_properties(place.schema);
            }
        }
        let view = Arc::new(view);
        self.put(Relation::View(view.clone()));
        Ok(view)
    }

    pub(super) fn create_view_with(
        &mut self,
        view: &Definition,
        options: &StorageParameters,
    ) -> Result<()> {
        let Definition::CreateView { name, replaces, columns, text } = view else {
            fail!(INTERNAL, "only a view has these options")
        };
        let view = self.create_view(name, *replaces, columns, text)?;
        self.set_view_options(view, options)
    }

    /// Sets the options of a view, and resets those without a value.
    pub(super) fn set_view_options(
        &mut self,
        mut view: Arc<View>,
        options: &StorageParameters,
    ) -> Result<()> {
        for (name, value) in options {
            if name != "check_option" {
                return Err(Error::unsupported(format!("the option {name} of a view")));
            }
            let is_meant = |it: &CheckOption| {
                value.as_ref().is_some_and(|word| word.eq_ignore_ascii_case(it.name()))
            };
            let found = CheckOption::ALL.into_iter().find(is_meant);
            if found.is_none() && value.is_some() {
                fail!(INVALID_PARAMETER, "check_option must be local or cascaded");
            }
            Arc::make_mut(&mut view).check_option = found;
        }
        if view.check_option.is_some() {
            let columns = self.bind(|binder| {
                binder.role = SUPERUSER;
                binder.checks_views = false;
                Ok(binder.updatable_columns(&view))
            })?;
            if !columns.is_some_and(|it| it.contains(&true)) {
                fail!(UNSUPPORTED, "WITH CHECK OPTION needs a view whose rows can be changed");
            }
        }
        self.fence_under(&view)?;
        self.put(Relation::View(view));
        Ok(())
    }

    /// Fences the tables of a view, so that other nodes notice its change.
    pub(super) fn fence_under(&mut self, view: &View) -> Result<()> {
        for (oid, _) in &view.uses {
            if self.table(*oid).is_ok() {
                self.edit_table(*oid, |_| {})?;
            }
        }
        Ok(())
    }

    /// Returns the views and materialized views that use a relation, also through views.
    pub(super) fn views_of(&self, oid: u32) -> Vec<Arc<View>> {
        self.catalog().queries().filter(|view| view.uses.iter().any(|it| it.0 == oid)).collect()
    }

    /// Replaces the text of a view or of a materialized view.
    pub(super) fn set_query_text(&mut self, oid: u32, text: String) {
        let Some(mut relation) = self.catalog().relations.get(&oid).cloned() else { return };
        let view = match &mut relation {
            Relation::View(view) => Some(view),
            Relation::Table(table) => {
                Arc::make_mut(table).materialized.as_mut().map(|it| &mut it.query)
            }
            Relation::Sequence(_) => None,
        };
        Arc::make_mut(view.expect("It has a query.")).text = text;
        self.put(relation);
    }

    /// Returns the views whose own texts read a column.
    pub(super) fn views_of_column(&self, table: &Table, position: usize) -> Vec<Arc<View>> {
        let stored = self.namespace().stored();
        let mut views = self.views_of(table.oid);
        views.retain(|view| {
            let analysis = StoredText::View(view).analyze(&stored);
            !analysis.is_valid || analysis.columns.contains(&(table.oid, position as i16 + 1))
        });
        views
    }

    /// Returns the views that a change since `before` has made invalid.
    pub(super) fn broken_views(
        &self,
        before: &Arc<Namespace>,
        views: &[Arc<View>],
    ) -> Vec<Arc<View>> {
        let stored = self.namespace().stored();
        let is_broken = |old: &&Arc<View>| {
            let Some(new) = stored.catalog.relations.get(&old.oid).and_then(Relation::query) else {
                return false;
            };
            !StoredText::View(&new).analyze(&stored).is_valid
                && StoredText::View(old).analyze(before).is_valid
        };
        views.iter().filter(is_broken).cloned().collect()
    }

    pub(super) fn refuse_broken_views(
        &self,
        before: &Arc<Namespace>,
        views: &[Arc<View>],
    ) -> Result<()> {
        match self.broken_views(before, views).first() {
            Some(view) => Err(Error::unsupported("this change of a name that a view uses")
                .with_hint(format!("Drop the view \"{}\" first.", view.name))),
            None => Ok(()),
        }
    }

    /// Returns a view that has only its columns, its text and its relations.
    pub(super) fn bind_view(&self, aliases: &[String], text: &str) -> Result<View> {
        let hidden = self.namespace().hidden_types();
        let Statement::Query(query) = spanner_syntax::parse_among(text, 0, &hidden)? else {
            fail!(SYNTAX, "a view needs a query")
        };
        self.bind(|binder| {
            // Privileges are checked when the view is read.
            binder.role = SUPERUSER;
            binder.checks_views = false;
            binder.keeps_collate = false;
            binder.literals = Some(Literals::default());
            let columns = columns_of(&binder.settled_query(&query)?.fields, aliases)?;
            // The planner may refuse a subquery. The view's own FROM waits for its readers.
            plan(binder.finish(Work::Direct), binder.environment, &Statistics::default())?;
            let literals = binder.literals.take().unwrap_or_default();
            let text = literals.freeze(text, &binder.names.stored(), binder.environment)?;
            let mut uses = Vec::from_iter(
                binder.footprint.relations.iter().map(|it| (it.oid(), it.columns().len())),
            );
            uses.sort_unstable();
            Ok(View { columns, text, uses, ..View::default() })
        })
    }

    pub(super) fn view_collations(&self, view: &View) -> Result<Vec<Derivation>> {
        self.bind(|binder| {
            binder.role = SUPERUSER;
            binder.checks_views = false;
            Ok(binder.view_fields(view)?.iter().map(|it| it.collation).collect())
        })
    }

    /// Returns the schema of a new view. One of a temporary table is temporary too.
    fn view_schema(&mut self, name: &Name, view: &View) -> Result<u32> {
        let catalog = self.catalog();
        let mut used = view.uses.iter().filter_map(|it| catalog.properties(it.0));
        let Some(temporary) = used.find(|it| catalog.is_temporary(it)).map(|it| it.schema) else {
            return self.creation_schema(name.schema.as_deref());
        };
        if name.schema.is_none() {
            let message = format!("view \"{}\" will be a temporary view", name.name);
            self.inform(message);
        } else if self.creation_schema(name.schema.as_deref())? != temporary {
            fail!(TABLE_DEFINITION, "cannot create temporary relation in non-temporary schema");
        }
        Ok(temporary)
    }

    /// Gives a view the identity of the one that it replaces.
    fn prepare_replacement(&mut self, old: &View, new: &mut View) -> Result<()> {
        self.namespace().check_owner(&old.properties, "view", &old.name)?;
        let keep_comment =
            |(new, old): (&mut Column, &Column)| new.comment.clone_from(&old.comment);
        new.columns.iter_mut().zip(&old.columns).for_each(keep_comment);
        if !new.columns.starts_with(&old.columns) || new.uses.iter().any(|it| it.0 == old.oid) {
            fail!(TABLE_DEFINITION, "a view must keep its columns, and cannot use itself");
        }
        // The old query may have become invalid, and that is a reason to replace it.
        if let (Ok(before), false) = (self.view_collations(old), self.is_lenient) {
            let mut pairs = before.into_iter().zip(self.view_collations(new)?);
            if pairs.any(|(old, new)| old.ascii_name() != new.ascii_name()) {
                fail!(TABLE_DEFINITION, "cannot change the collation of a view's column");
            }
        }
        // A view lists the relations that it uses at any depth, and may select `*`.
        let is_alike = new.columns == old.columns
            && new.uses.iter().map(|it| it.0).eq(old.uses.iter().map(|it| it.0));
        if !is_alike && !self.views_of(old.oid).is_empty() {
            let change = "changing the columns or tables of a view that another view uses";
            return Err(Error::unsupported(change));
        }
        new.oid = old.oid;
        new.properties = old.properties.clone();
        self.fence_under(old)
    }
}
