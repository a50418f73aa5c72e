//! The functions and operators of `jsonb`.

use std::collections::BTreeSet;

use super::json::{TEXT_MEMBER, member_rows, require_kind, text_members, typed_members};
use super::{Body, Registry, Series, typed};
use crate::json::convert::to_jsonb;
use crate::json::edit::Edit;
use crate::jsonb::element_at;
use crate::{AggregateKind, Columns, Jsonb, Result, Type, Value, fail};

static MEMBER: Columns = Columns::new(&[("key", Type::Text), ("value", Type::Jsonb)]);

pub(super) fn add(all: &mut Registry) {
    add_parts(all);
    add_tests(all);
    add_changes(all);
    add_sets(all);
    add_builders(all);
    all.add("jsonb_typeof", "jsonb: text", |a, _| Ok(a[0].jsonb().kind().into()));
    all.add("jsonb_array_length", "jsonb: int4", |a, _| {
        require_kind(a[0].jsonb().kind(), "array")?;
        Ok(a[0].jsonb().elements().len().into())
    });
    all.add("jsonb_pretty", "jsonb: text", |a, _| {
        let mut text = String::new();
        a[0].jsonb().write_pretty(0, &mut text)?;
        Ok(text.into())
    });
}

fn add_parts(all: &mut Registry) {
    all.add("->", "jsonb text: jsonb", |a, _| Ok(a[0].jsonb().member(a[1].text()).cloned().into()));
    all.add("->>", "jsonb text: text", |a, _| Ok(as_text(a[0].jsonb().member(a[1].text()))));
    all.add("->", "jsonb int4: jsonb", |a, _| Ok(element(a).cloned().into()));
    all.add("->>", "jsonb int4: text", |a, _| Ok(as_text(element(a))));
    all.add("#>", "jsonb _text: jsonb", |a, _| {
        Ok(a[0].jsonb().follow(a[1].elements()).cloned().into())
    });
    all.add("#>>", "jsonb _text: text", |a, _| Ok(as_text(a[0].jsonb().follow(a[1].elements()))));
    all.add("jsonb_extract_path", "jsonb text: jsonb variadic", |a, _| {
        Ok(a[0].jsonb().follow(&a[1..]).cloned().into())
    });
    all.add("jsonb_extract_path_text", "jsonb text: text variadic", |a, _| {
        Ok(as_text(a[0].jsonb().follow(&a[1..])))
    });
}

/// JDBC reads a question mark as a parameter, so its users call the operators by their names.
fn add_tests(all: &mut Registry) {
    all.add("@> jsonb_contains", "jsonb jsonb: bool", |a, _| {
        Ok(a[0].jsonb().contains(a[1].jsonb())?.into())
    });
    all.add("<@ jsonb_contained", "jsonb jsonb: bool", |a, _| {
        Ok(a[1].jsonb().contains(a[0].jsonb())?.into())
    });
    all.add("? jsonb_exists", "jsonb text: bool", |a, _| {
        let (document, key) = (a[0].jsonb(), a[1].text());
        let is_element = document.as_elements().iter().any(|it| it.is_string(key));
        Ok((is_element || document.member(key).is_some()).into())
    });
    all.add("?| jsonb_exists_any", "jsonb _text: bool", |a, _| {
        Ok((!texts(a[1].elements()).is_disjoint(&keys(a[0].jsonb()))).into())
    });
    all.add("?& jsonb_exists_all", "jsonb _text: bool", |a, _| {
        Ok(texts(a[1].elements()).is_subset(&keys(a[0].jsonb())).into())
    });
}

