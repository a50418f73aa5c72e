//! The steps of `json_to_record` and its relatives, which the binder puts together.

use super::json::require_kind;
use super::{Registry, typed};
use crate::json::raw::Raw;
use crate::jsonb::Quoted;
use crate::{Environment, Error, Jsonb, Result, Type, Value, fail};

/// A part of a `json` or of a `jsonb`.
#[derive(Clone, Copy)]
enum Part<'a> {
    Text(Raw<'a>),
    Tree(&'a Jsonb),
}

pub(super) fn add(all: &mut Registry) {
    const SAME: &str = "json: json, jsonb: jsonb";
    all.add("json/object", SAME, |a, _| Part::of(&a[0])?.into_object());
    all.add_set("json/objects", SAME, |a, _| {
        let array = Part::of(&a[0])?;
        require_kind(array.kind(), "array")?;
        let objects = array.elements()?.into_iter().map(Part::into_object);
        Ok(Box::new(objects.collect::<Result<Vec<_>>>()?.into_iter().map(Ok)))
    });
    // The arguments are an object, a key, and the result if the object lacks that key.
    all.add("json/column", "any text any: any typed stable", |a, environment| {
        let [(object, _), (key, _), (default, ty)] = typed(a)[..] else { return Ok(Value::Null) };
        let member = match object {
            Value::Null => None,
            Value::Jsonb(document) => document.member(key.text()).map(Part::Tree),
            _ => Raw(object.text()).member(key.text())?.map(Part::Text),
        };
        member.map_or(Ok(default.clone()), |it| it.convert(ty, environment))
    });
}

impl<'a> Part<'a> {
    fn of(document: &'a Value) -> Result<Part<'a>> {
        match document {
            Value::Jsonb(tree) => Ok(Part::Tree(tree)),
            _ => Raw::read(document.text()).map(Part::Text),
        }
    }

    fn kind(self) -> &'static str {
        match self {
            Part::Text(raw) => raw.kind(),
            Part::Tree(tree) => tree.kind(),
        }
    }

    fn elements(self) -> Result<Vec<Part<'a>>> {
        Ok(match self {
            Part::Text(raw) => raw.elements()?.into_iter().map(Part::Text).collect(),
            Part::Tree(tree) => tree.elements().iter().map(Part::Tree).collect(),
        })
    }

    fn into_object(self) -> Result<Value> {
        require_kind(self.kind(), "object")?;
        Ok(match self {
            Part::Text(raw) => raw.0.into(),
            Part::Tree(tree) => tree.clone().into(),
        })
    }

    fn convert(self, ty: Type, environment: &Environment) -> Result<Value> {
        let kind = self.kind();
        if kind == "null" {
            return Ok(Value::Null);
        } else if let Type::Array(element) = ty
            && kind != "string"
        {
            return self.convert_array(*element, environment);
        }
        let text = match self {
            Part::Tree(tree) if ty == Type::Jsonb => return Ok(tree.clone().into()),
            Part::Tree(tree) => tree.to_text(),
            Part::Text(raw) => raw.to_text()?,
        };
        if kind == "string" && matches!(ty, Type::Json | Type::Jsonb) {
            return ty.parse(&Quoted(text.text()).to_string(), environment);
        }
        ty.parse(text.text(), environment)
    }

    fn convert_array(self, element: Type, environment: &Environment) -> Result<Value> {
        if self.kind() != "array" {
            fail!(INVALID_TEXT, "expected JSON array");
        }
        let parts = self.elements()?;
        if parts.first().is_some_and(|it| it.kind() == "array") {
            return Err(Error::unsupported("an array of several dimensions"));
        }
        let values = parts.into_iter().map(|it| it.convert(element, environment));
        Ok(values.collect::<Result<Vec<_>>>()?.into())
    }
}
