//! Checks the rules of STYLE.md that a program can check.

use crate::project::{files, report};

const FILE_LINES: usize = 600;
const FUNCTION_LINES: usize = 70;
const COLUMNS: usize = 100;

/// Words that must not appear in pure crates: time, floating-point numbers, collections whose order
/// differs from run to run, dynamic dispatch and async code.
const IMPURE: &[&str] =
    &["HashMap", "HashSet", "Instant", "SystemTime", "f32", "f64", "dyn ", "async "];

/// The one file of `gss` that reads the clock and the keytab.
const GSS_SERVICE: &str = "platform/gss/src/service.rs";

/// The folders of pure crates.
const PURE: &[&str] = &[
    "model/",
    "signatures/",
    "protocols/",
    "platform/served/",
    "platform/replica/",
    "platform/storage/",
    "platform/grpc/codec/",
    "platform/gss/",
    "systems/etcd/core/",
    "systems/zookeeper/core/",
    "systems/gfs/names/",
    "systems/gfs/model/",
    "systems/gfs/core/",
    "platform/files/",
    "platform/lsm/",
    "systems/dynamo/types/",
    "systems/dynamo/core/",
    "systems/dynamo/consistent/",
    "systems/bayou/core/",
    "systems/mapreduce/core/",
    "systems/percolator/core/",
    "systems/spanner/time/",
    "systems/spanner/keys/",
    "systems/spanner/core/",
    "platform/groups/",
    "systems/bigtable/rows/",
    "systems/bigtable/core/",
    "platform/onc/",
    "systems/rpc/core/",
    "systems/nfs/core/",
    "systems/coda/core/",
    "systems/kerberos/core/",
    "systems/tracing/core/",
    "systems/mesh/core/",
    "systems/mesh/policy/",
];

/// The pure files with floating-point numbers, which Redis' scores and OTLP's values are. They use
/// only operations whose results IEEE 754 fixes, so those are the same on every machine.
const FLOATS: [&str; 2] =
    ["systems/dynamo/types/src/commands/float.rs", "systems/tracing/core/src/array_text.rs"];

/// Words that must not appear in any file.
const BANNED: &[&str] =
    &["todo!(", "unimplemented!(", "dbg!(", "thread::sleep", "FIXME", "#[ignore"];

/// Endings of type names that carry no meaning.
const EMPTY_NAMES: &[&str] = &["Manager", "Handler", "Impl", "Util", "Helper", "Data", "Info"];

/// Returns whether a file is this one, which contains the forbidden words itself.
fn is_this_file(file: &str) -> bool {
    file == "tools/tidy/tests/all/style.rs"
}

#[test]
fn files_functions_and_lines_are_short() {
    let mut violations = Vec::new();
    for (file, text) in files(".rs") {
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
    for (file, text) in files(".rs") {
        let is_pure = is_pure(&file);
        let has_floats = FLOATS.contains(&file.as_str());
        for (number, line) in text.lines().enumerate().filter(|_| is_pure) {
            let code = line.split("//").next().unwrap_or_default();
            let mut banned = IMPURE.iter().filter(|word| !has_floats || **word != "f64");
            if let Some(word) = banned.find(|word| has_word(code, word)) {
                violations.push(format!("{file}:{} uses {word}", number + 1));
            }
        }
    }
    report(&violations);
}

/// Returns whether a file belongs to a pure crate, and is not an exhibit.
fn is_pure(file: &str) -> bool {
    let is_exhibit = file.contains("/src/lab/") || file.ends_with("/exhibit.rs");
    let is_exempt = is_exhibit || file == GSS_SERVICE;
    PURE.iter().any(|folder| file.starts_with(folder)) && file.contains("/src/") && !is_exempt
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
    for (file, text) in files(".rs").iter().filter(|(file, _)| !is_this_file(file)) {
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
