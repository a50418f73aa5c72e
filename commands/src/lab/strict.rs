//! Reads typed values from JSON that people edit. A key that would be ignored is an error, and
//! every error says where it is.

use std::cell::RefCell;

use serde::de::value::{Error, MapDeserializer, SeqDeserializer, StrDeserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, IntoDeserializer,
    VariantAccess, Visitor,
};
use serde_json::Value;

use super::json::Json;
use super::legacy;

/// Reads a document; `name` says which former names it may have. The error lists all unknown keys.
pub fn read<T: DeserializeOwned>(name: &str, json: &Json) -> Result<T, String> {
    let problems = RefCell::default();
    let result =
        T::deserialize(Place { json, owner: name, path: String::new(), problems: &problems });
    let Problems { mut unknown_keys, failed_at } = problems.take();
    let more = unknown_keys.len().saturating_sub(MAX_LISTED);
    unknown_keys.truncate(MAX_LISTED);
    unknown_keys.extend((more > 0).then(|| format!("{more} more keys are unknown")));
    match result {
        _ if !unknown_keys.is_empty() => Err(unknown_keys.join("\n  ")),
        Ok(value) => Ok(value),
        Err(error) => Err(format!("{}{error}", prefix(&failed_at.unwrap_or_default()))),
    }
}

/// How many unknown keys an error lists.
const MAX_LISTED: usize = 10;

#[derive(Default)]
struct Problems {
    unknown_keys: Vec<String>,
    /// The path of the innermost value that could not be read.
    failed_at: Option<String>,
}

/// A value in a document.
struct Place<'a> {
    json: &'a Json,
    /// The current name of the field that holds the value or its array.
    owner: &'a str,
    /// The way from the top of the document: `faults[2].fault`.
    path: String,
    problems: &'a RefCell<Problems>,
}

impl<'a> Place<'a> {
    fn field(&self, name: &str, owner: &'a str, json: &'a Json) -> Place<'a> {
        let dot = if self.path.is_empty() { "" } else { "." };
        Place { json, owner, path: format!("{}{dot}{name}", self.path), ..*self }
    }

    /// Remembers where an error arose.
    fn locate<T>(&self, result: Result<T, Error>) -> Result<T, Error> {
        result.inspect_err(|_| {
            self.problems.borrow_mut().failed_at.get_or_insert_with(|| self.path.clone());
        })
    }

    /// Returns whether to read a field. A former name beside the current one must have the same
    /// value: the `--json` of releases 2 to 5 has both.
    fn admits(&self, name: &str, value: &Json, known: &[&str]) -> bool {
        let current = legacy::current_field(self.owner, name);
        let problem = match self.json.get(current).filter(|_| current != name) {
            _ if !known.contains(&current) => unknown("key", name, known),
            None => return true,
            Some(other) if other == value => return false,
            Some(_) => format!("{name:?} is a former name of {current:?}, and differs: remove it"),
        };
        self.problems.borrow_mut().unknown_keys.push(format!("{}{problem}", prefix(&self.path)));
        false
    }
}

fn prefix(path: &str) -> String {
    if path.is_empty() { String::new() } else { format!("in {path}: ") }
}

/// Describes an unknown name, with the known one that it most resembles.
fn unknown(what: &str, name: &str, known: &[&str]) -> String {
    /// The Jaro-Winkler similarity from which a name is suggested.
    const SIMILAR: f64 = 0.8;
    let similarity =
        |other: &str| strsim::jaro_winkler(&name.to_lowercase(), &other.to_lowercase());
    let closest = known.iter().max_by(|a, b| similarity(a).total_cmp(&similarity(b)));
    match closest.filter(|closest| similarity(closest) >= SIMILAR) {
        Some(closest) => format!("there is no {what} {name:?}; did you mean {closest:?}?"),
        None => format!("there is no {what} {name:?}; the {what}s are: {}", known.join(", ")),
    }
}

impl<'a> IntoDeserializer<'a, Error> for Place<'a> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'a> Deserializer<'a> for Place<'a> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Error> {
        self.locate(match self.json {
            Json::Scalar(value) => value.deserialize_any(visitor).map_err(Error::custom),
            Json::Array(items) => {
                let item =
                    |(index, json)| Place { json, path: format!("{}[{index}]", self.path), ..self };
                SeqDeserializer::new(items.iter().enumerate().map(item)).deserialize_any(visitor)
            }
            Json::Object(fields) => {
                let fields =
                    fields.iter().map(|(name, json)| (&**name, self.field(name, name, json)));
                MapDeserializer::new(fields).deserialize_any(visitor)
            }
        })
    }

    fn deserialize_struct<V: Visitor<'a>>(
        self,
        _: &'static str,
        known: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let Json::Object(fields) = self.json else {
            let keys = known.join(", ");
            return self
                .locate(Err(Error::custom(format!("expected an object with the keys {keys}"))));
        };
        let admitted = fields.iter().filter(|(name, value)| self.admits(name, value, known));
        let fields = admitted.map(|(name, json)| {
            let current = legacy::current_field(self.owner, name);
            (current, self.field(name, current, json))
        });
        // All keys are checked before the first value can fail.
        let fields: Vec<_> = fields.collect();
        self.locate(MapDeserializer::new(fields.into_iter()).deserialize_any(visitor))
    }

    fn deserialize_enum<V: Visitor<'a>>(
        self,
        of: &'static str,
        known: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        static NOTHING: Json = Json::Scalar(Value::Null);
        let (name, content) = match self.json {
            Json::Scalar(Value::String(name)) => (name, &NOTHING),
            Json::Object(fields) if fields.len() == 1 => (&fields[0].0, &fields[0].1),
            _ => {
                let why = format!("expected exactly one of {}", known.join(", "));
                return self.locate(Err(Error::custom(why)));
            }
        };
        let current = legacy::current_variant(of, name);
        self.locate(match known.contains(&current) {
            true => visitor.visit_enum(self.field(name, current, content)),
            false => Err(Error::custom(unknown("kind", name, known))),
        })
    }

    fn deserialize_option<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.json {
            Json::Scalar(Value::Null) => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'a>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    serde::forward_to_deserialize_any! {
        <W: Visitor<'a>>
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq tuple tuple_struct map identifier ignored_any
    }
}

/// The content of an enum's variant. Its owner is the name of the variant.
impl<'a> EnumAccess<'a> for Place<'a> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'a>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        Ok((seed.deserialize(StrDeserializer::new(self.owner))?, self))
    }
}

impl<'a> VariantAccess<'a> for Place<'a> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        serde::Deserialize::deserialize(self)
    }

    fn newtype_variant_seed<S: DeserializeSeed<'a>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'a>>(self, _: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_any(visitor)
    }

    fn struct_variant<V: Visitor<'a>>(
        self,
        known: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_struct("", known, visitor)
    }
}
