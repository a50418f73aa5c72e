//! The flags of `drill`, and the choice of its procedures.

use std::path::{Path, PathBuf, absolute};
use std::sync::Mutex;
use std::time::{Duration, Instant};
use std::{fs, thread};

use clap::{Args, ValueEnum, value_parser};
use node::request_queue::lock;
use rustix::fs::{Access, access};

use super::catalog::Procedure;
use super::cluster::Cluster;
use super::report::{Outcome, Report, Verdict};
use super::runbook::Runbook;
use super::shell::Shell;
use super::soak::SoakFlags;
use super::{impairments, procedures, workers};
use crate::failure::{Failure, conclude};
use crate::file;
use crate::print::{print_json, print_report};

const HELP: &str = "\
Each procedure gets a new cluster of three nodes, on free ports and in a directory of its own, and
uses the commands of the manual. Meanwhile a client writes to each node. In the end every node must
serve, return every acknowledged write, and agree with the others on the writes that failed.

The exit code is 0 if all chosen procedures that apply have passed, 1 if one has failed, and 2 if
one was not run. A procedure that fails keeps its commands, logs and data.

  synod drill --jobs 4                         the usual procedures, four at a time
  synod drill lost-majority --trace            one procedure, command by command
  synod drill upgrade --upgrade-from FILE      a rehearsal of the upgrade from that program
  synod drill soak --soak-chart soak.html      an hour of load and faults, with charts";

/// The arguments of `drill`.
#[derive(Args)]
#[command(after_help = HELP)]
pub struct Drill {
    /// The procedures to run [default: all up to backup; upgrade only with --upgrade-from]
    #[arg(value_name = "PROCEDURE")]
    procedures: Vec<Procedure>,
    /// The older program that the procedures upgrade and held-upgrade begin with
    #[arg(long, value_name = "FILE", value_parser = program)]
    upgrade_from: Option<PathBuf>,
    /// Drill this program, such as another release [default: this one]
    #[arg(long, value_name = "FILE", value_parser = program)]
    program: Option<PathBuf>,
    /// The writes that each node must acknowledge after a step
    #[arg(long, value_name = "COUNT", default_value_t = 40,
        value_parser = value_parser!(u64).range(1..=100_000))]
    writes: u64,
    /// The seconds that a command, a probe or a request may take to succeed
    #[arg(long, value_name = "SECONDS", default_value_t = 90,
        value_parser = value_parser!(u64).range(1..=86_400))]
    step_timeout: u64,
    #[command(flatten)]
    soak: SoakFlags,
    /// The backup of the procedure restore
    #[arg(long, value_name = "FILE")]
    backup: Option<PathBuf>,
    /// How many procedures run at the same time
    #[arg(long, value_name = "COUNT", default_value_t = 1,
        value_parser = value_parser!(u8).range(1..))]
    jobs: u8,
    /// Keep all commands, logs and data in this directory, which must be new or empty
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Print every command and step
    #[arg(long)]
    trace: bool,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
}

impl Drill {
    /// Runs the chosen procedures, and prints their results.
    ///
    /// # Errors
    /// Fails if one of them fails or is not run.
    pub fn run(&self, runbook: &mut dyn Runbook) -> Result<(), Failure> {
        if let Some((procedure, directory)) = workers::assignment() {
            workers::follow_parent();
            return print_json(&self.perform(procedure, directory, runbook)?);
        }
        let chosen = self.choose()?;
        let root = self.create_root()?;
        let exemption = |it| runbook.exemption(it).or_else(|| impairments::exemption(it, runbook));
        let unstarted = |procedure| match exemption(procedure) {
            Some(why) => Outcome::unchecked(procedure, Verdict::NotApplicable, why),
            None => Outcome::unchecked(procedure, Verdict::NotRun, "it has not begun"),
        };
        let mut outcomes = Vec::from_iter(chosen.iter().copied().map(unstarted));
        let queue = Mutex::new(chosen.iter().zip(&mut outcomes));
        let next = || lock(&queue).find(|(_, outcome)| outcome.result == Verdict::NotRun);
        thread::scope(|scope| {
            for _ in 0..self.jobs {
                scope.spawn(|| {
                    while let Some((procedure, outcome)) = next() {
                        *outcome = self.delegate(*procedure, &root);
                    }
                });
            }
        });
        if self.data.is_none() {
            // This fails, as it should, if a procedure has kept its directory.
            _ = fs::remove_dir(&root);
        }
        let mut report = Report { system: runbook.name(), procedures: outcomes };
        let code = report.exit_code();
        if self.procedures.is_empty() && !chosen.contains(&Procedure::Upgrade) {
            let why = "name the older program with --upgrade-from";
            report.procedures.push(Outcome::unchecked(Procedure::Upgrade, Verdict::NotRun, why));
        }
        conclude(code, print_report(&report, self.json))
    }

