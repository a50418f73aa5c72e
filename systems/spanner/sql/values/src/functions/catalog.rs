//! The functions that describe the catalog. The session implements those that need more than names.

use super::{Body, Registry};
use crate::{Columns, Environment, Error, Record, Result, Type, Value, code};

/// PostgreSQL's number of the only encoding.
const UTF8: i64 = 6;

static OPTION: Columns = Columns::new(&[("option_name", Type::Text), ("option_value", Type::Text)]);
static IDENTITY: Columns = Columns::new(&[
    ("type", Type::Text),
    ("schema", Type::Text),
    ("name", Type::Text),
    ("identity", Type::Text),
]);

const OF_SESSION: &[(&str, &str)] = &[
    ("current_user session_user user current_role", ": name"),
    ("current_database current_catalog current_schema pg_client_encoding", ": name"),
    ("current_schemas", "bool: _name"),
    ("pg_my_temp_schema", ": oid"),
    ("pg_get_userbyid", "oid: name"),
    ("pg_get_indexdef", "oid: text, oid int4 bool: text"),
    ("pg_get_constraintdef pg_get_ruledef pg_get_viewdef", "oid: text, oid bool: text"),
    ("pg_get_viewdef", "text: text, text bool: text, oid int4: text"),
    ("pg_get_expr", "text oid: text, text oid bool: text"),
    ("pg_get_serial_sequence", "text text: text"),
    ("pg_table_is_visible pg_type_is_visible pg_is_other_temp_schema", "oid: bool"),
    ("obj_description", "oid: text"),
    ("obj_description shobj_description", "oid name: text"),
    ("col_description", "oid int4: text"),
    ("row_security_active", "oid: bool, text: bool"),
    ("acldefault", "char oid: _aclitem"),
    ("pg_get_function_result pg_get_function_arguments pg_get_functiondef", "oid: text"),
    ("pg_get_function_identity_arguments pg_get_function_sqlbody", "oid: text"),
    ("pg_get_triggerdef", "oid: text, oid bool: text"),
    ("pg_function_is_visible", "oid: bool"),
    ("pg_trigger_depth", ": int4"),
    ("pg_identify_object", "oid oid int4: record"),
    ("pg_sequence_last_value", "regclass: int8 volatile"),
    ("sequence/last_value", "oid: int8 volatile"),
    ("sequence/is_called", "oid: bool volatile"),
    ("pg_database_size", "name: int8 volatile, oid: int8 volatile"),
    (
        "pg_relation_size pg_table_size pg_indexes_size pg_total_relation_size",
        "regclass: int8 volatile",
    ),
    (
        "has_table_privilege has_any_column_privilege has_sequence_privilege has_schema_privilege \
         has_database_privilege has_type_privilege has_function_privilege",
        "text text: bool, oid text: bool, name text text: bool, name oid text: bool, \
         oid text text: bool, oid oid text: bool",
    ),
    (
        "has_column_privilege",
        "text text text: bool, text int2 text: bool, oid text text: bool, oid int2 text: bool, \
         name text text text: bool, name text int2 text: bool, name oid text text: bool, \
         name oid int2 text: bool, oid text text text: bool, oid text int2 text: bool, \
         oid oid text text: bool, oid oid int2 text: bool",
    ),
    (
        "pg_has_role",
        "name text: bool, oid text: bool, name name text: bool, name oid text: bool, \
         oid name text: bool, oid oid text: bool",
    ),
];

/// The functions of objects that users cannot create. As for any OID of nothing, they return NULL.
const OF_NOTHING: &[(&str, &str)] = &[
    ("pg_get_statisticsobjdef pg_get_statisticsobjdef_columns", "oid: text"),
    (
        "pg_operator_is_visible pg_opfamily_is_visible \
         pg_conversion_is_visible pg_statistics_obj_is_visible pg_ts_config_is_visible \
         pg_ts_dict_is_visible pg_ts_parser_is_visible pg_ts_template_is_visible",
        "oid: bool",
    ),
];

