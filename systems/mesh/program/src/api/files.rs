//! Files that define services and checks.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use commands::file;
use mesh::{Check, Instance, MAX_INSTANCES};
use serde_json::{Map, Value};

use super::definition::{self, Fields};

/// The places that define an agent's own instances and its node.
#[derive(Clone)]
pub struct Sources {
    /// The files and folders.
    pub paths: Vec<PathBuf>,
    pub node_meta: BTreeMap<String, String>,
}

/// The content of one file.
#[derive(Default)]
pub struct Definitions {
    pub instances: Vec<Instance>,
    /// The checks that stand by themselves, each with the ID of its instance if it has one.
    checks: Vec<(Option<String>, Check)>,
}

impl Sources {
    /// Returns all instances, or what is wrong with the first bad file.
    pub fn read(&self) -> Result<Vec<Instance>, String> {
        let mut instances = Vec::new();
        let mut further = Vec::new();
        let mut owners = BTreeMap::new();
        for path in self.paths.iter().map(|it| list(it)).collect::<Result<Vec<_>, _>>()?.concat() {
            let fail = |why: String| file::fail(&path, why).to_string();
            let text = file::read(&path).map_err(|failure| failure.to_string())?;
            let found = parse(&text).map_err(fail)?;
            let inner = found.instances.iter().flat_map(|instance| &instance.checks);
            let checks = inner.chain(found.checks.iter().map(|(_, check)| check));
            let services = found.instances.iter().map(|instance| ("service", &instance.id));
            for (kind, id) in services.chain(checks.map(|check| ("check", &check.definition.id))) {
                if let Some(first) = owners.insert((kind, id.clone()), path.clone()) {
                    let first = first.display();
                    return Err(fail(format!("{first} has a {kind} with the ID {id:?} already")));
                }
            }
            instances.extend(found.instances);
            further.extend(found.checks.into_iter().map(|check| (path.clone(), check)));
        }
        if instances.len() > MAX_INSTANCES {
            return Err(format!("an agent has at most {MAX_INSTANCES} instances"));
        }
        let mut node = Instance { meta: self.node_meta.clone(), ..Instance::node(true) };
        node.validate()?;
        for (path, (id, check)) in further {
            let fail = |why: String| file::fail(&path, why).to_string();
            let owner = match id {
                None => &mut node,
                Some(id) => {
                    let found = instances.iter_mut().find(|instance| instance.id == id);
                    found
                        .ok_or_else(|| fail(format!("no file has a service with the ID {id:?}")))?
                }
            };
            owner.checks.push(check);
            owner.validate().map_err(fail)?;
        }
        // Even an empty one is stored, because the agent adds its address.
        instances.push(node);
        Ok(instances)
    }
}

/// Reads one file. It has the fields `service`, `services`, `check` and `checks` as in Consul's
/// files, or one definition of a service as in its API, or a list of them.
pub fn parse(text: &str) -> Result<Definitions, String> {
    let is_wrapper = |fields: &Map<String, Value>| {
        let has = |name: &str| fields.keys().any(|key| key.eq_ignore_ascii_case(name));
        has("service") || has("services") || !has("name") && (has("check") || has("checks"))
    };
    let (services, checks) = match definition::parse(text.as_bytes())? {
        Value::Array(list) => (list, Vec::new()),
        Value::Object(fields) if is_wrapper(&fields) => {
            let mut fields = Fields::new("the file", fields.into())?;
            let services = take_all(&mut fields, ["service", "services"])?;
            let checks = take_all(&mut fields, ["check", "checks"])?;
            fields.finish().map(|()| (services, checks))?
        }
        one => (vec![one], Vec::new()),
    };
    let mut found = Definitions::default();
    for (number, value) in (1..).zip(services) {
        let instance = definition::instance(value);
        found.instances.push(instance.map_err(|why| format!("in service {number}, {why}"))?);
    }
    for (number, value) in (1..).zip(checks) {
        let check = definition::further_check(value);
        found.checks.push(check.map_err(|why| format!("in check {number}, {why}"))?);
    }
    Ok(found)
}

/// Takes fields that each have one definition or a list.
fn take_all(fields: &mut Fields, names: [&str; 2]) -> Result<Vec<Value>, String> {
    let mut all = Vec::new();
    for name in names {
        match fields.take(name)? {
            Some(Value::Array(list)) => all.extend(list),
            other => all.extend(other),
        }
    }
    Ok(all)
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
