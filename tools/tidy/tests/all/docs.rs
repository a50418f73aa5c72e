//! Checks that the docs follow the files when they move.

use std::path::Path;

use crate::project::{files, report, root};

#[test]
fn links_lead_to_files() {
    let mut violations = Vec::new();
    for (file, text) in files(".md") {
        let folder = root().join(Path::new(&file).parent().expect("A file has a folder."));
        let targets = text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
        for target in targets.filter(|target| !target.contains([':', ' '])) {
            if !folder.join(target).exists() {
                violations.push(format!("{file} links to {target}, which does not exist"));
            }
        }
    }
    report(&violations);
}

/// A word between backticks names a source file if it has a folder and such an ending. It may omit
/// the first folders of the path.
#[test]
fn named_source_files_exist() {
    let (sources, mut violations) = (files(".rs"), Vec::new());
    let exists = |name: &str| sources.iter().any(|(file, _)| Path::new(file).ends_with(name));
    for (file, text) in files(".md") {
        let is_path = |word: &&str| {
            word.ends_with(".rs")
                && word.contains('/')
                && !word.contains(|c: char| c.is_ascii_uppercase() || c.is_whitespace())
        };
        for name in text.split('`').filter(is_path).filter(|name| !exists(name)) {
            violations.push(format!("{file} names {name}, which does not exist"));
        }
    }
    report(&violations);
}
