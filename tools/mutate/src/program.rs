//! Builds one program that contains all mutants.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{BufRead, BufReader};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::mutants::{Mutant, Name};
use crate::operators::Operator::{RemovedReturn, RemovedStatement};
use crate::switches::{self, Switched};
use crate::targets::read_file;

/// The program with all mutants that compile.
pub struct Program {
    /// Its file.
    pub file: PathBuf,
    /// The numbers of the mutants that do not compile.
    pub invalid: BTreeSet<u32>,
    /// A hash of its source.
    pub source: String,
}

/// Directories of a project that hold nothing to compile.
const SKIPPED: &[&str] = &["target", ".git", "synod-data"];

/// The crates in which the commands spend their time, beside those with mutants.
const OPTIMIZED: &[&str] =
    &["model", "monitors", "simulator", "checker", "exhibit", "storage", "libmimalloc-sys"];

/// The maximum number of attempts. The compiler reports errors in several phases, and each attempt
/// removes the mutants that it names.
const MAX_ATTEMPTS: usize = 20;

/// Copies a project to `folder`, adds a switch for every mutant, and compiles the program `name`.
/// Reports each step to `progress`.
///
/// # Errors
/// The original source does not compile, or a file cannot be read or written.
pub fn build(
    root: &Path,
    folder: &Path,
    name: &str,
    mutants: &[Mutant],
    progress: &dyn Fn(&str),
) -> Result<Program, String> {
    let copy = folder.join("source");
    let files: BTreeSet<&str> = mutants.iter().map(|mutant| &mutant.name.file[..]).collect();
    let packages = files.into_iter().map(|file| package_of(root, file));
    let packages: BTreeSet<String> = packages.collect::<Result<_, _>>()?;
    let invalid = BTreeSet::new();
    let mut build = Build { root, copy: &copy, folder, mutants, packages: &packages, invalid };
    let known = folder.join(format!("invalid-{name}.json"));
    let names: BTreeSet<Name> = fs::read_to_string(&known)
        .ok()
        .and_then(|text| serde_json::from_str(&text).ok())
        .unwrap_or_default();
    let is_known = |mutant: &&Mutant| names.contains(&mutant.name);
    build.invalid = mutants.iter().filter(is_known).map(|mutant| mutant.number).collect();
    let crates: Vec<&str> = packages.iter().flat_map(|name| ["-p", name]).collect();
    for attempt in 1..=MAX_ATTEMPTS {
        progress(&format!("checking {} mutants, attempt {attempt}", build.valid()));
        let files = build.write()?;
        let errors = build.cargo("check", &crates)?;
        if errors.is_empty() {
            break;
        }
        build.remove_invalid(&files, &errors)?;
        let invalid = mutants.iter().filter(|mutant| build.invalid.contains(&mutant.number));
        let names: Vec<&Name> = invalid.map(|mutant| &mutant.name).collect();
        let text = serde_json::to_string(&names).expect("Names can be written as JSON.");
        fs::write(&known, text).map_err(|error| error.to_string())?;
    }
    progress(&format!("compiling one program with {} mutants", build.valid()));
    let errors = build.cargo("build", &["-p", name, "--bin", name])?;
    if let Some(error) = errors.first() {
        return Err(format!("the project does not compile:\n{}", rendered(error)));
    }
    let source = hash(&copy)?;
    Ok(Program { file: folder.join("build/debug").join(name), invalid: build.invalid, source })
}

/// Returns the name of the package that a source file belongs to.
fn package_of(root: &Path, file: &str) -> Result<String, String> {
    let manifest = manifest_of(file);
    let text = read_file(root, &manifest)?;
    let name = text.lines().find_map(|line| line.strip_prefix("name = "));
    Ok(name.ok_or(format!("{manifest} names no package"))?.trim_matches('"').to_string())
}

fn manifest_of(file: &str) -> String {
    format!("{}Cargo.toml", file.split("src/").next().unwrap_or_default())
}

struct Build<'a> {
    root: &'a Path,
    copy: &'a Path,
    folder: &'a Path,
    mutants: &'a [Mutant],
    /// The packages that contain mutants.
    packages: &'a BTreeSet<String>,
    invalid: BTreeSet<u32>,
}

