//! Compiles a program for each crate of the last release's manual against today's crates.
//!
//! The release's own examples come from the history. The other programs are kept in [`KEPT`].

use std::fs;

use anyhow::Result;

use super::release;
use crate::process::{Run, command};
use crate::workspace::{kept_folder, read, root, target, write};

const KEPT: &str = "tools/xtask/release";

/// The examples to which the release's manual refers.
const EXAMPLES: [&str; 2] =
    ["examples/two_phase_commit.rs", "systems/percolator/client/examples/transfer.rs"];

/// Builds them as one package outside the repository.
pub fn check() -> Result<()> {
    let folder = kept_folder("released-programs")?;
    command("cp", "-R").arg(root().join(KEPT).join(".")).arg(&folder).run()?;
    let manifest = read(folder.join("manifest.toml"))?;
    write(folder.join("Cargo.toml"), &manifest.replace("ROOT", &root().display().to_string()))?;
    // With the same versions of libraries, the build directory has most of them already.
    write(folder.join("Cargo.lock"), &read("Cargo.lock")?)?;
    for example in EXAMPLES {
        let source = release::sources()?.join(example);
        let name = source.file_name().expect("An example is a file.");
        fs::copy(&source, folder.join("src/bin").join(name))?;
    }
    command("cargo", "check --quiet --bins --target-dir").arg(target()?).current_dir(folder).run()
}
