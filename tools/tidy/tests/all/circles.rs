//! Checks that the top-level modules of a crate form no circle.
//!
//! A module *uses* another if its code has a path into it, directly or through a name that the
//! crate's root imports. The root counts as a module too. Comments and unit tests do not count.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::project::{crates, files, report};

/// The directories whose crates are checked.
const CHECKED: &[&str] = &["platform/", "systems/spanner/"];

const ROOT: &str = "lib";

/// For each module, those that it uses, and one file that does so.
type Uses = BTreeMap<String, BTreeMap<String, String>>;

#[test]
fn top_level_modules_form_no_circle() {
    let sources = files(".rs");
    let mut violations = Vec::new();
    for checked in crates() {
        if !CHECKED.iter().any(|prefix| checked.folder.starts_with(prefix)) {
            continue;
        }
        let prefix = format!("{}/src/", checked.folder);
        let own =
            sources.iter().filter_map(|(file, text)| Some((file.strip_prefix(&prefix)?, &**text)));
        let circles = circles(&uses(&Vec::from_iter(own)));
        violations.extend(circles.iter().map(|circle| format!("{}: {circle}", checked.name)));
    }
    report(&violations);
}

#[test]
fn circles_are_found_through_groups_parents_and_the_root() {
    let found = |second| {
        let root = "mod a; mod b; pub use a::{First, Old as New}; struct Own(b::Second);";
        circles(&uses(&[("lib.rs", root), ("a.rs", "use crate::b::Second;"), second]))
    };
    assert_eq!(found(("b/x.rs", "use crate::{a::First};")), ["a (a.rs) -> b (b/x.rs) -> a"]);
    assert_eq!(found(("b/x.rs", "use super::super::New;")), ["a (a.rs) -> b (b/x.rs) -> a"]);
    assert_eq!(
        found(("b/mod.rs", "fn f(_: super::Own) {}")),
        ["b (b/mod.rs) -> lib (lib.rs) -> b"]
    );
    assert!(found(("b/x.rs", "use super::First; // Unlike crate::a.")).is_empty());
    assert!(found(("b.rs", "use crate::b::{a, First};")).is_empty());
    assert!(found(("b.rs", "#[cfg(test)]\nmod tests { use crate::a; }")).is_empty());
}

/// Reads the files of one crate, whose paths begin below `src/`.
fn uses(sources: &[(&str, &str)]) -> Uses {
    let modules: BTreeSet<&str> = sources.iter().map(|(file, _)| module_of(file)).collect();
    let root = sources.iter().find(|(file, _)| *file == "lib.rs");
    let root = root.map_or_else(Vec::new, |(_, text)| tokens(text));
    let mut origins: BTreeMap<&str, &str> = modules.iter().map(|it| (*it, *it)).collect();
    let mut own_code = Vec::new();
    for statement in root.split(|token| *token == ";") {
        let start = statement.iter().position(|token| ["use", "mod"].contains(token));
        own_code.extend(&statement[..start.unwrap_or(statement.len())]);
        let Some(start) = start.filter(|start| statement[*start] == "use") else { continue };
        let path = statement[start + 1..].iter();
        let mut path = path.skip_while(|token| ["crate", "self", "::"].contains(token));
        let origin = path.next().copied().unwrap_or_default();
        for name in path {
            let is_hidden = origin == "{" || *name == "*" && modules.contains(origin);
            assert!(!is_hidden, "A root names the module of each import: {}", statement.concat());
            origins.entry(name).or_insert(origin);
        }
    }

    let mut uses = Uses::new();
    for (file, text) in sources.iter().filter(|(file, _)| !is_test(file)) {
        let user = module_of(file);
        let names = match user {
            ROOT => names_in_root(&own_code, &origins),
            _ => names_from_root(&tokens(text), depth(file)),
        };
        for name in names {
            let used = origins.get(name).copied().unwrap_or(ROOT);
            if used != user && modules.contains(used) {
                let of_user = uses.entry(user.into()).or_default();
                of_user.entry(used.into()).or_insert(file.to_string());
            }
        }
    }
    uses
}

