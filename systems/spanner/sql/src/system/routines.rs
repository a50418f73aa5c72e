//! The rows and the definitions of the functions and procedures of users.

use spanner_values::{Row, Type, Value, quote_literal, quote_name};

use super::Names;
use super::definitions::expression;
use super::privileges::acl;
use super::standard::{database, is_shown, word};
use crate::bind::analyze_body;
use crate::catalog::{
    Direction, FIRST_OID, Language, Object, Parameter, Routine, Securable, Table, TypeOid,
    type_with_oid,
};

pub const INTERNAL_LANGUAGE: u32 = 12;
const C_LANGUAGE: u32 = 13;
const SQL_LANGUAGE: u32 = 14;
const PLPGSQL_LANGUAGE: u32 = 13_563;

const DEFAULT_COST: &str = "100";
const DEFAULT_ROWS: &str = "1000";

pub fn languages() -> Vec<Row> {
    vec![
        row![INTERNAL_LANGUAGE, "internal", false, false],
        row![C_LANGUAGE, "c", false, false],
        row![SQL_LANGUAGE, "sql", false, true],
        row![PLPGSQL_LANGUAGE, "plpgsql", true, true],
    ]
}

/// Returns the rows of `pg_proc`.
pub fn rows(names: &Names) -> Vec<Row> {
    names.routines().map(|(object, routine)| routine_row(names, object, routine)).collect()
}

/// Returns the rows of `information_schema.routines`.
pub fn standard_routines(names: &Names) -> Vec<Row> {
    let describe = |(object, routine): (&Object, &Routine)| {
        let function = |value: Value| if routine.is_procedure { Value::Null } else { value };
        let is_own = names.has_rights_of(names.scope.role, object.properties.owner);
        let schema = names.catalog.object_name(object.properties.schema);
        let mut row = specific_name(names, object);
        row.extend(row![database(names), schema, &object.name, routine.noun().to_uppercase()]);
        row.extend(standard_type(names, routine.result).into_iter().map(function));
        row.extend(row![
            if routine.language == Language::Sql { "SQL" } else { "EXTERNAL" },
            is_own.then_some(if routine.is_standard { "" } else { &routine.body }),
            routine.language.name().to_uppercase(),
            word(routine.volatility == 'i'),
            function(word(routine.is_strict).into()),
            if routine.is_definer { "DEFINER" } else { "INVOKER" },
        ]);
        row
    };
    shown(names).map(describe).collect()
}

/// Returns the rows of `information_schema.parameters`.
pub fn standard_parameters(names: &Names) -> Vec<Row> {
    let mut rows = Vec::new();
    for (object, routine) in shown(names) {
        let is_own = names.has_rights_of(names.scope.role, object.properties.owner);
        for (parameter, number) in routine.parameters.iter().zip(1..) {
            let mode = match parameter.direction {
                Direction::In | Direction::Variadic => "IN",
                Direction::Out | Direction::Table => "OUT",
                Direction::InOut => "INOUT",
            };
            let mut row = specific_name(names, object);
            row.extend(row![number, mode, (!parameter.name.is_empty()).then_some(&parameter.name)]);
            row.extend(standard_type(names, parameter.type_oid));
            row.push(if is_own { default(names, parameter).into() } else { Value::Null });
            row.push(i32::to_string(&number).into());
            rows.push(row);
        }
    }
    rows
}

/// Calls `pg_get_functiondef` or one of its relatives.
pub fn describe(names: &Names, function: &str, oid: u32) -> Option<String> {
    let object = names.catalog.object(oid)?;
    let routine = object.routine()?;
    match function {
        "pg_get_functiondef" => Some(definition(names, object, routine)),
        "pg_get_function_sqlbody" => standard_body(names, object),
        "pg_get_function_result" => result(names, routine),
        _ => Some(arguments(names, routine, function == "pg_get_function_arguments")),
    }
}

