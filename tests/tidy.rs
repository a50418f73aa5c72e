//! Checks the rules of STYLE.md that a program can check, and the allowed dependencies between
//! crates.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const FILE_LINES: usize = 600;
const FUNCTION_LINES: usize = 70;
const COLUMNS: usize = 100;

/// The allowed dependencies of each crate, on our own crates and on others. ARCHITECTURE.md gives
/// the reason for each.
const DEPENDENCIES: &[(&str, &[&str])] = &[
    ("model", &["serde"]),
    ("protocols", &["model", "serde"]),
    ("monitors", &["model", "serde"]),
    ("histories", &["serde", "serde_json"]),
    ("simulator", &["model", "monitors", "serde", "serde_json"]),
    ("checker", &["model", "monitors", "simulator", "serde", "crc32c"]),
    ("specifications", &["model", "checker", "serde"]),
    ("store", &["model", "serde", "serde_bytes", "bytes", "postcard"]),
    (
        "api",
        &[
            "model",
            "store",
            "bytes",
            "prost",
            "tonic",
            "tonic-prost",
            "prost-reflect",
            "base64",
            "serde_json",
        ],
    ),
    (
        "lab",
        &[
            "model",
            "protocols",
            "monitors",
            "histories",
            "simulator",
            "checker",
            "specifications",
            "store",
            "bytes",
            "serde",
            "serde_json",
        ],
    ),
    (
        "server",
        &[
            "model",
            "protocols",
            "store",
            "api",
            "serde",
            "serde_json",
            "postcard",
            "crc32c",
            "libc",
            "mio",
            "socket2",
            "tokio",
            "rustix",
            "tonic",
            "bytes",
            "h2",
            "http-body",
            "http-body-util",
            "hyper",
            "hyper-util",
            "prost",
            "sha2",
            "argon2",
            "hmac",
            "rcgen",
            "rustls",
            "rustls-webpki",
            "tokio-rustls",
            "tokio-util",
            "aws-lc-rs",
            "base64",
            "x509-parser",
            "tonic-prost",
            "tonic-reflection",
            "bcrypt",
            "flate2",
            "percent-encoding",
            "futures-util",
            "tokio-tungstenite",
            "simple-dns",
            "resolv-conf",
            "tracing",
        ],
    ),
    (
        "chaos",
        &[
            "model",
            "histories",
            "simulator",
            "lab",
            "api",
            "server",
            "bytes",
            "serde",
            "serde_json",
            "tokio",
            "tonic",
            "rustix",
        ],
    ),
    ("draw", &["model", "simulator", "serde", "serde_json"]),
    (
        "maelstrom",
        &[
            "model",
            "protocols",
            "histories",
            "simulator",
            "store",
            "lab",
            "bytes",
            "rustix",
            "serde",
            "serde_json",
        ],
    ),
    (
        "load",
        &[
            "model",
            "api",
            "bytes",
            "h2",
            "http",
            "percent-encoding",
            "prost",
            "tokio",
            "tokio-rustls",
        ],
    ),
    (
        "synod",
        &[
            "model",
            "histories",
            "simulator",
            "checker",
            "lab",
            "chaos",
            "draw",
            "maelstrom",
            "load",
            "server",
            "serde",
            "serde_json",
            "clap",
            "mimalloc",
            "rustix",
            "time",
            "toml",
            "yaml-rust2",
            "strsim",
            "tokio",
            "tracing",
        ],
    ),
];

/// Words that must not appear in pure crates: time, floating-point numbers, collections whose order
/// differs from run to run, dynamic dispatch and async code.
const IMPURE: &[&str] =
    &["HashMap", "HashSet", "Instant", "SystemTime", "f32", "f64", "dyn ", "async "];
const PURE: &[&str] = &["model", "protocols", "store"];

/// Words that must not appear in any file.
const BANNED: &[&str] =
    &["todo!(", "unimplemented!(", "dbg!(", "thread::sleep", "FIXME", "#[ignore"];

/// Endings of type names that carry no meaning.
const EMPTY_NAMES: &[&str] = &["Manager", "Handler", "Impl", "Util", "Helper", "Data", "Info"];

