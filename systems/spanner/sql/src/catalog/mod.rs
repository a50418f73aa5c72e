//! The definitions of all objects.
//!
//! The key of a row or an index entry is its table's OID, its index's number, and the indexed
//! values. The catalog is the table 0: a header, and one key for each relation or other object.
//! All databases share it. `format.rs` says how a definition is stored, and how to extend it.

mod access;
mod aliases;
mod changes;
mod citext;
mod composite;
mod declared;
mod derivation;
mod format;
pub mod layout;
mod locks;
mod missing;
mod namespace;
mod object;
mod partition;
mod partition_hash;
mod policy;
mod procedures;
mod relation;
mod rights;
mod routine;
mod row_types;
mod signatures;
mod stored;
mod version_1;

pub use citext::CITEXT;
pub use composite::Composite;
pub use declared::{Declared, Element, RowType};
pub use derivation::{Derivation, is_collatable};
pub use format::{decode, encode, encode_relation};
pub use layout::SystemTable;
pub use locks::{CatalogLocks, Target};
pub use namespace::*;
pub use object::*;
pub use partition::*;
pub use partition_hash::has_partition_hash;
pub use policy::{ALL_COMMANDS, Policy};
pub use procedures::{PROCEDURES, Procedure, procedure};
pub use relation::*;
pub use rights::*;
pub use routine::*;
pub use row_types::row_type_oid;
pub use spanner_values::TypeOid;
pub use stored::*;
