//! Turns statements into plans, and keeps each plan as long as its catalog is current.

use std::sync::Arc;

use spanner_syntax::ast::{Control, Definition, Statement};
use spanner_values::{Environment, Error, Result, Type, fail};

use super::control::Block;
use super::copy_in::{check_copy_source, without_generated_columns};
use super::portal::{Arguments, Portal};
use super::{Session, check_count};
use crate::bind::{Binder, BoundStatement, DeclaredParameters, MatrixCalls, TypeCall, text_field};
use crate::catalog::{Namespace, Relation};
use crate::logical::Field;
use crate::plan::{Work, plan};
use crate::prepared::{Compiled, LiteralContext, Prepared, parse_with_sources};
use crate::run::Context;
use crate::store::Budget;
use crate::sync::lock;

/// The greatest length in bytes of a prepared text whose plan the sessions of a node share.
pub const MAX_SHARED_TEXT: usize = 2048;

/// The most plans of one statement. Each database, role and search path needs its own.
const MAX_PLANS: usize = 4;

/// The most times that a statement is bound. Two suffice unless one wrong guess causes another.
const MAX_BINDINGS: usize = 8;

/// A statement, and the plan by which the client knows its parameters and columns.
#[derive(Clone)]
pub struct Described {
    pub prepared: Arc<Prepared>,
    pub compiled: Arc<Compiled>,
    /// The memory of a plan that only this session has.
    pub memory: Option<Arc<Budget>>,
    pub origin: Option<Arc<super::cursors::Origin>>,
}

impl Session {
    /// Parses one statement, or finds it among those of the node.
    pub(super) fn cached(
        &self,
        text: &str,
        (types, oids): (Vec<Type>, DeclaredParameters),
    ) -> Result<Arc<Prepared>> {
        let key = (text.len() <= MAX_SHARED_TEXT).then(|| format!("\0{types:?}{oids:?}{text}"));
        if let Some(Some(found)) = key.as_ref().and_then(|key| self.database.template(key)) {
            return Ok(found);
        }
        let mut statements = match parse_with_sources(text) {
            Ok(statements) => statements,
            // The sessions of other databases must not find it under this text.
            Err(error) => return self.cached(&self.without_database(text, error)?, (types, oids)),
        };
        if statements.len() > 1 {
            fail!(SYNTAX, "cannot insert multiple commands into a prepared statement");
        }
        let prepared = Prepared::with_oids(statements.pop(), types, oids);
        key.into_iter().for_each(|key| self.database.keep_template(key, Some(prepared.clone())));
        Ok(prepared)
    }

    /// Returns a text that the parser has refused without the session's database before its names,
    /// or else the error.
    pub(super) fn without_database(&self, text: &str, error: Error) -> Result<String> {
        spanner_syntax::without_database(text, self.context.settings.database()).ok_or(error)
    }

    /// Returns a portal with a shared plan, if the text's literals work as parameters. Otherwise
    /// the text runs as it is, which also reports any error at its true position.
    pub(super) fn templated(&mut self, text: &str) -> Option<Portal> {
        let template = spanner_syntax::template(text)?;
        let prepared = self.database.template(&template.text).unwrap_or_else(|| {
            let statements = parse_with_sources(&template.text).ok().filter(|it| it.len() == 1);
            let prepared = statements.map(|mut it| {
                Prepared::new(it.pop(), template.literals.iter().map(|it| it.0).collect())
            });
            self.database.keep_template(template.text, prepared.clone());
            prepared
        })?;
        self.open(&prepared).ok()?;
        if prepared.source.as_ref().is_some_and(|it| !it.fits(&self.context.update_names())) {
            return None;
        }
        let compiled = self.compile(&prepared).ok().filter(|it| !it.needs_literals)?;
        let arguments = Arguments::Literals(template.literals.into_iter().map(|it| it.1).collect());
        arguments.values(&compiled, &self.context.environment).ok()?;
        Some(Portal::new(prepared, arguments))
    }

    pub(super) async fn prepare(
        &mut self,
        name: &str,
        prepared: Arc<Prepared>,
        must_be_current: bool,
    ) -> Result<()> {
        if !name.is_empty() && self.statements.contains_key(name) {
            fail!(DUPLICATE_STATEMENT, "prepared statement \"{name}\" already exists");
        }
        check_count(self.statements.len(), "prepared statements")?;
        let described = self.describe(prepared, must_be_current).await?;
        self.statements.insert(name.into(), described);
        Ok(())
    }

