//! Parsed statements and their plans, which the sessions of a node share.

mod source;

use std::sync::{Arc, Mutex};

pub use source::{Source, parse_with_sources};
use spanner_syntax::ast::Statement;
use spanner_values::{Environment, Styles, Type, Zone};

use crate::Column;
use crate::bind::{DeclaredParameters, SecondUse, TypeCall};
use crate::catalog::{Catalog, Scope};
use crate::logical::{Field, Footprint};
use crate::plan::{PhysicalPlan, Work};

/// A statement, and its source if it names a built-in type without a schema.
type Parsed = (Statement, Option<Source>);

/// A parsed statement. The sessions of a node may share it.
pub struct Prepared {
    pub statement: Option<Statement>,
    pub source: Option<Source>,
    pub declared: Vec<Type>,
    pub declared_oids: DeclaredParameters,
    /// Its plans for different scopes and styles, from the newest to the oldest.
    pub plans: Mutex<Vec<Arc<Compiled>>>,
}

pub struct Compiled {
    pub catalog: Arc<Catalog>,
    pub footprint: Footprint,
    pub plan: PhysicalPlan,
    pub scope: Scope,
    pub styles: Styles,
    /// Whether it names an enum or a label, whose changes no fence may show.
    pub has_user_types: bool,
    /// Whether a new function could take over a call, and no table's fence would show that.
    pub has_unfenced_call: bool,
    /// The context in which its literals were read, if they depend on it.
    pub literal_context: Option<LiteralContext>,
    pub needs_literals: bool,
    pub is_row_by_row: bool,
    pub parameters: Vec<Type>,
    pub declared_parameters: DeclaredParameters,
    pub second_uses: Vec<SecondUse>,
    pub type_calls: Vec<TypeCall>,
    pub fields: Option<Vec<Field>>,
}

#[derive(Clone)]
pub struct LiteralContext {
    pub zone: Zone,
    pub transaction_start: i64,
    pub styles: Styles,
}

impl LiteralContext {
    pub fn of(environment: &Environment) -> LiteralContext {
        let Environment { zone, transaction_start, styles, .. } = environment.clone();
        LiteralContext { zone, transaction_start, styles }
    }
}

impl Prepared {
    pub fn new(parsed: Option<Parsed>, declared: Vec<Type>) -> Arc<Prepared> {
        Prepared::with_oids(parsed, declared, DeclaredParameters::new())
    }

    pub fn with_oids(
        parsed: Option<Parsed>,
        declared: Vec<Type>,
        declared_oids: DeclaredParameters,
    ) -> Arc<Prepared> {
        let (statement, source) = parsed.unzip();
        Arc::new(Prepared {
            statement,
            source: source.flatten(),
            declared,
            declared_oids,
            plans: Mutex::default(),
        })
    }
}

impl Compiled {
    pub fn columns(&self, formats: &[bool]) -> Option<Vec<Column>> {
        let column = |(index, Field { name, value, origin, .. }): (usize, &Field)| Column {
            name: name.clone(),
            table: origin.0,
            number: origin.1,
            // A client sees the base type of a domain, but not that of an array of one.
            type_oid: if value.declared_element().is_some() {
                value.type_oid()
            } else {
                value.ty.oid()
            },
            type_size: value.ty.size(),
            type_modifier: value.modifier,
            format: formats.get(index).copied().unwrap_or(false).into(),
        };
        Some(self.fields.as_ref()?.iter().enumerate().map(column).collect())
    }

    pub fn parameter_oids(&self) -> impl Iterator<Item = u32> {
        let oid = |(place, ty): (usize, &Type)| {
            self.declared_parameters.get(&place).copied().unwrap_or(ty.oid())
        };
        self.parameters.iter().enumerate().map(oid)
    }

    /// Returns the declared type of the elements of each column. It is empty if none has one.
    pub fn elements(&self) -> Vec<Option<u32>> {
        let fields = match &self.plan.work {
            Work::CopyOut(_, fields) => fields,
            _ => self.fields.as_deref().unwrap_or_default(),
        };
        let all = fields.iter().map(|it| it.value.declared_element());
        if all.clone().any(|it| it.is_some()) { all.collect() } else { Vec::new() }
    }

    pub fn names_no_object(&self) -> bool {
        self.footprint.relations.is_empty() && !self.has_user_types
    }

    pub fn types(&self) -> Vec<Type> {
        self.fields.iter().flatten().map(|it| it.value.ty).collect()
    }
}
