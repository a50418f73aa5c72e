//! Compares the commands, flags and JSON fields of two versions of `synod`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Result, ensure};
use regex_lite::Regex;
use serde_json::Value;

use crate::process::{Captured, Run, command};

/// Commands whose JSON is compared. They run in this order in one folder, so one may read the file
/// of an earlier one. Some find a violation or fail, since that has fields of its own.
const JSON_COMMANDS: &[&str] = &[
    "list",
    "list raft",
    "check ricart-agrawala --quick",
    "check paxos --quick",
    "check ricart-agrawala --mutant reply-inside",
    "check two-phase-spec --size 3",
    "sim raft --runs 2",
    "sim store --runs 1",
    "sim ricart-agrawala --mutant reply-inside --runs 50",
    "sim no-such-protocol",
    "trace ricart-agrawala",
    "theory ricart-agrawala",
    "run ricart-agrawala --requests 5",
    "chaos --resize",
    "verify synod-history.jsonl --model revisions",
];

/// Checks that the new program accepts whatever the help of the old one names.
pub fn flags(old: &Path, new: &Path) -> Result<()> {
    let (mut open, mut broken, mut count) = (vec![String::new()], Vec::new(), 0);
    while let Some(words) = open.pop() {
        let before = command(old, &words).arg("-h").read()?;
        open.extend(subcommands(&before).map(|name| format!("{words} {name}")));
        let Ok(after) = command(new, &words).arg("-h").read() else {
            broken.push(format!("synod{words} is gone"));
            continue;
        };
        let after = options(&after)?;
        for (flag, option) in options(&before)? {
            count += 1;
            let Some(now) = after.get(&flag) else {
                // The flag may be a hidden alias. With `-h`, the command itself does not run.
                let value = option.values.first().map_or("1", String::as_str);
                let value = if option.has_value { value } else { "" };
                if command(new, &format!("{words} {flag} {value} -h")).read().is_err() {
                    broken.push(format!("synod{words} refuses {flag}"));
                }
                continue;
            };
            if now.has_value != option.has_value {
                broken.push(format!("synod{words} {flag} differs in whether it takes a value"));
            }
            let lost = option.values.difference(&now.values).filter(|_| !now.values.is_empty());
            broken.extend(lost.map(|value| format!("synod{words} {flag} lacks the value {value}")));
        }
    }
    ensure!(count > 0, "the help of the old program names no flag");
    ensure!(broken.is_empty(), "{}", broken.join("\n"));
    println!("All {count} flags are still accepted.");
    Ok(())
}

/// Checks that the new program prints every field of the old one, with a value of the same kind.
pub fn json(old: &Path, new: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut broken = Vec::new();
    for words in JSON_COMMANDS {
        let run = |program| command(program, words).arg("--json").current_dir(&folder).capture();
        // The old program runs last, so that both read its files later.
        let (after, before) = (run(new)?, run(old)?);
        if before.status != after.status {
            broken.push(format!("synod {words}: {}, not {}", after.status, before.status));
        }
        let (old_fields, new_fields) = (fields(&before), fields(&after));
        ensure!(!old_fields.is_empty(), "the old `synod {words}` prints no JSON: {}", before.err);
        let lost = old_fields.difference(&new_fields);
        broken.extend(lost.map(|field| format!("synod {words} lacks {field}")));
        println!("synod {words}: {} fields, {}", old_fields.len(), before.status);
    }
    ensure!(broken.is_empty(), "{}", broken.join("\n"));
    Ok(())
}

/// What a help text says about a flag.
struct Flag {
    has_value: bool,
    /// The possible values, if it lists them.
    values: BTreeSet<String>,
}

fn subcommands(help: &str) -> impl Iterator<Item = &str> {
    let lines = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let names = lines.take_while(|line| !line.is_empty()).filter(|line| !line.starts_with("   "));
    names.filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "help")
}

/// Returns the short and long flags of a help text.
fn options(help: &str) -> Result<BTreeMap<String, Flag>> {
    let start = Regex::new(r"(?m)^  (?:(-\w), |    )(--[\w-]+)( <)?")?;
    let possible = Regex::new(r"\[possible\s+values:([^\]]*)\]")?;
    let mut flags = BTreeMap::new();
    for (found, description) in start.captures_iter(help).zip(start.split(help).skip(1)) {
        let listed = possible.captures(description).map(|it| it[1].to_string()).unwrap_or_default();
        for name in [found.get(1), found.get(2)].into_iter().flatten() {
            let values =
                listed.split_whitespace().map(|it| it.trim_end_matches(',').into()).collect();
            flags.insert(name.as_str().into(), Flag { has_value: found.get(3).is_some(), values });
        }
    }
    Ok(flags)
}

/// Returns the path and the kind of every value in the output, such as `.marks[].name (string)`.
fn fields(output: &Captured) -> BTreeSet<String> {
    let values = serde_json::Deserializer::from_str(&output.out).into_iter::<Value>();
    let mut open: Vec<_> = values.map_while(Result::ok).map(|it| (String::new(), it)).collect();
    let mut fields = BTreeSet::new();
    while let Some((path, value)) = open.pop() {
        let kind = match value {
            Value::Null => None,
            Value::Bool(_) => Some("boolean"),
            Value::Number(_) => Some("number"),
            Value::String(_) => Some("string"),
            Value::Array(items) => {
                open.extend(items.into_iter().map(|item| (format!("{path}[]"), item)));
                Some("array")
            }
            Value::Object(items) => {
                open.extend(items.into_iter().map(|(key, item)| (format!("{path}.{key}"), item)));
                Some("object")
            }
        };
        fields.extend(kind.map(|kind| format!("{path} ({kind})")));
        fields.insert(path);
    }
    fields
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn lost_commands_flags_and_values_are_reported() {
        let folder = tempfile::tempdir().unwrap();
        let program = |name: &str, cases: &str| {
            let (text, path) = (folder.path().join("text"), folder.path().join(name));
            fs::write(&text, format!("#!/bin/sh\ncase \"$*\" in {cases} *) exit 2;; esac"))
                .unwrap();
            // A file that this process has just written may still be open in a forked child.
            command("install", "-m 755").arg(text).arg(&path).read().unwrap();
            path
        };
        let old = program(
            "old",
            "-h) echo 'Commands:\n  up  Starts\n\n      --pause <MS>\n      --gone\n      \
             --order <O>  [possible values: raft, paxos]';; 'up -h') ;;",
        );
        let new = program(
            "new",
            "-h) echo '      --order <O>  [possible values: raft]';; '--pause 1 -h') ;;",
        );
        assert_eq!(
            flags(&old, &new).unwrap_err().to_string(),
            "synod refuses --gone\nsynod --order lacks the value paxos\nsynod up is gone"
        );
        flags(&old, &old).unwrap();
    }
}
