//! The functions that read the catalog or the session's identity.

use spanner_syntax::parse_name;
use spanner_values::{Error, Record, Result, Type, Value, overloads, quote_name};

use super::definitions::{
    constraint_definition, expression, index_column, index_definition, view_definition,
};
use super::objects::{class_of, comment};
use super::privileges::{default_acl, find_relation, has_privilege};
use super::{
    Names, classes, constraints, partitions, relations, routines, standard, triggers, view_lines,
};
use crate::catalog::layout::{self, class};
use crate::catalog::{FIRST_OID, Procedure, Relation, Table, TypeOid};
use crate::settings::Settings;

const VERSION: &str = concat!("PostgreSQL 15.0 (Synod spanner ", env!("CARGO_PKG_VERSION"), ")");

/// Calls a function whose arguments are not NULL.
pub fn call(
    name: &str,
    arguments: &[Value],
    names: &Names,
    settings: &Settings,
    user: &str,
) -> Result<Value> {
    let oid = arguments.first().map_or(0, |it| it.int() as u32);
    let schema_name = |oid: u32| Value::from(names.catalog.object_name(oid));
    Ok(match (name, arguments) {
        ("version", _) => VERSION.into(),
        ("current_user" | "user" | "current_role", _) => user.into(),
        ("session_user", _) => settings.session_user().into(),
        ("current_database" | "current_catalog", _) => settings.database().into(),
        ("current_schema", _) => names.scope.path.first().copied().map(schema_name).into(),
        ("current_schemas", [Value::Bool(true)]) => {
            Vec::from_iter(names.search_order().map(schema_name)).into()
        }
        ("current_schemas", _) => {
            Vec::from_iter(names.scope.path.iter().copied().map(schema_name)).into()
        }
        ("pg_my_temp_schema", _) => names.scope.temporary.unwrap_or(0).into(),
        ("pg_is_other_temp_schema", _) => {
            let is_temporary = names.catalog.object(oid).is_some_and(|it| it.is_temporary_schema());
            (is_temporary && names.scope.temporary != Some(oid)).into()
        }
        ("pg_backend_pid", _) => settings.process_id().into(),
        ("pg_client_encoding", _) => settings.get("client_encoding")?.into(),
        ("pg_get_userbyid", _) => match names.catalog.object(oid) {
            Some(object) if object.role().is_some() => (&object.name).into(),
            _ => format!("unknown (OID={oid})").into(),
        },
        _ if name.ends_with("_is_visible") => is_visible(names, name, oid).into(),
        ("obj_description" | "shobj_description", [_, rest @ ..]) => {
            let class = rest.first().map(|it| match it.text() {
                "pg_authid" => class::ROLE,
                name => layout::find(None, name).map_or(0, |it| it.oid),
            });
            comment(names, oid, class, name == "shobj_description").into()
        }
        ("col_description", [_, number]) => column_comment(names, oid, number.int()).into(),
        ("row_security_active", [table]) => {
            let table = names.catalog.table(find_relation(names, table)?);
            table.is_ok_and(|it| names.has_policies_for(names.scope.role, it)).into()
        }
        ("pg_relation_is_updatable", _) => standard::possible_changes(names, oid).into(),
        ("pg_index_column_has_property", [_, number, property]) => {
            relations::index_property(names, oid, number.int(), property.text()).into()
        }
        ("acldefault", [kind, owner]) => default_acl(names, kind.text(), owner.int() as u32)?,
        ("pg_identify_object", [_, object, number]) => {
            identify(names, oid, object.int() as u32, number.int())?
        }
        _ if name.contains("has_") => has_privilege(names, user, name, arguments)?,
        _ => definition(name, arguments, names)?.into(),
    })
}

/// Answers `pg_table_is_visible`, `pg_function_is_visible` or `pg_type_is_visible`.
fn is_visible(names: &Names, function: &str, oid: u32) -> Option<bool> {
    match function {
        "pg_table_is_visible" => match layout::with_oid(oid) {
            Some(table) => Some(names.shows(table)),
            None => names.is_visible(oid),
        },
        "pg_function_is_visible" if Procedure::with_oid(oid).is_some() => Some(true),
        "pg_function_is_visible" => {
            let found = names.catalog.object(oid).filter(|it| it.routine().is_some());
            found.map(|it| names.is_routine_visible(it))
        }
        _ if oid < FIRST_OID => Type::from_oid(oid).map(|ty| !names.hides(ty.scalar())),
        _ if let Some(relation) = names.catalog.relation_of_type(oid) => {
            names.is_visible(relation.oid())
        }
        _ if let Some(table) = layout::with_row_type(oid) => Some(names.shows(table)),
        _ => names.is_visible(TypeOid::new(oid).scalar()),
    }
}

