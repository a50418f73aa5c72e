//! Functions of arrays, and functions that return rows.

use super::{Body, Registry, Series, check_size};
use crate::value::check_records;
use crate::{Columns, Error, Record, Result, Type, Value, Zone, code, fail};

static ELEMENT_AND_PLACE: Columns = Columns::new(&[("x", Type::Int2), ("n", Type::Int4)]);

pub(super) fn add(all: &mut Registry) {
    all.add("greatest", "any: any variadic nullable", |a, _| {
        check_records(a)?;
        Ok(a.iter().rev().filter(|it| !it.is_null()).max().cloned().unwrap_or_default())
    });
    all.add("least", "any: any variadic nullable", |a, _| {
        check_records(a)?;
        Ok(a.iter().min().cloned().unwrap_or_default())
    });
    all.add("array_element", "_anyelement int4: any", |a, _| Ok(element(a, 1)));
    all.add("array_element", "int2vector int4: int2, oidvector int4: oid", |a, _| {
        Ok(element(a, 0))
    });
    all.add("array/slice", "_anyelement int4 int4: _anyelement", |a, _| {
        let elements = a[0].elements();
        let end = a[2].int().clamp(0, elements.len() as i64);
        Ok(elements[(a[1].int() - 1).clamp(0, end) as usize..end as usize].to_vec().into())
    });
    all.define(
        "array/slice",
        "int2vector int4 int4: _int2, oidvector int4 int4: _oid",
        Body::Missing,
    );
    all.add("array/matrix", "_anyelement: _anyelement", |a, _| {
        check_matrix(a[0].elements()).map(|()| a[0].clone())
    });
    all.add("cardinality", "_anyelement: int4", |a, _| Ok(a[0].elements().len().into()));
    all.add("array_length array_upper", "_anyelement int4: int4", |a, _| Ok(length(a).into()));
    all.add("array_upper", "int2vector int4: int4", |a, _| Ok(length(a).map(|it| it - 1).into()));
    all.add("array_lower", "_anyelement int4: int4", |a, _| Ok(length(a).map(|_| 1).into()));
    all.add("array_lower", "int2vector int4: int4", |a, _| Ok(length(a).map(|_| 0).into()));
    all.add("|| array_cat", "_anyelement _anyelement: _anyelement nullable", |a, _| {
        let has_any = !a.iter().all(Value::is_null);
        Ok(has_any.then(|| [a[0].elements(), a[1].elements()].concat()).into())
    });
    all.add("|| array_append", "_anyelement any: _anyelement nullable", |a, _| {
        Ok([a[0].elements(), &a[1..]].concat().into())
    });
    all.add("|| array_prepend", "any _anyelement: _anyelement nullable", |a, _| {
        Ok([&a[..1], a[1].elements()].concat().into())
    });
    all.add("array_remove", "_anyelement any: _anyelement nullable", |a, _| {
        check_records(a)?;
        let kept = a[0].elements().iter().filter(|it| **it != a[1]).cloned();
        Ok((!a[0].is_null()).then(|| Vec::from_iter(kept)).into())
    });
    all.add("array_position", "_anyelement any: int4 nullable", |a, _| {
        check_records(a)?;
        Ok(a[0].elements().iter().position(|it| *it == a[1]).map(|index| index + 1).into())
    });
    const PAIR: &str = "_anyelement _anyelement: bool";
    all.add("@>", PAIR, |a, _| Ok(found(&a[1], &a[0])?.all(|is_found| is_found).into()));
    all.add("<@", PAIR, |a, _| Ok(found(&a[0], &a[1])?.all(|is_found| is_found).into()));
    all.add("&&", PAIR, |a, _| Ok(found(&a[0], &a[1])?.any(|is_found| is_found).into()));
    add_texts(all);
    add_sets(all);
    add_shapes(all);
    add_searches(all);
}

fn add_texts(all: &mut Registry) {
    const JOIN: &str = "_text text: text nullable, _text text text: text nullable";
    all.add("array_to_string", JOIN, |a, _| {
        if a[0].is_null() || a[1].is_null() {
            return Ok(Value::Null);
        }
        let null = a.get(2).unwrap_or(&Value::Null);
        let shown = a[0].elements().iter().map(|it| if it.is_null() { null } else { it });
        let parts: Vec<_> = shown.filter(|it| !it.is_null()).map(Value::text).collect();
        check_size(parts.iter().map(|it| it.len()).sum())?;
        check_size(parts.len().saturating_mul(a[1].text().len()))?;
        Ok(parts.join(a[1].text()).into())
    });
    const SPLIT: &str = "text text: _text nullable, text text text: _text nullable";
    all.add("string_to_array", SPLIT, |a, _| split(a));
    all.add_set("string_to_table", &SPLIT.replace("_text", "text"), |a, _| {
        Ok(Box::new(split(a)?.elements().to_vec().into_iter().map(Ok)))
    });
}

