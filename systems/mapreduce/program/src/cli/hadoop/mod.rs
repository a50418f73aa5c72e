//! `hadoop`: the command line through which scripts and job libraries use Hadoop.

pub mod home;

use std::ffi::OsString;

use clap::{Args, CommandFactory, Parser};
use commands::failure::Failure;
use commands::print::print_line;
use commands::program::parse;
use mapreduce::interface::Reply;

use super::follow::{Target, unexpected};
use super::log;
use super::run::{Job, Style};
use crate::job::options::{DEFAULT_FS, assignment, respell};
use crate::job::properties::Properties;
use crate::net::wire::Request;
use crate::shell::{self, Call, USAGE_ERROR};
use home::{Installation, VERSION};

const COMMANDS: &str = "\
Commands:
  jar STREAMING-JAR OPTIONS   Run a job, with the options of `run`. The jar is not read
  streaming OPTIONS           The same
  fs, dfs                     Use files: -ls, -put, -cat, -rm and more. `fs -help` lists them
  job -kill JOB               End a job of the cluster
  version                     Print the version of Hadoop whose commands these are";

/// The arguments of `hadoop`.
#[derive(Args)]
#[command(after_help = COMMANDS)]
pub struct Hadoop {
    /// A command of hadoop, hdfs, mapred or yarn, with its arguments
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    words: Vec<String>,
    #[command(flatten)]
    installation: Installation,
}

/// Runs a job of Hadoop streaming.
#[derive(Parser)]
#[command(name = "streaming", bin_name = "mapred streaming", no_binary_name = true)]
struct Streaming {
    #[command(flatten)]
    job: Job,
}

impl Hadoop {
    pub fn run(self) -> Result<(), Failure> {
        let words = Vec::from_iter(self.words.iter().map(String::as_str));
        match words[..] {
            ["version"] => {
                print_line(format_args!("Hadoop {VERSION}"));
                print_line("This is synod-mapreduce, which has the commands of that version.");
                Ok(())
            }
            ["fs" | "dfs", "-help" | "-usage", ..] => {
                print_line(shell::usage());
                Ok(())
            }
            ["fs" | "dfs", ..] => self.use_files(&self.words[1..]),
            ["streaming", ref options @ ..] => self.stream(options),
            ["jar", jar, ref options @ ..] if is_streaming(jar) => self.stream(options),
            ["jar", jar, ..] => Err(Failure::new(format!(
                "{jar} cannot run: jobs have programs and no Java, so the only jar is \
                 hadoop-streaming.jar"
            ))),
            ["job", "-kill", name] => self.kill(name),
            _ => Err(Failure::new(format!("`{}` is not supported. {COMMANDS}", words.join(" ")))),
        }
    }

    fn stream(&self, options: &[&str]) -> Result<(), Failure> {
        let words = respell(&Streaming::command(), options.iter().map(OsString::from));
        let Streaming { job } = parse(words);
        let Installation { default_fs, site } = &self.installation;
        job.run(site, default_fs.as_deref(), Style::Hadoop)
    }

    /// Runs `fs`. A failure before its command has begun has another exit code than any answer.
    fn use_files(&self, words: &[String]) -> Result<(), Failure> {
        let prepare = || -> Result<_, Failure> {
            let (mut given, words) = generic_options(words).map_err(Failure::new)?;
            let mut call = Call::parse(words).map_err(Failure::new)?;
            call.replication =
                given.number("dfs.replication", 1..=u8::MAX).map_err(Failure::new)?;
            let umask = given.umask().map_err(Failure::new)?;
            let named = given.text(DEFAULT_FS);
            for notice in given.check().map_err(Failure::new)? {
                log::record("WARN", notice);
            }
            let Installation { default_fs, site } = &self.installation;
            let paths = call.operands.iter().map(String::as_str);
            let choice = site.choose_fs(named.as_deref().or(default_fs.as_deref()), true, paths)?;
            let storage = site.storage(choice.uses_gfs)?.with_umask(umask);
            let default_fs = choice.settle(&storage);
            Ok((call, storage, default_fs))
        };
        let (call, storage, default_fs) = prepare().map_err(|mut failure| {
            failure.code = USAGE_ERROR;
            failure
        })?;
        call.run(storage, default_fs)
    }

    fn kill(&self, name: &str) -> Result<(), Failure> {
        let job = log::parse_job_name(name);
        let job = job.ok_or_else(|| Failure::new(format!("{name} is no job of a cluster")))?;
        let mut cluster = Target::Cluster(self.installation.site.cluster.connect()?);
        match cluster.call(Request::Kill(job))? {
            Reply::Done => {
                print_line(format_args!("Killed job {name}"));
                Ok(())
            }
            other => Err(unexpected(other)),
        }
    }
}

fn is_streaming(jar: &str) -> bool {
    jar.rsplit('/').next().is_some_and(|name| name.contains("streaming"))
}

/// Takes the options before a command of `fs`. Returns their properties, and the other words.
fn generic_options(mut words: &[String]) -> Result<(Properties, &[String]), String> {
    let mut properties = Vec::new();
    loop {
        let (text, rest) = match words {
            [option, uri, rest @ ..] if option == "-fs" => (format!("{DEFAULT_FS}={uri}"), rest),
            [option, text, rest @ ..] if option == "-D" => (text.clone(), rest),
            [option, rest @ ..] if option.starts_with("-D") => (option[2..].into(), rest),
            _ => break,
        };
        properties.push(assignment(&text)?);
        words = rest;
    }
    Ok((Properties::new(&properties), words))
}