/// Generated code, to which the style does not apply.
const GENERATED: &str = "api/src/etcd/generated";

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns every Rust file of the project that is not generated: its path from the root, and its
/// text.
fn sources() -> Vec<(String, String)> {
    let mut found = Vec::new();
    let mut folders = vec![root()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("The project can be read.") {
            let path = entry.expect("The project can be read.").path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if path.is_dir() && name != "target" && !name.starts_with('.') {
                folders.push(path);
            } else if name.ends_with(".rs") {
                let text = fs::read_to_string(&path).expect("Sources are text.");
                let from_root = path.strip_prefix(root()).unwrap_or(&path);
                found.push((from_root.display().to_string(), text));
            }
        }
    }
    found.retain(|(file, _)| !file.starts_with(GENERATED));
    found.sort();
    assert!(found.len() > 50, "The project has more files than {}.", found.len());
    found
}

fn report(violations: &[String]) {
    assert!(violations.is_empty(), "{} violations:\n{}", violations.len(), violations.join("\n"));
}

/// Returns whether a file is this one, which contains the forbidden words itself.
fn is_this_file(file: &str) -> bool {
    file == "tests/tidy.rs"
}

#[test]
fn files_functions_and_lines_are_short() {
    let mut violations = Vec::new();
    for (file, text) in sources() {
        let count = text.lines().count();
        if count > FILE_LINES {
            violations.push(format!("{file} has {count} lines"));
        }
        for (number, line) in text.lines().enumerate() {
            if line.chars().count() > COLUMNS {
                violations.push(format!("{file}:{} is longer than {COLUMNS} columns", number + 1));
            }
        }
        for (line, length) in functions(&text) {
            if length > FUNCTION_LINES {
                violations.push(format!("{file}:{line} is a function of {length} lines"));
            }
        }
    }
    report(&violations);
}

/// Returns the first line of each function and its number of lines. rustfmt puts the closing brace
/// at the indentation of the function.
fn functions(text: &str) -> Vec<(usize, usize)> {
    let lines: Vec<&str> = text.lines().collect();
    let mut found = Vec::new();
    for (begin, line) in lines.iter().enumerate() {
        let code = line.trim_start();
        let is_function = ["fn ", "pub fn ", "pub(super) fn ", "pub(crate) fn ", "async fn "]
            .iter()
            .any(|start| code.starts_with(start));
        if !is_function {
            continue;
        }
        let indent = &line[..line.len() - code.len()];
        let close = format!("{indent}}}");
        // A function without a body, in a trait, ends with a semicolon at the same indentation.
        let is_named = |line: &str| {
            let rest = line.strip_prefix(indent).unwrap_or(" ");
            !rest.starts_with(' ') && rest.ends_with(';')
        };
        let is_end = |line: &&str| **line == *close || line.ends_with("; }") || is_named(line);
        let end = lines[begin..].iter().position(is_end);
        found.push((begin + 1, end.map_or(1, |end| end + 1)));
    }
    found
}

#[test]
fn pure_crates_use_nothing_impure() {
    let mut violations = Vec::new();
    for (file, text) in sources() {
        let is_pure = PURE.iter().any(|name| file.starts_with(&format!("{name}/src/")));
        for (number, line) in text.lines().enumerate().filter(|_| is_pure) {
            let code = line.split("//").next().unwrap_or_default();
            if let Some(word) = IMPURE.iter().find(|word| has_word(code, word)) {
                violations.push(format!("{file}:{} uses {word}", number + 1));
            }
        }
    }
    report(&violations);
}

/// Returns whether `code` contains `word` as a whole word.
fn has_word(code: &str, word: &str) -> bool {
    code.match_indices(word).any(|(at, _)| {
        let before = code[..at].chars().next_back();
        let after = code[at + word.len()..].chars().next();
        let is_part = |c: Option<char>| c.is_some_and(|c| c.is_alphanumeric() || c == '_');
        !is_part(before) && (word.ends_with(' ') || !is_part(after))
    })
}

#[test]
fn code_is_finished_and_type_names_have_meaning() {
    let mut violations = Vec::new();
    for (file, text) in sources().iter().filter(|(file, _)| !is_this_file(file)) {
        for (number, line) in text.lines().enumerate() {
            if let Some(word) = BANNED.iter().find(|word| line.contains(**word)) {
                violations.push(format!("{file}:{} has {word}", number + 1));
            }
            let code = line.trim_start().trim_start_matches("pub ");
            let name = ["struct ", "enum ", "trait "].iter().find_map(|k| code.strip_prefix(k));
            let name: String =
                name.unwrap_or("").chars().take_while(|c| c.is_alphanumeric()).collect();
            if let Some(part) = EMPTY_NAMES.iter().find(|part| name.ends_with(**part)) {
                violations.push(format!("{file}:{}: the name {name} ends with {part}", number + 1));
            }
        }
    }
    report(&violations);
}