fn add_changes(all: &mut Registry) {
    const AT_PATH: &str = "jsonb _text jsonb: jsonb, jsonb _text jsonb bool: jsonb";
    all.add("|| jsonb_concat", "jsonb jsonb: jsonb", |a, _| {
        a[0].jsonb().concatenate(a[1].jsonb()).checked()
    });
    all.add("-", "jsonb text: jsonb", |a, _| without_keys(a[0].jsonb(), &a[1..]));
    all.add("-", "jsonb _text: jsonb", |a, _| without_keys(a[0].jsonb(), a[1].elements()));
    all.add("-", "jsonb int4: jsonb", |a, _| {
        require_kind(a[0].jsonb().kind(), "array")?;
        edit(a[0].jsonb(), &[a[1].int().to_string().into()], Edit::Delete)
    });
    all.add("#- jsonb_delete_path", "jsonb _text: jsonb", |a, _| delete(a));
    all.add("jsonb_set", AT_PATH, |a, _| set(a, a[2].jsonb()));
    let lax = format!("{AT_PATH}, jsonb _text jsonb bool text: jsonb");
    all.add("jsonb_set_lax", &lax.replace(": jsonb", ": jsonb nullable"), |a, _| set_lax(a));
    all.add("jsonb_insert", AT_PATH, |a, _| {
        let is_after = a.get(3).is_some_and(Value::is_true);
        let insert = if is_after { Edit::InsertAfter } else { Edit::InsertBefore };
        edit(a[0].jsonb(), a[1].elements(), insert(a[2].jsonb()))
    });
    all.add("jsonb_strip_nulls", "jsonb: jsonb", |a, _| Ok(a[0].jsonb().without_nulls().into()));
}

fn add_sets(all: &mut Registry) {
    all.add_set("jsonb_object_keys", "jsonb: text", |a, _| {
        let keys = members(a[0].jsonb(), |_| Value::Null)?;
        Ok(Box::new(keys.into_iter().map(|[key, _]| Ok(key))))
    });
    all.add_set("jsonb_array_elements", "jsonb: jsonb as value", |a, _| {
        elements(a[0].jsonb().clone(), |it| it.clone().into())
    });
    all.add_set("jsonb_array_elements_text", "jsonb: text as value", |a, _| {
        elements(a[0].jsonb().clone(), Jsonb::to_text)
    });
    all.add_records("jsonb_each", "jsonb: record", &MEMBER, |a, _| {
        Ok(member_rows(&MEMBER, members(a[0].jsonb(), |it| it.clone().into())?))
    });
    all.add_records("jsonb_each_text", "jsonb: record", &TEXT_MEMBER, |a, _| {
        Ok(member_rows(&TEXT_MEMBER, members(a[0].jsonb(), Jsonb::to_text)?))
    });
}

fn add_builders(all: &mut Registry) {
    const ANYTHING: &str = ": jsonb typed stable, any: jsonb typed stable variadic";
    all.add("to_jsonb", "any: jsonb typed stable", |a, e| match typed(a)[0] {
        (Value::Null, _) => Ok(Value::Null),
        (value, ty) => Ok(to_jsonb(value, ty, e)?.into()),
    });
    all.add("jsonb_build_array", ANYTHING, |a, e| {
        let elements = typed(a).into_iter().map(|(value, ty)| to_jsonb(value, ty, e));
        Jsonb::Array(elements.collect::<Result<_>>()?).checked()
    });
    all.add("jsonb_build_object", ANYTHING, |a, e| {
        let members = typed_members(a, to_jsonb, e)?.into_iter();
        Jsonb::object(members.map(|(key, value)| (key.into(), value)).collect()).checked()
    });
    all.add("jsonb_object", "_text: jsonb, _text _text: jsonb", |a, e| {
        let mut members = Vec::new();
        for (key, value) in text_members(a)? {
            members.push((key.text().into(), to_jsonb(value, Type::Text, e)?));
        }
        Ok(Jsonb::object(members).into())
    });
    // An aggregate has no environment, so these functions convert its inputs.
    all.define("jsonb_agg", "any: jsonb typed", Body::Aggregate(AggregateKind::JsonbArray));
    all.add("jsonb_agg/input", "any: any typed stable", |a, e| {
        let (value, ty) = typed(a)[0];
        Ok(vec![a[0].clone(), to_jsonb(value, ty, e)?.into()].into())
    });
    let object = Body::Aggregate(AggregateKind::JsonbObject);
    all.define("jsonb_object_agg", "any any: jsonb typed", object);
    all.add("jsonb_object_agg/input", "any any: any typed stable", |a, e| {
        let (key, value) = typed_members(a, to_jsonb, e)?.remove(0);
        Ok(vec![a[0].clone(), key.into(), value.into()].into())
    });
}

