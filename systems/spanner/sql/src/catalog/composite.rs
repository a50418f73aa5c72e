//! The composite types of users.
//!
//! No column holds one, so no stored row depends on their attributes.

use serde::{Deserialize, Serialize};
use spanner_values::{Columns, Identity, Result, Type};

use super::relation::Column;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Composite {
    /// The OID under which `pg_class` and `pg_attribute` list it.
    pub class: u32,
    /// A dropped attribute keeps its place.
    pub attributes: Vec<Column>,
}

impl Composite {
    /// Returns the type of its values, given its OID.
    pub fn ty(&self, oid: u32) -> Result<Type> {
        let live = self.attributes.iter().filter(|it| !it.is_dropped);
        let columns = Vec::from_iter(live.clone().map(|it| (it.name.clone(), it.ty())));
        let modifiers = live.map(|it| it.modifier).collect();
        let identity = Identity { oid, modifiers, field_oids: Vec::new() };
        Columns::intern_as(&columns, Some(identity)).map(Type::Composite)
    }
}