pub(super) fn add(all: &mut Registry) {
    for (names, signatures) in OF_SESSION {
        all.define(names, signatures, Body::Session);
    }
    all.return_records("pg_identify_object", &IDENTITY);
    for (names, signatures) in OF_NOTHING {
        all.add(names, signatures, |_, _| Ok(Value::Null));
    }
    add_names(all);
    // All of them are in `pg_catalog`.
    all.add("pg_collation_is_visible pg_opclass_is_visible", "oid: bool", |_, _| Ok(true.into()));
    all.add("pg_is_in_recovery", ": bool stable", |_, _| Ok(false.into()));
    all.add("pg_relation_is_publishable", "regclass: bool", |_, _| Ok(false.into()));
    all.add("pg_tablespace_location", "oid: text", |_, _| Ok("".into()));
    super::partitions::add(all);
    all.add_set("pg_get_keywords", ": text", |_, _| {
        Ok(Box::new(crate::quoting::keywords().map(|it| Ok(it.into()))))
    });
    all.add_records("pg_options_to_table", "_text: record", &OPTION, |a, _| {
        let shape = OPTION.shape();
        let entries = a[0].elements().to_vec();
        Ok(Box::new(entries.into_iter().map(move |entry| {
            let mut parts = entry.text().splitn(2, '=');
            Record::value(&shape, vec![parts.next().into(), parts.next().into()])
        })))
    });
    all.add("getdatabaseencoding", ": name stable", |_, _| Ok("UTF8".into()));
    all.add("pg_encoding_to_char", "int4: name", |a, _| match a[0].int() {
        UTF8 => Ok("UTF8".into()),
        ..0 => Ok("".into()),
        _ => Err(Error::unsupported("an encoding other than UTF8")),
    });
    all.add("pg_char_to_encoding", "name: int4", |a, _| match &*a[0].text().to_ascii_lowercase() {
        "utf8" | "utf-8" | "unicode" => Ok(UTF8.into()),
        _ => Err(Error::unsupported("an encoding other than UTF8")),
    });
    all.add("name/element", "name int4: char", |a, _| {
        match usize::try_from(a[1].int()).ok().filter(|it| *it < 64).map(|it| a[0].bytes().get(it))
        {
            Some(Some(byte)) if byte.is_ascii() => Ok(char::from(*byte).to_string().into()),
            Some(Some(byte)) => Ok(format!("\\{byte:03o}").into()),
            Some(None) => Ok("".into()),
            None => Ok(Value::Null),
        }
    });
}

fn add_names(all: &mut Registry) {
    all.add("format_type", "oid int4: text nullable stable", |a, environment| {
        Ok(match Type::from_oid(a[0].int() as u32) {
            _ if a[0].is_null() => Value::Null,
            Some(ty) if a[0].int() != 0 && !a[1].is_null() => {
                ty.format_in(a[1].int() as i32, environment).into()
            }
            _ => type_name(&a[0], environment).into(),
        })
    });
    all.add("oidvectortypes", "oidvector: text stable", |a, environment| {
        let names = a[0].elements().iter().map(|it| type_name(it, environment));
        Ok(Vec::from_iter(names).join(", ").into())
    });
    all.add("to_regclass", "text: regclass stable", |a, e| find(Type::Regclass, &a[0], e));
    all.add("to_regtype", "text: regtype stable", |a, e| {
        // Drivers ask for types of extensions, and for those that only PostgreSQL has.
        Ok(e.names.find(Type::Regtype, a[0].text()).ok().into())
    });
    all.add("to_regrole", "text: regrole stable", |a, e| find(Type::Regrole, &a[0], e));
    all.add("to_regproc", "text: regproc stable", |a, e| find(Type::Regproc, &a[0], e));
    all.add("to_regprocedure", "text: regprocedure stable", |a, e| {
        find(Type::Regprocedure, &a[0], e)
    });
    all.add("to_regnamespace", "text: regnamespace stable", |a, e| {
        find(Type::Regnamespace, &a[0], e)
    });
}

fn type_name(oid: &Value, environment: &Environment) -> String {
    environment.names.name(Type::Regtype, oid.int() as u32).unwrap_or_else(|| "???".into())
}

/// Returns the OID of a name, or NULL if nothing has that name.
fn find(ty: Type, name: &Value, environment: &Environment) -> Result<Value> {
    match environment.names.find(ty, name.text()) {
        Err(error) if error.code == code::PRIVILEGE => Err(error),
        found => Ok(found.ok().into()),
    }
}
