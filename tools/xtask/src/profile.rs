//! The two builds of the tests and of the programs that they start.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::workspace::{AS_JSON, artifacts, cargo, metadata, target};

/// The crates that stay optimised in the quick build: small ones through which every run passes,
/// cryptography, and Lua's bindings, whose limits of nesting assume small stack frames.
const ALWAYS_OPTIMISED: &[&str] = &["model", "monitors", "storage", "signatures", "dynamo-scripts"];

#[derive(Clone, Copy)]
pub enum Profile {
    /// Cargo's profile `dev`, which optimises all protocols and cores for their campaigns.
    Optimised,
    /// The same without that optimisation. It is not a profile in `Cargo.toml`, because two
    /// profiles would not share the compiled libraries.
    Quick,
}

impl Profile {
    /// Returns a command of Cargo that builds in this way.
    pub fn cargo(self, words: &str) -> Result<Command> {
        let mut cargo = cargo(words);
        if let Profile::Quick = self {
            let metadata = metadata()?;
            cargo.arg("--target-dir").arg(self.target()?);
            cargo.arg(format!("--config=build.build-dir={}", metadata["build_directory"]));
            // An incremental build costs more the first time. CARGO_INCREMENTAL=1 overrides this.
            cargo.arg("--config=profile.dev.incremental=false");
            let packages = metadata["packages"].as_array().context("Cargo lists no crates")?;
            let names = packages.iter().map(|package| &package["name"]).filter_map(Value::as_str);
            for name in names.filter(|name| !ALWAYS_OPTIMISED.contains(name)) {
                cargo.arg(format!("--config=profile.dev.package.{name}.opt-level=0"));
            }
        }
        Ok(cargo)
    }

    /// Returns the directory of its final results.
    pub fn target(self) -> Result<PathBuf> {
        match self {
            Profile::Optimised => target(),
            Profile::Quick => Ok(target()?.join("quick")),
        }
    }

    /// Builds the programs of the crates that some flags select, and returns their directory.
    pub fn build_programs(self, selection: &[String]) -> Result<PathBuf> {
        // With the examples, Cargo chooses the same features as for tests, and shares their build.
        artifacts(self.cargo("build --bins --examples")?.args(selection).arg(AS_JSON))?;
        Ok(self.target()?.join("debug"))
    }
}
