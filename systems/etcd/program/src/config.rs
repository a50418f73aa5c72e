//! `synod config`: checks the settings of `synod serve`, and lists the flags of etcd.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use commands::failure::Failure;
use commands::name;
use commands::print::print_line;
use serde_json::{Map, Value, json};

use crate::serve::Serve;
use crate::settings::{Settings, reference};

/// The arguments of `synod config`.
#[derive(Args)]
pub struct Config {
    #[command(subcommand)]
    action: Action,
    /// Print JSON
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum Action {
    /// Check the settings of `synod serve` and the files that they name, without writing anything
    Check {
        /// The configuration file: TOML, or etcd's YAML
        #[arg(required_unless_present = "flags", env = "ETCD_CONFIG_FILE")]
        file: Option<PathBuf>,
        /// Flags of `synod serve`. Its variables count, too
        #[arg(last = true)]
        flags: Vec<OsString>,
    },
    /// List all flags of etcd, and what Synod does with each
    Flags,
}

impl Config {
    pub fn run(self) -> Result<(), Failure> {
        match self.action {
            Action::Check { file, flags } => return check(file, flags, self.json),
            Action::Flags if self.json => reference::rows().for_each(print_line),
            Action::Flags => print_line(name::in_text(reference::page())),
        }
        Ok(())
    }
}

fn check(file: Option<PathBuf>, flags: Vec<OsString>, as_json: bool) -> Result<(), Failure> {
    let name = file.as_ref().map(|file| file.display().to_string());
    let named = |why: String| match &name {
        Some(name) if !why.contains(name) => Failure::new(format!("{name}: {why}")),
        _ => Failure::new(why),
    };
    let file = file.into_iter().flat_map(|file| ["--config-file".into(), file.into_os_string()]);
    let arguments: Vec<OsString> = file.chain(flags).collect();
    let settings = Settings::read::<Serve>(&arguments).map_err(named)?;
    let serve: Serve = settings.parse().map_err(named)?;
    let mut warnings = settings.warnings.clone();
    let summary = serve.check(&mut warnings).map_err(|failure| named(failure.to_string()))?;
    if as_json {
        print_line(json!({
            "valid": true, "file": name, "summary": summary, "warnings": warnings,
            "settings": obeyed(&settings),
        }));
        return Ok(());
    }
    warnings.iter().for_each(|warning| print_line(format_args!("warning: {warning}")));
    let name = name.as_deref().unwrap_or("The configuration");
    print_line(format_args!("{name} is valid. {summary}"));
    Ok(())
}

/// Returns the value and the origin of each setting that counts, without passwords.
fn obeyed(settings: &Settings) -> Map<String, Value> {
    let mut obeyed = Map::new();
    for (name, value, origin) in settings.obeyed() {
        let value = if name == "join-user" { "(hidden)".into() } else { value.to_string_lossy() };
        let value = match obeyed.get(name).and_then(|earlier: &Value| earlier["value"].as_str()) {
            Some(earlier) => format!("{earlier},{value}"),
            None => value.into(),
        };
        obeyed.insert(name.into(), json!({ "value": value, "origin": origin.to_string() }));
    }
    obeyed
}
