//! CREATE, ALTER, DROP, COMMENT and GRANT of functions and procedures.

use std::sync::Arc;

use spanner_syntax::ast::{
    self, Alteration, NewRoutine, ParameterMode, RoutineDefinition, RoutineGrant, RoutineKind,
    RoutineOption, Signature,
};
use spanner_values::{
    Coercion, Environment, Error, Result, Type, Volatility, code, fail, is_in_postgres, overloads,
};

use super::grants::Target;
use crate::bind::{bind_body, without_position};
use crate::catalog::{
    Direction, Kind, Language, Object, Parameter, Routine, STRICTNESS_MARK, TRIGGER_TYPE, Table,
    is_polymorphic, privilege, type_with_oid,
};
use crate::run::{Context, SessionState};
use crate::settings::{is_identity, spelling};

/// PostgreSQL's limit.
const MAX_INPUTS: usize = 100;

/// The greatest length of a body. It must fit one value of the map, also with JSON's escapes.
const MAX_BODY_BYTES: usize = 512 << 10;

impl Context {
    pub(super) async fn define_routine(&mut self, definition: &RoutineDefinition) -> Result<()> {
        match definition {
            RoutineDefinition::Create(new) => self.create_routine(new),
            RoutineDefinition::SetOptions(kind, signature, options) => {
                let object = self.own_routine(*kind, signature)?;
                let mut routine = object.routine().expect("It is a routine.").clone();
                self.set_routine_options(&mut routine, options)?;
                self.edit_object(object.oid, |it| it.kind = Kind::Routine(routine.into()));
                Ok(())
            }
            RoutineDefinition::Alter(kind, signature, alteration) => {
                self.state.alter_routine(&*self.state.own_routine(*kind, signature)?, alteration)
            }
            RoutineDefinition::Drop { kind, signatures, is_optional, cascades } => {
                self.drop_routines(*kind, signatures, *is_optional, *cascades).await
            }
            RoutineDefinition::Comment(kind, signature, text) => {
                let oid = self.own_routine(*kind, signature)?.oid;
                self.edit_header(oid, |_, it| it.comment.clone_from(text));
                Ok(())
            }
            RoutineDefinition::Grant(grant) => self.grant_routines(grant),
        }
    }

    fn create_routine(&mut self, new: &NewRoutine) -> Result<()> {
        let schema = self.creation_schema(new.name.schema.as_deref())?;
        let mut routine = self.new_routine(new)?;
        check_parameters(&routine)?;
        check_result(&routine)?;
        let name = &new.name.name;
        if routine.is_standard {
            self.freeze_body(name, &mut routine)?;
        }
        let before = self.namespace().stored();
        let oid = match self.routine_at(schema, name, &routine) {
            Some(old) if new.replaces => {
                self.namespace().check_owner(&old.properties, old.noun(), name)?;
                check_replacement(old.routine().expect("It is a routine."), &routine)?;
                self.edit_object(old.oid, |it| it.kind = Kind::Routine(routine.into()));
                old.oid
            }
            Some(_) => return Err(duplicate(name)),
            None => {
                self.fence_built_in_calls(name)?;
                self.state.add_object(
                    name,
                    self.state.new_properties(schema),
                    Kind::Routine(routine.into()),
                )
            }
        };
        self.refuse_captured_calls(&before, name, oid)?;
        if new.is_standard || self.settings.get("check_function_bodies")? == "on" {
            self.check_body(&self.catalog().objects[&oid])?;
        }
        Ok(())
    }

    async fn drop_routines(
        &mut self,
        kind: RoutineKind,
        signatures: &[Signature],
        is_optional: bool,
        cascades: bool,
    ) -> Result<()> {
        self.drop_abandoned_schemas().await?;
        let before = self.namespace().stored();
        let mut oids = Vec::new();
        for signature in signatures {
            match self.own_routine(kind, signature) {
                Ok(object) => oids.push(object.oid),
                Err(error) if error.message.ends_with("does not exist") => {
                    self.skip(is_optional, error.code, error.message.clone())?
                }
                Err(error) => return Err(error),
            }
        }
        oids.into_iter().for_each(|oid| self.edit().remove(oid));
        self.drop_references(&before, cascades).await
    }
}

