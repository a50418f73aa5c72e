//! The commands that a system gets through its replication, as a [`Service`].

use std::process::ExitCode;

use clap::{ArgMatches, Subcommand};

use super::bench::Bench;
use super::definition::System;
use super::drill::SystemDrill;
use super::members::Members;
use super::node_flags::NodeFlags;
use super::serve::Serve;
use super::top::Top;
use super::up::Up;
use crate::backup::{Feed, Replay};
use crate::failure::Failure;
use crate::service::program::{self, Service};
use crate::service::servers::Servers;

#[derive(Subcommand)]
pub(super) enum Command<S: System, C: OwnCommand> {
    /// Run a cluster on this machine
    Up(Up<S>),
    /// Run one node of a cluster
    Serve(Box<Serve<S>>),
    #[command(flatten)]
    Own(C),
    /// List the members of a cluster, remove one, or give one a vote
    Members(Members),
    /// Show what a node sees of its cluster
    Top(Top),
    /// Measure a cluster under load
    Bench(Bench<S>),
    /// Rehearse what operators do on real processes, and check that no write is lost
    Drill(SystemDrill<S>),
    /// Inject faults into real processes, and check what their clients saw
    #[cfg(feature = "lab")]
    Chaos(super::chaos::Chaos<S>),
    /// Check a recorded history
    #[cfg(feature = "lab")]
    Verify(crate::lab::verify::Verify),
}

/// The commands that only one system has.
pub trait OwnCommand: Subcommand {
    /// The names of those that run until they are stopped. They get `--config-file`, variables and
    /// the log flags.
    const SERVERS: &'static [&'static str] = &[];
    /// The replay of its continuous backups, if it has them.
    const REPLAY: Option<Replay> = None;

    /// Runs the command.
    ///
    /// # Errors
    /// Returns what the program prints, and its exit code.
    fn run(self) -> Result<(), Failure>;

    /// Checks one of those servers; see [`Service::check`].
    ///
    /// # Errors
    /// Returns why it would not start.
    fn check_server(self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        let _ = warnings;
        Ok("The files that it names were not read.".into())
    }

    /// Returns the feed of a continuous backup; see [`Service::into_feed`].
    ///
    /// # Errors
    /// Fails if the flags do not suit one.
    fn into_feed(self) -> Result<Box<dyn Feed>, Failure> {
        unreachable!("A system with a replay has a feed.")
    }
}

#[derive(Subcommand)]
enum NoCommand {}

impl OwnCommand for NoCommand {
    fn run(self) -> Result<(), Failure> {
        match self {}
    }
}

/// Runs the program of a system with the arguments of this process.
pub fn main<S: System>() -> ExitCode {
    main_with::<S, NoCommand>()
}

/// Does the same for a system that has commands of its own.
pub fn main_with<S: System, C: OwnCommand>() -> ExitCode {
    #[cfg(feature = "lab")]
    super::definition::register_exhibits::<S>();
    program::main::<Command<S, C>>()
}

impl<S: System, C: OwnCommand> Service for Command<S, C> {
    const SERVERS: Servers =
        Servers::new(S::NAME, &["serve", "up"]).and(C::SERVERS).with_spare_port(S::SPARE_PORT);
    const ABOUT: &'static str = S::ABOUT;
    const HAS_LAB: bool = S::HAS_LAB;
    const REPLAY: Option<Replay> = C::REPLAY;

    fn version() -> String {
        crate::version::describe(S::FORMATS)
    }

    fn run(self, given: &ArgMatches) -> Result<(), Failure> {
        match self {
            Command::Up(up) => up.run(NodeFlags::<S>::arguments(given)?),
            Command::Serve(serve) => serve.run(),
            Command::Own(own) => own.run(),
            Command::Members(members) => members.run::<S>(),
            Command::Top(top) => top.run::<S>(),
            Command::Bench(bench) => bench.run(),
            Command::Drill(drill) => drill.run(NodeFlags::<S>::arguments(given)?),
            #[cfg(feature = "lab")]
            Command::Chaos(chaos) => chaos.run(NodeFlags::<S>::arguments(given)?),
            #[cfg(feature = "lab")]
            Command::Verify(verify) => verify.run(),
        }
    }

    fn check(self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        match self {
            Command::Up(up) => up.check(warnings),
            Command::Serve(serve) => serve.check(warnings),
            Command::Own(own) => own.check_server(warnings),
            _ => unreachable!("Only servers have settings."),
        }
    }

    fn into_feed(self) -> Result<Box<dyn Feed>, Failure> {
        let Command::Own(own) = self else { unreachable!("A system has its own `backup`.") };
        own.into_feed()
    }
}
