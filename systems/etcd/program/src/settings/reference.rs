//! The table of etcd's flags for people and for programs: `synod config flags`.

use std::fmt::Write;

use serde_json::{Value, json};

use super::table::{self, FEATURE_GATES, TOPICS, Verdict};

const INTRODUCTION: &str = include_str!("introduction.md");

/// Returns the page `docs/systems/etcd/flags.md`.
pub fn page() -> String {
    let mut page = INTRODUCTION.to_string();
    for (topic, flags) in TOPICS {
        _ = write!(page, "\n## {topic}\n\n| flag | value | in Synod |\n|---|---|---|\n");
        for (name, kind, verdict) in *flags {
            let kind = format!("{kind:?}").to_lowercase();
            _ = writeln!(page, "| `--{name}` | {kind} | {} |", describe(*verdict));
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

fn describe(verdict: Verdict) -> String {
    match verdict {
        Verdict::Supported => "**supported**".into(),
        Verdict::Renamed(other) if table::find(other).is_none() => {
            format!("**supported**, also as `--{other}`")
        }
        Verdict::Renamed(other) => format!("the same as `--{other}`"),
        Verdict::Ignored(why) => format!("ignored: {why}"),
        Verdict::Refused(why) => format!("**refused**: {why}"),
        Verdict::Gates => "see [Feature gates](#feature-gates)".into(),
    }
}
