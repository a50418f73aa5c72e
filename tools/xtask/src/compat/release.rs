//! The last release: its sources, its program, and crates that depend on its libraries.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::process::{Run, command};
use crate::workspace::{in_root, kept_folder, read, write};

/// The commit of the last release.
pub const RELEASE: &str = "f751b1c8";

/// The beginning of a user's manifest. The libraries are those whose types our signatures have.
const MANIFEST: &str = r#"[package]
name = "user"
version = "0.1.0"
edition = "2024"

[workspace]

[profile.dev]
debug = false
incremental = false

[dependencies]
bytes = "1"
prost = "0.14"
serde = "1"
serde_json = "1"
tonic = { version = "0.14", default-features = false }
"#;

/// A crate outside the repository that depends on every released library.
pub struct User {
    pub folder: PathBuf,
    /// The names of the released libraries.
    pub libraries: Vec<String>,
}

impl User {
    /// Returns a user of the release.
    pub fn of_release() -> Result<User> {
        User::new("user-of-release", &sources()?)
    }

    /// Returns a user of the same libraries, with the same features, as a workspace has them.
    pub fn new(name: &str, workspace: &Path) -> Result<User> {
        let (released, present) = (libraries(&sources()?)?, libraries(workspace)?);
        let mut manifest = MANIFEST.to_string();
        for (name, (_, features)) in &released {
            let (path, _) =
                present.get(name).with_context(|| format!("the crate {name} is gone"))?;
            manifest += &format!("{name} = {{ path = {path:?}, features = {features:?} }}\n");
        }
        let folder = folder()?.join(name);
        write(folder.join("Cargo.toml"), &manifest)?;
        write(folder.join("Cargo.lock"), &read(workspace.join("Cargo.lock"))?)?;
        write(folder.join("src/lib.rs"), "")?;
        Ok(User { folder, libraries: released.into_keys().collect() })
    }

    /// Returns a command of Cargo for this crate. All users share one build folder.
    pub fn cargo(&self, words: &str) -> Command {
        let mut cargo = command("cargo", words);
        // Rustdoc's JSON is unstable. Build scripts watch this variable, so it is always set.
        cargo.env("RUSTC_BOOTSTRAP", self.libraries.join(","));
        cargo.env("CARGO_TARGET_DIR", self.target()).current_dir(&self.folder);
        cargo
    }

    /// Returns the build folder.
    pub fn target(&self) -> PathBuf {
        self.folder.with_file_name("target")
    }
}

/// Returns the kept folder for everything of the release.
pub fn folder() -> Result<PathBuf> {
    kept_folder(&format!("release-{RELEASE}"))
}

/// Returns the released program. It is not optimised, because it only runs for seconds.
pub fn program() -> Result<PathBuf> {
    let program = folder()?.join("synod");
    if !program.exists() {
        let user = User::of_release()?;
        user.cargo("build --package synod --bin synod").run()?;
        fs::rename(user.target().join("debug/synod"), &program)?;
    }
    Ok(program)
}

fn sources() -> Result<PathBuf> {
    let sources = folder()?.join("source");
    if !sources.exists() {
        let stage = tempfile::tempdir_in(folder()?)?;
        let archive = stage.path().join("source.tar");
        let git = in_root("git", "archive --prefix=source/ -o").arg(&archive).arg(RELEASE).read();
        git.context(
            "the release is not in the history; a shallow clone needs `git fetch --unshallow`",
        )?;
        command("tar", "-xf").arg(archive).current_dir(&stage).read()?;
        fs::rename(stage.path().join("source"), &sources)?;
    }
    Ok(sources)
}

/// Returns the folder and the features of each library of a workspace, but for those in `tools/`.
fn libraries(workspace: &Path) -> Result<BTreeMap<String, (PathBuf, Vec<String>)>> {
    let mut cargo = command("cargo", "metadata --no-deps --format-version=1");
    let metadata: Value = serde_json::from_str(&cargo.current_dir(workspace).read()?)?;
    let library = |package: &Value| {
        package["targets"].as_array()?.iter().find(|target| target["kind"][0] == "lib")?;
        let folder = Path::new(package["manifest_path"].as_str()?).parent()?;
        let features = package["features"].as_object()?.keys().cloned().collect();
        let library = (package["name"].as_str()?.to_string(), (folder.into(), features));
        (!folder.starts_with(workspace.join("tools"))).then_some(library)
    };
    Ok(metadata["packages"].as_array().into_iter().flatten().filter_map(library).collect())
}
