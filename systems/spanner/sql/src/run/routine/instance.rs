//! Parsed bodies with the types of their variables, and what a session keeps of them.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use spanner_syntax::ast::DataType;
use spanner_syntax::ast::program::Program;
use spanner_syntax::{Heading, parse_procedural, parse_sql_body};
use spanner_values::{Error, Result, Type, fail};

use super::plans::NestedPlan;
use crate::bind::{Binder, heading, without_position};
use crate::catalog::{
    Catalog, Declared, Derivation, Element, Language, Namespace, Object, PG_CATALOG, Table,
};
use crate::logical::Typed;
use crate::run::{Context, SessionState};
use crate::store::Budget;

/// The most bodies, and the most stored expressions, that a session keeps.
const MAX_KEPT: usize = 256;

/// The memory of a body with its plans, roughly, for each byte of its text.
const PLAN_FACTOR: usize = 40;

/// A body for one choice of its polymorphic type, or for one trigger.
pub struct Instance {
    /// Its name in the context of an error.
    pub title: String,
    pub program: Program,
    /// The declared type of each slot.
    pub types: Vec<Declared>,
    /// The number of slots that are parameters. In PL/pgSQL, FOUND follows them.
    pub parameters: usize,
    pub result: Declared,
    pub returns_set: bool,
    /// The slots of its output parameters.
    pub outputs: Vec<usize>,
    pub returns_outputs_as_row: bool,
    /// For a body of the standard's form, the number of columns that it sees of each table.
    pub widths: Vec<(u32, usize)>,
    /// The built-in types whose names its body has taken for those of users.
    pub hidden_types: Vec<Type>,
    /// Whether its text comes from a [lenient](crate::catalog::Routine::is_lenient) routine.
    pub is_lenient: bool,
    /// The last plan of each fragment.
    pub plans: Vec<Mutex<Option<Arc<NestedPlan>>>>,
    _memory: Budget,
}

/// The key that distinguishes the instances of one routine.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub enum Variant {
    /// The type that `anyelement` stands for, if any, and the collation of the arguments.
    Call(Option<Element>, Option<&'static str>),
    /// The OID of a trigger, and that of the table whose rows it gets.
    Trigger(u32, u32),
}

/// The work that stays valid as long as one catalog does.
#[derive(Default)]
pub struct Cache {
    catalog: Option<Arc<Catalog>>,
    instances: HashMap<(u32, Variant), Arc<Instance>>,
    /// Defaults, checks of domains and conditions, by the OID of their object and a number in it.
    expressions: HashMap<(u32, usize), Arc<Typed>>,
    /// The types of the rows of tables.
    rows: HashMap<u32, Declared>,
}

impl Instance {
    /// Returns whether the names of types in its body have kept their meanings.
    fn fits(&self, names: &Namespace) -> bool {
        let fragments = self.program.fragments.iter().map(|it| &it.bare_types);
        let mut all = fragments.chain([&self.program.bare_types]);
        names.search_order().next() == Some(PG_CATALOG) && self.hidden_types.is_empty()
            || all.all(|named| names.hides_the_same(named, &self.hidden_types))
    }
}

impl Context {
    pub(super) fn instance(&mut self, object: &Object, variant: Variant) -> Result<Arc<Instance>> {
        let names = self.current_names();
        if let Some(found) = self.cache().instances.get(&(object.oid, variant))
            && found.fits(&names)
        {
            return Ok(found.clone());
        }
        let routine = object.routine().expect("It is a routine.");
        let (element, collation) = match variant {
            Variant::Call(element, collation) => (element, collation),
            Variant::Trigger(..) => (None, None),
        };
        let (mut heading, mut types) = heading(&names.catalog, object, routine, element)?;
        if !routine.is_standard {
            heading.hidden_types = names.hidden_types();
        }
        let memory = self.database.reserve(PLAN_FACTOR * routine.body.len())?;
        let (title, program) = match routine.language {
            Language::Sql => (
                format!("SQL function \"{}\"", object.name),
                parse_sql_body(&routine.body, &heading),
            ),
            Language::Plpgsql => {
                self.check_language_settings()?;
                let title = format!("PL/pgSQL function {}", names.signature_of(object));
                (title, parse_procedural(&routine.body, &heading))
            }
        };
        let program = program.map_err(without_position)?;
        types.iter_mut().for_each(|it| set_collation(it, collation));
        add_declared_types(&names, &program, &mut types, collation).map_err(without_position)?;
        let instance = Arc::new(Instance {
            title,
            plans: program.fragments.iter().map(|_| Mutex::default()).collect(),
            program,
            types,
            parameters: heading.parameters,
            result: names.catalog.result_of(routine, element)?,
            returns_set: routine.returns_set,
            outputs: routine.outputs().map(|it| it.0).collect(),
            returns_outputs_as_row: routine.returns_outputs_as_row(),
            widths: routine.widths.clone(),
            hidden_types: heading.hidden_types,
            is_lenient: heading.is_lenient,
            _memory: memory,
        });
        self.cache().instances.insert((object.oid, variant), instance.clone());
        Ok(instance)
    }

