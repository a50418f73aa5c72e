//! Collects the licences of the libraries in the programs. Most must accompany a binary.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde_json::Value;

use crate::process::Run;
use crate::systems::programs;
use crate::workspace::cargo;

/// Returns a list of the libraries with the name of each licence, and then each distinct text once.
pub fn of_libraries(host: &str) -> Result<String> {
    let mut tree = cargo("tree --locked --edges=normal,no-proc-macro --prefix=none");
    let tree = tree.args(programs().flat_map(|program| ["-p", program])).read()?;
    let linked: BTreeSet<&str> = tree.lines().map(|line| line.trim_end_matches(" (*)")).collect();
    let metadata = cargo("metadata --locked --format-version=1 --filter-platform").arg(host).read();
    let metadata: Value = serde_json::from_str(&metadata?)?;

    let mut page = "The programs contain these libraries.\n\n".to_string();
    let mut texts: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for package in metadata["packages"].as_array().context("Cargo lists no packages")? {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let library = format!("{} v{}", field("name"), field("version"));
        // The tree has a path after each of our own crates, so they are not found.
        if linked.contains(&*library) {
            page += &format!("{library}: {}, {}\n", field("license"), field("repository"));
            for file in find_licences(&Path::new(field("manifest_path")).with_file_name(""))? {
                let text = String::from_utf8_lossy(&fs::read(file)?).trim().to_string();
                texts.entry(text).or_default().insert(library.clone());
            }
        }
    }
    for (text, libraries) in texts {
        page += &format!("\n==== {}\n\n{text}\n", Vec::from_iter(libraries).join("\n==== "));
    }
    Ok(page)
}

/// Returns the licence files in a directory and below it, where a crate may keep C code.
fn find_licences(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.file_type()?.is_dir() {
            found.extend(find_licences(&entry.path())?);
        } else if ["LICEN", "COPYING", "COPYRIGHT", "NOTICE", "license"]
            .iter()
            .any(|it| name.starts_with(it))
        {
            found.push(entry.path());
        }
    }
    Ok(found)
}