#[test]
fn crates_have_only_allowed_dependencies() {
    let mut violations = Vec::new();
    let dependencies: BTreeMap<&str, &[&str]> = DEPENDENCIES.iter().copied().collect();
    for (package, allowed) in &dependencies {
        let folder = if *package == "synod" { "cli" } else { package };
        let manifest = fs::read_to_string(root().join(folder).join("Cargo.toml"));
        let manifest = manifest.expect("Every crate has a manifest.");
        let section = manifest.split("[dependencies]").nth(1).unwrap_or_default();
        let lines = section.lines().take_while(|line| !line.starts_with('['));
        for line in lines.filter(|line| !line.trim().is_empty() && !line.starts_with('#')) {
            let name = line.split(['.', ' ', '=']).next().unwrap_or_default();
            if !allowed.contains(&name) {
                violations.push(format!(
                    "{folder} depends on {name}, which is not in the list of allowed dependencies"
                ));
            }
        }
    }
    report(&violations);
}

/// Otherwise each command compiles its own copy of our crates; see `features/`.
#[test]
fn the_tests_of_every_crate_use_the_same_features() {
    let all = features(&["--workspace"]);
    let mut violations = Vec::new();
    for (package, _) in DEPENDENCIES {
        for (library, own) in features(&["--package", package]) {
            // A library that derives or build scripts use as well has two sets.
            if own.is_disjoint(&all[&library]) {
                violations.push(format!(
                    "the tests of {package} use {library} with {own:?}, those of the workspace \
                     with {:?}: add the difference to features/Cargo.toml",
                    all[&library]
                ));
            }
        }
    }
    report(&violations);
}

/// Returns the sets of features with which the tests of some crates use each library.
fn features(crates: &[&str]) -> BTreeMap<String, BTreeSet<String>> {
    let mut tree = Command::new(env!("CARGO"));
    tree.args(["tree", "--locked", "--prefix=none", "--format={p}|{f}"]).args(crates);
    let tree = tree.current_dir(root()).output().expect("Cargo is installed.");
    assert!(tree.status.success(), "{}", String::from_utf8_lossy(&tree.stderr));
    let mut found: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for line in String::from_utf8_lossy(&tree.stdout).replace(" (*)", "").lines() {
        // Our own crates are printed with their paths.
        if let Some((library, set)) = line.split_once('|').filter(|_| !line.contains(" (/")) {
            found.entry(library.into()).or_default().insert(set.into());
        }
    }
    found
}

#[test]
fn every_external_dependency_has_a_reason() {
    let page = fs::read_to_string(root().join("ARCHITECTURE.md")).expect("ARCHITECTURE.md exists.");
    let own: Vec<&str> = DEPENDENCIES.iter().map(|(name, _)| *name).collect();
    let external = DEPENDENCIES.iter().flat_map(|(_, allowed)| allowed.iter());
    let missing: Vec<String> = external
        .filter(|name| !own.contains(name) && !page.contains(&format!("| `{name}`")))
        .map(|name| format!("ARCHITECTURE.md gives no reason for {name}"))
        .collect();
    report(&missing);
}

#[test]
fn the_canon_page_is_current() {
    let page = fs::read_to_string(root().join("CANON.md")).expect("CANON.md exists.");
    assert_eq!(page, lab::canon_table(), "Generate it again: synod list --markdown > CANON.md");
}

/// The last column of the glossary contains paths of files.
#[test]
fn the_glossary_names_files_that_exist() {
    let page = fs::read_to_string(root().join("docs/glossary.md")).expect("The glossary exists.");
    let files = page.lines().filter_map(|line| line.rsplit('`').nth(1));
    let missing: Vec<String> = files
        .filter(|file| file.contains('/') && !root().join(file).is_file())
        .map(|file| format!("docs/glossary.md names {file}, which does not exist"))
        .collect();
    report(&missing);
}
