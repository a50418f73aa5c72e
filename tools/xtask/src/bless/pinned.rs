//! Writes measured numbers into the calls of `state_space!` and `shortest!`.
//!
//! The tests that compare these numbers report them instead if `SYNOD_MEASURED` names a file.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use regex_lite::Regex;
use serde_json::Value;

use crate::measure::grouped;
use crate::process::Run;
use crate::workspace::{cargo, files, metadata, read, root, write};

const TEST: &str = "explorations_have_their_pinned_sizes";

/// The text of each file that pins numbers, by its path.
type Sources = BTreeMap<String, String>;

/// Measures the protocols that are named, or all, and rewrites the numbers that differ.
pub fn run(only: &[String]) -> Result<()> {
    let mut sources = Sources::new();
    for file in files()?.into_iter().filter(|it| it.ends_with(".rs") && !it.starts_with("tools/")) {
        let text = read(&file)?;
        if text.contains("state_space!(") || text.contains("shortest!(") {
            sources.insert(file, text);
        }
    }
    let measured = measure(&sources, only)?;
    for name in only {
        let is_measured = measured.iter().any(|number| number["protocol"] == **name);
        ensure!(is_measured, "{name} has no `state_space!` or `shortest!` that a test measures");
    }
    // All places are found before any changes, because an old number helps to find its place.
    let mut changes = Vec::new();
    for number in measured.iter().filter(|number| number["pinned"] != number["measured"]) {
        changes.push((locate(&sources, number)?, number));
    }
    changes.sort_by_key(|((_, place), _)| std::cmp::Reverse(place.start));
    for ((file, place), number) in &changes {
        let text = sources.get_mut(file).expect("The place is in a source.");
        let new = grouped(number["measured"].as_u64().context("no number was measured")?, '_');
        let (line, old) = (text[..place.start].lines().count(), &text[place.clone()]);
        let [protocol, field] = ["protocol", "field"].map(|key| number[key].as_str().unwrap_or(""));
        let note = if old.contains('*') { ". Is the formula's comment still true?" } else { "" };
        println!("{file}:{line}: {protocol} has {field} = {new}, not {old}{note}");
        text.replace_range(place.clone(), &new);
        write(file, text)?;
    }
    println!("{} numbers were measured, and {} have changed.", measured.len(), changes.len());
    if changes.is_empty() { Ok(()) } else { cargo("fmt --all").run() }
}

/// Runs the tests of the packages that pin numbers, and returns what they report.
fn measure(sources: &Sources, only: &[String]) -> Result<Vec<Value>> {
    let is_wanted = |text: &str| only.iter().any(|name| text.contains(&format!("\"{name}\"")));
    let (workspace, mut packages) = (metadata()?, BTreeSet::new());
    for (file, _) in sources.iter().filter(|(_, text)| only.is_empty() || is_wanted(text)) {
        let all = workspace["packages"].as_array().into_iter().flatten();
        let owners = all.filter_map(|package| {
            let folder = Path::new(package["manifest_path"].as_str()?).parent()?;
            root().join(file).starts_with(folder).then_some((folder, package["name"].as_str()?))
        });
        packages.extend(owners.max().map(|(_, name)| name));
    }
    ensure!(!packages.is_empty(), "no protocol of this name pins numbers: see `synod list`");
    let report = tempfile::NamedTempFile::new()?;
    let mut tests = cargo("test --quiet --tests");
    tests.args(packages.iter().flat_map(|package| ["-p", package])).arg(TEST);
    tests.env("SYNOD_MEASURED", report.path()).env(budget::VARIABLE, "1").env_remove("SYNOD_ONLY");
    tests.envs((!only.is_empty()).then(|| ("SYNOD_ONLY", only.join(",")))).run()?;
    // Two packages may test the same protocol.
    let report = read(report.path())?;
    let lines: BTreeSet<&str> = report.lines().collect();
    lines.into_iter().map(|line| Ok(serde_json::from_str(line)?)).collect()
}

/// Returns the file and the bytes of a pinned number. Protocols may pin the same numbers, also in
/// one file, so this is the first matching call after the protocol's name.
fn locate(sources: &Sources, number: &Value) -> Result<(String, Range<usize>)> {
    let call = Regex::new(r#"(?:state_space|shortest)!\((?:"[^"]*"|[^")])*\)"#)?;
    let argument = Regex::new(r#"(\w+) = ("[^"]*"|[^,)]*[^,)\s])"#)?;
    let mut found = Vec::new();
    for (file, text) in sources {
        for call in call.find_iter(text) {
            let arguments = argument.captures_iter(call.as_str());
            let arguments: BTreeMap<_, _> =
                arguments.filter_map(|it| Some((it.get(1)?.as_str(), it.get(2)?))).collect();
            let value = |name, usual| arguments.get(name).map_or(usual, |it| parse(it.as_str()));
            let field = number["field"].as_str().unwrap_or_default();
            let is_same = value("nodes", Value::Null) == number["nodes"]
                && value("mutant", Value::Null) == number["mutant"]
                && value("settings", "".into()) == number["settings"]
                && value(field, Value::Null) == number["pinned"];
            let name = text[..call.start()].rfind(&number["protocol"].to_string());
            if let Some(name) = name.filter(|_| is_same) {
                let Range { start, end } = arguments[field].range();
                found.push((call.start() - name, file, call.start() + start..call.start() + end));
            }
        }
    }
    let nearest = found.into_iter().min_by_key(|(distance, ..)| *distance);
    let (_, file, place) = nearest.with_context(|| {
        format!("no call after the protocol's name has this number; change it by hand: {number}")
    })?;
    Ok((file.clone(), place))
}

/// Returns the value of a string, a number or a product of numbers in Rust's notation.
fn parse(text: &str) -> Value {
    let factors = text.split('*').map(|factor| factor.trim().replace('_', "").parse::<u64>().ok());
    factors.product::<Option<u64>>().map_or_else(|| text.trim_matches('"').into(), Value::from)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_number_is_found_after_the_name_of_its_protocol() {
        let text = r#"
            "a" state_space!(nodes = 3, states = 7_225, depth = 13)
            "b" state_space!(nodes = 3, settings = "x=1", states = 7225)
                state_space!(
                    nodes = 3,
                    states = 85 * 85
                )
            "c" state_space!(nodes = 3, states = 72_25)"#;
        let sources = Sources::from([("file".into(), text.into())]);
        let place = |protocol, settings, pinned| {
            let number = json!({
                "protocol": protocol, "mutant": null, "nodes": 3, "settings": settings,
                "field": "states", "pinned": pinned,
            });
            locate(&sources, &number).ok().map(|(_, place)| &text[place])
        };
        assert_eq!(place("a", "", 7225), Some("7_225"));
        assert_eq!(place("b", "", 7225), Some("85 * 85"));
        assert_eq!(place("b", "x=1", 7225), Some("7225"));
        assert_eq!(place("c", "", 7225), Some("72_25"));
        assert_eq!(place("c", "", 1), None);
    }
}
