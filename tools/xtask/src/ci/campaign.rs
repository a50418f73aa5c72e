//! A campaign with the lab's commands.

use std::path::Path;

use anyhow::{Result, ensure};

use crate::process::{Run, command};
use crate::workspace::root;

/// Commands that must succeed.
const COMMANDS: &[&str] = &[
    "check two-phase-spec --size 5",
    "run ricart-agrawala --requests 20",
    "chaos --incidents",
    "chaos --resize",
    "maelstrom glomers 3d 3e 5b 6c --seconds 5 --recovery 2",
];

/// Commands that must succeed, and whose long output is shown only if they fail: the quick form and
/// the long one. The tests already explore, simulate and measure every protocol, so the quick form
/// only shows that the command works.
const QUIET_COMMANDS: &[(&str, &str)] = &[
    ("check raft --quick --free-flush", "check raft --set terms=1 --set proposals=2 --free-flush"),
    ("check maekawa --quick", "check --all --quick"),
    ("sim --all --built-in --runs 2", "sim --all --built-in --runs 100"),
    ("sim raft --nodes 5 --runs 100", "sim raft --nodes 5 --runs 2000"),
    ("theory central-mutex", "theory"),
    ("impossible flp --events 100", "impossible flp --events 1000"),
];

/// The exit code of a violation of safety.
const VIOLATION: i32 = 1;

/// Runs the campaign, in a directory of its own because failures are saved there.
pub fn run(synod: &Path, is_long: bool) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let synod = |words| {
        let mut synod = command(synod, words);
        synod.current_dir(&folder);
        synod
    };
    for words in COMMANDS {
        synod(words).run()?;
    }
    for &(quick, long) in QUIET_COMMANDS {
        let words = if is_long { long } else { quick };
        println!("$ synod {words}");
        synod(words).read()?;
    }
    synod("maelstrom test broadcast --nodes 5 --seconds 3 --recovery 2 -- python3")
        .arg(root().join("cli/tests/maelstrom/broadcast.py"))
        .run()?;
    let mutant = synod("sim raft --mutant unconfirmed-read --runs 200").capture()?;
    let is_caught = mutant.status.code() == Some(VIOLATION);
    ensure!(is_caught, "the mutant was not caught:\n{}{}", mutant.out, mutant.err);
    println!("The mutant was caught.");
    Ok(())
}