    /// Returns the instance of a DO.
    pub(super) fn inline_instance(&mut self, body: &str) -> Result<Arc<Instance>> {
        self.check_language_settings()?;
        let memory = self.database.reserve(PLAN_FACTOR * body.len())?;
        let heading = Heading {
            name: "inline_code_block".into(),
            variables: vec!["found".into()],
            is_lenient: self.is_lenient,
            hidden_types: self.current_names().hidden_types(),
            ..Heading::default()
        };
        let program = parse_procedural(body, &heading).map_err(without_position)?;
        let mut types = vec![Declared::of(Type::Bool)];
        add_declared_types(&self.current_names(), &program, &mut types, None)
            .map_err(without_position)?;
        Ok(Arc::new(Instance {
            title: format!("PL/pgSQL function {}", heading.name),
            plans: program.fragments.iter().map(|_| Mutex::default()).collect(),
            program,
            types,
            parameters: 0,
            result: Declared::of(Type::Void),
            returns_set: false,
            outputs: Vec::new(),
            returns_outputs_as_row: false,
            widths: Vec::new(),
            hidden_types: heading.hidden_types,
            is_lenient: heading.is_lenient,
            _memory: memory,
        }))
    }

    /// Returns a stored expression, which `bind` makes unless the session has it.
    pub(super) fn kept_expression(
        &mut self,
        key: (u32, usize),
        bind: impl FnOnce(&mut Binder) -> Result<Typed>,
    ) -> Result<Arc<Typed>> {
        if let Some(found) = self.cache().expressions.get(&key) {
            return Ok(found.clone());
        }
        let names = self.current_names();
        let typed = Arc::new(bind(&mut Binder::new(&names, &self.environment))?);
        self.cache().expressions.insert(key, typed.clone());
        Ok(typed)
    }

    /// Returns the type of the rows of a table.
    pub(super) fn row_type(&mut self, table: &Table) -> Result<Declared> {
        let current = self.transaction.snapshot.catalog.table(table.oid);
        if !current.is_ok_and(|it| std::ptr::eq(&**it, table)) {
            return Declared::of_rows(table.oid, &table.columns);
        } else if let Some(found) = self.cache().rows.get(&table.oid) {
            return Ok(found.clone());
        }
        let declared = Declared::of_rows(table.oid, &table.columns)?;
        self.cache().rows.insert(table.oid, declared.clone());
        Ok(declared)
    }

    /// Fails if the session asks for a variant of PL/pgSQL that Spanner lacks.
    fn check_language_settings(&self) -> Result<()> {
        for (name, default) in
            [("plpgsql.extra_errors", "none"), ("plpgsql.variable_conflict", "error")]
        {
            if self.settings.get(name).is_ok_and(|it| !it.is_empty() && it != default) {
                return Err(Error::unsupported(format!("PL/pgSQL with this value of {name}")));
            }
        }
        Ok(())
    }

    fn cache(&mut self) -> &mut Cache {
        let catalog = &self.state.transaction.snapshot.catalog;
        let cache = &mut self.routines.cache;
        let is_full = cache.instances.len().max(cache.expressions.len()) > MAX_KEPT;
        if is_full || !cache.catalog.as_ref().is_some_and(|it| Arc::ptr_eq(it, catalog)) {
            *cache = Cache { catalog: Some(catalog.clone()), ..Cache::default() };
        }
        cache
    }
}

impl SessionState {
    /// Returns the session's namespace. A change of a setting renews that by itself.
    pub(super) fn current_names(&mut self) -> Arc<Namespace> {
        if Arc::ptr_eq(&self.names.catalog, &self.transaction.snapshot.catalog) {
            return self.names.clone();
        }
        self.update_names()
    }
}

/// Adds the types of the variables that a program declares, in a call with this collation.
fn add_declared_types(
    names: &Namespace,
    program: &Program,
    types: &mut Vec<Declared>,
    collation: Option<&str>,
) -> Result<()> {
    for variable in &program.variables[types.len()..] {
        let mut declared = match &variable.ty {
            None => Declared::of(Type::Unknown),
            Some(DataType::OfVariable(slot)) => types[*slot].clone(),
            Some(
                DataType::Trigger | DataType::BuiltIn((Type::Any | Type::Array(Type::Any), _)),
            ) => {
                let name = &variable.name;
                fail!(UNSUPPORTED, "variable \"{name}\" has a pseudo-type")
            }
            Some(ty) => {
                let (oid, modifier) = names.find_data_type(ty)?;
                let declared = names.catalog.declared(oid, None)?;
                Declared { modifier: modifier.max(declared.modifier), ..declared }
            }
        };
        if let Some(DataType::OfColumn(table, name)) = &variable.ty {
            let mut columns = names.find_row_type(table)?.columns().iter();
            let column = columns.find(|it| it.name == *name);
            set_collation(&mut declared, column.and_then(|it| it.collation.as_deref()));
        } else if !matches!(variable.ty, Some(DataType::OfVariable(_))) {
            set_collation(&mut declared, collation);
        }
        set_collation(&mut declared, variable.collation);
        types.push(declared);
    }
    let mut all = program.variables.iter().zip(&*types);
    if let Some((record, _)) = all.find(|it| it.0.takes_diagnostics && it.1.ty.is_record()) {
        fail!(SYNTAX, "\"{}\" is not a scalar variable", record.name);
    }
    Ok(())
}

fn set_collation(variable: &mut Declared, name: Option<&str>) {
    if name.is_some() {
        variable.collation = Derivation::declared(variable.ty, name);
    }
}