    pub(super) async fn describe(
        &mut self,
        prepared: Arc<Prepared>,
        must_be_current: bool,
    ) -> Result<Described> {
        self.open(&prepared)?;
        let prepared = self.with_current_types(&prepared).await?.unwrap_or(prepared);
        let compiled = match self.compile(&prepared) {
            Ok(compiled) if compiled.names_no_object() && !compiled.has_unfenced_call => compiled,
            Ok(compiled) if !must_be_current || compiled.names_no_object() => {
                self.context.transaction.revalidate().await?;
                let catalog = &self.context.transaction.snapshot.catalog;
                if Arc::ptr_eq(&compiled.catalog, catalog) {
                    compiled
                } else {
                    self.compile(&prepared)?
                }
            }
            _ => {
                self.context.transaction.refresh(Default::default()).await?;
                match self.compile(&prepared) {
                    // The name may be newer than the snapshot of a transaction that has only read.
                    Err(error)
                        if error.code.starts_with("42")
                            && self.context.transaction.leave_outdated_snapshot_boxed().await? =>
                    {
                        self.compile(&prepared)?
                    }
                    compiled => compiled?,
                }
            }
        };
        Ok(Described { prepared, compiled, memory: None, origin: None })
    }

    /// Describes a statement again if some of its arguments fit only the types that the releases
    /// have given to the parameters of calls such as `date($1)`.
    pub(super) async fn with_fitting_types(
        &mut self,
        described: Described,
        fits: impl Fn(&Context, usize, Type) -> bool,
    ) -> Result<Described> {
        let Described { prepared, compiled, .. } = &described;
        let mut types = prepared.declared.clone();
        for &TypeCall { index, result } in &compiled.type_calls {
            if fits(&self.context, index, compiled.parameters[index]) {
                continue;
            }
            self.refresh_names(&[result]).await?;
            if fits(&self.context, index, result) {
                types.resize(compiled.parameters.len(), Type::Unknown);
                types[index] = result;
            }
        }
        if types == prepared.declared {
            return Ok(described);
        }
        let parsed = prepared.statement.clone().map(|it| (it, prepared.source.clone()));
        let typed = Prepared::with_oids(parsed, types, prepared.declared_oids.clone());
        Ok(Described { origin: described.origin, ..self.describe(typed, false).await? })
    }

    /// Parses a statement again if the name of a built-in type in it has changed its meaning.
    pub(super) async fn with_current_types(
        &mut self,
        prepared: &Prepared,
    ) -> Result<Option<Arc<Prepared>>> {
        let Some(source) = &prepared.source else { return Ok(None) };
        if self.context.update_names().scope.may_hide_built_ins {
            self.context.transaction.revalidate().await?;
            self.context.update_names();
        }
        let Some((statement, source)) = source.parse_again(&self.context.names)? else {
            return Ok(None);
        };
        let (types, oids) = (prepared.declared.clone(), prepared.declared_oids.clone());
        Ok(Some(Prepared::with_oids(Some((statement, Some(source))), types, oids)))
    }

    /// Reads the current catalog if values of these types are names in it.
    pub(super) async fn refresh_names(&mut self, types: &[Type]) -> Result<()> {
        let mut elements = types.iter().map(|ty| ty.element().unwrap_or(*ty));
        if elements.clone().any(|ty| ty == Type::Regclass) {
            self.context.transaction.refresh(Default::default()).await?;
            self.context.update_names();
        } else if elements.any(|ty| ty.is_oid_alias() || matches!(ty, Type::Enum(_))) {
            self.context.transaction.revalidate().await?;
            self.context.update_names();
        }
        Ok(())
    }

    /// Returns the current plan of a portal. Its literals and the types of its parameters stay as
    /// they were when it was prepared.
    pub(super) fn compile_portal(&mut self, portal: &Portal) -> Result<Arc<Compiled>> {
        let prepared = &portal.prepared;
        let Some(told) = portal.described() else { return self.compile(prepared) };
        let compiled = self.compile_in(prepared, told.literal_context.as_ref())?;
        if compiled.parameters == told.parameters {
            return Ok(compiled);
        }
        let oids = told.declared_parameters.clone();
        let parsed = prepared.statement.clone().map(|it| (it, prepared.source.clone()));
        let typed = Prepared::with_oids(parsed, told.parameters.clone(), oids);
        // If the old types no longer fit, the client is told to prepare the statement again.
        Ok(self.compile_in(&typed, told.literal_context.as_ref()).unwrap_or(compiled))
    }

    pub(super) fn compile(&mut self, prepared: &Prepared) -> Result<Arc<Compiled>> {
        self.compile_in(prepared, None)
    }

