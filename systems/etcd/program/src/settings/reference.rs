//! The table of etcd's flags for people and for programs: `synod config flags`.

use std::fmt::Write;

use serde_json::{Value, json};

use super::table::{self, FEATURE_GATES, Flag, TOPICS, Verdict};

const INTRODUCTION: &str = include_str!("introduction.md");

/// Returns the page `docs/systems/etcd/flags.md`.
pub fn page() -> String {
    let mut page = INTRODUCTION.to_string();
    for (topic, flags) in TOPICS {
        _ = write!(page, "\n## {topic}\n\n| in Synod | flags |\n|---|---|\n");
        for (verdict, names) in group_by_verdict(flags) {
            _ = writeln!(page, "| {} | {} |", describe(verdict), names.join(", "));
        }
    }
    page.push_str("\n## Feature gates\n\n| gate | in Synod |\n|---|---|");
    for (name, verdict) in FEATURE_GATES {
        _ = write!(page, "\n| `{name}` | {} |", describe(*verdict));
    }
    page
}

/// Returns an object for each flag. An old name has the verdict of the current one.
pub fn rows() -> impl Iterator<Item = Value> {
    table::flags().map(|&(name, kind, verdict)| {
        let (same_as, verdict) = match verdict {
            Verdict::Renamed(other) => {
                (Some(other), table::find(other).map_or(Verdict::Supported, |flag| flag.2))
            }
            _ => (None, verdict),
        };
        let (verdict, reason) = match verdict {
            Verdict::Supported | Verdict::Renamed(_) => ("supported", None),
            Verdict::Ignored(why) => ("ignored", Some(why)),
            Verdict::Refused(why) => ("refused", Some(why)),
            Verdict::Gates => ("gates", None),
        };
        json!({
            "flag": name, "variable": table::variable(name), "same_as": same_as,
            "value": format!("{kind:?}").to_lowercase(), "verdict": verdict, "reason": reason,
        })
    })
}

/// Returns each verdict with the names of its flags. An old name stands beside the current one.
fn group_by_verdict(flags: &[Flag]) -> Vec<(Verdict, Vec<String>)> {
    let mut groups: Vec<(Verdict, Vec<String>)> = Vec::new();
    for &(name, _, verdict) in flags {
        let (verdict, other_names) = match verdict {
            Verdict::Renamed(current) if table::find(current).is_some() => continue,
            // etcd lacks that name, so it is Synod's own.
            Verdict::Renamed(own) => (Verdict::Supported, vec![own]),
            _ => (verdict, old_names(name)),
        };
        let mut names = format!("`--{name}`");
        if !other_names.is_empty() {
            _ = write!(names, " (or `--{}`)", other_names.join("`, `--"));
        }
        match groups.iter_mut().find(|(known, _)| *known == verdict) {
            Some((_, group)) => group.push(names),
            None => groups.push((verdict, vec![names])),
        }
    }
    groups
}

fn old_names(current: &'static str) -> Vec<&'static str> {
    let renamed = table::flags().filter(|(_, _, verdict)| *verdict == Verdict::Renamed(current));
    renamed.map(|(name, _, _)| *name).collect()
}

fn describe(verdict: Verdict) -> String {
    match verdict {
        Verdict::Supported => "**supported**".into(),
        Verdict::Renamed(other) => format!("the same as `--{other}`"),
        Verdict::Ignored(why) => format!("ignored: {why}"),
        Verdict::Refused(why) => format!("**refused**: {why}"),
        Verdict::Gates => "see [Feature gates](#feature-gates)".into(),
    }
}
