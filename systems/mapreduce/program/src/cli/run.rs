//! `run`: submits a job, and waits for it.

use std::path::Path;

use clap::{Args, value_parser};
use commands::failure::Failure;
use commands::print::{print_json, print_line, print_notice};
use mapreduce::interface::Reply;
use mapreduce::names::JobId;
use mapreduce::status::{JobState, Status, Verdict};

use super::follow::{self, Target, is_interrupted, unexpected};
use super::local::Local;
use super::log;
use super::site::Site;
use crate::driver::{MAX_SLOTS, usual_slots};
use crate::job::options::{DEFAULT_FS, Options};
use crate::job::{self, Prepared};
use crate::net::token::Token;
use crate::net::wire::Request;
use crate::plan::Plan;
use crate::storage::Storage;
use crate::task::tracker::TAIL_HEADING;

const HELP: &str = "\
The options are those of Hadoop streaming, and may also have one hyphen: -input, -numReduceTasks.
A job runs on this machine, with its temporary files in TMPDIR. It runs on a cluster if --endpoints
is given, or if it has paths in GFS and no --gfs; without --endpoints, that is the one of `up`.

  synod run --input logs --output hits --mapper 'cut -f1' --reducer 'uniq -c'
  synod run --input 'logs/*.gz' --output counts --files count.py \\
      --mapper 'count.py map' --reducer 'count.py reduce' --num-reduce-tasks 4

The exit code is 0 if the job has succeeded, 1 if it has failed or was killed, and 2 if it could not
start or its result is unknown. Ctrl-C kills it.";

/// The arguments of `run`.
#[derive(Args)]
#[command(after_help = HELP)]
pub struct Run {
    #[command(flatten)]
    job: Job,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    site: Site,
}

// A job, and how it runs.
#[derive(Args)]
pub struct Job {
    #[command(flatten)]
    options: Options,
    /// The number of tasks that run at once on this machine [default: one for each core]
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u32).range(1..=MAX_SLOTS))]
    slots: Option<u32>,
    /// Show the error output of all programs, on this machine
    #[arg(long)]
    verbose: bool,
    /// Print the number of the job on a cluster, and do not wait for it
    // The alias is the option of Hadoop Streaming.
    #[arg(long, visible_alias = "background")]
    detach: bool,
}

/// The command that runs a job, which decides what is printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Style {
    Text,
    Json,
    /// Hadoop's log, and its default file system.
    Hadoop,
}

impl Run {
    pub fn run(self) -> Result<(), Failure> {
        self.job.run(&self.site, None, if self.json { Style::Json } else { Style::Text })
    }
}

impl Job {
    /// Runs it. `usual_fs` is the default file system unless the job names one.
    pub fn run(mut self, site: &Site, usual_fs: Option<&str>, style: Style) -> Result<(), Failure> {
        let fail = |error: std::io::Error| Failure::new(error.to_string());
        self.options.load().map_err(Failure::new)?;
        let named = self.options.property(DEFAULT_FS);
        let uri = named.as_deref().or(usual_fs);
        let choice = site.choose_fs(uri, style == Style::Hadoop, self.options.paths())?;
        let (mut target, storage, token) = self.connect(site, choice.uses_gfs, style)?;
        self.options.qualify(&choice.settle(&storage), &storage).map_err(fail)?;
        let have_same_user = target.has_user_of(&storage);
        // From here on, Ctrl-C must leave time to clean up.
        commands::watch::interrupt();
        let Prepared { plan, submission, notices } =
            job::prepare(&self.options, &storage, &token, have_same_user).map_err(fail)?;
        notices.iter().for_each(|notice| style.notify(notice));
        let unknown = |it| Failure::new(format!("{it}; the job may still run: `jobs` shows that"));
        let reply = match is_interrupted() {
            true => Reply::Refused("the job was not submitted".into()),
            false => target.call(Request::Submit(submission)).map_err(unknown)?,
        };
        let Reply::Submitted(job) = reply else {
            _ = plan.clean_up(&storage); // The refusal says more than an error here.
            return Err(unexpected(reply));
        };
        match (style, self.detach) {
            (Style::Hadoop, _) => self.follow_in_log(&mut target, job, &plan),
            (Style::Json, true) => print_json(&serde_json::json!({ "job": job.0 })),
            (Style::Text, true) => {
                print_line(job.0);
                Ok(())
            }
            (_, false) => {
                let status = with_hint(follow::wait(&mut target, job, true)?, &plan);
                follow::conclude(&status, Some(&plan.output), style == Style::Json)
            }
        }
    }

