//! Calls of the functions and procedures of users (section 10.3 of PostgreSQL's manual).

use std::sync::Arc;

use spanner_syntax::ast::{self, Expr as Syntax, Name};
use spanner_values::{
    Coercion, Error, Expr, Result, RoutineArgument, RoutineCall, Type, Value, Volatility, code,
    error, fail, is_in_postgres, overloads, quote_name,
};

use super::Binder;
use super::expression::fields_of;
use super::later_functions::{hides_built_in, is_later};
use super::types::{Overload, choose, retain_best};
use crate::catalog::{
    Direction, Element, Object, PG_CATALOG, Routine, TRIGGER_TYPE, Table, is_collatable,
    is_polymorphic, privilege,
};
use crate::logical::{Field, Query, Typed};

/// The built-in functions that can take a row as their only argument.
const ROW_FUNCTIONS: &str = "array_agg concat count json_agg json_build_array jsonb_agg \
    jsonb_build_array num_nonnulls num_nulls pg_column_size pg_typeof quote_literal quote_nullable \
    row_to_json to_json to_jsonb";

/// An argument as it is written.
struct Written {
    name: Option<String>,
    is_variadic: bool,
    value: Typed,
}

/// A routine that accepts the arguments of a call.
struct Candidate<'a> {
    object: &'a Object,
    routine: &'a Routine,
    /// For each argument, the place of its parameter.
    places: Vec<usize>,
    /// For each argument, the type that it must have.
    types: Vec<Type>,
    /// The type that `anyelement` stands for.
    element: Option<Type>,
    /// Whether the last arguments are the elements of a variadic parameter.
    is_spread: bool,
}

