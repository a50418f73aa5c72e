//! Follows docs/lab/your-own-protocol.md in a directory outside the repository.

use anyhow::{Context, Result};

use crate::process::{Run, command};
use crate::workspace::{kept_folder, read, root, target, write};

const PAGE: &str = "docs/lab/your-own-protocol.md";
const EXAMPLE: &str = "examples/two_phase_commit.rs";

/// What `cargo new` writes.
const PACKAGE: &str = "[package]\nname = \"outside\"\nversion = \"0.1.0\"\nedition = \"2024\"\n\n";

/// Checks that the unchanged example compiles with the manifest of the page.
pub fn check_example() -> Result<()> {
    let page = read(PAGE)?;
    let block = page.split_once("```toml\n").and_then(|(_, rest)| rest.split_once("```"));
    let (manifest, _) = block.with_context(|| format!("{PAGE} has no manifest"))?;
    let manifest = manifest.replace("../synod/", &format!("{}/", root().display()));
    let folder = kept_folder("outside")?;
    write(folder.join("Cargo.toml"), &format!("{PACKAGE}{manifest}"))?;
    write(folder.join("src/main.rs"), &read(EXAMPLE)?)?;
    // With the same versions of libraries, the build directory has most of them already.
    write(folder.join("Cargo.lock"), &read("Cargo.lock")?)?;
    command("cargo", "check --quiet --target-dir").arg(target()?).current_dir(folder).run()
}