fn split(arguments: &[Value]) -> Result<Value> {
    check_size(arguments[0].text().len().saturating_mul(8))?;
    let parts: Vec<Value> = match (arguments[0].text(), arguments[1].text()) {
        _ if arguments[0].is_null() => return Ok(Value::Null),
        (text, _) if arguments[1].is_null() => {
            text.chars().map(|it| it.to_string().into()).collect()
        }
        ("", _) => Vec::new(),
        (text, "") => vec![text.into()],
        (text, separator) => text.split(separator).map(Value::from).collect(),
    };
    let or_null = |part| if arguments.get(2) == Some(&part) { Value::Null } else { part };
    Ok(parts.into_iter().map(or_null).collect::<Vec<_>>().into())
}

fn add_shapes(all: &mut Registry) {
    all.add("array_ndims", "_anyelement: int4", |a, _| {
        Ok(if a[0].elements().is_empty() { Value::Null } else { 1.into() })
    });
    all.add("array_dims", "_anyelement: text", |a, _| Ok(dimensions(&a[0], 1)));
    all.add("array_dims", "int2vector: text, oidvector: text", |a, _| Ok(dimensions(&a[0], 0)));
    all.add("array_upper", "oidvector int4: int4", |a, _| Ok(length(a).map(|it| it - 1).into()));
    all.add("array_lower", "oidvector int4: int4", |a, _| Ok(length(a).map(|_| 0).into()));
    all.add("trim_array", "_anyelement int4: _anyelement", |a, _| {
        let count = a[0].elements().len() as i64;
        if !(0..=count).contains(&a[1].int()) {
            fail!(ARRAY_SUBSCRIPT, "number of elements to trim must be between 0 and {count}");
        }
        Ok(a[0].elements()[..(count - a[1].int()) as usize].to_vec().into())
    });
    all.add("array_fill", "any _int4: _anyelement nullable", |a, _| {
        let count = match a[1].elements() {
            sizes if a[1].is_null() || sizes.contains(&Value::Null) => {
                fail!(NULL_NOT_ALLOWED, "the dimensions of an array cannot be null")
            }
            [] => 0,
            [count] => usize::try_from(count.int()).unwrap_or(usize::MAX),
            _ => return Err(Error::unsupported("an array of several dimensions")),
        };
        check_size(count.saturating_mul(a[0].size()))?;
        Ok(vec![a[0].clone(); count].into())
    });
    // JDBC's driver reads the keys of indexes through this function of `information_schema`.
    let signatures = "int2vector: record, _int2: record";
    all.add_records("_pg_expandarray", signatures, &ELEMENT_AND_PLACE, |a, _| {
        let shape = ELEMENT_AND_PLACE.shape();
        let pairs = a[0].elements().to_vec().into_iter().zip(1i64..);
        Ok(Box::new(pairs.map(move |(it, place)| Record::value(&shape, vec![it, place.into()]))))
    });
}

fn add_searches(all: &mut Registry) {
    all.add("array_position", "_anyelement any int4: int4 nullable", |a, _| {
        check_records(a)?;
        if a[2].is_null() && !a[0].elements().is_empty() {
            fail!(NULL_NOT_ALLOWED, "initial position must not be null");
        }
        Ok(positions(a).find(|it| *it >= a[2].int()).into())
    });
    all.add("array_positions", "_anyelement any: _int4 nullable", |a, _| {
        check_records(a)?;
        let found: Vec<Value> = positions(a).map(Value::Int).collect();
        Ok(if a[0].is_null() { Value::Null } else { found.into() })
    });
    all.add("array_replace", "_anyelement any any: _anyelement nullable", |a, _| {
        check_records(a)?;
        check_size(positions(a).count().saturating_mul(a[2].size()))?;
        let replaced = a[0].elements().iter().map(|it| if *it == a[1] { &a[2] } else { it });
        Ok(if a[0].is_null() { Value::Null } else { replaced.cloned().collect::<Vec<_>>().into() })
    });
    all.add("width_bucket", "any _anyelement: int4", |a, _| {
        if a[1].elements().contains(&Value::Null) {
            fail!(NULL_NOT_ALLOWED, "thresholds array must not contain NULLs");
        }
        Ok(a[1].elements().partition_point(|it| *it <= a[0]).into())
    });
}

/// Returns the subscripts at which an array has a value.
fn positions(arguments: &[Value]) -> impl Iterator<Item = i64> {
    (1..).zip(arguments[0].elements()).filter(|it| *it.1 == arguments[1]).map(|it| it.0)
}