impl Binder<'_> {
    /// Binds a call if it means a function of a user. The result may be a set.
    pub(super) fn routine_call(&mut self, call: &ast::Call) -> Result<Option<Typed>> {
        let Some((typed, is_procedure)) = self.any_routine_call(call, false)? else {
            return Ok(None);
        };
        let name = &call.name.name;
        if is_procedure {
            return Err(error!(WRONG_OBJECT, "{name} is a procedure").with_hint("Use CALL."));
        } else if call.window.is_some()
            || call.is_distinct
            || call.filter.is_some()
            || !call.order.is_empty()
        {
            fail!(WRONG_OBJECT, "{name} is not an aggregate function");
        }
        Ok(Some(typed))
    }

    /// Binds `table.name` as `name(table.*)`, if a function of a user takes the table's row.
    pub(super) fn computed_column(&mut self, table: &str, name: Name) -> Result<Option<Field>> {
        if self.names.find_routines(&name)?.is_empty() {
            if ROW_FUNCTIONS.split(' ').any(|it| it == name.name) {
                return Err(Error::unsupported("a built-in function in the form of a column"));
            }
            return Ok(None);
        }
        let arguments = vec![Syntax::Star(Some(table.into()), 0..0)];
        let call = ast::Call { name, arguments, ..ast::Call::default() };
        let typed = match self.routine_call(&call) {
            Ok(Some(typed)) => typed,
            Err(error) if error.code != code::UNDEFINED_FUNCTION => return Err(error),
            _ => return Ok(None),
        };
        let is_set = matches!(&typed.expr, Expr::Routine(it, _) if it.returns_set);
        if is_set || self.literals.is_some() || self.is_verbatim {
            return Err(Error::unsupported("a function in the form of a column here"));
        }
        Ok(Some(Field::new(&call.name.name, typed).derived(self.derivation)))
    }

    /// Binds CALL. It returns one row if the procedure has outputs.
    pub(super) fn procedure_call(
        &mut self,
        call: &ast::Call,
    ) -> Result<(Query, Option<Vec<Field>>)> {
        let name = &call.name.name;
        let typed = match self.any_routine_call(call, true)? {
            Some((typed, true)) => typed,
            None if overloads(name).is_empty() => {
                fail!(UNDEFINED_FUNCTION, "procedure {name} does not exist")
            }
            _ => fail!(WRONG_OBJECT, "{name} is not a procedure"),
        };
        if !self.subqueries.is_empty() {
            fail!(UNSUPPORTED, "cannot use subquery in CALL argument");
        }
        let fields = self.declared_fields(&typed, Expr::Column(0));
        let result = Query::Values(vec![vec![typed.expr]]);
        let query = match &fields {
            Some(fields) => result.project(fields.iter().map(|it| it.value.expr.clone()).collect()),
            None => Query::Discard(result.into()),
        };
        Ok((query, fields))
    }

    /// Notes that the statement may run routines. No fence shows a change of one.
    pub(super) fn note_routine(&mut self, volatility: Volatility) {
        self.has_user_types = true;
        self.footprint.calls_routines = true;
        self.footprint.calls_volatile_routine |= volatility == Volatility::Volatile;
        self.volatile_calls += usize::from(volatility == Volatility::Volatile);
    }

    /// Notes that the statement changes the rows of a table, which may fire triggers.
    pub(super) fn note_triggers(&mut self, table: &Table) {
        if !table.triggers.is_empty() {
            self.note_routine(Volatility::Stable);
        }
    }

    /// Notes whether a new function of a user could take over the call of a built-in one. None can
    /// if the arguments have just the types of the parameters, since `pg_catalog` is first.
    pub(super) fn note_built_in_call(&mut self, call: &ast::Call, arguments: &[Typed]) {
        if self.has_open_call || !self.is_unqualified(call) {
            return;
        }
        let types = Vec::from_iter(arguments.iter().map(|it| it.ty));
        // A literal prefers `text` to any other type.
        let is_exact = |(given, parameter): (&Typed, Option<Type>)| {
            let ty = if given.ty == Type::Unknown { Type::Text } else { given.ty };
            given.declared.is_none() && parameter == Some(ty)
        };
        let is_settled = choose(&call.name.name, &types)
            .is_ok_and(|it| arguments.iter().zip(built_in_parameters(it)).all(is_exact));
        let is_named = |it: &Syntax| matches!(it, Syntax::Operator(symbol, ..) if symbol == "=>");
        self.has_open_call =
            !is_settled || is_later(&call.name.name) || call.arguments.iter().any(is_named);
    }

    /// Returns whether the search path decides the meaning of a call.
    pub(super) fn is_unqualified(&self, call: &ast::Call) -> bool {
        call.name.schema.is_none() && !call.is_syntax && !self.names.scope.is_stored
    }

    /// Returns the call, and whether it is that of a procedure.
    fn any_routine_call(
        &mut self,
        call: &ast::Call,
        is_call: bool,
    ) -> Result<Option<(Typed, bool)>> {
        let names = self.names.clone();
        let all = names.find_routines(&call.name)?;
        // With this path, a new function can hide a built-in one.
        self.has_user_types |= names.scope.may_hide_built_ins && call.name.schema.is_none();
        let is_star = matches!(call.arguments[..], [Syntax::Star(None, _)]);
        // The arguments of a built-in function decide that later.
        self.has_open_call |= self.is_unqualified(call) && overloads(&call.name.name).is_empty();
        if all.is_empty() || is_star || call.is_syntax && !is_call {
            return Ok(None);
        }
        let given = self.written_arguments(&call.arguments)?;
        let mut candidates: Vec<Candidate> = Vec::new();
        for (object, routine) in all {
            let Some(new) = self.candidate(object, routine, &given, is_call)? else { continue };
            let is_alike = |it: &Candidate| it.declared() == new.declared();
            let is_beside =
                |it: &Candidate| it.object.properties.schema == object.properties.schema;
            match candidates.iter_mut().find(|it| is_alike(it)) {
                Some(old) if !is_beside(old) || new.is_spread && !old.is_spread => {}
                Some(old) if old.is_spread && !new.is_spread => *old = new,
                _ => candidates.push(new),
            }
        }
        keep_best(&mut candidates, &given);
        // Overloads that are still alike differ in their domains or their row types.
        let matches = |it: &Candidate| {
            let pairs = it.declared().into_iter().zip(&given);
            pairs.filter(|(oid, it)| self.catalog.listed_type(*oid) == it.value.type_oid()).count()
        };
        let most = candidates.iter().map(matches).max();
        candidates.retain(|it| Some(matches(it)) == most);
        let types = Vec::from_iter(given.iter().map(|it| it.value.ty));
        let name = &call.name.name;
        if !is_call && self.means_built_in(&call.name, candidates.first(), &given)? {
            return Ok(None);
        }
        let noun = if is_call { "procedure" } else { "function" };
        let list = Vec::from_iter(types.iter().map(Type::to_string)).join(", ");
        let error = match &candidates[..] {
            [only] => {
                self.note_name(&call.name, only.object.oid, false);
                return Ok(Some((self.chosen_call(only, given)?, only.routine.is_procedure)));
            }
            [] => error!(UNDEFINED_FUNCTION, "{noun} {name}({list}) does not exist"),
            _ => error!(AMBIGUOUS_FUNCTION, "{noun} {name}({list}) is not unique"),
        };
        Err(error.with_hint("You might need to add explicit type casts.").at(call.name.position))
    }

    /// Returns whether a call means a built-in function rather than the best one of a user.
    fn means_built_in(
        &mut self,
        called: &ast::Name,
        best: Option<&Candidate>,
        given: &[Written],
    ) -> Result<bool> {
        let name = &called.name;
        if overloads(name).is_empty() && !is_in_postgres(name) {
            return Ok(false);
        }
        let Ok(is_of_extension) = self.is_of_extension(called) else { return Ok(false) };
        let competes = is_of_extension && (self.is_strict() || best.is_none());
        if called.schema.is_some() && !competes || !self.prefers_built_in(name, best, given) {
            return Ok(false);
        }
        let is_definition = self.literals.is_some() || self.is_verbatim;
        let is_hidden_later =
            |it: &Candidate| called.schema.is_some() || hides_built_in(name, it.routine, false);
        if is_definition && self.is_strict() && best.is_some_and(is_hidden_later) {
            let feature = format!("a stored call of {name} that also fits a function of a user");
            return Err(Error::unsupported(feature).with_hint("Rename the user's function."));
        }
        Ok(true)
    }

    /// Returns whether a built-in function fits a call better than the best one of a user.
    fn prefers_built_in(&self, name: &str, best: Option<&Candidate>, given: &[Written]) -> bool {
        let Some(best) = best else { return true };
        let types = Vec::from_iter(given.iter().map(|it| it.value.ty));
        if types == [Type::Unknown] && given[0].name.is_none() && Type::from_name(name).is_some() {
            // It is a cast of a literal.
            return true;
        }
        let Ok(built_in) = choose(name, &types) else { return false };
        let is_in_routine = !self.names.scope.is_stored;
        if given.iter().any(|it| it.name.is_some() || it.is_variadic)
            || !self.is_strict() && hides_built_in(name, best.routine, is_in_routine)
        {
            return false;
        } else if self.names.scope.is_stored {
            // A stored text has the schema of each routine whose name is also built in.
            return true;
        }
        let built_in = built_in_parameters(built_in);
        let own = best.parameters();
        if own == built_in {
            let home = if self.is_strict() { self.home_of(name) } else { PG_CATALOG };
            let schema = best.object.properties.schema;
            let first = self.names.search_order().find(|it| [home, schema].contains(it));
            return first == Some(home) && home != schema;
        }
        fitness(given, &built_in) >= fitness(given, &own)
    }

    fn written_arguments(&mut self, arguments: &[Syntax]) -> Result<Vec<Written>> {
        let mut all: Vec<Written> = Vec::new();
        for mut argument in arguments {
            let mut is_variadic = false;
            let mut name = None;
            if let Syntax::Operator(symbol, operands, _) = argument
                && symbol == "variadic"
            {
                is_variadic = true;
                argument = &operands[0];
            }
            if let Syntax::Operator(symbol, operands, _) = argument
                && let ("=>", [Syntax::String(own), value]) = (symbol.as_str(), &operands[..])
            {
                name = Some(own.clone());
                argument = value;
            }
            if all.last().is_some_and(|it| it.is_variadic) {
                fail!(SYNTAX, "VARIADIC must be the last argument");
            } else if name.is_none() && all.iter().any(|it| it.name.is_some()) {
                fail!(SYNTAX, "positional argument cannot follow named argument");
            } else if name.is_some() && all.iter().any(|it| it.name == name) {
                fail!(SYNTAX, "an argument name is used more than once");
            }
            let value = match argument {
                // The parameter may give its literals their types.
                Syntax::Row(items) => self.unsettled_row(items)?,
                _ => self.operand(argument)?,
            };
            all.push(Written { name, is_variadic, value });
        }
        Ok(all)
    }

    /// Matches arguments with the parameters of a routine. CALL also has those of outputs.
    fn candidate<'r>(
        &self,
        object: &'r Object,
        routine: &'r Routine,
        given: &[Written],
        is_call: bool,
    ) -> Result<Option<Candidate<'r>>> {
        let Some((places, is_spread)) = match_places(routine, given, is_call) else {
            return Ok(None);
        };
        let mut candidate =
            Candidate { object, routine, places, types: Vec::new(), element: None, is_spread };
        let declared = candidate.declared();
        for (oid, argument) in declared.iter().zip(given) {
            let ty = argument.value.ty;
            if is_polymorphic(*oid) && ty != Type::Unknown {
                let own = if *oid == Type::Any.oid() { Some(ty) } else { ty.element() };
                if own.is_none() || candidate.element.is_some_and(|it| Some(it) != own) {
                    return Ok(None);
                }
                candidate.element = own;
            }
        }
        let element = candidate.element.map(|ty| Element { ty, declared: None });
        for (oid, Written { value, .. }) in declared.iter().zip(given) {
            let wanted = self.catalog.declared(*oid, element)?;
            let rows = wanted.row.zip(fields_of(value));
            let fits = value.ty.converts(wanted.ty, Coercion::Implicit)
                || value.ty == Type::Record && wanted.ty.is_record();
            if !fits || rows.is_some_and(|(wanted, own)| wanted.fields.len() != own.len()) {
                return Ok(None);
            }
            candidate.types.push(wanted.ty);
        }
        Ok(Some(candidate))
    }

    fn chosen_call(&mut self, chosen: &Candidate, given: Vec<Written>) -> Result<Typed> {
        let Candidate { object, routine, element, .. } = *chosen;
        if routine.result == TRIGGER_TYPE {
            fail!(UNSUPPORTED, "trigger functions can only be called as triggers");
        } else if element.is_none() && routine.types().any(is_polymorphic) {
            fail!(TYPE_MISMATCH, "could not determine polymorphic type of an unknown input");
        }
        // A definition calls nothing, and the call in a stored one is checked when it runs.
        if !self.names.scope.is_stored && !self.is_verbatim && self.literals.is_none() {
            self.names.check_object(object, privilege::EXECUTE)?;
        }
        let declared_element = chosen.declared_element(&given);
        for (oid, written) in chosen.declared().into_iter().zip(&given) {
            let wanted = if oid == Type::Any.oid() { declared_element } else { Some(oid) };
            self.infer_domain(&written.value, wanted);
        }
        let (arguments, mut exprs) = self.converted_arguments(chosen, given)?;
        let volatility = routine.declared_volatility();
        self.note_routine(volatility);
        let returns_set = routine.returns_set;
        let is_string = |place: usize| is_collatable(arguments[place].ty);
        let mut collation = None;
        if (0..arguments.len()).any(is_string) {
            collation = self.ascii_collation(&mut exprs, is_string)?;
        }
        let call = RoutineCall {
            oid: object.oid,
            volatility,
            returns_set,
            arguments,
            element,
            declared_element,
            columns: None,
            collation,
            inlined: Default::default(),
        };
        if self.literals.is_some() {
            // A view depends on the relations whose rows its functions return.
            for oid in routine.outputs().map(|(_, it)| it.type_oid).chain([routine.result]) {
                if let Some(relation) = self.catalog.relations.get(&oid) {
                    self.note_use(relation);
                }
            }
        }
        let result = self.catalog.result_of(routine, Element::of(&call))?;
        self.has_collated_record |= result.has_collated_field();

        if result.domain.is_some() && !result.is_polymorphic {
            self.derive(result.ty, result.collation);
        }
        let typed = Typed::new(Expr::Routine(Arc::new(call), exprs), result.ty);
        Ok(typed.declared_as(result.oid()))
    }

    /// Converts the arguments of a call, and gathers those of a variadic parameter in an array.
    fn converted_arguments(
        &mut self,
        chosen: &Candidate,
        given: Vec<Written>,
    ) -> Result<(Vec<RoutineArgument>, Vec<Expr>)> {
        let routine = chosen.routine;
        let mut arguments: Vec<RoutineArgument> = Vec::new();
        let mut exprs = Vec::new();
        for ((written, &parameter), &ty) in given.into_iter().zip(&chosen.places).zip(&chosen.types)
        {
            self.check_collation(&written.value)?;
            let value =
                if ty.is_named_record() { written.value } else { self.settle_row(written.value)? };
            let mut expr = self.convert(value, ty)?;
            if !routine.parameters[parameter].is_input()
                && expr.volatility() == Volatility::Immutable
            {
                // CALL ignores the value for an output.
                expr = Expr::Constant(Value::Null, ty);
            }
            let is_variadic = routine.parameters[parameter].direction == Direction::Variadic;
            let mut prefix = String::from(if is_variadic { "VARIADIC " } else { "" });
            prefix.extend(written.name.map(|name| quote_name(&name) + " => "));
            if !(is_variadic && chosen.is_spread) {
                arguments.push(RoutineArgument { parameter, ty, prefix });
                exprs.push(expr);
            } else if let Some(Expr::Array(_, elements)) = exprs.last_mut()
                && arguments.last().is_some_and(|it| it.parameter == parameter)
            {
                elements.push(expr);
            } else {
                let ty_of_array = ty.array().ok_or_else(|| Error::unsupported("this array"))?;
                arguments.push(RoutineArgument { parameter, ty: ty_of_array, prefix });
                exprs.push(Expr::Array(ty, vec![expr]));
            }
        }
        Ok((arguments, exprs))
    }
}