/// Returns the result of `->` with a subscript, for which a scalar is an array of one element.
fn element(arguments: &[Value]) -> Option<&Jsonb> {
    match arguments[0].jsonb() {
        Jsonb::Object(_) => None,
        document => element_at(document.as_elements(), arguments[1].int()),
    }
}

fn as_text(part: Option<&Jsonb>) -> Value {
    part.map_or(Value::Null, Jsonb::to_text)
}

fn is_empty(document: &Jsonb) -> bool {
    !document.is_scalar() && document.elements().is_empty() && document.members().is_empty()
}

/// Returns the keys of an object, or the strings of anything else.
fn keys(document: &Jsonb) -> BTreeSet<&str> {
    let mut keys: BTreeSet<&str> = document.members().iter().map(|it| &*it.0).collect();
    for element in document.as_elements() {
        if let Jsonb::String(text) = element {
            keys.insert(text);
        }
    }
    keys
}

fn texts(values: &[Value]) -> BTreeSet<&str> {
    values.iter().filter(|it| !it.is_null()).map(Value::text).collect()
}

fn without_keys(document: &Jsonb, keys: &[Value]) -> Result<Value> {
    let keys = texts(keys);
    let is_kept = |it: &&Jsonb| !matches!(it, Jsonb::String(text) if keys.contains(&**text));
    Ok(Value::Jsonb(match document {
        Jsonb::Array(elements) => Jsonb::Array(elements.iter().filter(is_kept).cloned().collect()),
        Jsonb::Object(members) => {
            Jsonb::Object(members.iter().filter(|it| !keys.contains(&*it.0)).cloned().collect())
        }
        _ => fail!(INVALID_PARAMETER, "cannot delete from scalar"),
    }))
}

fn set(arguments: &[Value], new: &Jsonb) -> Result<Value> {
    let path = arguments[1].elements();
    match arguments[0].jsonb() {
        document if arguments.get(3).is_none_or(Value::is_true) => {
            edit(document, path, Edit::Set(new))
        }
        document if is_empty(document) => Ok(arguments[0].clone()),
        document => edit(document, path, Edit::Replace(new)),
    }
}

/// Sets a member. The last argument says what a new value of NULL means.
fn set_lax(arguments: &[Value]) -> Result<Value> {
    if [0, 1, 3].iter().any(|it| arguments.get(*it).is_some_and(Value::is_null)) {
        return Ok(Value::Null);
    }
    let new = &arguments[2];
    match arguments.get(4) {
        Some(Value::Null) => fail!(INVALID_PARAMETER, "the treatment of NULL must not be null"),
        Some(treatment) if new.is_null() => match treatment.text() {
            "use_json_null" => set(arguments, &Jsonb::Null),
            "delete_key" => delete(arguments),
            "return_target" => Ok(arguments[0].clone()),
            "raise_exception" => fail!(NULL_NOT_ALLOWED, "JSON value must not be null"),
            other => fail!(INVALID_PARAMETER, "\"{other}\" is no treatment of NULL"),
        },
        _ => set(arguments, new.jsonb()),
    }
}

fn delete(arguments: &[Value]) -> Result<Value> {
    match arguments[0].jsonb() {
        document if is_empty(document) => Ok(arguments[0].clone()),
        document => edit(document, arguments[1].elements(), Edit::Delete),
    }
}

fn edit(document: &Jsonb, path: &[Value], edit: Edit) -> Result<Value> {
    if document.is_scalar() {
        fail!(INVALID_PARAMETER, "cannot change a path in scalar");
    } else if path.is_empty() {
        return Ok(document.clone().into());
    }
    document.edited(path, 0, edit)?.checked()
}

fn elements(array: Jsonb, convert: fn(&Jsonb) -> Value) -> Result<Series> {
    require_kind(array.kind(), "array")?;
    Ok(Box::new((0..array.elements().len()).map(move |it| Ok(convert(&array.elements()[it])))))
}

fn members(object: &Jsonb, convert: fn(&Jsonb) -> Value) -> Result<Vec<[Value; 2]>> {
    require_kind(object.kind(), "object")?;
    Ok(object.members().iter().map(|it| [Value::Text(it.0.clone()), convert(&it.1)]).collect())
}