impl Build<'_> {
    fn valid(&self) -> usize {
        self.mutants.len() - self.invalid.len()
    }

    /// Updates the copy of the project. Returns the files that contain switches.
    fn write(&self) -> Result<BTreeMap<String, Switched>, String> {
        let mut by_file: BTreeMap<&String, Vec<&Mutant>> = BTreeMap::new();
        for mutant in self.mutants.iter().filter(|m| !self.invalid.contains(&m.number)) {
            by_file.entry(&mutant.name.file).or_default().push(mutant);
        }
        let mut switched = BTreeMap::new();
        for (file, mutants) in by_file {
            let text = read_file(self.root, file)?;
            switched.insert(file.clone(), switches::add(&text, &mutants));
        }
        let mut changed: BTreeMap<String, String> =
            switched.iter().map(|(file, switched)| (file.clone(), switched.text.clone())).collect();
        for manifest in switched.keys().map(|file| manifest_of(file)) {
            let text = read_file(self.root, &manifest)?;
            let dependencies = text.split("[dev-dependencies]").next().unwrap_or_default();
            if !dependencies.contains("\nmodel.") {
                changed.insert(manifest, text + "\n[dependencies.model]\nworkspace = true\n");
            }
        }
        let model = "model/src/lib.rs";
        changed.insert(model.into(), read_file(self.root, model)? + switches::FUNCTION);
        mirror(self.root, self.copy, "", &changed).map_err(|error| {
            format!("cannot copy the project to {}: {error}", self.copy.display())
        })?;
        Ok(switched)
    }

    /// Runs cargo on the copy. Returns the errors that the compiler reports.
    fn cargo(&self, command: &str, arguments: &[&str]) -> Result<Vec<Value>, String> {
        let mut cargo = Command::new("cargo");
        cargo.args([command, "--quiet", "--message-format=json"]).args(arguments);
        cargo.arg("--manifest-path").arg(self.copy.join("Cargo.toml"));
        cargo.arg("--target-dir").arg(self.folder.join("build"));
        // An incremental build inlines so little that simulations take several times as long.
        cargo.env("CARGO_INCREMENTAL", "0");
        for name in OPTIMIZED.iter().copied().chain(self.packages.iter().map(String::as_str)) {
            for setting in ["opt-level=2", "debug-assertions=false", "overflow-checks=true"] {
                cargo.arg(format!("--config=profile.dev.package.{name}.{setting}"));
            }
        }
        // Nobody debugs this program, and it compiles faster without line tables.
        cargo.env("CARGO_PROFILE_DEV_DEBUG", "false");
        // The settings that built this tool must not affect the build of the project.
        cargo.env_remove("RUSTFLAGS").env_remove("CARGO_TARGET_DIR");
        let errors = fs::File::create(self.folder.join("cargo.log"));
        cargo.stderr(errors.map_err(|error| error.to_string())?).stdout(Stdio::piped());
        let mut child = cargo.spawn().map_err(|error| format!("cannot start cargo: {error}"))?;
        let output = child.stdout.take().expect("The output is a pipe.");
        let messages = BufReader::new(output).lines().map_while(Result::ok);
        let messages = messages.filter_map(|line| serde_json::from_str::<Value>(&line).ok());
        let is_error = |message: &Value| message["message"]["level"] == "error";
        let errors: Vec<Value> = messages.filter(is_error).map(|m| m["message"].clone()).collect();
        let status = child.wait().map_err(|error| error.to_string())?;
        if !status.success() && errors.is_empty() {
            let log = fs::read_to_string(self.folder.join("cargo.log")).unwrap_or_default();
            return Err(format!("cargo {command} failed:\n{log}"));
        }
        Ok(errors)
    }

    /// Removes the mutants in which the compiler found errors.
    fn remove_invalid(
        &mut self,
        files: &BTreeMap<String, Switched>,
        errors: &[Value],
    ) -> Result<(), String> {
        let before = self.invalid.len();
        for error in errors {
            let found = culprits(files, error);
            let is_end = |number: &u32| {
                let is_it = |m: &Mutant| {
                    m.number == *number && matches!(m.operator, RemovedReturn | RemovedStatement)
                };
                self.mutants.iter().any(is_it)
            };
            match found.is_empty() {
                // Without a `return` or `drop` between them, two uses of a value can exclude each
                // other.
                true => self.invalid.extend(between(files, error).into_iter().filter(is_end)),
                false => self.invalid.extend(found),
            }
        }
        if self.invalid.len() > before {
            return Ok(());
        }
        let text = errors.first().map(rendered).unwrap_or_default();
        Err(format!("the project does not compile, and no mutant is the reason:\n{text}"))
    }
}

fn rendered(error: &Value) -> String {
    error["rendered"].as_str().unwrap_or_default().to_string()
}