    fn compile_in(
        &mut self,
        prepared: &Prepared,
        literal_context: Option<&LiteralContext>,
    ) -> Result<Arc<Compiled>> {
        let names = self.context.update_names();
        let own = &self.context.environment;
        let is_current = |plan: &Compiled| Arc::ptr_eq(&plan.catalog, &names.catalog);
        let fits = |plan: &Compiled| plan.scope == names.scope && plan.styles == own.styles;
        if let Some(kept) = lock(&prepared.plans).iter().find(|it| is_current(it) && fits(it))
            && kept.plan.basis.confirm()
        {
            return Ok(kept.clone());
        }
        let mut environment = own.clone();
        if let Some(LiteralContext { zone, transaction_start, styles }) = literal_context.cloned() {
            environment = Environment { zone, transaction_start, styles, ..environment };
        }
        let (mut binder, BoundStatement { work, mut fields }) =
            self.bind_inferring(&names, &environment, prepared)?;
        for field in fields.iter_mut().flatten() {
            field.value.ty = binder.client_type(&field.value);
        }
        binder.check_reads()?;
        let plan = plan(binder.finish(work), &environment, &self.database.statistics)?;
        let is_transient = binder.is_transient || plan.depends_on_styles;
        let is_reusable = !is_transient && !matches!(plan.work, Work::Direct);
        binder.footprint.reads_catalog |= binder.parameters.contains(&Type::Regclass);
        let is_row_by_row = binder.is_row_by_row();
        let settle = |ty: &Type| if *ty == Type::Unknown { Type::Text } else { *ty };
        let has_fence = |it: &Relation| {
            matches!(it, Relation::Table(_)) && !names.catalog.is_temporary(it.properties())
        };
        let compiled = Arc::new(Compiled {
            catalog: names.catalog.clone(),
            scope: names.scope.clone(),
            styles: environment.styles,
            has_user_types: binder.has_user_types,
            has_unfenced_call: binder.has_open_call
                && !binder.footprint.relations.iter().any(has_fence),
            footprint: binder.footprint,
            plan,
            literal_context: is_transient.then(|| LiteralContext::of(&environment)),
            // The literals may show that the sequences differ.
            needs_literals: binder.needs_literals || binder.sequence_calls.is_ordered(),
            is_row_by_row,
            parameters: binder.parameters.iter().map(settle).collect(),
            declared_parameters: binder.declared_parameters,
            second_uses: binder.second_uses,
            type_calls: binder.type_calls,
            fields,
        });
        let mut plans = lock(&prepared.plans);
        plans.retain(|it| is_current(it) && !fits(it));
        if is_reusable {
            plans.truncate(MAX_PLANS - 1);
            plans.insert(0, compiled.clone());
        }
        Ok(compiled)
    }

    /// Binds a statement until it has guessed no parameter's type wrong. If PostgreSQL's order of
    /// inference makes it invalid, that of the releases gets a try.
    fn bind_inferring<'a>(
        &self,
        names: &'a Arc<Namespace>,
        environment: &'a Environment,
        prepared: &Prepared,
    ) -> Result<(Binder<'a>, BoundStatement)> {
        let mut types = prepared.declared.clone();
        let mut rejection = None;
        for _ in 0..MAX_BINDINGS {
            let mut binder = Binder::new(names, environment);
            binder.parameters = types.clone();
            binder.declared_parameters = prepared.declared_oids.clone();
            binder.has_released_order = rejection.is_some();
            let bound = self.bind_statement(&mut binder, prepared);
            if binder.correct_guesses(&mut types) {
                continue;
            }
            match bound {
                Ok(bound) => return Ok((binder, bound)),
                Err(error)
                    if rejection.is_none()
                        && error.code.starts_with("42")
                        && !binder.parameters.is_empty() =>
                {
                    rejection = Some(error);
                    types.clone_from(&prepared.declared);
                }
                Err(error) => return Err(rejection.unwrap_or(error)),
            }
        }
        fail!(TOO_COMPLEX, "the types of the parameters depend on each other: declare them")
    }

    fn bind_statement(&self, binder: &mut Binder, prepared: &Prepared) -> Result<BoundStatement> {
        Ok(match &prepared.statement {
            // The query decides the types of the parameters.
            Some(Statement::Control(Control::Open(cursor))) => {
                binder.settled_query(&cursor.query).map(|_| BoundStatement::direct(None))?
            }
            Some(Statement::Control(control)) => {
                BoundStatement::direct(self.control_fields(control))
            }
            Some(Statement::Define(tag, definition))
                if matches!(**definition, Definition::Alone(_))
                    && self.block == Block::Explicit =>
            {
                fail!(ACTIVE_TRANSACTION, "this {tag} cannot run inside a transaction block")
            }
            Some(statement) => {
                binder.infer_for_new_table(statement)?;
                check_copy_source(&binder.names, statement)?;
                binder.matrix_calls = MatrixCalls::of(statement);
                let copy = without_generated_columns(&binder.names, statement);
                binder.statement(copy.as_ref().unwrap_or(statement))?
            }
            None => BoundStatement::direct(None),
        })
    }

    fn control_fields(&self, control: &Control) -> Option<Vec<Field>> {
        match control {
            Control::Show(name) if name == "all" => {
                Some(vec![text_field("name"), text_field("setting"), text_field("description")])
            }
            Control::Show(name) => Some(vec![text_field(crate::settings::spelling(name))]),
            Control::Execute(name, _) => self.statements.get(name)?.compiled.fields.clone(),
            Control::Step { cursor, returns_rows: true, .. } => {
                self.portals.get(cursor)?.described()?.fields.clone()
            }
            _ => None,
        }
    }
}