/// Calls one of the functions that return SQL.
fn definition(name: &str, arguments: &[Value], names: &Names) -> Result<Option<String>> {
    let oid = arguments.first().map_or(0, |it| it.int() as u32);
    let is_pretty = arguments.last().is_some_and(Value::is_true);
    Ok(match (name, arguments) {
        ("pg_get_expr", [text, relation, ..]) => {
            let no_table = Table::default();
            let table = names.catalog.table(relation.int() as u32).map_or(&no_table, |it| it);
            Some(expression(names, table, text.text(), is_pretty))
        }
        ("pg_get_partkeydef", _) => partitions::key_definition(names, oid),
        ("pg_get_partition_constraintdef", _) => partitions::condition(names, oid),
        ("pg_get_triggerdef", _) => triggers::definition(names, oid, is_pretty),
        _ if name.starts_with("pg_get_function") => routines::describe(names, name, oid),
        ("pg_get_constraintdef", _) => {
            let found = constraints::all(names).find(|it| it.oid == oid);
            found.and_then(|it| constraint_definition(names, &it, is_pretty))
        }
        ("pg_get_indexdef", _) => {
            let number = arguments.get(1).map_or(0, Value::int) as usize;
            names.indexes().find(|it| it.1.oid == oid).map(|(table, index)| match number {
                0 => index_definition(names, table, index, is_pretty),
                _ => index_column(names, table, index, number - 1, is_pretty),
            })
        }
        ("pg_get_viewdef", [view, ..]) => {
            let oid = match view {
                Value::Text(name) => names.find(&parse_name(name)?)?.1,
                _ => oid,
            };
            view_definition(names, oid)
                .map(|it| if is_pretty { view_lines::arrange(&it) } else { it })
        }
        ("pg_get_ruledef", _) => view_definition(names, oid).map(|query| {
            let view = names.catalog.qualified_name(oid).unwrap_or_default();
            format!("CREATE RULE \"_RETURN\" AS\n    ON SELECT TO {view} DO INSTEAD {query}")
        }),
        ("pg_get_serial_sequence", [table, column]) => {
            let (relation, _) = names.find(&parse_name(table.text())?)?;
            let Relation::Table(table) = relation else { return Ok(None) };
            let owner = Some((table.oid, table.column(column.text())?));
            let found = names.sequences().find(|it| it.owner == owner);
            found.and_then(|it| names.catalog.qualified_name(it.oid))
        }
        _ => return Err(Error::unsupported(format!("the function {name} in this place"))),
    })
}

fn column_comment(names: &Names, relation: u32, number: i64) -> Option<&String> {
    let Ok(place) = usize::try_from(number - 1) else {
        return if number == 0 {
            comment(names, relation, Some(class::RELATION), false)
        } else {
            None
        };
    };
    let column = names.catalog.relations.get(&relation)?.columns().get(place)?;
    if column.is_dropped { None } else { column.comment.as_ref() }
}

/// Returns the record of `pg_identify_object`: the kind, the schema, the name and the identity.
fn identify(names: &Names, class: u32, oid: u32, number: i64) -> Result<Value> {
    let catalog = &names.catalog;
    let whole = |oid| catalog.qualified_name(oid).unwrap_or_default();
    let place = catalog.place_of(oid);
    let schema = place.map(|it| quote_name(catalog.object_name(it.0)));
    let name = place.map(|it| quote_name(it.1));
    let relation = catalog.relations.get(&oid);
    let column = relation.and_then(|it| it.columns().get(usize::try_from(number - 1).ok()?));
    let fields = match (class, catalog.object(oid)) {
        (class::RELATION, _) if let Some(column) = column => {
            let kind = format!("{} column", relation.map_or("table", Relation::noun));
            row![kind, schema, name, format!("{}.{}", whole(oid), quote_name(&column.name))]
        }
        (class::RELATION, _) if place.is_some() => {
            row![relation.map_or("index", Relation::noun), schema, name, whole(oid)]
        }
        (class::ROUTINE, Some(it)) if it.routine().is_some() => {
            return Err(Error::unsupported("pg_identify_object of a routine"));
        }
        (class::TYPE, Some(_)) => row!["type", schema, name, whole(oid)],
        (class::TYPE, None) if let Some(holder) = catalog.relation_of_type(oid) => {
            let (own, relation) = holder.identity();
            let schema = quote_name(catalog.object_name(holder.properties().schema));
            if !TypeOid::new(oid).is_array() {
                row!["type", schema, quote_name(own), whole(relation)]
            } else {
                row!["type", schema, quote_name(&format!("_{own}")), whole(relation) + "[]"]
            }
        }
        (_, Some(it)) if class_of(it) == class => {
            row![it.noun(), Value::Null, quote_name(&it.name), quote_name(&it.name)]
        }
        (class::RULE, _) => {
            row!["rule", Value::Null, Value::Null, format!("\"_RETURN\" on {}", whole(oid))]
        }
        (class::DEFAULT, _) if let Some(it) = classes::defaults(names).find(|it| it.0 == oid) => {
            let column = quote_name(&it.1.columns[it.2].name);
            let identity = format!("for {}.{column}", whole(it.1.oid));
            row!["default value", Value::Null, Value::Null, identity]
        }
        (class::CONSTRAINT, _)
            if let Some(it) = constraints::all(names).find(|it| it.oid == oid) =>
        {
            let (kind, holder) = match it.holder {
                constraints::Holder::Table(table) => ("table constraint", table.oid),
                constraints::Holder::Domain(domain) => ("domain constraint", domain.oid),
            };
            let schema = quote_name(catalog.object_name(it.properties().schema));
            row![kind, schema, Value::Null, format!("{} on {}", quote_name(it.name), whole(holder))]
        }
        _ => return Err(Error::unsupported("pg_identify_object of this object")),
    };
    match overloads("pg_identify_object")[0].result {
        Type::Composite(columns) => Record::value(&columns.shape(), fields),
        _ => unreachable!("The function returns a record."),
    }
}
