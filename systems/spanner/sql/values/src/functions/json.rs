//! The functions and operators of `json`, and the checks that those of `jsonb` share.

use super::{Body, Registry, Series, check_size, typed};
use crate::json::convert::{is_structured, separated, to_json, to_key};
use crate::json::raw::{Raw, checked_json};
use crate::jsonb::{Quoted, element_at};
use crate::{AggregateKind, Columns, Environment, Record, Result, Type, Value, fail};

pub(super) static TEXT_MEMBER: Columns =
    Columns::new(&[("key", Type::Text), ("value", Type::Text)]);
static MEMBER: Columns = Columns::new(&[("key", Type::Text), ("value", Type::Json)]);

pub(super) fn add(all: &mut Registry) {
    add_parts(all);
    add_sets(all);
    add_builders(all);
    all.add("json_typeof", "json: text", |a, _| Ok(Raw::check(a[0].text())?.kind().into()));
    all.add("json_array_length", "json: int4", |a, _| {
        let array = Raw::check(a[0].text())?;
        require_kind(array.kind(), "array")?;
        Ok(array.elements()?.len().into())
    });
    all.add("json_strip_nulls", "json: json", |a, _| {
        let mut text = String::new();
        Raw::read(a[0].text())?.write_without_nulls(&mut text)?;
        Ok(text.into())
    });
}

/// Fails unless a document is of the kind that a function needs.
pub(super) fn require_kind(found: &str, wanted: &str) -> Result<()> {
    if found != wanted {
        fail!(INVALID_PARAMETER, "the function needs a JSON {wanted}, but the value is: {found}");
    }
    Ok(())
}

/// Returns a row for each member of an object.
pub(super) fn member_rows(columns: &Columns, members: Vec<[Value; 2]>) -> Series {
    let shape = columns.shape();
    Box::new(members.into_iter().map(move |it| Record::value(&shape, it.into())))
}

/// Returns the keys and values of `json_object`, which are in one array or in two.
pub(super) fn text_members(arguments: &[Value]) -> Result<Vec<(&Value, &Value)>> {
    let first = arguments[0].elements();
    let members: Vec<_> = match arguments.get(1).map(Value::elements) {
        Some(values) if values.len() == first.len() => first.iter().zip(values).collect(),
        Some(_) => fail!(ARRAY_SUBSCRIPT, "mismatched array dimensions"),
        None if first.len() % 2 == 1 => {
            fail!(ARRAY_SUBSCRIPT, "array must have even number of elements")
        }
        None => first.chunks(2).map(|pair| (&pair[0], &pair[1])).collect(),
    };
    if members.iter().any(|it| it.0.is_null()) {
        fail!(NULL_NOT_ALLOWED, "null value not allowed for object key");
    }
    Ok(members)
}

/// Returns the members for arguments that alternate between a key and a value.
pub(super) fn typed_members<T>(
    arguments: &[Value],
    convert: fn(&Value, Type, &Environment) -> Result<T>,
    environment: &Environment,
) -> Result<Vec<(String, T)>> {
    let arguments = typed(arguments);
    let (pairs, []) = arguments.as_chunks::<2>() else {
        fail!(INVALID_PARAMETER, "argument list must have even number of elements")
    };
    let mut members = Vec::new();
    for [(key, key_type), (value, ty)] in pairs {
        if key.is_null() {
            fail!(INVALID_PARAMETER, "the key of an object must not be null");
        }
        members.push((to_key(key, *key_type, environment)?, convert(value, *ty, environment)?));
    }
    Ok(members)
}

fn add_parts(all: &mut Registry) {
    all.add("->", "json text: json", |a, _| Ok(as_json(member(a)?)));
    all.add("->>", "json text: text", |a, _| as_text(member(a)?));
    all.add("->", "json int4: json", |a, _| Ok(as_json(element(a)?)));
    all.add("->>", "json int4: text", |a, _| as_text(element(a)?));
    all.add("#>", "json _text: json", |a, _| Ok(as_json(follow(&a[0], a[1].elements())?)));
    all.add("#>>", "json _text: text", |a, _| as_text(follow(&a[0], a[1].elements())?));
    all.add("json_extract_path", "json text: json variadic", |a, _| {
        Ok(as_json(follow(&a[0], &a[1..])?))
    });
    all.add("json_extract_path_text", "json text: text variadic", |a, _| {
        as_text(follow(&a[0], &a[1..])?)
    });
}