fn routine_row(names: &Names, object: &Object, routine: &Routine) -> Row {
    let all = &routine.parameters;
    let list = |is_needed: bool, of: &dyn Fn(&Parameter) -> Value| {
        is_needed.then(|| Vec::from_iter(all.iter().map(of)))
    };
    let has_modes = all.iter().any(|it| it.direction != Direction::In);
    let variadic = all.iter().find(|it| it.direction == Direction::Variadic);
    let element = variadic.and_then(|it| type_with_oid(it.type_oid)?.element());
    let defaults = Vec::from_iter(all.iter().filter_map(|it| it.default.as_deref()));
    let number = |text: &str| text.parse::<f32>().map_or(0.0, f64::from);
    let settings = routine.settings.iter().map(|(name, value)| format!("{name}={value}").into());
    row![
        object.oid,
        &object.name,
        object.properties.schema,
        object.properties.owner,
        if routine.language == Language::Sql { SQL_LANGUAGE } else { PLPGSQL_LANGUAGE },
        number(routine.cost.as_deref().unwrap_or(DEFAULT_COST)),
        if routine.returns_set {
            number(routine.rows.as_deref().unwrap_or(DEFAULT_ROWS))
        } else {
            0.0
        },
        element.map_or(0, Type::oid),
        if routine.is_procedure { "p" } else { "f" },
        routine.is_definer,
        routine.is_leakproof,
        routine.is_strict,
        routine.returns_set,
        routine.volatility.to_string(),
        routine.parallel.to_string(),
        routine.inputs().count(),
        defaults.len(),
        names.catalog.listed_type(routine.result),
        Vec::from_iter(
            routine.inputs().map(|it| Value::from(names.catalog.listed_type(it.1.type_oid)))
        ),
        list(has_modes, &|it| names.catalog.listed_type(it.type_oid).into()),
        list(has_modes, &|it| mode_code(it.direction).into()),
        list(all.iter().any(|it| !it.name.is_empty()), &|it| (&it.name).into()),
        (!defaults.is_empty()).then(|| defaults.join(", ")),
        if routine.is_standard { "" } else { &routine.body },
        routine.is_standard.then_some(&routine.body),
        (!routine.settings.is_empty()).then(|| Vec::<Value>::from_iter(settings)),
        acl(names, &object.properties),
    ]
}

fn mode_code(direction: Direction) -> &'static str {
    match direction {
        Direction::In => "i",
        Direction::Out => "o",
        Direction::InOut => "b",
        Direction::Variadic => "v",
        Direction::Table => "t",
    }
}

fn default(names: &Names, parameter: &Parameter) -> Option<String> {
    Some(expression(names, &Table::default(), parameter.default.as_ref()?, false))
}

fn arguments(names: &Names, routine: &Routine, has_defaults: bool) -> String {
    let mut texts = Vec::new();
    for parameter in &routine.parameters {
        let mut text = String::from(match parameter.direction {
            Direction::In if routine.is_procedure => "IN ",
            Direction::In => "",
            Direction::Out => "OUT ",
            Direction::InOut => "INOUT ",
            Direction::Variadic => "VARIADIC ",
            Direction::Table => continue,
        });
        text += &name_and_type(names, parameter);
        if let (true, Some(default)) = (has_defaults, default(names, parameter)) {
            text += &format!(" DEFAULT {default}");
        }
        texts.push(text);
    }
    texts.join(", ")
}

fn name_and_type(names: &Names, parameter: &Parameter) -> String {
    let ty = names.data_type_name(parameter.type_oid);
    if parameter.name.is_empty() { ty } else { format!("{} {ty}", quote_name(&parameter.name)) }
}

fn result(names: &Names, routine: &Routine) -> Option<String> {
    let columns = routine.parameters.iter().filter(|it| it.direction == Direction::Table);
    let columns = Vec::from_iter(columns.map(|it| name_and_type(names, it)));
    match names.data_type_name(routine.result) {
        _ if routine.is_procedure => None,
        _ if !columns.is_empty() => Some(format!("TABLE({})", columns.join(", "))),
        ty if routine.returns_set => Some(format!("SETOF {ty}")),
        ty => Some(ty),
    }
}

