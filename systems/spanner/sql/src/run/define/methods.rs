//! The access methods, operator classes and storage parameters that a definition may name.
//!
//! Every index orders text by code points, so each class of a B-tree has the order of its type.

use spanner_syntax::ast::{SCHEMA_SEPARATOR, StorageParameters};
use spanner_values::{Error, Result, Type, fail, parse_bool};

use crate::catalog::{Method, Namespace, TRIGRAM_CLASSES, TRIGRAMS, is_trigram_class};

/// The extension that lets a `gin` index have keys of plain types.
pub const BTREE_GIN: &str = "btree_gin";

const TABLE_PARAMETERS: &str = "\
    autovacuum_analyze_scale_factor autovacuum_analyze_threshold autovacuum_enabled \
    autovacuum_freeze_max_age autovacuum_freeze_min_age autovacuum_freeze_table_age \
    autovacuum_multixact_freeze_max_age autovacuum_multixact_freeze_min_age \
    autovacuum_multixact_freeze_table_age autovacuum_vacuum_cost_delay \
    autovacuum_vacuum_cost_limit autovacuum_vacuum_insert_scale_factor \
    autovacuum_vacuum_insert_threshold autovacuum_vacuum_scale_factor \
    autovacuum_vacuum_threshold fillfactor log_autovacuum_min_duration parallel_workers \
    toast_tuple_target user_catalog_table vacuum_index_cleanup vacuum_truncate";

pub fn find_method(name: Option<&str>) -> Result<Method> {
    let Some(name) = name else { return Ok(Method::Btree) };
    match Method::ALL.into_iter().find(|it| it.name() == name) {
        Some(method) => Ok(method),
        None if name == "spgist" => Err(Error::unsupported("the access method spgist")),
        None => fail!(UNDEFINED_OBJECT, "access method \"{name}\" does not exist"),
    }
}

/// Returns the name of an operator class without its schema. Fails if that schema lacks it.
pub fn find_class<'a>(names: &Namespace, written: &'a str) -> Result<&'a str> {
    let (schema, name) = match written.split_once(SCHEMA_SEPARATOR) {
        Some((schema, name)) => (Some(names.find_schema(schema)?.oid), name),
        None => (None, written),
    };
    let home = names.extension(TRIGRAMS).map(|it| it.properties.schema);
    let exists = match schema {
        Some(_) => is_trigram_class(name) && schema == home,
        None => !is_trigram_class(name) || names.search_order().any(|it| Some(it) == home),
    };
    if !exists {
        fail!(UNDEFINED_OBJECT, "operator class \"{name}\" does not exist");
    }
    Ok(name)
}

/// Checks the operator class of a key. Returns it, unless it is the default of its type.
pub fn check_class(
    names: &Namespace,
    method: Method,
    ty: Type,
    class: Option<&str>,
) -> Result<Option<String>> {
    let mut default = default_class(method, ty);
    let is_scalar = !matches!(ty, Type::Range(_) | Type::TsQuery | Type::Citext);
    if method == Method::Gin && is_scalar && names.extension(BTREE_GIN).is_some() {
        default = default.or(default_class(Method::Btree, ty));
    }
    let Some(class) = class else {
        if default.is_none() {
            fail!(
                UNDEFINED_OBJECT,
                "data type {ty} has no default operator class for access method \"{}\"",
                method.name()
            );
        }
        return Ok(None);
    };
    let fits = match (method, class) {
        _ if default.as_deref() == Some(class) => return Ok(None),
        (
            Method::Btree | Method::Hash,
            "text_pattern_ops" | "varchar_pattern_ops" | "varchar_ops",
        ) => {
            matches!(ty, Type::Text | Type::Varchar)
        }
        (Method::Btree | Method::Hash, "bpchar_pattern_ops") => ty == Type::Bpchar,
        (Method::Gin, "jsonb_path_ops") => ty == Type::Jsonb,
        (Method::Gist, "inet_ops") => matches!(ty, Type::Inet | Type::Cidr),
        _ if TRIGRAM_CLASSES.contains(&(method, class)) => {
            matches!(ty, Type::Text | Type::Varchar | Type::Citext)
        }
        _ if is_trigram_class(class) => {
            let method = method.name();
            fail!(UNDEFINED_OBJECT, "operator class \"{class}\" does not exist for {method}")
        }
        _ => return Err(Error::unsupported(format!("the operator class {class} for {ty}"))),
    };
    if !fits {
        fail!(TYPE_MISMATCH, "operator class \"{class}\" does not accept data type {ty}");
    }
    Ok(Some(class.into()))
}

/// Sets or resets the storage parameters of an index with a method, or else of a table.
pub fn set_parameters(
    options: &mut Vec<String>,
    method: Option<Method>,
    changes: &StorageParameters,
) -> Result<()> {
    let known = match method {
        None => TABLE_PARAMETERS,
        Some(Method::Btree) => "fillfactor deduplicate_items",
        Some(Method::Hash) => "fillfactor",
        Some(Method::Gist) => "fillfactor buffering",
        Some(Method::Gin) => "fastupdate gin_pending_list_limit",
        Some(Method::Brin) => "pages_per_range autosummarize",
    };
    for (name, value) in changes {
        options.retain(|it| it.split('=').next() != Some(name));
        let Some(value) = value else { continue };
        if name == "oids" && method.is_none() && parse_bool(value) == Some(false) {
            continue;
        } else if !known.split(' ').any(|it| it == name) {
            fail!(INVALID_PARAMETER, "unrecognized parameter \"{name}\"");
        } else if value.parse::<f64>().is_err() && parse_bool(value).is_none() && value != "auto" {
            fail!(INVALID_PARAMETER, "invalid value for parameter \"{name}\": {value}");
        }
        options.push(format!("{name}={value}"));
    }
    Ok(())
}

fn default_class(method: Method, ty: Type) -> Option<String> {
    let stem = match ty {
        _ if !ty.is_comparable() => return None,
        Type::Array(_) => "array".into(),
        Type::Enum(_) => "enum".into(),
        Type::Range(_) if method == Method::Gist => return Some("range_ops".into()),
        Type::TsVector | Type::TsQuery if method == Method::Gist => {
            return Some(ty.name() + "_ops");
        }
        Type::Varchar | Type::Unknown => "text".into(),
        Type::Cidr => "inet".into(),
        _ => ty.name(),
    };
    match (method, stem.as_str()) {
        (Method::Btree | Method::Hash, _) | (Method::Gin, "array" | "jsonb" | "tsvector") => {
            Some(format!("{stem}_ops"))
        }
        (Method::Gin | Method::Gist, _) | (Method::Brin, "array" | "bool" | "enum" | "jsonb") => {
            None
        }
        (Method::Brin, "inet") => Some("inet_inclusion_ops".into()),
        (Method::Brin, _) => Some(format!("{stem}_minmax_ops")),
    }
}