impl Candidate<'_> {
    /// Returns the OID of the declared type of each argument.
    fn declared(&self) -> Vec<u32> {
        let of_place = |place: &usize| {
            let parameter = &self.routine.parameters[*place];
            let element = crate::catalog::type_with_oid(parameter.type_oid).and_then(Type::element);
            match element {
                Some(element) if self.is_spread && parameter.direction == Direction::Variadic => {
                    element.oid()
                }
                _ => parameter.type_oid,
            }
        };
        self.places.iter().map(of_place).collect()
    }

    /// Returns the declared type of `anyelement`, if all typed arguments agree on one.
    fn declared_element(&self, given: &[Written]) -> Option<u32> {
        let all = self.declared().into_iter().zip(given.iter().map(|it| &it.value));
        let typed = all.filter(|(oid, it)| is_polymorphic(*oid) && it.ty != Type::Unknown);
        let mut each = typed.map(|(oid, value)| {
            if oid == Type::Any.oid() { value.declared } else { value.declared_element() }
        });
        let first = each.next()?;
        if each.all(|it| it == first) { first } else { None }
    }

    /// Returns the type of each argument's parameter, unless that is polymorphic.
    fn parameters(&self) -> Vec<Option<Type>> {
        let all = self.types.iter().zip(self.declared());
        all.map(|(ty, oid)| if is_polymorphic(oid) { None } else { Some(*ty) }).collect()
    }
}