impl SessionState {
    fn new_routine(&mut self, new: &NewRoutine) -> Result<Routine> {
        let language = match new.language.as_deref().map(str::to_ascii_lowercase).as_deref() {
            Some("sql") => Language::Sql,
            Some("plpgsql") => Language::Plpgsql,
            Some(other) if ["c", "internal"].contains(&other) || other.starts_with("pl") => {
                return Err(Error::unsupported(format!("the language {other}")));
            }
            Some(other) => fail!(UNDEFINED_OBJECT, "language \"{other}\" does not exist"),
            None if new.is_standard => Language::Sql,
            None => fail!(FUNCTION_DEFINITION, "no language specified"),
        };
        let Some(body) = new.body.clone() else {
            fail!(FUNCTION_DEFINITION, "no function body specified");
        };
        if body.len() > MAX_BODY_BYTES {
            fail!(LIMIT_EXCEEDED, "the body of a routine may have at most {MAX_BODY_BYTES} bytes");
        }
        let parameters = new.parameters.iter().map(|it| self.new_parameter(it));
        let mut routine = Routine {
            is_procedure: new.kind == RoutineKind::Procedure,
            language,
            parameters: parameters.collect::<Result<_>>()?,
            result: Type::Void.oid(),
            returns_set: new.returns_set,
            body,
            is_standard: new.is_standard,
            // An old routine may create one with the same forms.
            widths: if self.is_lenient { Vec::new() } else { vec![STRICTNESS_MARK] },
            volatility: 'v',
            is_strict: false,
            is_definer: false,
            settings: Vec::new(),
            is_leakproof: false,
            parallel: 'u',
            cost: None,
            rows: None,
        };
        let mut implied = routine.outputs().next().map(|it| it.1.type_oid);
        if routine.returns_outputs_as_row() {
            implied = Some(Type::Record.oid());
        }
        let written =
            new.result.as_ref().map(|it| self.namespace().find_data_type(it)).transpose()?;
        routine.result = match (written.map(|it| it.0), implied) {
            (Some(written), Some(implied)) if written != implied => {
                fail!(
                    FUNCTION_DEFINITION,
                    "function result type must be that of its OUT parameters"
                )
            }
            (Some(oid), _) | (_, Some(oid)) => oid,
            _ if routine.is_procedure => routine.result,
            _ => fail!(FUNCTION_DEFINITION, "function result type must be specified"),
        };
        self.set_routine_options(&mut routine, &new.options).map(|()| routine)
    }

    /// Makes a body of the standard's form keep the objects and the columns that it has now.
    fn freeze_body(&self, name: &str, routine: &mut Routine) -> Result<()> {
        if routine.language != Language::Sql || routine.types().any(is_polymorphic) {
            fail!(FUNCTION_DEFINITION, "this body needs the language SQL, and no polymorphic type");
        }
        let names = self.namespace();
        let environment = Environment { names: names.clone(), ..self.environment.clone() };
        let object = Object::new(0, name, Kind::Routine(routine.clone().into()));
        let analysis = bind_body(&names, &environment, &object).map_err(without_position)?;
        let mut without_path = names.stored();
        Arc::make_mut(&mut without_path).scope.path.clear();
        let read = analysis.columns.iter().filter_map(|it| names.catalog.table(it.0).ok());
        routine.widths.extend(read.map(|it| (it.oid, it.columns.len())));
        routine.widths.dedup();
        routine.body = analysis.literals.freeze(&routine.body, &without_path, &environment)?;
        Ok(())
    }