fn module_of(file: &str) -> &str {
    file.split(['/', '.']).next().unwrap_or_default()
}

fn is_test(file: &str) -> bool {
    file.split(['/', '.']).any(|part| part == "tests")
}

/// Returns how many `super`s lead from a file to the root.
fn depth(file: &str) -> usize {
    file.trim_end_matches("/mod.rs").split('/').count()
}

/// Splits the code before the unit tests into words, `::` and single signs.
fn tokens(text: &str) -> Vec<&str> {
    let is_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let mut tokens = Vec::new();
    for line in code.lines() {
        let mut rest = line.trim_start();
        while !rest.is_empty() && !rest.starts_with("//") {
            let length = match rest.find(|letter| !is_word(letter)) {
                Some(0) if rest.starts_with("::") => 2,
                Some(0) => rest.chars().next().map_or(1, char::len_utf8),
                Some(end) => end,
                None => rest.len(),
            };
            tokens.push(&rest[..length]);
            rest = rest[length..].trim_start();
        }
    }
    tokens
}

/// Returns the modules and imports that the root's own items name.
fn names_in_root<'a>(code: &[&'a str], origins: &BTreeMap<&str, &str>) -> Vec<&'a str> {
    let is_path =
        |pair: &[&str]| ["::", "("].contains(&pair[1]) || pair[0].starts_with(char::is_uppercase);
    let names = code.windows(2).filter(|pair| is_path(pair)).map(|pair| pair[0]);
    names.filter(|name| origins.contains_key(name)).collect()
}

/// Returns the first name of each path that starts at the root.
fn names_from_root<'a>(tokens: &[&'a str], depth: usize) -> Vec<&'a str> {
    let upwards = ["super", "::"].repeat(depth);
    let mut names = Vec::new();
    for start in 0..tokens.len() {
        let rest = &tokens[start..];
        match rest.strip_prefix(&["crate", "::"]).or(rest.strip_prefix(&*upwards)) {
            Some(["{", group @ ..]) => names.extend(first_names(group)),
            Some([name, ..]) => names.push(*name),
            _ => {}
        }
    }
    names
}

/// Returns `a` and `d` for `a::{b, c}, d }`.
fn first_names<'a>(group: &[&'a str]) -> Vec<&'a str> {
    let mut names = Vec::new();
    let mut nesting = 0;
    let mut previous = ",";
    for &token in group {
        match token {
            "}" if nesting == 0 => break,
            "}" => nesting -= 1,
            "{" => nesting += 1,
            _ if nesting == 0 && previous == "," => names.push(token),
            _ => {}
        }
        previous = token;
    }
    names
}

/// Describes the shortest circle through each module, unless an earlier circle has that module.
fn circles(uses: &Uses) -> Vec<String> {
    let mut reported = BTreeSet::new();
    let mut circles = Vec::new();
    for start in uses.keys() {
        if reported.contains(start.as_str()) {
            continue;
        }
        if let Some(path) = shortest_circle(uses, start) {
            let step = |pair: &[&str]| format!("{} ({}) -> ", pair[0], uses[pair[0]][pair[1]]);
            circles.push(path.windows(2).map(step).collect::<String>() + start);
            reported.extend(path);
        }
    }
    circles
}

fn shortest_circle<'a>(uses: &'a Uses, start: &'a str) -> Option<Vec<&'a str>> {
    let mut seen = BTreeSet::new();
    let mut paths = VecDeque::from([vec![start]]);
    while let Some(path) = paths.pop_front() {
        let last = path[path.len() - 1];
        for next in uses.get(last).into_iter().flat_map(BTreeMap::keys) {
            let longer = [&path[..], &[next]].concat();
            if next == start {
                return Some(longer);
            }
            if seen.insert(next) {
                paths.push_back(longer);
            }
        }
    }
    None
}