/// Returns the same as [`Candidate::parameters`] for a built-in function.
fn built_in_parameters(Overload { function, types, .. }: Overload) -> Vec<Option<Type>> {
    // These get texts from the binder, but take any type.
    let first_printed = match function.name {
        "concat" => 0,
        "concat_ws" | "format" => 1,
        _ => usize::MAX,
    };
    let parameter = |(place, ty): (usize, Type)| {
        let declared = function.arguments.get(place).or(function.arguments.last())?;
        let is_open = matches!(declared.scalar(), Type::Any | Type::ANY_ENUM);
        if is_open || place >= first_printed { None } else { Some(ty) }
    };
    types.into_iter().enumerate().map(parameter).collect()
}

/// Counts the arguments that pass each test of a choice among overloads, in the order of the tests
/// (section 10.3 of PostgreSQL's manual). A polymorphic parameter passes none.
fn fitness(given: &[Written], parameters: &[Option<Type>]) -> [usize; 4] {
    let tests: [fn(&Typed, Type) -> bool; 4] = [
        is_exact,
        |it, ty| it.ty == ty || ty.is_preferred() && it.ty.category() == ty.category(),
        |it, ty| it.ty == Type::Unknown && ty.is_string(),
        |it, ty| it.ty == Type::Unknown && ty.is_preferred(),
    ];
    tests.map(|test| {
        let pairs = given.iter().zip(parameters);
        pairs.filter(|(it, ty)| ty.is_some_and(|ty| test(&it.value, ty))).count()
    })
}