    fn new_parameter(&self, written: &ast::Parameter) -> Result<Parameter> {
        let (type_oid, _) = self.namespace().find_data_type(&written.ty)?;
        let direction = match written.mode {
            ParameterMode::In => Direction::In,
            ParameterMode::Out => Direction::Out,
            ParameterMode::InOut => Direction::InOut,
            ParameterMode::Variadic => Direction::Variadic,
            ParameterMode::Table => Direction::Table,
        };
        let mut default = None;
        if let Some(expr) = &written.default {
            if is_polymorphic(type_oid) {
                return Err(Error::unsupported("a default of a polymorphic parameter"));
            }
            let ty = self.catalog().declared(type_oid, None)?.ty;
            let expr = self.bind(|binder| {
                let typed = binder.over_table(&Table::default(), expr)?;
                if !typed.ty.converts(ty, Coercion::Assignment) {
                    fail!(TYPE_MISMATCH, "argument of DEFAULT must be type {ty}, not {}", typed.ty);
                }
                if typed.ty == Type::Unknown { binder.convert(typed, ty) } else { Ok(typed.expr) }
            })?;
            default = Some(self.deparse_over(&[], &expr)?);
        }
        Ok(Parameter { name: written.name.clone(), direction, type_oid, default })
    }

    fn set_routine_options(&self, routine: &mut Routine, options: &[RoutineOption]) -> Result<()> {
        for option in options {
            match option {
                RoutineOption::SecurityDefiner(is_definer) => routine.is_definer = *is_definer,
                RoutineOption::Set(name, value) => {
                    self.set_routine_setting(routine, name, value)?
                }
                RoutineOption::SetFromCurrent(name) => {
                    self.set_routine_setting(routine, name, &self.show(name)?)?
                }
                RoutineOption::Reset(name) => routine.settings.retain(|it| {
                    name.as_ref().is_some_and(|name| !name.eq_ignore_ascii_case(&it.0))
                }),
                _ if routine.is_procedure => {
                    fail!(FUNCTION_DEFINITION, "invalid attribute in procedure definition")
                }
                RoutineOption::Volatility(Volatility::Immutable) => routine.volatility = 'i',
                RoutineOption::Volatility(Volatility::Stable) => routine.volatility = 's',
                RoutineOption::Volatility(Volatility::Volatile) => routine.volatility = 'v',
                RoutineOption::Strict(is_strict) => routine.is_strict = *is_strict,
                RoutineOption::Leakproof(true)
                    if !self.names.is_superuser(self.names.scope.role) =>
                {
                    fail!(PRIVILEGE, "only superuser can define a leakproof function")
                }
                RoutineOption::Leakproof(is_leakproof) => routine.is_leakproof = *is_leakproof,
                RoutineOption::Parallel(code) => routine.parallel = *code,
                RoutineOption::Cost(cost) => routine.cost = Some(estimate(cost)?),
                RoutineOption::Rows(rows) if routine.returns_set => {
                    routine.rows = Some(estimate(rows)?)
                }
                RoutineOption::Rows(_) => {
                    fail!(INVALID_PARAMETER, "ROWS is not applicable to a function without a set")
                }
            }
        }
        Ok(())
    }

    fn set_routine_setting(&self, routine: &mut Routine, name: &str, value: &str) -> Result<()> {
        if is_identity(name) || name.starts_with("transaction_") || name.starts_with("spanner.") {
            return Err(Error::unsupported(format!("a routine with its own {name}")));
        }
        self.check_setting_right(self.names.scope.role, name, Some(value))?;
        self.settings.clone().set(name, Some(value))?;
        match routine.settings.iter_mut().find(|it| it.0.eq_ignore_ascii_case(name)) {
            Some(old) => old.1 = value.into(),
            None => routine.settings.push((spelling(name).into(), value.into())),
        }
        Ok(())
    }