fn definition(names: &Names, object: &Object, routine: &Routine) -> String {
    let mut text = format!(
        "CREATE OR REPLACE {} {}({})\n",
        routine.noun().to_uppercase(),
        names.catalog.qualified_name(object.oid).unwrap_or_default(),
        arguments(names, routine, true),
    );
    text.extend(result(names, routine).map(|it| format!(" RETURNS {it}\n")));
    text += &format!(" LANGUAGE {}\n", routine.language.name());
    let flags = [
        (routine.volatility == 'i', " IMMUTABLE"),
        (routine.volatility == 's', " STABLE"),
        (routine.parallel == 's', " PARALLEL SAFE"),
        (routine.parallel == 'r', " PARALLEL RESTRICTED"),
        (routine.is_strict, " STRICT"),
        (routine.is_definer, " SECURITY DEFINER"),
        (routine.is_leakproof, " LEAKPROOF"),
    ];
    let mut options = String::from_iter(flags.iter().filter(|it| it.0).map(|it| it.1));
    options.extend(
        routine.cost.iter().filter(|it| *it != DEFAULT_COST).map(|it| format!(" COST {it}")),
    );
    options.extend(
        routine.rows.iter().filter(|it| *it != DEFAULT_ROWS).map(|it| format!(" ROWS {it}")),
    );
    if !options.is_empty() {
        text += &(options + "\n");
    }
    for (name, value) in &routine.settings {
        text += &format!(" SET {} TO {}\n", quote_name(name), setting_value(name, value));
    }
    if let Some(body) = standard_body(names, object) {
        return text + &body + "\n";
    }
    let mut tag = format!("${}", routine.noun());
    while routine.body.contains(&tag) {
        tag.push('x');
    }
    text + &format!("AS {tag}${}{tag}$\n", routine.body)
}

/// Returns a body of the standard's form, with the names that a session needs.
fn standard_body(names: &Names, object: &Object) -> Option<String> {
    let routine = object.routine().filter(|it| it.is_standard)?;
    let literals = analyze_body(&names.stored(), object).map(|it| it.literals);
    Some(literals.and_then(|it| it.respell(&routine.body, names)).unwrap_or(routine.body.clone()))
}

/// Returns a value as literals. Each schema of a path needs its own.
fn setting_value(name: &str, value: &str) -> String {
    if name != "search_path" {
        return quote_literal(value);
    }
    let path = crate::settings::parse_path(value).unwrap_or_default();
    let literals = Vec::from_iter(path.iter().map(|it| quote_literal(it)));
    if literals.is_empty() { quote_literal("") } else { literals.join(", ") }
}

fn shown(names: &Names) -> impl Iterator<Item = (&Object, &Routine)> {
    let all = names.routines().map(|(object, routine)| (&**object, routine));
    all.filter(|it| is_shown(names, &it.0.properties, Securable::Routine))
}

pub fn specific_name(names: &Names, object: &Object) -> Row {
    let schema = names.catalog.object_name(object.properties.schema);
    row![database(names), schema, format!("{}_{}", object.name, object.oid)]
}

/// Returns the `data_type` of a type, and its database, its schema and its name.
fn standard_type(names: &Names, oid: u32) -> Row {
    let catalog = &names.catalog;
    let (kind, schema, name) = match (catalog.place_of(oid), type_with_oid(oid)) {
        (Some((schema, name)), _) => {
            ("USER-DEFINED".into(), catalog.object_name(schema), name.into())
        }
        _ if oid >= FIRST_OID => {
            let (schema, name) = catalog.place_of(TypeOid::new(oid).scalar()).unwrap_or_default();
            ("ARRAY".into(), catalog.object_name(schema), format!("_{name}"))
        }
        (_, Some(ty @ Type::Array(element))) if *element != Type::Any => {
            ("ARRAY".into(), "pg_catalog", ty.name())
        }
        (_, Some(ty)) if ty.element().is_none() => (ty.to_string(), "pg_catalog", ty.name()),
        _ => (names.data_type_name(oid), "pg_catalog", names.data_type_name(oid)),
    };
    row![kind, database(names), schema, name]
}
