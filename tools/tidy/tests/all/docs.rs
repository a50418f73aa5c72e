//! Checks that the docs follow the files when they move.

use std::collections::BTreeSet;
use std::path::Path;

use crate::project::{files, read, report, root};

#[test]
fn links_lead_to_files_and_headings() {
    let mut violations = Vec::new();
    for (file, text) in files(".md") {
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains([':', ' '])) {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let own = Path::new(&file);
            let target = if path.is_empty() { own.into() } else { own.with_file_name(path) };
            let target = target.display().to_string();
            if !root().join(&target).exists() {
                violations.push(format!("{file} links to {path}, which does not exist"));
            } else if !anchor.is_empty()
                && target.ends_with(".md")
                && !anchors(&read(&target)).contains(anchor)
            {
                violations.push(format!("{file} links to {link}, but there is no such heading"));
            }
        }
    }
    report(&violations);
}

/// Returns the anchors of a page's headings, as GitHub makes them. A repeated one gets a number.
fn anchors(page: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    let outside_code = page.split("\n```").step_by(2).flat_map(str::lines);
    for heading in outside_code.filter(|line| line.starts_with('#')) {
        let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        let anchor = words.replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "");
        let (mut unique, mut repeats) = (anchor.clone(), 0);
        while !anchors.insert(unique) {
            repeats += 1;
            unique = format!("{anchor}-{repeats}");
        }
    }
    anchors
}

#[test]
fn anchors_are_those_of_headings() {
    let page = "# A `tour`: 1. Start\n\n```sh\n# a comment\n```\n\n## Limits\n\n### Limits\n";
    assert_eq!(Vec::from_iter(anchors(page)), ["a-tour-1-start", "limits", "limits-1"]);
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
