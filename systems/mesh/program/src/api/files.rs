//! Files that define services.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use commands::file;
use mesh::{Instance, MAX_INSTANCES};
use serde_json::Value;

use super::definition::{self, Fields};

/// Returns the instances of some files and folders, or what is wrong with the first bad file.
pub fn read(paths: &[PathBuf]) -> Result<Vec<Instance>, String> {
    let (mut instances, mut owners) = (Vec::new(), BTreeMap::new());
    for path in paths.iter().map(|path| list(path)).collect::<Result<Vec<_>, _>>()?.concat() {
        let fail = |why: String| file::fail(&path, why).to_string();
        let text = file::read(&path).map_err(|failure| failure.to_string())?;
        for instance in parse(&text).map_err(fail)? {
            let checks = instance.checks.iter().map(|check| ("check", &check.definition.id));
            for (kind, id) in [("service", &instance.id)].into_iter().chain(checks) {
                if let Some(first) = owners.insert((kind, id.clone()), path.clone()) {
                    let first = first.display();
                    return Err(fail(format!("{first} has a {kind} with the ID {id:?} already")));
                }
            }
            instances.push(instance);
        }
    }
    match instances.len() > MAX_INSTANCES {
        true => Err(format!("an agent has at most {MAX_INSTANCES} instances")),
        false => Ok(instances),
    }
}

/// Returns the instances of one file: `{"service": {...}}` and `{"services": [...]}` as in Consul's
/// files, or one definition as in its API, or a list of them.
pub fn parse(text: &str) -> Result<Vec<Instance>, String> {
    let is_wrapper = |key: &String| ["service", "services"].contains(&&*key.to_ascii_lowercase());
    let definitions = match definition::parse(text.as_bytes())? {
        Value::Array(list) => list,
        Value::Object(fields) if fields.keys().any(is_wrapper) => {
            let (mut fields, mut all) = (Fields::new("the file", fields.into())?, Vec::new());
            for value in [fields.take("service")?, fields.take("services")?].into_iter().flatten() {
                all.extend(if let Value::Array(list) = value { list } else { vec![value] });
            }
            fields.finish().map(|()| all)?
        }
        one => vec![one],
    };
    let read = |(number, value)| {
        definition::instance(value).map_err(|why| format!("in service {number}, {why}"))
    };
    (1..).zip(definitions).map(read).collect()
}

/// Returns a file, or the files of JSON in a folder. Editors and Kubernetes leave others there.
fn list(path: &Path) -> Result<Vec<PathBuf>, String> {
    let has =
        |file: &Path, end: &str| file.extension().is_some_and(|it| it.eq_ignore_ascii_case(end));
    let mut files = vec![path.to_path_buf()];
    if path.is_dir() {
        let found = path.read_dir().and_then(|all| all.map(|it| Ok(it?.path())).collect());
        files = found.map_err(|error| file::fail(path, error).to_string())?;
        let is_hidden =
            |it: &Path| it.file_name().is_some_and(|it| it.as_encoded_bytes()[0] == b'.');
        files.retain(|file| (has(file, "json") || has(file, "hcl")) && !is_hidden(file));
        files.sort();
    }
    match files.iter().find(|file| has(file, "hcl")) {
        Some(file) => Err(file::fail(file, "HCL is not supported: write it as JSON").to_string()),
        None => Ok(files),
    }
}
