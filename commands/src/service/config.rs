//! `config check`: finds out whether a server would accept its settings, and writes nothing.

use std::ffi::{OsStr, OsString};
use std::fmt::Display;
use std::path::PathBuf;

use clap::{ArgMatches, Args, Command, FromArgMatches, Subcommand};
use serde_json::{Map, Value, json};

use super::log::LogFlags;
use super::servers::Servers;
use super::settings::Settings;
use crate::failure::Failure;
use crate::print::print_line;

/// The arguments of `config`.
#[derive(Args)]
pub struct Config {
    #[command(subcommand)]
    action: Action,
    /// Print JSON, with the value and the origin of each setting
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum Action {
    /// Check the settings of a server and the files that they name, without writing anything
    Check(Check),
}

/// The arguments of `config check`.
#[derive(Args)]
pub struct Check {
    /// The configuration file, in TOML or YAML
    #[arg(index = 1)]
    file: Option<PathBuf>,
    /// The command whose settings these are, such as up [default: serve, or Percolator's worker]
    #[arg(long, value_name = "NAME")]
    command: Option<String>,
    /// Flags of that command. Its variables count, too
    #[arg(index = 2, last = true)]
    flags: Vec<OsString>,
}

/// The result of a check that has found no error.
#[derive(Default)]
pub struct Findings {
    /// What the server would do.
    pub summary: String,
    /// A sentence for each thing that may be a mistake.
    pub warnings: Vec<String>,
    settings: Map<String, Value>,
}

type ServerCheck<'a> =
    Box<dyn FnOnce(&ArgMatches, &mut Vec<String>) -> Result<String, Failure> + 'a>;

impl Config {
    /// Runs the command; see [`Check::examine`].
    pub fn run(
        self,
        servers: &Servers,
        program: Command,
        check_server: impl FnOnce(&ArgMatches, &mut Vec<String>) -> Result<String, Failure>,
    ) -> Result<(), Failure> {
        let Action::Check(check) = self.action;
        check.report(check.examine(servers, &program, check_server), self.json)
    }
}

impl Check {
    /// Returns the server that `--command` names.
    pub fn command(&self) -> Option<&str> {
        self.command.as_deref()
    }

    /// Returns the arguments with which the server would start.
    pub fn arguments(&self) -> Vec<OsString> {
        let file = self.file.iter().flat_map(|file| ["--config-file".into(), file.into()]);
        file.chain(self.flags.iter().cloned()).collect()
    }

    /// Reads the settings as the server would. `check_server` gets the matches of the program.
    pub fn examine(
        &self,
        servers: &Servers,
        program: &Command,
        check_server: impl FnOnce(&ArgMatches, &mut Vec<String>) -> Result<String, Failure>,
    ) -> Result<Findings, Failure> {
        self.examine_boxed(servers, program, Box::new(check_server))
    }

    /// Has no type parameter, so that all programs share its code.
    fn examine_boxed(
        &self,
        servers: &Servers,
        program: &Command,
        check_server: ServerCheck<'_>,
    ) -> Result<Findings, Failure> {
        let names = servers.names();
        let name = self.command().unwrap_or(names[0]);
        if !names.contains(&name) {
            return Err(Failure::new(format!("--command must be {}", names.join(" or "))));
        }
        let arguments = [vec![program.get_name().into(), name.into()], self.arguments()].concat();
        let settings = Settings::read(servers.system(), program, &arguments)?;
        let matches = settings.parse(program).map_err(|error| settings.explain(&error))?;
        let mut findings = Findings { warnings: settings.warnings.clone(), ..Findings::default() };
        for setting in &settings.chosen {
            for value in &setting.values {
                findings.add(&setting.name(), value, setting.is_secret(), &setting.origin);
            }
        }
        let given = matches.subcommand_matches(name).expect("The arguments name the server.");
        let log = LogFlags::from_arg_matches(given).expect("Every server has the log flags.");
        log.check(&mut findings.warnings)?;
        findings.summary = check_server(&matches, &mut findings.warnings).map_err(|failure| {
            // An ignored variable may be the cause.
            let notes = settings.warnings.iter().map(|warning| format!("\nwarning: {warning}"));
            Failure::new(format!("{failure}{}", String::from_iter(notes)))
        })?;
        Ok(findings)
    }

    /// Prints the findings, or returns the error with the name of the file.
    pub fn report(&self, result: Result<Findings, Failure>, as_json: bool) -> Result<(), Failure> {
        let name = self.file.as_ref().map(|file| file.display().to_string());
        let Findings { summary, warnings, settings } = result.map_err(|failure| {
            let why = failure.to_string();
            match &name {
                Some(name) if !why.contains(name) => Failure::new(format!("{name}: {why}")),
                _ => Failure::new(why),
            }
        })?;
        if as_json {
            print_line(json!({
                "valid": true, "file": name, "summary": summary, "warnings": warnings,
                "settings": settings,
            }));
            return Ok(());
        }
        warnings.iter().for_each(|warning| print_line(format_args!("warning: {warning}")));
        let name = name.as_deref().unwrap_or("The configuration");
        print_line(format_args!("{name} is valid. {summary}"));
        Ok(())
    }
}

impl Findings {
    /// Notes a setting that counts, or a further value of it.
    pub fn add(&mut self, name: &str, value: &OsStr, is_secret: bool, origin: impl Display) {
        let value = if is_secret { "(hidden)".into() } else { value.to_string_lossy() };
        let value = match self.settings.get(name).and_then(|earlier| earlier["value"].as_str()) {
            Some(earlier) => format!("{earlier},{value}"),
            None => value.into(),
        };
        self.settings.insert(name.into(), json!({ "value": value, "origin": origin.to_string() }));
    }
}
