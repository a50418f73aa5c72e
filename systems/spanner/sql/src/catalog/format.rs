//! The stored formats of definitions. The first byte of a value is its version.
//!
//! Version 1 is postcard, whose fields have only a position. `version_1.rs` has its frozen layouts.
//! Version 2 is the JSON of the current types, so a name in them is a part of the format.
//! Version 3 is the JSON of an object that is not a relation, or the OID of a dropped built-in one.
//! Version 4 is version 2 with more types of columns, and with collations.
//! Version 5 is version 2 or 3 with the types of text search, inverted indexes, missing values,
//! exclusion constraints and a changed `template1`.
//!
//! A relation is written as version 1, the shortest, if that loses nothing, and otherwise as
//! version 5. Any other object is written as version 3. A node refuses a field or a kind that it
//! does not know, because it could not obey it. It takes a type that it lacks for text.
//!
//! A new field needs only `#[serde(skip_serializing_if = "is_default")]`, and a default
//! that means what definitions meant without it. A new kind of object needs only a variant. Neither
//! may be written before the cluster has the version of the release that adds it.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_values::{Error, Result, error};

use super::{Object, Relation, version_1};

const POSITIONAL: u8 = 1;
const NAMED: u8 = 2;
const OBJECT: u8 = 3;
const MORE_TYPES: u8 = 4;
const SEARCH: u8 = 5;

/// The value of a key of the catalog.
#[derive(Serialize, Deserialize)]
pub enum Entry {
    #[serde(skip)]
    Relation(Relation),
    Object(Arc<Object>),
    Dropped(u32),
}

/// Encodes a value whose layout never changes, such as the header.
pub fn encode(value: &impl Serialize) -> Bytes {
    postcard::serialize_with_flavor(value, vec![POSITIONAL])
        .expect("A definition can be encoded.")
        .into()
}

/// Decodes the result of [`encode`].
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T> {
    let rest = bytes.strip_prefix(&[POSITIONAL]).ok_or_else(unknown_format)?;
    postcard::from_bytes(rest).map_err(|_| unknown_format())
}

/// Encodes a relation in the shortest version that has all of it.
pub fn encode_relation(relation: &Relation) -> Bytes {
    if let Some(short) = version_1::Relation::of(relation)
        && short.clone().into_current() == *relation
    {
        return encode(&short);
    }
    encode_json(SEARCH, relation)
}

pub fn encode_object(object: &Arc<Object>) -> Bytes {
    encode_json(OBJECT, &Entry::Object(object.clone()))
}

/// Encodes that a built-in object is gone.
pub fn encode_dropped(oid: u32) -> Bytes {
    encode_json(OBJECT, &Entry::Dropped(oid))
}

/// Decodes a definition of any version.
pub fn decode_entry(bytes: &[u8]) -> Result<Entry> {
    let entry = match bytes {
        [NAMED | MORE_TYPES, json @ ..] => serde_json::from_slice(json).map(Entry::Relation),
        [SEARCH, json @ ..] => {
            let relation = serde_json::from_slice(json).map(Entry::Relation);
            relation.or_else(|_| serde_json::from_slice(json))
        }
        [OBJECT, json @ ..] => serde_json::from_slice(json),
        _ => Ok(Entry::Relation(decode::<version_1::Relation>(bytes)?.into_current())),
    };
    entry.map_err(|_| unknown_format())
}

/// Returns whether a field can be left out.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn encode_json(version: u8, value: &impl Serialize) -> Bytes {
    let mut bytes = vec![version];
    serde_json::to_writer(&mut bytes, value).expect("A definition can be encoded.");
    bytes.into()
}

fn unknown_format() -> Error {
    error!(DATA_CORRUPTED, "the catalog has an unknown format: upgrade this node")
}