    fn alter_routine(&mut self, object: &Object, alteration: &Alteration) -> Result<()> {
        let (schema, name) = match alteration {
            Alteration::SetOwner(owner) => return self.set_object_owner(object, owner),
            Alteration::SetSchema(schema) => {
                (self.new_schema(&object.properties, schema)?, &object.name)
            }
            Alteration::Rename(name) => (object.properties.schema, name),
            _ => return Err(Error::unsupported("this form of ALTER")),
        };
        self.check_creation(schema)?;
        let other = self.routine_at(schema, name, object.routine().expect("It is a routine."));
        if other
            .is_some_and(|it| it.oid != object.oid || matches!(alteration, Alteration::Rename(_)))
        {
            return Err(duplicate(name));
        }
        let before = self.namespace().stored();
        self.edit_header(object.oid, |old, properties| {
            old.clone_from(name);
            properties.schema = schema;
        });
        self.respell_references(&before, Some(&object.name))?;
        self.fence_built_in_calls(name)?;
        self.refuse_captured_calls(&before, name, object.oid)
    }

    fn grant_routines(&mut self, grant: &RoutineGrant) -> Result<()> {
        let names = self.namespace();
        let mut objects = Vec::new();
        for signature in &grant.signatures {
            let ast::Name { schema, name, .. } = &signature.name;
            let may_be_built_in = schema.as_ref().is_none_or(|it| it == "pg_catalog")
                && (!overloads(name).is_empty() || is_in_postgres(name));
            match self.named_routine(grant.kind, signature) {
                Err(error) if may_be_built_in && error.code == code::UNDEFINED_FUNCTION => {
                    return Err(Error::unsupported("a grant on a built-in function"));
                }
                found => objects.push(found?),
            }
        }
        for name in &grant.schemas {
            let schema = names.find_schema(name)?;
            names.check_object(schema, privilege::USAGE)?;
            let within = names.routines().filter(|it| it.0.properties.schema == schema.oid);
            objects.extend(within.filter(|it| is_of_kind(it.1, grant.kind)).map(|it| it.0.clone()));
        }
        let target = |it: &Arc<Object>| Target {
            oid: it.oid,
            kind: it.securable(),
            noun: it.noun(),
            name: it.name.clone(),
        };
        let request = self.grant_request(
            &grant.privileges,
            &grant.grantees,
            grant.is_granted,
            &grant.option,
        )?;
        objects.iter().try_for_each(|it| self.change_grants(&target(it), &request))
    }

    /// Returns the routine that has a schema, a name, and the inputs of another.
    fn routine_at(&self, schema: u32, name: &str, other: &Routine) -> Option<Arc<Object>> {
        let mut all = self.transaction.snapshot.catalog.routines_named(name);
        let found = all.find(|it| {
            it.0.properties.schema == schema && it.1.input_types() == other.input_types()
        });
        found.map(|it| it.0.clone())
    }

    fn named_routine(&self, kind: RoutineKind, signature: &Signature) -> Result<Arc<Object>> {
        let noun = format!("{kind:?}").to_lowercase();
        let names = self.namespace();
        let object = names.find_routine(signature, &noun)?;
        if !object.routine().is_some_and(|it| is_of_kind(it, kind)) {
            fail!(WRONG_OBJECT, "{} is not a {noun}", names.signature_of(object));
        }
        Ok(object.clone())
    }

    fn own_routine(&self, kind: RoutineKind, signature: &Signature) -> Result<Arc<Object>> {
        let object = self.named_routine(kind, signature)?;
        self.namespace()
            .check_owner(&object.properties, object.noun(), &object.name)
            .map(|()| object)
    }
}

fn is_of_kind(routine: &Routine, kind: RoutineKind) -> bool {
    kind == RoutineKind::Routine || routine.is_procedure == (kind == RoutineKind::Procedure)
}

fn duplicate(name: &str) -> Error {
    let message = format!("function \"{name}\" already exists with same argument types");
    Error::new(code::DUPLICATE_FUNCTION, message)
}

