//! Measures what the lab finds. It derives several hundred mutants from the source of a protocol,
//! each with one small change, and runs `synod sim` and `synod check` on each of them.
//!
//! All mutants are compiled into one program, in which an environment variable turns one on.
//!
//! Only `sim` judges a system. If some code runs only under another protocol, that one judges the
//! survivors: `store` does so for `raft`.

mod campaign;
mod equivalent;
mod judge;
mod mutants;
mod operators;
mod planted;
mod program;
mod report;
mod results;
mod sites;
mod sound;
mod switches;
mod systems;
mod targets;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use clap::Parser;

use campaign::Campaign;
use equivalent::{Equivalents, entry_of};
use mutants::Mutant;
use program::Program;
use report::{Report, TABLE_HEADER};
use results::Results;
use targets::Target;

/// Measure what the lab finds: derive mutants from a protocol's source, and run the lab on each
#[derive(Parser)]
#[command(name = "mutate", arg_required_else_help = true)]
struct Arguments {
    /// Protocols or systems of `synod list`, `store` for its replica, `etcd` for its state machine,
    /// or `all` for the protocols and the store
    #[arg(required = true)]
    targets: Vec<String>,
    /// The processor time for each mutant, in seconds. Most are caught in the first second
    #[arg(long, default_value = "60", value_parser = parse_seconds)]
    seconds: Duration,
    /// The number of mutants that are judged at the same time; 0 for one per core
    #[arg(long, default_value_t = 0)]
    jobs: usize,
    /// Judge only these mutants: FILE:LINE, the name of a function, or a number
    #[arg(long, value_name = "WHICH", value_delimiter = ',')]
    only: Vec<String>,
    /// Judge only this many mutants of each target, picked at random. A system has thousands
    #[arg(long, value_name = "COUNT")]
    sample: Option<usize>,
    /// Picks the sample
    #[arg(long, default_value_t = 1, requires = "sample")]
    seed: u64,
    /// Judge the bugs of this list, and derive none; tools/mutate/src/planted.rs has its format
    #[arg(long, value_name = "FILE")]
    planted: Option<PathBuf>,
    /// The protocol whose commands judge the mutants, such as `store`, which runs on Raft [default:
    /// the protocol itself]
    #[arg(long, value_name = "PROTOCOL")]
    by: Option<String>,
    /// After a change of the project, judge only the mutants that had survived
    #[arg(long)]
    survivors: bool,
    /// List the mutants without judging them
    #[arg(long)]
    list: bool,
    /// List the caught mutants too, each with the violation
    #[arg(long)]
    all: bool,
    /// Print one line of JSON for each target
    #[arg(long)]
    json: bool,
    /// The project to measure, if not the one that contains this program
    #[arg(long, value_name = "DIR")]
    source: Option<PathBuf>,
}

/// The directory for the program and the results, from the root of the project.
const FOLDER: &str = "target/mutate";

/// The shortest time for a mutant. The system counts processor time in steps of 10 ms.
const MIN_TIME: Duration = Duration::from_millis(100);

/// Set by Ctrl-C.
static STOP: AtomicBool = AtomicBool::new(false);

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("mutate: {why}");
            ExitCode::from(2)
        }
    }
}

fn run(arguments: &Arguments) -> Result<(), String> {
    let root = arguments.source.clone().unwrap_or_else(|| own_folder().join("../.."));
    let root = root.canonicalize().map_err(|error| format!("{}: {error}", root.display()))?;
    let targets = targets::read(&root)?;
    let selected = targets::select(&targets, &arguments.targets)?;
    // Finding the mutants of all protocols takes seconds, and a system needs none of them.
    let mut built_in = Vec::new();
    if arguments.planted.is_none() && selected.iter().any(|target| target.system.is_none()) {
        let mut protocols = targets.clone();
        protocols.retain(|_, target| target.system.is_none());
        built_in = mutants::find(&root, &protocols)?;
    }
    if arguments.planted.is_some() && selected.len() > 1 {
        return Err(String::from("--planted takes one target, which judges the whole list"));
    }
    let mut work = Vec::new();
    for target in selected {
        work.push((target, wanted(arguments, &root, target, &built_in)?));
    }
    work.retain(|(_, wanted)| !wanted.is_empty());
    if work.is_empty() {
        return Err(String::from("there is no such mutant; --list shows all"));
    }
    if arguments.list {
        for mutant in work.iter().flat_map(|(_, wanted)| wanted) {
            let (file, entry) = (&mutant.name.file, entry_of(&mutant.name));
            println!("#{:<5} {file}:{}  {entry}", mutant.number, mutant.line);
        }
        return Ok(());
    }
    ctrlc::set_handler(|| STOP.store(true, Ordering::Relaxed))
        .map_err(|error| error.to_string())?;
    let mut rows = Vec::new();
    for (target, wanted) in work.iter().take_while(|_| !STOP.load(Ordering::Relaxed)) {
        // All protocols share one build. A system gets only the wanted switches, because each slows
        // its runs.
        let is_shared = target.system.is_none() && arguments.planted.is_none();
        let compiled = if is_shared { &built_in } else { wanted };
        let name = target.system.map_or("synod".to_string(), |system| format!("synod-{system}"));
        let progress = |step: &str| eprintln!("{step}");
        let program = program::build(&root, &root.join(FOLDER), &name, compiled, &progress)?;
        let row = measure(arguments, &root, target, &program, wanted);
        rows.push(row.map_err(|why| format!("{}: {why}", target.name))?);
    }
    if rows.len() > 1 && !arguments.json {
        println!("\n{TABLE_HEADER}\n{}", rows.join("\n"));
    }
    Ok(())
}