fn dimensions(array: &Value, first: usize) -> Value {
    match array.elements().len() {
        0 if first == 1 => Value::Null,
        count => format!("[{first}:{}]", (first + count) as i64 - 1).into(),
    }
}

fn add_sets(all: &mut Registry) {
    let mut add = |name, signatures, body| all.define(name, signatures, Body::Set(body));
    add("unnest", "_anyelement: any", |a, _| {
        let array = a[0].clone();
        Ok(Box::new((0..array.elements().len()).map(move |it| Ok(array.elements()[it].clone()))))
    });
    add("generate_subscripts", "_anyelement int4: int4", |a, _| {
        Ok(Box::new((1..=length(a).unwrap_or(0)).map(|it| Ok(it.into()))))
    });
    add("generate_subscripts", "_anyelement int4 bool: int4", |a, _| {
        let (count, is_reversed) = (length(a).unwrap_or(0), a[2].is_true());
        let subscripts = (1..=count).map(move |it| if is_reversed { count + 1 - it } else { it });
        Ok(Box::new(subscripts.map(|it| Ok(it.into()))))
    });
    add("generate_subscripts", "int2vector int4: int4, oidvector int4: int4", |a, _| {
        Ok(Box::new((0..length(a).unwrap_or(0)).map(|it| Ok(it.into()))))
    });
    let integers = "int4 int4: int4, int4 int4 int4: int4, int8 int8: int8, int8 int8 int8: int8";
    add("generate_series", integers, |a, _| {
        let step = a.get(2).map_or(1, Value::int);
        series(a, step.signum(), move |last| Ok(last.int().checked_add(step).into()))
    });
    let numerics = "numeric numeric: numeric, numeric numeric numeric: numeric";
    add("generate_series", numerics, |a, _| {
        if a.iter().any(|it| !matches!(it.numeric(), crate::Numeric::Finite(..))) {
            fail!(INVALID_PARAMETER, "the bounds and the step of a series must be finite");
        }
        let step = a.get(2).map_or(crate::Numeric::new(1, 0), |it| it.numeric().clone());
        series(a, step.sign(), move |last| match last.numeric().add(&step) {
            // A number that is too large for the type is also past the end.
            Err(error) if error.code == code::OUT_OF_RANGE => Ok(Value::Null),
            next => Ok(next?.into()),
        })
    });
    add("generate_series", "timestamp timestamp interval: timestamp", |a, _| times(a, None));
    add("generate_series", "timestamptz timestamptz interval: timestamptz", |a, environment| {
        times(a, Some(environment.zone.clone()))
    });
}

fn element(arguments: &[Value], first: i64) -> Value {
    arguments[0].elements().get((arguments[1].int() - first) as usize).cloned().unwrap_or_default()
}

fn length(arguments: &[Value]) -> Option<i64> {
    Some(arguments[0].elements().len() as i64).filter(|count| *count > 0 && arguments[1].int() == 1)
}

/// Returns, for each element of one array, whether the other has it.
fn found<'a>(wanted: &'a Value, among: &'a Value) -> Result<impl Iterator<Item = bool>> {
    check_records(&[wanted.clone(), among.clone()])?;
    let among: std::collections::BTreeSet<_> = among.elements().iter().collect();
    Ok(wanted.elements().iter().map(move |it| !it.is_null() && among.contains(it)))
}

fn times(arguments: &[Value], zone: Option<Zone>) -> Result<Series> {
    let step = arguments[2].interval();
    let next = move |last: &Value| Ok(step.add_to(last.int(), zone.as_ref())?.into());
    series(arguments, step.span().signum() as i64, next)
}

fn series(
    bounds: &[Value],
    sign: i64,
    next: impl Fn(&Value) -> Result<Value> + Send + Sync + 'static,
) -> Result<Series> {
    if sign == 0 {
        fail!(INVALID_PARAMETER, "step size cannot equal zero");
    }
    let end = bounds[1].clone();
    let is_within = move |it: &Value| !it.is_null() && it.cmp(&end) as i64 != sign;
    let all = std::iter::successors(Some(Ok(bounds[0].clone())), move |last: &Result<Value>| {
        last.as_ref().ok().map(&next)
    });
    Ok(Box::new(all.take_while(move |it| it.as_ref().map_or(true, &is_within))))
}

/// Fails unless some arrays can be the rows of an array of two dimensions.
fn check_matrix(rows: &[Value]) -> Result<()> {
    for row in rows {
        if row.is_null() {
            fail!(NULL_NOT_ALLOWED, "cannot accumulate null arrays");
        } else if row.elements().len() != rows[0].elements().len() {
            fail!(ARRAY_SUBSCRIPT, "cannot accumulate arrays of different dimensionality");
        } else if row.elements().is_empty() {
            fail!(ARRAY_SUBSCRIPT, "cannot accumulate empty arrays");
        }
    }
    Ok(())
}
