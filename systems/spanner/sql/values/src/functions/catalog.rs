//! The functions that describe the catalog. The session implements those that need more than names.

use super::{Body, Registry};
use crate::{Columns, Environment, Error, Record, Result, Type, Value, code};

/// PostgreSQL's number of the only encoding.
const UTF8: i64 = 6;

const SECONDS_BEFORE_2000: i64 = 946_684_800;

const PRIVILEGES: &str = "INSERT SELECT UPDATE DELETE TRUNCATE REFERENCES TRIGGER \
    EXECUTE USAGE CREATE TEMPORARY CONNECT \
    MAINTAIN";

static GRANT: Columns = Columns::new(&[
    ("grantor", Type::Oid),
    ("grantee", Type::Oid),
    ("privilege_type", Type::Text),
    ("is_grantable", Type::Bool),
]);
static ZONE: Columns = Columns::new(&[
    ("name", Type::Text),
    ("abbrev", Type::Text),
    ("utc_offset", Type::Interval),
    ("is_dst", Type::Bool),
]);
static ABBREVIATION: Columns =
    Columns::new(&[("abbrev", Type::Text), ("utc_offset", Type::Interval), ("is_dst", Type::Bool)]);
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
    ("pg_relation_is_updatable", "regclass bool: int4"),
    ("pg_index_column_has_property", "regclass int4 text: bool"),
    ("pg_stat_get_live_tuples", "oid: int8"),
    ("table/pages", "oid: int4"),
    ("table/tuples", "oid: float4"),
    ("pg_stat_get_null_fraction pg_stat_get_distinct_values", "oid int2: float8"),
    ("pg_stat_statements_reset", ": void volatile"),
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
    // Spanner has a log for each range, and no position in a single one.
    (
        "pg_current_wal_lsn pg_current_wal_insert_lsn pg_current_wal_flush_lsn \
         pg_last_wal_receive_lsn pg_last_wal_replay_lsn",
        ": text stable",
    ),
    ("pg_last_xact_replay_timestamp", ": timestamptz"),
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
    add_lists(all);
    all.add("key/row", "bytea any: tid variadic nullable", |a, _| match a {
        [key, columns @ ..] if !key.is_null() => Ok(crate::tid::of_row(key.bytes(), columns)),
        _ => Ok(Value::Null),
    });
    let no_position = |_: &[Value], _: &Environment| Err(Error::unsupported("a value of pg_lsn"));
    all.add("pg_wal_lsn_diff", "text text: numeric stable", no_position);
    all.add("pg_lsn", "text: text stable", |a, _| Ok(a[0].clone()));
    all.add("pg_lsn", "numeric: text stable", no_position);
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

fn add_lists(all: &mut Registry) {
    all.add_records("aclexplode", "_aclitem: record stable", &GRANT, |a, environment| {
        let mut rows = Vec::new();
        for item in a[0].elements() {
            rows.extend(explode(item.text(), environment)?);
        }
        Ok(Box::new(rows.into_iter().map(|it| Record::value(&GRANT.shape(), it))))
    });
    all.add_records("pg_timezone_names", ": record stable", &ZONE, |_, environment| {
        let seconds = environment.transaction_start / 1_000_000 + SECONDS_BEFORE_2000;
        let now = jiff::Timestamp::from_second(seconds).unwrap_or_default();
        let zones = crate::calendar::ZONES.available().filter_map(|name| {
            let zone = crate::calendar::ZONES.get(name.as_str()).ok()?;
            let facts = zone.to_offset_info(now);
            Some(vec![
                name.as_str().into(),
                facts.abbreviation().into(),
                offset(facts.offset().seconds().into(), environment).ok()?,
                facts.dst().is_dst().into(),
            ])
        });
        Ok(Box::new(Vec::from_iter(zones).into_iter().map(|it| Record::value(&ZONE.shape(), it))))
    });
    all.add_records("pg_timezone_abbrevs", ": record", &ABBREVIATION, |_, environment| {
        let rows = crate::calendar::ABBREVIATIONS.iter().map(|(name, hours)| {
            let fields =
                vec![name.to_uppercase().into(), offset(hours * 3600, environment)?, Value::Null];
            Record::value(&ABBREVIATION.shape(), fields)
        });
        Ok(Box::new(Vec::from_iter(rows).into_iter()))
    });
}

fn offset(seconds: i64, environment: &Environment) -> Result<Value> {
    Type::Interval.parse(&format!("{seconds} seconds"), environment)
}

/// Returns a row for each privilege of an `aclitem`, which has the form `GRANTEE=LETTERS/GRANTOR`.
fn explode(item: &str, environment: &Environment) -> Result<Vec<Vec<Value>>> {
    let mut is_quoted = false;
    let mut parts = item.split(|it| {
        is_quoted ^= it == '"';
        !is_quoted && (it == '=' || it == '/')
    });
    let [grantee, letters, grantor] = [(); 3].map(|()| parts.next().unwrap_or_default());
    let role = |name: &str| match name {
        "" => Ok(0),
        _ if name.starts_with('"') => environment.names.find(Type::Regrole, name),
        _ => environment.names.find(Type::Regrole, &format!("\"{name}\"")),
    };
    let mut rows = Vec::new();
    for (letter, name) in "arwdDxtXUCTcm".chars().zip(PRIVILEGES.split(' ')) {
        if let Some((_, rest)) = letters.split_once(letter) {
            let is_grantable = rest.starts_with('*').into();
            rows.push(vec![
                role(grantor)?.into(),
                role(grantee)?.into(),
                name.into(),
                is_grantable,
            ]);
        }
    }
    Ok(rows)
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