/// Returns the mutants of a target that the arguments ask for.
fn wanted(
    arguments: &Arguments,
    root: &Path,
    target: &Target,
    built_in: &[Mutant],
) -> Result<Vec<Mutant>, String> {
    let mut wanted = if let Some(path) = &arguments.planted {
        let list = std::fs::read_to_string(path).map_err(|error| error.to_string());
        let source = |file: &str| targets::read_file(root, file);
        list.and_then(|list| planted::read(&list, &target.name, &source))
            .map_err(|why| format!("{}: {why}", path.display()))?
    } else if target.system.is_some() {
        mutants::find(root, &[(target.name.clone(), target.clone())].into())?
    } else {
        built_in.iter().filter(|mutant| mutant.targets.contains(&target.name)).cloned().collect()
    };
    if !arguments.only.is_empty() {
        wanted.retain(|mutant| arguments.only.iter().any(|which| is_selected(mutant, which)));
    }
    if let Some(count) = arguments.sample {
        mutants::sample(&mut wanted, count, arguments.seed);
    }
    Ok(wanted)
}

/// Judges the wanted mutants and prints the report. Returns the row for a table of scores.
fn measure(
    arguments: &Arguments,
    root: &Path,
    target: &Target,
    program: &Program,
    wanted: &[Mutant],
) -> Result<String, String> {
    let is_valid = |mutant: &&Mutant| !program.invalid.contains(&mutant.number);
    let valid: Vec<&Mutant> = wanted.iter().filter(is_valid).collect();
    let equivalents = Equivalents::read(&equivalent_folder(root), &target.name)?;
    let protocol = arguments.by.as_ref().unwrap_or(&target.protocol);
    let title = match &arguments.by {
        Some(by) => format!("{} by {by}", target.name),
        None => target.name.clone(),
    };
    let judge = |protocol: &str, title: &str, mutants: &[&Mutant]| {
        let campaign = Campaign {
            program: &program.file,
            protocol,
            has_check: target.system.is_none() && has_check(&program.file, protocol)?,
            time: arguments.seconds,
            jobs: match arguments.jobs {
                0 => thread::available_parallelism().map_or(1, usize::from),
                jobs => jobs,
            },
            stop: &STOP,
        };
        campaign.check_sound()?;
        eprintln!("judging {} mutants of {title}", mutants.len());
        let folder = root.join(FOLDER).join("results");
        let mut results = Results::read(&folder, title, &program.source, |name, result| {
            arguments.survivors && (result.catch.is_some() || equivalents.contains(name))
        });
        campaign.run(mutants, &|mutant| equivalents.contains(&mutant.name), &mut results)
    };
    let mut results = judge(protocol, &title, &valid)?;
    if let Some((_, upper)) = targets::SECOND_JUDGES.iter().find(|(name, _)| *name == title) {
        let has_survived = |mutant: &&Mutant| {
            let result = results.get(&mutant.name);
            result.is_some_and(|r| r.catch.is_none()) && !equivalents.contains(&mutant.name)
        };
        let survivors: Vec<&Mutant> = valid.iter().copied().filter(has_survived).collect();
        let later = judge(upper, &format!("{title} by {upper}"), &survivors)?;
        results.extend(later.into_iter().filter(|(_, result)| result.catch.is_some()));
    }
    let report = Report {
        target: &title,
        mutants: &valid,
        invalid: wanted.len() - valid.len(),
        results: &results,
        equivalents: &equivalents,
        seconds: arguments.seconds.as_secs_f64(),
        shows_all: arguments.all || !arguments.only.is_empty(),
    };
    match arguments.json {
        true => println!("{}", report.to_json()),
        false => println!("{report}"),
    }
    Ok(report.row())
}

fn parse_seconds(text: &str) -> Result<Duration, String> {
    let time = text.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    time.filter(|time| *time >= MIN_TIME)
        .ok_or_else(|| format!("expected a number of seconds, at least {}", MIN_TIME.as_secs_f64()))
}

/// Returns the directory of this program's source.
fn own_folder() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the directory with the lists of equivalent mutants, of the measured project if it has
/// one.
fn equivalent_folder(root: &Path) -> PathBuf {
    let measured = root.join("tools/mutate/equivalent");
    if measured.is_dir() { measured } else { own_folder().join("equivalent") }
}

/// Returns whether an argument of --only names a mutant.
fn is_selected(mutant: &Mutant, which: &str) -> bool {
    let is_line = which.rsplit_once(':').is_some_and(|(file, line)| {
        mutant.name.file.ends_with(file) && line == mutant.line.to_string()
    });
    is_line
        || which == mutant.name.function
        || which.trim_start_matches('#') == mutant.number.to_string()
}

/// Returns whether `synod check` can explore a protocol.
fn has_check(program: &Path, protocol: &str) -> Result<bool, String> {
    let output = Command::new(program).args(["list", protocol, "--json"]).output();
    let output = output.map_err(|error| format!("cannot start synod: {error}"))?;
    let entry: serde_json::Value =
        serde_json::from_slice(&output.stdout).map_err(|error| error.to_string())?;
    Ok(entry["commands"].as_array().is_some_and(|all| all.iter().any(|name| name == "check")))
}
