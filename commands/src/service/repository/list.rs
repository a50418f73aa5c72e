//! `repository list`.

use archive::Moment;
use archive::repository::{Backup, Window};
use serde_json::{Value, json};
use table::{Column, Table};

use super::vault::Vault;
use crate::cluster::top::bytes;
use crate::failure::Failure;
use crate::print::{print_json, print_line, print_notice};
use crate::program::asks_for_json;

pub fn print(vault: &Vault) -> Result<(), Failure> {
    let catalog = vault.repository.catalog().map_err(|why| vault.fail(why))?;
    let windows = vault.repository.windows(&catalog.usable).map_err(|why| vault.fail(why))?;
    let mut warnings = Vec::from_iter(catalog.broken.values().cloned());
    if !windows.is_empty() && warnings.is_empty() {
        warnings.extend(vault.repository.plan(&catalog, None).err().map(|why| why.to_string()));
    }
    warnings.iter().for_each(|why| print_notice(format_args!("WARNING: {why}")));
    if asks_for_json() {
        let good = catalog.usable.iter().rfind(|backup| backup.is_good());
        let window = |it: &Window| json!({ "from": it.from.to_string(), "to": it.to.to_string() });
        return print_json(&json!({
            "system": vault.traits.system,
            "cluster": catalog.owner(),
            "backups": Vec::from_iter(catalog.usable.iter().map(describe)),
            "windows": Vec::from_iter(windows.iter().map(window)),
            "age_seconds": good.map(|it| Moment::now().since(it.description.time).as_secs()),
            "warnings": warnings,
        }));
    }
    let mut table = Table::new([
        Column::left("time", 27),
        Column::left("kind", 9),
        Column::right("size", 10),
        Column::right("stored", 10),
        Column::left("contents", 0),
    ]);
    for backup in &catalog.usable {
        let Backup { description, stored_bytes, .. } = backup;
        let warnings = description.warnings.iter().map(|why| format!("; WARNING: {why}"));
        let contents = description.contents.clone() + &String::from_iter(warnings);
        let sizes = [backup.bytes, *stored_bytes].map(bytes);
        table.push([&description.time, &kind(backup), &sizes[0], &sizes[1], &contents]);
    }
    print_line(table.to_string().trim_end());
    if let Some(owner) = catalog.owner() {
        print_line(format_args!("The repository belongs to the cluster {owner}."));
    }
    for Window { from, to, .. } in windows.iter().filter(|window| window.from < window.to) {
        print_line(format_args!("Every moment from {from} to {to} can be restored."));
    }
    Ok(())
}

/// Returns the JSON of a backup.
pub fn describe(backup: &Backup) -> Value {
    json!({
        "name": backup.name,
        "time": backup.description.time.to_string(),
        "kind": kind(backup),
        "bytes": backup.bytes,
        "stored_bytes": backup.stored_bytes,
        "contents": backup.description.contents,
        "warnings": backup.description.warnings,
    })
}

pub fn kind(backup: &Backup) -> &'static str {
    if backup.parent.is_some() { "increment" } else { "full" }
}