/// Returns the number of COST or ROWS in its shortest form.
fn estimate(text: &str) -> Result<String> {
    match text.parse::<f32>() {
        Ok(number) if number > 0.0 && number.is_finite() => Ok(number.to_string()),
        _ => fail!(INVALID_PARAMETER, "COST and ROWS must be positive"),
    }
}

fn check_parameters(routine: &Routine) -> Result<()> {
    if routine.inputs().count() > MAX_INPUTS {
        fail!(TOO_MANY_ARGUMENTS, "functions cannot have more than {MAX_INPUTS} arguments");
    }
    for (place, own) in routine.parameters.iter().enumerate() {
        let earlier = &routine.parameters[..place];
        let is_argument = own.is_input() || routine.is_procedure;
        let is_plpgsql = routine.language == Language::Plpgsql;
        let clashes = |it: &Parameter| {
            it.name == own.name
                && (is_plpgsql
                    || it.is_input() && own.is_input()
                    || it.is_output() && own.is_output())
        };
        let is_array = type_with_oid(own.type_oid).is_some_and(|it| matches!(it, Type::Array(_)));
        let problem = match own.direction {
            _ if !own.name.is_empty() && earlier.iter().any(clashes) => "has a name that is taken",
            _ if is_argument && earlier.iter().any(|it| it.direction == Direction::Variadic) => {
                "follows a VARIADIC one"
            }
            Direction::Variadic if !is_array => "is VARIADIC, and no array",
            _ if own.default.is_some() && !own.is_input() => "is no input, and has a default",
            _ if is_argument
                && own.default.is_none()
                && earlier.iter().any(|it| it.default.is_some()) =>
            {
                "follows one with a default, and has none"
            }
            _ if [TRIGGER_TYPE, Type::Void.oid()].contains(&own.type_oid)
                || own.type_oid == Type::Record.oid() && !is_plpgsql && own.is_input() =>
            {
                "has a type that no argument can have"
            }
            _ => continue,
        };
        fail!(FUNCTION_DEFINITION, "parameter {} {problem}", place + 1);
    }
    Ok(())
}

fn check_result(routine: &Routine) -> Result<()> {
    let problem = match routine.result {
        TRIGGER_TYPE if routine.language == Language::Sql => {
            "SQL functions cannot return type trigger"
        }
        TRIGGER_TYPE if !routine.parameters.is_empty() || routine.returns_set => {
            "trigger functions cannot have declared arguments, or return a set"
        }
        _ if routine.types().any(is_polymorphic)
            && !routine.input_types().into_iter().any(is_polymorphic) =>
        {
            "a polymorphic result needs a polymorphic input"
        }
        _ => return Ok(()),
    };
    fail!(FUNCTION_DEFINITION, "{problem}")
}

/// Fails unless all calls of the old definition stay valid with the new one.
fn check_replacement(old: &Routine, new: &Routine) -> Result<()> {
    let columns =
        |it: &Routine| Vec::from_iter(it.outputs().map(|it| (it.1.name.clone(), it.1.type_oid)));
    let is_row = old.returns_outputs_as_row() || new.returns_outputs_as_row();
    let pairs = || old.inputs().zip(new.inputs()).map(|(old, new)| (old.1, new.1));
    let change = if old.is_procedure != new.is_procedure {
        fail!(WRONG_OBJECT, "cannot change routine kind");
    } else if (old.result, old.returns_set) != (new.result, new.returns_set)
        || is_row && columns(old) != columns(new)
    {
        "change return type of"
    } else if pairs().any(|(old, new)| !old.name.is_empty() && old.name != new.name) {
        "change name of input parameter of"
    } else if pairs().any(|(old, new)| old.default.is_some() && new.default.is_none()) {
        "remove parameter defaults from"
    } else {
        return Ok(());
    };
    let message = format!("cannot {change} existing {}", old.noun());
    Err(Error::new(code::FUNCTION_DEFINITION, message).with_hint("Drop it first."))
}
