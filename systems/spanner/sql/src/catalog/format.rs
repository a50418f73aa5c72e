//! The stored formats of definitions. The first byte of a value is its version.
//!
//! Version 1 is postcard, whose fields have only a position. `version_1.rs` has its frozen layouts.
//! Version 2 is the JSON of the current types, so a name in them is a part of the format.
//! Version 3 is the JSON of an object that is not a relation, or the OID of a dropped built-in one.
//! Version 4 is version 2 with more types of columns, and with collations. A node would take a type
//! that it lacks for text, so a new type needs a new version.
//! Version 5 is version 2 or 3 with the types of text search, inverted indexes, missing values,
//! exclusion constraints and a changed `template1`.
//!
//! A relation is written as version 1 if that loses nothing. So the nodes of earlier releases read
//! every catalog that uses no new feature. A node refuses a field or a kind that it does not know,
//! because it could not obey it.
//!
//! A new field needs only `#[serde(skip_serializing_if = "is_default")]`, and a default
//! that means what definitions meant without it. A new kind of object needs only a variant.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_values::{Error, Result, Type, error};

use super::{Index, Kind, Object, Relation, TEMPLATE_DATABASE, version_1};

const POSITIONAL: u8 = 1;
const NAMED: u8 = 2;
const OBJECT: u8 = 3;
const MORE_TYPES: u8 = 4;
const SEARCH: u8 = 5;

/// `regconfig` and its arrays. Release 4 lets a routine have them, but no column.
const REGCONFIG_OIDS: [u32; 2] = [3734, 3735];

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

/// Encodes a relation in the earliest version that has all of it.
pub fn encode_relation(relation: &Relation) -> Bytes {
    let mut version = POSITIONAL;
    if let Relation::Table(table) = relation {
        let columns = table.live_columns();
        version = columns.map(|(_, it)| first_version_with(it.ty())).fold(version, u8::max);
        if table.depends_on_collation() {
            version = MORE_TYPES;
        }
    }
    if relation.needs_release_5() {
        version = SEARCH;
    }
    if version == POSITIONAL
        && let Some(old) = version_1::Relation::of(relation)
        && old.clone().into_current() == *relation
    {
        return encode(&old);
    }
    encode_json(version.max(NAMED), relation)
}

pub fn encode_object(object: &Arc<Object>) -> Bytes {
    let is_new = object.needs_release_5() || object.oid == TEMPLATE_DATABASE;
    let version = if is_new { SEARCH } else { OBJECT };
    encode_json(version, &Entry::Object(object.clone()))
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

impl Relation {
    /// Returns whether it has a type of text search, an inverted index, an exclusion constraint or
    /// a missing value.
    pub fn needs_release_5(&self) -> bool {
        let is_new_index = |it: &Index| it.is_inverted || it.is_exclusion;
        let has_new_index =
            matches!(self, Relation::Table(it) if it.indexes.iter().any(is_new_index));
        let is_new = |oid| is_of_search(oid) || REGCONFIG_OIDS.contains(&oid);
        let has_missing = matches!(self, Relation::Table(it) if it.has_missing_values());
        has_new_index
            || has_missing
            || self.columns().iter().any(|it| !it.is_dropped && is_new(it.type_oid))
    }
}

impl Object {
    /// Returns whether it has a type of text search.
    pub fn needs_release_5(&self) -> bool {
        match &self.kind {
            Kind::Domain(domain) => is_of_search(domain.base.type_oid),
            Kind::Composite(it) => it.attributes.iter().any(|it| is_of_search(it.type_oid)),
            Kind::Routine(it) => {
                is_of_search(it.result) || it.parameters.iter().any(|it| is_of_search(it.type_oid))
            }
            _ => false,
        }
    }
}

/// Returns whether an OID is that of `tsvector`, of `tsquery`, or of their arrays. Each definition
/// asks this for all columns, so it does not search the table of types.
fn is_of_search(oid: u32) -> bool {
    matches!(oid, 3614 | 3615 | 3643 | 3645)
}

/// Returns the first version whose readers all know a type.
fn first_version_with(ty: Type) -> u8 {
    use Type::*;
    match ty {
        Array(element) => first_version_with(*element),
        Bool | Int2 | Int4 | Int8 | Float4 | Float8 | Numeric | Text | Varchar | Bpchar | Name
        | Letter | Bytea | Date | Time | Timestamp | TimestampTz | Interval | Uuid | Oid
        | Regclass | Regtype | Regnamespace | Int2Vector | OidVector | Json | Record | Void
        | Unknown | Any => POSITIONAL,
        Jsonb | Inet | Cidr | Macaddr | TimeTz | Regproc | Regprocedure | Regoper | Regoperator
        | Regrole | Regdictionary | Regcollation | Xid | Aclitem | NodeTree | Composite(_)
        | Enum(_) => NAMED,
        Bit | Varbit | Jsonpath | Range(_) | Citext | Xid8 => MORE_TYPES,
        // Only a temporary table has a `tid`, so no other node reads its values.
        TsVector | TsQuery | Regconfig | Tid => SEARCH,
    }
}

fn encode_json(version: u8, value: &impl Serialize) -> Bytes {
    let mut bytes = vec![version];
    serde_json::to_writer(&mut bytes, value).expect("A definition can be encoded.");
    bytes.into()
}

fn unknown_format() -> Error {
    error!(DATA_CORRUPTED, "the catalog has an unknown format: upgrade this node")
}