fn add_sets(all: &mut Registry) {
    all.add_set("json_object_keys", "json: text", |a, _| {
        let keys = members(&a[0], |_| Ok(Value::Null))?;
        Ok(Box::new(keys.into_iter().map(|[key, _]| Ok(key))))
    });
    all.add_set("json_array_elements", "json: json as value", |a, _| {
        elements(Raw::check(a[0].text())?, |it| Ok(it.0.into()))
    });
    all.add_set("json_array_elements_text", "json: text as value", |a, _| {
        elements(Raw::read(a[0].text())?, |it| it.to_text())
    });
    all.add_records("json_each", "json: record", &MEMBER, |a, _| {
        Ok(member_rows(&MEMBER, members(&a[0], |it| Ok(it.0.into()))?))
    });
    all.add_records("json_each_text", "json: record", &TEXT_MEMBER, |a, _| {
        Ok(member_rows(&TEXT_MEMBER, members(&a[0], |it| it.to_text())?))
    });
}

fn add_builders(all: &mut Registry) {
    all.add("to_json", "any: json typed stable", convert);
    all.add("row_to_json", "record: json typed stable, record bool: json typed stable", convert);
    all.add("array_to_json", "_anyelement: json typed stable", convert);
    all.add("array_to_json", "_anyelement bool: json typed stable", convert);
    const ANYTHING: &str = ": json typed stable, any: json typed stable variadic";
    all.add("json_build_array", ANYTHING, |a, e| {
        let elements = typed(a).into_iter().map(|(value, ty)| to_json(value, ty, e));
        checked_json(format!("[{}]", elements.collect::<Result<Vec<_>>>()?.join(", ")))
    });
    all.add("json_build_object", ANYTHING, |a, e| {
        checked_json(format!("{{{}}}", member_list(&typed_members(a, to_json, e)?)))
    });
    all.add("json_object", "_text: json, _text _text: json", |a, e| {
        let mut members = Vec::new();
        for (key, value) in text_members(a)? {
            members.push((key.text().into(), to_json(value, Type::Text, e)?));
        }
        Ok(format!("{{{}}}", member_list(&members)).into())
    });
    // An aggregate has no environment, so these functions convert its inputs.
    all.define("json_agg", "any: json typed", Body::Aggregate(AggregateKind::JsonArray));
    all.add("json_agg/input", "any: any typed stable", |a, e| {
        let (value, ty) = typed(a)[0];
        let separator = if is_structured(value, ty) { ", \n " } else { ", " };
        Ok(vec![a[0].clone(), separator.into(), to_json(value, ty, e)?.into()].into())
    });
    all.define(
        "json_object_agg",
        "any any: json typed",
        Body::Aggregate(AggregateKind::JsonObject),
    );
    all.add("json_object_agg/input", "any any: any typed stable", |a, e| {
        let member = member_list(&typed_members(a, to_json, e)?);
        Ok(vec![a[0].clone(), ", ".into(), member.into()].into())
    });
}

/// Converts a value. A second argument says whether its parts have their own lines.
fn convert(arguments: &[Value], environment: &Environment) -> Result<Value> {
    let arguments = typed(arguments);
    if arguments.iter().any(|it| it.0.is_null()) {
        return Ok(Value::Null);
    }
    let is_pretty = arguments.get(1).is_some_and(|it| it.0.is_true());
    let (value, ty) = arguments[0];
    checked_json(separated(value, ty, if is_pretty { ",\n " } else { "," }, environment)?)
}

fn member_list(members: &[(String, String)]) -> String {
    let texts = members.iter().map(|(key, value)| format!("{} : {value}", Quoted(key)));
    texts.collect::<Vec<_>>().join(", ")
}

fn member(arguments: &[Value]) -> Result<Option<Raw<'_>>> {
    Raw::read(arguments[0].text())?.member(arguments[1].text())
}

fn element(arguments: &[Value]) -> Result<Option<Raw<'_>>> {
    let elements = Raw::read(arguments[0].text())?.elements()?;
    Ok(element_at(&elements, arguments[1].int()).copied())
}

fn follow<'a>(document: &'a Value, path: &[Value]) -> Result<Option<Raw<'a>>> {
    if path.iter().any(Value::is_null) {
        return Ok(None);
    }
    Raw::read(document.text())?.follow(path)
}

fn as_json(part: Option<Raw>) -> Value {
    part.map(|it| it.0).into()
}

fn as_text(part: Option<Raw>) -> Result<Value> {
    part.map_or(Ok(Value::Null), Raw::to_text)
}

fn elements(array: Raw, convert: fn(Raw) -> Result<Value>) -> Result<Series> {
    require_kind(array.kind(), "array")?;
    let elements = array.elements()?;
    check_size(elements.len() * Value::from("").size())?;
    Ok(Box::new(elements.into_iter().map(convert).collect::<Vec<_>>().into_iter()))
}

fn members(document: &Value, convert: fn(Raw) -> Result<Value>) -> Result<Vec<[Value; 2]>> {
    let object = Raw::read(document.text())?;
    require_kind(object.kind(), "object")?;
    object.members()?.into_iter().map(|(key, value)| Ok([key.into(), convert(value)?])).collect()
}
