//! What can be measured: the protocols of the lab, each with its source files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use syn::visit::{self, Visit};
use syn::{Expr, Lit, Member};

use crate::systems;

/// A part of the project whose mutants are judged by the commands for one protocol.
#[derive(Clone, Debug)]
pub struct Target {
    /// The name on the command line.
    pub name: String,
    /// The protocol whose commands judge the mutants.
    pub protocol: String,
    /// The source files, as paths from the root of the project.
    pub files: BTreeSet<String>,
    /// The system whose program has the protocol, unless `synod` itself has it.
    pub system: Option<&'static str>,
}

/// The directories whose files state cards.
const EXHIBITS: &[&str] = &["protocols", "platform/replica/src/lab", "systems/etcd/core/src/lab"];

/// Files that protocols of several families use, each with the path by which they import it.
const SHARED: &[(&str, &str)] = &[
    ("::claims::", "protocols/byzantine/src/claims.rs"),
    ("::numbers::", "protocols/clock/src/numbers.rs"),
    ("::rounds::", "protocols/consensus/src/rounds.rs"),
];

/// Targets beside the protocols: the name, the protocol that judges it, and its file.
const PARTS: &[(&str, &str, &str)] = &[("etcd", "store", "systems/etcd/core/src/etcd/mod.rs")];

/// Targets with code that only another protocol calls or checks, and that protocol. It judges
/// the survivors.
pub const SECOND_JUDGES: &[(&str, &str)] = &[
    ("vector-clock", "differential-clock"),
    ("pn-counter", "g-counter"),
    ("fifo-broadcast", "fifo-total-broadcast"),
    ("raft", "store"),
    ("kerberos", "kerberos-lockout"),
    ("nfs", "nfs-locks"),
    ("rpc", "rpc-binder"),
    ("store", "store-watches"),
    ("multi-paxos", "store-multi-paxos"),
    ("zab", "store-zab"),
    ("viewstamped", "store-viewstamped"),
];

/// The replicated data types, whose cards a macro writes, with their files. A file that several
/// types share belongs to the one that uses most of it.
const DATA_TYPES: &[(&str, &[&str])] = &[
    ("pn-counter", &["counter.rs"]),
    ("two-phase-set", &["set.rs"]),
    ("mv-register", &["multi_value.rs"]),
    ("or-map", &["or_map.rs"]),
    ("rga", &["sequence.rs"]),
    ("or-set", &["or_set.rs", "observed.rs", "lib.rs"]),
    ("lww-register", &["register.rs"]),
];

/// Protocols without code of their own. `--by` lets them judge the mutants of their parts.
const COMBINATIONS: &[&str] =
    &["replica", "store-multi-paxos", "store-zab", "store-viewstamped", "fifo-total-broadcast"];

/// Returns all targets of a project, by name.
///
/// # Errors
/// A source file cannot be read or parsed.
pub fn read(root: &Path) -> Result<BTreeMap<String, Target>, String> {
    let mut cards = Cards::default();
    for folder in EXHIBITS {
        for file in rust_files(root, folder)? {
            cards.visit_file(&parse(&read_file(root, &file)?, &file)?);
        }
    }
    let parts = PARTS.iter().map(|part| (part.0.into(), part.1.into(), part.2.into()));
    let protocols = cards.found.into_iter().map(|(name, file)| (name.clone(), name, file));
    let mut targets = BTreeMap::new();
    for (name, protocol, file) in protocols.chain(parts) {
        let files = files_of(root, &file)?;
        targets.insert(name.clone(), Target { name, protocol, files, system: None });
    }
    for &(name, files) in DATA_TYPES {
        let files = files.iter().map(|file| format!("protocols/crdt/src/{file}")).collect();
        targets.insert(
            name.into(),
            Target { name: name.into(), protocol: name.into(), files, system: None },
        );
    }
    for core in systems::CORES {
        let mut files = BTreeSet::new();
        for folder in core.crates {
            files.extend(rust_files(root, &format!("{folder}/src"))?);
        }
        files.retain(|file| systems::is_served(file));
        let name = core.name.to_string();
        let target =
            Target { name: name.clone(), protocol: name.clone(), files, system: Some(core.system) };
        targets.insert(name, target);
    }
    targets.retain(|name, _| !COMBINATIONS.contains(&name.as_str()));
    Ok(targets)
}

