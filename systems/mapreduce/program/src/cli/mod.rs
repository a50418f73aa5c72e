//! The commands that only MapReduce has.

mod cluster;
mod follow;
mod hadoop;
mod local;
mod log;
mod run;
mod signals;
mod site;

use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use commands::failure::Failure;
use commands::print::{print_json, print_line, visible};
use commands::program::{asks_for_json, finish, introduce, parse};
use commands::report::Format;
use commands::system::OwnCommand;
use mapreduce::interface::{Query, Reply};
use mapreduce::names::JobId;
use serde_json::json;
use table::{Column, Table};

use crate::job::options::respell;
use crate::net::wire::Request;
use cluster::ClusterFlags;
use follow::{Target, unexpected};
use hadoop::home::{Home, PROGRAMS};

#[derive(Subcommand)]
#[command(defer(hide_run_of_lab))]
pub enum Command {
    /// Run a job, on this machine or on a cluster
    Run(Box<run::Run>),
    /// List the jobs of a cluster
    Jobs {
        #[command(flatten)]
        cluster: ClusterFlags,
        /// Print one JSON object for each job
        #[arg(long)]
        json: bool,
    },
    /// Wait for a job of a cluster, and show its progress and its result
    Follow {
        /// The number of the job
        job: u64,
        #[command(flatten)]
        cluster: ClusterFlags,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
    /// End a job of a cluster without output
    Kill {
        /// The number of the job
        job: u64,
        #[command(flatten)]
        cluster: ClusterFlags,
        #[command(flatten)]
        format: Format,
    },
    /// Run a command of Hadoop: jar, fs or version
    Hadoop(Box<hadoop::Hadoop>),
    /// Write a HADOOP_HOME whose programs call this one, for scripts and job libraries
    HadoopHome(Box<Home>),
}

#[derive(Parser)]
#[command(name = "synod-mapreduce")]
struct Program {
    #[command(subcommand)]
    command: Command,
}

/// Takes the name `run` from the lab's command, which comes later. A parser cannot drop a command.
fn hide_run_of_lab(program: clap::Command) -> clap::Command {
    let mut has_run = false;
    program.mut_subcommands(|command| {
        let is_second = command.get_name() == "run" && std::mem::replace(&mut has_run, true);
        if is_second { clap::Command::new("run-of-lab").hide(true) } else { command }
    })
}

/// Runs the command of this process if it has Hadoop's spelling, which the platform's parser does
/// not know. That includes a call under the name of one of Hadoop's programs.
pub fn run_with_any_spelling() -> Option<ExitCode> {
    let mut arguments = Vec::from_iter(std::env::args_os());
    let name = Path::new(arguments.first()?).file_name()?;
    if PROGRAMS.iter().any(|program| name == *program) {
        arguments.splice(..1, ["synod-mapreduce".into(), "hadoop".into()]);
    }
    let is_run = match arguments.get(1)?.to_str()? {
        "run" => true,
        "hadoop" => false,
        _ => return None,
    };
    introduce::<Program>();
    if is_run {
        let program = Program::command();
        let run = program.find_subcommand("run").expect("The program has that command.");
        arguments = respell(run, arguments.into_iter());
    }
    Some(finish(parse::<Program>(arguments).command.run(), is_run && asks_for_json()))
}

impl OwnCommand for Command {
    fn run(self) -> Result<(), Failure> {
        match self {
            Command::Run(run) => run.run(),
            Command::Hadoop(hadoop) => hadoop.run(),
            Command::HadoopHome(home) => home.run(),
            Command::Jobs { cluster, json } => list(&mut Target::Cluster(cluster.connect()?), json),
            Command::Follow { job, cluster, json } => {
                let status =
                    follow::wait(&mut Target::Cluster(cluster.connect()?), JobId(job), false)?;
                follow::conclude(&status, None, json)
            }
            Command::Kill { job, cluster, format } => {
                match Target::Cluster(cluster.connect()?).call(Request::Kill(JobId(job)))? {
                    Reply::Done => {
                        format.print(json!({ "killed": job }), format_args!("job {job} is killed"))
                    }
                    other => return Err(unexpected(other)),
                }
                Ok(())
            }
        }
    }
}

fn list(target: &mut Target, as_json: bool) -> Result<(), Failure> {
    let jobs = match target.call(Request::Read(Query::Jobs))? {
        Reply::Jobs(jobs) => jobs,
        other => return Err(unexpected(other)),
    };
    if as_json {
        return jobs.iter().try_for_each(|job| print_json(&follow::summary_json(job)));
    }
    let mut table = Table::new([
        Column::right("job", 0),
        Column::left("state", 0),
        Column::right("maps", 0),
        Column::right("reduces", 0),
        Column::left("name", 0),
    ]);
    for job in &jobs {
        let [maps, reduces] = [job.maps, job.reduces].map(|(done, all)| format!("{done}/{all}"));
        table.push([&job.job.0, &job.state, &maps, &reduces, &visible(&job.name)]);
    }
    print_line(table.to_string().trim_end());
    Ok(())
}