    fn choose(&self) -> Result<Vec<Procedure>, Failure> {
        let mut chosen = Procedure::value_variants().to_vec();
        if self.procedures.is_empty() {
            chosen.retain(|it| *it != Procedure::Upgrade || self.upgrade_from.is_some());
            chosen.retain(|it| !it.is_optional());
        } else {
            chosen.retain(|it| self.procedures.contains(it));
        }
        if chosen.iter().any(|it| it.is_upgrade()) != self.upgrade_from.is_some() {
            return Err(Failure::new(
                "a procedure of an upgrade and --upgrade-from need each other: give both or none",
            ));
        }
        if chosen.contains(&Procedure::Restore) != self.backup.is_some() {
            let why = "the procedure restore and --backup need each other: give both or none";
            return Err(Failure::new(why));
        }
        self.soak.check(chosen.contains(&Procedure::Soak))?;
        Ok(chosen)
    }

    fn create_root(&self) -> Result<PathBuf, Failure> {
        let Some(data) = &self.data else {
            let root = tempfile::TempDir::with_prefix("synod-drill-");
            return root.map(|it| it.keep()).map_err(|it| file::fail(&std::env::temp_dir(), it));
        };
        let fail = |error| file::fail(data, error);
        node::private::create_dir_all(data).map_err(fail)?;
        if fs::read_dir(data).map_err(fail)?.next().is_some() {
            return Err(file::fail(data, "a drill deletes data, so name a new or empty directory"));
        }
        absolute(data).map_err(fail)
    }

    /// Lets a worker run a procedure, and deletes its files unless they are wanted.
    fn delegate(&self, procedure: Procedure, root: &Path) -> Outcome {
        let mut outcome = workers::run(procedure, root, self.trace);
        if self.data.is_none()
            && outcome.result != Verdict::Failed
            && let Some(directory) = &outcome.directory
            && fs::remove_dir_all(directory).is_ok()
        {
            outcome.directory = None;
        }
        outcome
    }

    fn perform(
        &self,
        procedure: Procedure,
        directory: PathBuf,
        runbook: &mut dyn Runbook,
    ) -> Result<Outcome, Failure> {
        let program = self.program.clone().map_or_else(std::env::current_exe, Ok);
        let program =
            program.map_err(|it| Failure::new(format!("cannot find this program: {it}")))?;
        let first_program = match &self.upgrade_from {
            Some(older) if procedure.is_upgrade() => older,
            _ => &program,
        };
        let shell = Shell {
            system: runbook.name(),
            program: first_program.clone(),
            directory,
            timeout: Duration::from_secs(self.step_timeout),
            began: Instant::now(),
        };
        let mut cluster = Cluster::new(shell, runbook, self.writes);
        cluster.has_other_release = self.program.is_some() || procedure.is_upgrade();
        let backup = self.backup.as_deref();
        let reason =
            procedures::perform(procedure, &mut cluster, &program, &self.soak, backup).err();
        cluster.shell.note(reason.as_deref().unwrap_or("passed"));
        Ok(Outcome {
            name: procedure.to_string(),
            result: if reason.is_none() { Verdict::Passed } else { Verdict::Failed },
            reason,
            writes: cluster.ledger().count_acknowledged(),
            seconds: cluster.shell.began.elapsed().as_secs_f64(),
            directory: None,
        })
    }
}

fn program(text: &str) -> Result<PathBuf, String> {
    let path = absolute(text).map_err(|error| error.to_string())?;
    if !path.is_file() || access(&path, Access::EXEC_OK).is_err() {
        return Err("it is not the path of an executable file".into());
    }
    Ok(path)
}
