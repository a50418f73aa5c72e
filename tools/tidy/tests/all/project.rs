//! Reads the project's files and crates.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// Generated code, to which the style does not apply.
const GENERATED: &str = "systems/etcd/api/src/etcd/generated";

/// A crate of the workspace.
pub struct Crate {
    pub name: String,
    /// Its folder, from the root.
    pub folder: String,
    /// The crates that its library and programs may use, our own and others.
    pub dependencies: Vec<String>,
    /// Whether `cargo test` runs the tests inside its library.
    pub runs_unit_tests: bool,
}

pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("It is in tools/.").into()
}

pub fn read(file: &str) -> String {
    fs::read_to_string(root().join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// Returns every file with this ending that is not generated: its path from the root, and its text.
pub fn files(ending: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    let mut folders = vec![root()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("The project can be read.") {
            let path = entry.expect("The project can be read.").path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if path.is_dir() && name != "target" && !name.starts_with('.') {
                folders.push(path);
            } else if name.ends_with(ending) {
                let file = path.strip_prefix(root()).unwrap_or(&path).display().to_string();
                found.push((file.clone(), read(&file)));
            }
        }
    }
    found.retain(|(file, _)| !file.starts_with(GENERATED));
    found.sort();
    assert!(found.len() > 50, "The project has more files than {}.", found.len());
    found
}

/// Runs Cargo, and returns what it prints.
pub fn cargo(arguments: &[&str]) -> String {
    let mut cargo = Command::new(env!("CARGO"));
    let output = cargo.args(arguments).arg("--locked").current_dir(root()).output();
    let output = output.expect("Cargo is installed.");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub fn crates() -> Vec<Crate> {
    let metadata = cargo(&["metadata", "--no-deps", "--format-version=1"]);
    let metadata: Value = serde_json::from_str(&metadata).expect("Cargo prints JSON.");
    let text = |value: &Value| value.as_str().expect("It is a string.").to_string();
    let list = |value: &Value| value.as_array().cloned().expect("It is a list.");
    let prefix = text(&metadata["workspace_root"]) + "/";
    let read = |package: Value| {
        let used = list(&package["dependencies"]).into_iter().filter(|it| it["kind"].is_null());
        let is_library =
            |target: &Value| target["kind"][0] == "lib" || target["kind"][0] == "proc-macro";
        let is_tested = |target: &Value| is_library(target) && target["test"] == true;
        Crate {
            name: text(&package["name"]),
            folder: text(&package["manifest_path"]).replace(&prefix, "").replace("/Cargo.toml", ""),
            dependencies: used.map(|dependency| text(&dependency["name"])).collect(),
            runs_unit_tests: list(&package["targets"]).iter().any(is_tested),
        }
    };
    list(&metadata["packages"]).into_iter().map(read).collect()
}

pub fn report(violations: &[String]) {
    assert!(violations.is_empty(), "{} violations:\n{}", violations.len(), violations.join("\n"));
}
