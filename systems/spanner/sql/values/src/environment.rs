//! The facts that values need besides their types.

use std::sync::Arc;

use crate::{Enumeration, Result, Styles, Type, Zone, error};

/// The catalog, as values need it: the names that types such as `regclass` stand for, and enums.
pub trait Names: Send + Sync {
    /// Returns the OID of a name.
    fn find(&self, ty: Type, name: &str) -> Result<u32>;
    /// Returns the name of an OID.
    fn name(&self, ty: Type, oid: u32) -> Option<String>;

    /// Returns whether `find` and `name` know a type. The other aliases of `oid` are refused.
    fn has_names_of(&self, ty: Type) -> bool {
        matches!(ty, Type::Regclass | Type::Regtype | Type::Regnamespace)
    }

    /// Returns a partitioned relation or a partition, and then the relations above it.
    fn partition_ancestors(&self, _oid: u32) -> Vec<u32> {
        Vec::new()
    }

    /// Returns the quoted name by which a call finds a user's routine.
    fn routine_name(&self, _oid: u32) -> Option<String> {
        None
    }

    /// Returns the enum with an OID.
    fn enumeration(&self, _oid: u32) -> Option<&Enumeration> {
        None
    }
}

/// The facts that stay the same during a statement.
#[derive(Clone)]
pub struct Environment {
    /// The session's time zone.
    pub zone: Zone,
    /// The result of `now()`.
    pub transaction_start: i64,
    /// The catalog.
    pub names: Arc<dyn Names>,
    /// The text formats of values.
    pub styles: Styles,
}

impl Environment {
    /// Returns the environment in which stored texts are written and read.
    pub fn with_default_styles(&self) -> Environment {
        Environment { styles: Styles::default(), ..self.clone() }
    }

    /// Returns the definition of the enum with an OID.
    pub(crate) fn enumeration(&self, oid: u32) -> Result<&Enumeration> {
        let found = self.names.enumeration(oid);
        found.ok_or_else(|| error!(UNDEFINED_OBJECT, "type with OID {oid} does not exist"))
    }
}