/// Returns the targets with these names, or all of `synod` itself for the name `all`.
///
/// # Errors
/// A name is unknown.
pub fn select<'a>(
    targets: &'a BTreeMap<String, Target>,
    names: &[String],
) -> Result<Vec<&'a Target>, String> {
    if names == ["all"] {
        return Ok(targets.values().filter(|target| target.system.is_none()).collect());
    }
    let unknown = |name| {
        let known: Vec<&str> = targets.keys().map(String::as_str).collect();
        format!("there is no protocol {name:?}; the protocols are: {}", known.join(", "))
    };
    names.iter().map(|name| targets.get(name).ok_or_else(|| unknown(name))).collect()
}

/// Returns the files of a protocol: its own file, or the whole directory if that is a `mod.rs` or a
/// `lib.rs`; and the shared files that it uses.
fn files_of(root: &Path, file: &str) -> Result<BTreeSet<String>, String> {
    let folder = file.strip_suffix("/mod.rs").or(file.strip_suffix("/lib.rs"));
    let mut files: BTreeSet<String> = match folder {
        Some(folder) => rust_files(root, folder)?.into_iter().collect(),
        None => BTreeSet::from([file.to_string()]),
    };
    files.retain(|file| !["tests.rs", "exhibit.rs", "/lab.rs"].iter().any(|it| file.ends_with(it)));
    for own in files.clone() {
        let text = read_file(root, &own)?;
        let used = SHARED.iter().filter(|(import, _)| text.contains(import));
        files.extend(used.map(|(_, shared)| shared.to_string()));
    }
    Ok(files)
}

/// Returns all Rust files in a directory, in order, as paths from the root.
fn rust_files(root: &Path, folder: &str) -> Result<Vec<String>, String> {
    let mut found = Vec::new();
    let entries = fs::read_dir(root.join(folder));
    for entry in entries.map_err(|error| format!("cannot read {folder}: {error}"))? {
        let entry = entry.map_err(|error| error.to_string())?;
        let path = format!("{folder}/{}", entry.file_name().to_string_lossy());
        if entry.path().is_dir() {
            found.extend(rust_files(root, &path)?);
        } else if path.ends_with(".rs") {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

/// Reads a file of the project.
///
/// # Errors
/// The file cannot be read.
pub fn read_file(root: &Path, file: &str) -> Result<String, String> {
    fs::read_to_string(root.join(file)).map_err(|error| format!("cannot read {file}: {error}"))
}

/// Parses a file of the project.
///
/// # Errors
/// The file is not valid Rust.
pub fn parse(text: &str, file: &str) -> Result<syn::File, String> {
    syn::parse_file(text).map_err(|error| {
        let at = error.span().start();
        format!("cannot parse {file}:{}: {error}", at.line)
    })
}

/// Finds the protocols' cards: their names and files.
#[derive(Default)]
struct Cards {
    found: Vec<(String, String)>,
}

impl Visit<'_> for Cards {
    fn visit_expr_struct(&mut self, card: &syn::ExprStruct) {
        let text = |wanted: &str| {
            let is_wanted = |member: &Member| matches!(member, Member::Named(n) if n == wanted);
            card.fields.iter().find(|field| is_wanted(&field.member)).and_then(|field| {
                let Expr::Lit(literal) = &field.expr else { return None };
                let Lit::Str(text) = &literal.lit else { return None };
                Some(text.value()).filter(|text| !text.is_empty())
            })
        };
        if card.path.segments.last().is_some_and(|segment| segment.ident == "Card")
            && let (Some(name), Some(file)) = (text("name"), text("file"))
        {
            self.found.push((name, file));
        }
        visit::visit_expr_struct(self, card);
    }
}
