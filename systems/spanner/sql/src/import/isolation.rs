//! Keeps the default isolation level of a backup in a cluster whose flags give another one.

use std::collections::BTreeMap;

use bytes::Bytes;
use spanner_values::Result;

use crate::catalog::{ALL_DATABASES, Catalog, HEADER_KEY, Kind, Object, Setting, encode};

const SETTING: &str = "default_transaction_isolation";

/// Returns the keys of a catalog, in which each database without a level of its own has this one.
///
/// # Errors
/// Fails if the catalog has an unknown format.
pub fn with_default_isolation(
    entries: Vec<(Bytes, Bytes)>,
    level: &str,
) -> Result<Vec<(Bytes, Bytes)>> {
    let old = Catalog::decode(&entries)?;
    let mut new = old.clone();
    for object in old.objects.values() {
        let mut object = Object::clone(object);
        if let Kind::Database { settings } = &mut object.kind
            && settings.iter().all(|it| it.name != SETTING)
        {
            let value = level.into();
            settings.push(Setting { database: ALL_DATABASES, name: SETTING.into(), value });
            new.put_object(object.into());
        }
    }
    // The nodes read a catalog again only if its header has changed, and an empty one has none.
    new.header.version += 1;
    let mut entries = BTreeMap::from_iter(entries);
    entries.insert(HEADER_KEY.into(), encode(&new.header));
    entries.extend(new.object_changes(&old).into_iter().filter_map(|(key, it)| Some((key, it?))));
    Ok(entries.into_iter().collect())
}
