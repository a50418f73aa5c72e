//! The stored formats of definitions. The first byte of a value is its version.
//!
//! Version 1 is postcard, whose fields have only a position. `version_1.rs` has its frozen layouts.
//! Version 2 is the JSON of the current types, so a name in them is a part of the format.
//!
//! A relation is written as version 1 if that loses nothing. So the nodes of earlier releases read
//! every catalog that uses no new feature. A node refuses a field or a kind that it does not know,
//! because it could not obey it.
//!
//! A new field needs only `#[serde(skip_serializing_if = "format::is_default")]`, and a default
//! that means what definitions meant without it. A new kind of object needs only a variant.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_values::{Error, Result, error};

use super::{Relation, version_1};

const POSITIONAL: u8 = 1;
const NAMED: u8 = 2;

/// Encodes a value whose layout never changes, such as the header.
pub fn encode(value: &impl Serialize) -> Bytes {
    postcard::to_extend(value, vec![POSITIONAL]).expect("A definition can be encoded.").into()
}

/// Decodes the result of [`encode`].
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T> {
    let rest = bytes.strip_prefix(&[POSITIONAL]).ok_or_else(unknown_format)?;
    postcard::from_bytes(rest).map_err(|_| unknown_format())
}

/// Encodes a relation in the earliest version that has all of it.
pub fn encode_relation(relation: &Relation) -> Bytes {
    if let Some(old) = version_1::Relation::of(relation)
        && old.clone().into_current() == *relation
    {
        return encode(&old);
    }
    let mut bytes = vec![NAMED];
    serde_json::to_writer(&mut bytes, relation).expect("A definition can be encoded.");
    bytes.into()
}

/// Decodes a relation of any version.
pub fn decode_relation(bytes: &[u8]) -> Result<Relation> {
    match bytes.strip_prefix(&[NAMED]) {
        Some(json) => serde_json::from_slice(json).map_err(|_| unknown_format()),
        None => decode(bytes).map(version_1::Relation::into_current),
    }
}

/// Returns whether a field can be left out.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn unknown_format() -> Error {
    error!(DATA_CORRUPTED, "the catalog has an unknown format: upgrade this node")
}
