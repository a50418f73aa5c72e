//! Size, mutant and parameters of a protocol: flags that several commands share.

use std::fmt::Display;
use std::path::Path;

use clap::Args;
use exhibit::{Entry, Settings};
use simulator::{Bandwidth, Equipment, Plan, Violation};

use crate::failure::Failure;
use crate::file;
use crate::lab::json::Json;
use crate::lab::{legacy, plan, spelling, strict};
use crate::print::print_notice;

/// The maximum number of threads, more than machines have cores. Each needs a stack and, in the
/// checker, a share of the memory.
pub const MAX_THREADS: i64 = 256;

/// How much of a line an error quotes.
const QUOTED_CHARACTERS: usize = 40;

/// The variant of a protocol.
#[derive(Args, Clone)]
pub struct Variant {
    /// How many nodes, or the size of an abstract specification
    #[arg(long, visible_alias = "size")]
    pub nodes: Option<usize>,
    /// Use this mutant, a deliberately broken version; `synod list PROTOCOL` names them
    #[arg(long)]
    pub mutant: Option<String>,
    /// Set a parameter of the protocol; `synod list PROTOCOL` names them
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = parameter)]
    pub parameters: Vec<(String, String)>,
}

impl Variant {
    /// Returns the variant of a protocol as the lab's settings.
    pub fn settings(&self, protocol: &str) -> Settings {
        let settings = Settings {
            nodes: self.nodes,
            mutant: self.mutant.clone(),
            parameters: self.parameters.clone(),
            without: None,
        };
        let Ok(entry) = exhibit::find(protocol) else { return settings };
        spelling::in_settings(entry, settings)
    }
}

/// Returns the settings with the value of the flag `--bandwidth`.
pub(super) fn with_bandwidth(mut settings: Settings, bandwidth: Option<Bandwidth>) -> Settings {
    let parameter = bandwidth.map(|rate| (Equipment::BANDWIDTH.to_string(), rate.to_string()));
    settings.parameters.extend(parameter);
    settings
}

fn parameter(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("must have the form NAME=VALUE")?;
    Ok((name.to_string(), value.to_string()))
}

/// A saved run: a plan with the variant of the protocol that it was saved for.
pub struct Saved {
    /// Operations and faults.
    pub plan: Plan,
    /// The variant: that of the saved failure or, for a plan, that of the flags.
    pub settings: Settings,
    /// Invariants are checked after every this many wake-ups of nodes.
    pub check_every: u32,
    /// The violation of a saved failure.
    pub violation: Option<Violation>,
}

impl Saved {
    /// Reads a plan or a saved failure. The settings from flags must not contradict the file.
    pub fn read(file: &Path, entry: &Entry, flags: &Settings) -> Result<Saved, Failure> {
        let text = file::read(file)?;
        Saved::parse(&text, entry, flags).map_err(|why| file::fail(file, why))
    }

    fn parse(text: &str, entry: &Entry, flags: &Settings) -> Result<Saved, String> {
        let invalid = |error: serde_json::Error| {
            let line = text.lines().nth(error.line().saturating_sub(1)).unwrap_or_default();
            let line: String = line.trim().chars().take(QUOTED_CHARACTERS).collect();
            format!("this is neither a plan nor a saved failure: {error}, in `{line}`")
        };
        let json: Json = serde_json::from_str(text).map_err(invalid)?;
        if json.get("plan").or(json.get("violation")).is_none() {
            let plan: Plan = strict::read("plan", &json)?;
            plan::check(&plan)?;
            let nodes = Some(plan.nodes);
            check_agreement("the plan", "--nodes", &nodes, &flags.nodes)?;
            // A plan may leave parameters open, so only those that it has drawn can contradict.
            for (name, value) in &flags.parameters {
                if let Some(drawn) = find_parameter(&plan.parameters, name) {
                    let given = Some(format!("{name}={value}"));
                    check_agreement("the plan", "--set", &Some(drawn), &given)?;
                }
            }
            let settings = flags.for_plan(&plan);
            return Ok(Saved { plan, settings, check_every: 1, violation: None });
        }
        let failure: simulator::Failure = strict::read("failure", &json)?;
        plan::check(&failure.plan)?;
        let (subject, name) = (&failure.subject, entry.card.name);
        if subject != name {
            return Err(format!("this is a failure of {subject}, not of {name}"));
        }
        let settings = legacy::current_settings(name, Settings::of(&failure));
        let source = "the saved failure";
        check_agreement(source, "--nodes", &settings.nodes, &flags.nodes)?;
        check_agreement(source, "--mutant", &settings.mutant, &flags.mutant)?;
        check_agreement(source, "--without", &settings.without, &flags.without)?;
        for (name, value) in &flags.parameters {
            let saved = find_parameter(&settings.parameters, name);
            check_agreement(source, "--set", &saved, &Some(format!("{name}={value}")))?;
        }
        let runs = entry.runs.filter(|_| legacy::is_former_failure(&json));
        let reproduced = runs.and_then(|runs| legacy::reproduce(&runs, &settings, &failure));
        if let Some((plan, _)) = reproduced.as_ref().filter(|(plan, _)| *plan != failure.plan) {
            let seed = plan.seed;
            print_notice(format_args!("this failure of an earlier version runs with seed {seed}"));
        }
        let (plan, violation) = reproduced.unwrap_or((failure.plan, failure.violation));
        let check_every = failure.check_every;
        Ok(Saved { plan, settings, check_every, violation: Some(violation) })
    }
}

/// Returns the parameter with this name in the form of the command line, if it is in the list.
fn find_parameter(parameters: &[(String, String)], name: &str) -> Option<String> {
    let found = parameters.iter().find(|(known, _)| known == name);
    found.map(|(_, value)| format!("{name}={value}"))
}

/// Returns an error if a flag contradicts what a file states.
fn check_agreement<T: Display + PartialEq>(
    source: &str,
    flag: &str,
    saved: &Option<T>,
    given: &Option<T>,
) -> Result<(), String> {
    let Some(given) = given.as_ref().filter(|_| given != saved) else {
        return Ok(());
    };
    Err(match saved {
        Some(saved) => format!("{source} has {flag} {saved}, not {given}: leave out {flag}"),
        None => format!("{source} has no {flag}: leave out {flag} {given}"),
    })
}