    /// Connects to the cluster, or starts a worker in this process.
    fn connect(
        &self,
        site: &Site,
        uses_gfs: bool,
        style: Style,
    ) -> Result<(Target, Storage, Token), Failure> {
        if site.has_cluster(uses_gfs) && !self.options.wants_this_machine() {
            for (flag, is_given) in [("--verbose", self.verbose), ("--slots", self.slots.is_some())]
            {
                if is_given {
                    style.notify(&format!("{flag} has no effect on a cluster"));
                }
            }
            let remote = site.cluster.connect()?;
            let storage =
                Storage::from_flags(&site.gfs, remote.gfs.clone()).map_err(Failure::new)?;
            let token = remote.dialer.token.clone();
            return Ok((Target::Cluster(remote), storage, token));
        }
        if self.detach {
            return Err(Failure::new("--detach needs --endpoints"));
        }
        super::signals::watch()
            .map_err(|error| Failure::new(format!("cannot handle signals: {error}")))?;
        let storage = site.storage(uses_gfs)?;
        let slots = self.slots.unwrap_or_else(usual_slots);
        let local = Local::start(storage.clone(), slots, self.verbose)?;
        let token = local.token.clone();
        Ok((Target::Local(local), storage, token))
    }

    fn follow_in_log(&self, target: &mut Target, job: JobId, plan: &Plan) -> Result<(), Failure> {
        let name = log::job_name(job, matches!(target, Target::Local(_)));
        log::record("INFO", format_args!("Running job: {name}"));
        if self.detach {
            return Ok(());
        }
        let mut shown = String::new();
        let mut show = |status: &Status| {
            let progress = log::progress(status);
            if progress != shown {
                log::record("INFO", &progress);
                shown = progress;
            }
        };
        let status = with_hint(follow::watch(target, job, true, &mut show)?, plan);
        show(&status);
        log::record("INFO", log::counters(&status));
        if let Err(failure) = follow::check_success(&status.summary) {
            log::record("ERROR", &failure);
            return Err(Failure::verdict(failure.code));
        }
        log::record("INFO", format_args!("Job {name} completed successfully"));
        log::record("INFO", format_args!("Output directory: {}", plan.output));
        Ok(())
    }
}

impl Style {
    fn notify(self, notice: &str) {
        match self {
            Style::Hadoop => log::record("WARN", notice),
            Style::Text | Style::Json => print_notice(notice),
        }
    }
}

fn with_hint(mut status: Status, plan: &Plan) -> Status {
    if let JobState::Ended(Verdict::Failed(why)) = &mut status.summary.state {
        why.extend(suggest_files(plan, why));
    }
    status
}

/// Returns a hint if a failure mentions an argument of a program that names a file in the current
/// folder, and that file was not shipped.
fn suggest_files(plan: &Plan, failure: &str) -> Option<String> {
    let (_, error_output) = failure.split_once(TAIL_HEADING)?;
    let commands = [Some(&plan.mapper), plan.combiner.as_ref(), plan.reducer.as_ref()];
    let file =
        commands.into_iter().flatten().flat_map(|words| words.iter().skip(1)).find(|word| {
            let (path, name) = (Path::new(word), word.trim_start_matches("./"));
            let is_shipped = plan.files.iter().any(|file| file.name == name);
            path.is_relative() && path.is_file() && !is_shipped && error_output.contains(name)
        })?;
    let top = file.trim_start_matches("./").split('/').next().filter(|it| *it != "..")?;
    Some(format!(
        "\n  {file} is not in the program's working directory: ship it with --files {top}"
    ))
}