/// Returns the mutants whose own code an error names, or else those of the smallest site around it.
fn culprits(files: &BTreeMap<String, Switched>, error: &Value) -> Vec<u32> {
    let mut spans: Vec<&Value> = error["spans"].as_array().into_iter().flatten().collect();
    spans.sort_by_key(|span| span["is_primary"] != true);
    let places = || {
        spans.iter().filter_map(|span| {
            let number = |name: &str| span[name].as_u64().map(|number| number as usize);
            let file = files.get(span["file_name"].as_str()?)?;
            Some((file, number("byte_start")?..number("byte_end")?))
        })
    };
    let overlaps = |a: &Range<usize>, b: &Range<usize>| a.start < b.end && b.start < a.end;
    let own = places().find_map(|(file, place)| {
        let own = file.own.iter().filter(|(_, own)| overlaps(own, &place));
        own.min_by_key(|(_, own)| own.len()).map(|(number, _)| vec![*number])
    });
    let around = || {
        places().find_map(|(file, place)| {
            let contains = |site: &Range<usize>| site.start <= place.start && place.end <= site.end;
            let sites = file.sites.iter().filter(|(site, _)| contains(site));
            sites.min_by_key(|(site, _)| site.len()).map(|(_, numbers)| numbers.clone())
        })
    };
    own.or_else(around).unwrap_or_default()
}

/// Returns the mutants in the code between the places that an error names.
fn between(files: &BTreeMap<String, Switched>, error: &Value) -> Vec<u32> {
    let spans = || error["spans"].as_array().into_iter().flatten();
    let file = spans().find_map(|span| files.get(span["file_name"].as_str()?));
    let ends = |name: &str| spans().filter_map(|span| span[name].as_u64()).collect::<Vec<u64>>();
    let begin = ends("byte_start").into_iter().min().unwrap_or(0) as usize;
    let end = ends("byte_end").into_iter().max().unwrap_or(0) as usize;
    let sites = file.into_iter().flat_map(|file| &file.sites);
    let inside = sites.filter(|(site, _)| begin <= site.start && site.end <= end);
    inside.flat_map(|(_, numbers)| numbers.clone()).collect()
}

/// Copies a directory with other texts for some files. Leaves equal files as they are, so that
/// cargo compiles only what has changed, and deletes files that no longer exist.
fn mirror(
    root: &Path,
    copy: &Path,
    folder: &str,
    changed: &BTreeMap<String, String>,
) -> std::io::Result<()> {
    fs::create_dir_all(copy.join(folder))?;
    let mut names = BTreeSet::new();
    for entry in fs::read_dir(root.join(folder))? {
        let entry = entry?;
        let name = entry.file_name();
        if SKIPPED.iter().any(|skipped| name == *skipped) {
            continue;
        }
        let path = match folder {
            "" => name.to_string_lossy().into_owned(),
            _ => format!("{folder}/{}", name.to_string_lossy()),
        };
        if entry.file_type()?.is_dir() {
            mirror(root, copy, &path, changed)?;
        } else {
            let text = match changed.get(&path) {
                Some(text) => text.clone().into_bytes(),
                None => fs::read(entry.path())?,
            };
            if fs::read(copy.join(&path)).ok().as_ref() != Some(&text) {
                fs::write(copy.join(&path), text)?;
            }
        }
        names.insert(name);
    }
    for entry in fs::read_dir(copy.join(folder))? {
        let entry = entry?;
        if !names.contains(&entry.file_name()) {
            match entry.file_type()?.is_dir() {
                true => fs::remove_dir_all(entry.path())?,
                false => fs::remove_file(entry.path())?,
            }
        }
    }
    Ok(())
}

/// Returns a hash of all sources in a directory.
fn hash(folder: &Path) -> Result<String, String> {
    use std::hash::{DefaultHasher, Hash, Hasher};
    let mut hasher = DefaultHasher::new();
    let mut folders = vec![folder.to_path_buf()];
    let failed = |error: std::io::Error| error.to_string();
    while let Some(folder) = folders.pop() {
        let entries = fs::read_dir(folder).map_err(failed)?;
        let mut paths = entries.map(|entry| Ok(entry.map_err(failed)?.path()));
        let mut paths: Vec<PathBuf> = paths.by_ref().collect::<Result<_, String>>()?;
        paths.sort();
        for path in paths {
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|end| end == "rs" || end == "toml") {
                fs::read(&path).map_err(failed)?.hash(&mut hasher);
            }
        }
    }
    Ok(format!("{:016x}", hasher.finish()))
}