/// Returns the place of each argument's parameter, and whether a variadic one takes single values.
fn match_places(routine: &Routine, given: &[Written], is_call: bool) -> Option<(Vec<usize>, bool)> {
    let all = routine.parameters.iter().enumerate();
    let takes_outputs = is_call && routine.is_procedure;
    let open = Vec::from_iter(all.filter(|(_, it)| it.is_input() || takes_outputs));
    let has_variadic = open.last().is_some_and(|(_, it)| it.direction == Direction::Variadic);
    let takes_elements = has_variadic && !given.iter().any(|it| it.is_variadic);
    if takes_elements && given.iter().any(|it| it.name.is_some()) {
        return None;
    }
    let is_spread = takes_elements && given.len() >= open.len();
    let mut places = Vec::new();
    for (index, argument) in given.iter().enumerate() {
        let found = match &argument.name {
            Some(name) => open.iter().find(|(at, it)| it.name == *name && !places.contains(at)),
            None if is_spread => open.get(index).or(open.last()),
            None => open.get(index),
        };
        places.push(found?.0);
    }
    let is_complete = open.iter().all(|(at, it)| places.contains(at) || it.default.is_some());
    is_complete.then_some((places, is_spread))
}

fn is_exact(value: &Typed, ty: Type) -> bool {
    match (&value.expr, ty) {
        (Expr::Record(shape, _), Type::Composite(columns)) => {
            shape.columns == columns.shape().columns
        }
        _ => value.ty == ty,
    }
}

/// Keeps the candidates that fit the arguments best.
fn keep_best(all: &mut Vec<Candidate>, given: &[Written]) {
    let score = |it: &Candidate, tests: usize| fitness(given, &it.parameters())[..tests].to_vec();
    // The fourth test applies only within one category.
    retain_best(all, |it| score(it, 3));
    let categories = |it: &Candidate| {
        let unknown = given.iter().zip(&it.types).filter(|(it, _)| it.value.ty == Type::Unknown);
        Vec::from_iter(unknown.map(|(_, to)| to.category()))
    };
    if all.iter().all(|it| categories(it) == categories(&all[0])) {
        retain_best(all, |it| score(it, 4));
    }
    // The last step assumes that the unknown arguments have the one type of the known ones.
    let mut known = given.iter().map(|it| it.value.ty).filter(|it| *it != Type::Unknown);
    if let Some(first) = known.next()
        && known.all(|it| it == first)
    {
        let accepts =
            |it: &Candidate| it.types.iter().all(|to| first.converts(*to, Coercion::Implicit));
        if all.iter().filter(|it| accepts(it)).count() == 1 {
            all.retain(accepts);
        }
    }
}
