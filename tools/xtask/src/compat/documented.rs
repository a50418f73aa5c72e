//! Runs the commands of the last release's manual with its own programs, and then with today's.
//!
//! Many of them fail, because they name the reader's files or machines. Those that succeed with the
//! release must still succeed. Each page runs in an empty directory, without a network, and with
//! the system's and the user's directories read-only.

use std::collections::BTreeSet;
use std::path::{Path, absolute};

use anyhow::{Result, ensure};

use super::release::{self, COMMIT};
use crate::install;
use crate::process::{Run, command, shell};
use crate::workspace::{folder_of, read};

/// Commands that run for long. `serve` is left to the promise `deployed`.
const SKIPPED: &[&str] = &[
    "bench",
    "chaos",
    "check",
    "compare",
    "drill",
    "engines",
    "explore",
    "learn",
    "measure",
    "proxy-chaos",
    "serve",
    "sim",
    "sim-sql",
    "top",
];

/// The seconds that a command may take with the release. Most slower ones wait for a server.
const OLD_LIMIT: u32 = 8;

/// The seconds that it may take today, on a busy machine.
const NEW_LIMIT: u32 = 90;

const UNSHARE: &str = "exec unshare --map-root-user --mount --net --pid --fork --kill-child \
    --mount-proc bash -c \"$@\"";

/// Compares `synod` and the programs beside it with those of the release.
pub fn check(old: &Path, new: &Path) -> Result<()> {
    install::debian("ip", "iproute2")?;
    let sources = release::sources()?;
    let pages = command("find", "README.md docs -name *.md").current_dir(&sources).read()?;
    let mut broken = Vec::new();
    let mut count = 0;
    for page in BTreeSet::from_iter(pages.lines()) {
        let lines = commands(&read(sources.join(page))?);
        if lines.is_empty() {
            continue;
        }
        let released = run(&lines, &sources, old, |_| OLD_LIMIT)?;
        let promised = released.iter().filter(|outcome| outcome.has_succeeded).count();
        println!("{page}: {promised} of {} commands", lines.len());
        count += promised;
        // The others run too, because a later command may need what they have done in part.
        let limit =
            |index: usize| if released[index].has_succeeded { NEW_LIMIT } else { OLD_LIMIT };
        for (index, outcome) in run(&lines, &sources, new, limit)?.iter().enumerate() {
            if released[index].has_succeeded && !outcome.has_succeeded {
                broken.push(format!("{page}: `{}` fails:\n{}", lines[index], outcome.output));
            }
        }
    }
    ensure!(broken.is_empty(), "{}", broken.join("\n"));
    ensure!(count > 0, "no command of {COMMIT} succeeds with its own programs");
    println!("All {count} commands that work in {COMMIT} still work.");
    Ok(())
}

/// Returns the lines of a page that call one of the programs, without prompts and comments.
fn commands(page: &str) -> Vec<String> {
    let mut found = Vec::new();
    for line in page.replace("\\\n", "").lines() {
        let line = line.trim_start().trim_start_matches("$ ");
        let line = line.split("  #").next().unwrap_or(line).trim_end();
        let is_call = line.starts_with("synod ") || line.starts_with("synod-");
        let is_skipped = line.split(' ').take(3).any(|word| SKIPPED.contains(&word));
        // A process in the background has no result to compare.
        if is_call && !is_skipped && !line.ends_with('&') {
            found.push(line.into());
        }
    }
    found
}

struct Outcome {
    has_succeeded: bool,
    output: String,
}

fn run(
    lines: &[String],
    sources: &Path,
    synod: &Path,
    seconds: impl Fn(usize) -> u32,
) -> Result<Vec<Outcome>> {
    let folder = tempfile::tempdir()?;
    let mut script = shell(&absolute(folder_of(synod))?, UNSHARE);
    script.args(["sh", include_str!("documented.sh"), "page"]).current_dir(&folder);
    for (index, line) in lines.iter().enumerate() {
        script.arg(seconds(index).to_string()).arg(line);
    }
    let codes = script.env("SOURCES", sources).read()?;
    ensure!(codes.lines().count() == lines.len(), "not every command has an exit code: {codes}");
    let mut outcomes = Vec::new();
    for (index, code) in codes.lines().enumerate() {
        let output = read(folder.path().join(format!("{index}.log"))).unwrap_or_default();
        outcomes.push(Outcome { has_succeeded: code == "0", output });
    }
    Ok(outcomes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_joined_and_long_ones_left_out() {
        let page =
            "Run it.\n    $ synod up  # starts\nsynod-gfs ls \\\n/a\nsynod gfs sim gfs\nls\n";
        assert_eq!(commands(page), ["synod up", "synod-gfs ls /a"]);
    }
}
