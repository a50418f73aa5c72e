//! A system with two modes, whose nodes run different processes. A new cluster has the second mode,
//! unless a switch chooses the first. From then on the logs and the members decide.

use std::process::ExitCode;

use clap::{ArgMatches, FromArgMatches, Subcommand};
use node::Protocol;

use super::definition::{Replication, System};
use super::program::{Command, OwnCommand};
use crate::backup::{Feed, Replay};
use crate::failure::Failure;
use crate::service::program::{self, Service};
use crate::service::servers::Servers;

/// The second mode of a system. It has the same name, number and flags as the first, and another
/// [`Replication::PROTOCOL`].
pub trait SecondMode: System {
    /// The long name of the switch that insists on this mode.
    const FLAG: &'static str;
    /// The long name of the switch that founds a cluster in the first mode.
    const FLAG_OF_FIRST: &'static str;
}

/// A command line as both modes read it.
struct Modes<S: System, T: SecondMode, C: OwnCommand> {
    first: Command<S, C>,
    second: Command<T, C>,
    choice: Choice,
}

/// The mode that a command line asks for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Choice {
    /// That of the cluster if it exists, and else the second one.
    Open,
    /// The first mode also runs the commands that start no node.
    First,
    Second,
}

/// Runs the program of a system with two modes. The exhibits of both are those of `S`.
pub fn main_with_modes<S: System, T: SecondMode, C: OwnCommand>() -> ExitCode {
    assert!(S::NUMBER == T::NUMBER, "Both modes belong to one system.");
    assert!(S::Replication::PROTOCOL != T::Replication::PROTOCOL, "A log must tell its mode.");
    #[cfg(feature = "lab")]
    super::definition::register_exhibits::<S>();
    program::main::<Modes<S, T, C>>()
}

impl<S: System, T: SecondMode, C: OwnCommand> Modes<S, T, C> {
    /// Returns whether the second mode runs, given the protocol of the cluster if that exists.
    fn is_second(&self, existing: Option<Protocol>) -> Result<bool, Failure> {
        let Some(protocol) = existing else { return Ok(self.choice != Choice::First) };
        let is_second = protocol == T::Replication::PROTOCOL;
        let (actual, given) = match (is_second, self.choice) {
            (true, Choice::First) => (T::FLAG, T::FLAG_OF_FIRST),
            (false, Choice::Second) => (T::FLAG_OF_FIRST, T::FLAG),
            _ => return Ok(is_second),
        };
        Err(Failure::new(format!(
            "this cluster is {actual}, and keeps its mode. Leave --{given} out, or restore a \
             backup into a new cluster with --{given}"
        )))
    }

    /// Returns the protocol of the members that a node without a log names, if one answers.
    fn protocol_of_contacts(&self) -> Result<Option<Protocol>, Failure> {
        let (Command::Serve(first), Command::Serve(second)) = (&self.first, &self.second) else {
            return Ok(None);
        };
        match self.choice {
            Choice::First => first.protocol_of_contacts(),
            Choice::Second => second.protocol_of_contacts(),
            // Each mode refuses the flags that only the other one has.
            Choice::Open => match second.protocol_of_contacts() {
                Err(why) => first.protocol_of_contacts().map_err(|_| why),
                protocol => protocol,
            },
        }
    }

    fn stored_protocol(&self) -> Option<Protocol> {
        match &self.first {
            Command::Up(up) => up.stored_protocol(),
            Command::Serve(serve) => serve.stored_protocol(),
            _ => None,
        }
    }
}

impl<S: System, T: SecondMode, C: OwnCommand> Service for Modes<S, T, C> {
    const SERVERS: Servers = Command::<S, C>::SERVERS;
    const ABOUT: &'static str = S::ABOUT;
    const HAS_LAB: bool = S::HAS_LAB;
    const REPLAY: Option<Replay> = C::REPLAY;
    const SECOND_MODE: Option<&'static str> = Some(T::FLAG_OF_FIRST);

    fn version() -> String {
        Command::<S, C>::version()
    }

    fn run(self, given: &ArgMatches) -> Result<(), Failure> {
        let existing = match self.stored_protocol() {
            None => self.protocol_of_contacts()?,
            stored => stored,
        };
        if self.is_second(existing)? { self.second.run(given) } else { self.first.run(given) }
    }

    fn check(self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        if self.is_second(self.stored_protocol())? {
            return self.second.check(warnings);
        }
        self.first.check(warnings)
    }

    fn into_feed(self) -> Result<Box<dyn Feed>, Failure> {
        self.first.into_feed()
    }
}

impl<S: System, T: SecondMode, C: OwnCommand> FromArgMatches for Modes<S, T, C> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let switch = |name| matches.subcommand()?.1.try_get_one::<bool>(name).ok()?.copied();
        let choice = match (switch(T::FLAG_OF_FIRST), switch(T::FLAG)) {
            (None | Some(true), _) => Choice::First,
            (Some(false), Some(true)) => Choice::Second,
            (Some(false), _) => Choice::Open,
        };
        Ok(Modes {
            first: Command::from_arg_matches(matches)?,
            second: Command::from_arg_matches(matches)?,
            choice,
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl<S: System, T: SecondMode, C: OwnCommand> Subcommand for Modes<S, T, C> {
    fn augment_subcommands(program: clap::Command) -> clap::Command {
        Command::<S, C>::augment_subcommands(program)
    }

    fn augment_subcommands_for_update(program: clap::Command) -> clap::Command {
        Command::<S, C>::augment_subcommands_for_update(program)
    }

    fn has_subcommand(name: &str) -> bool {
        Command::<S, C>::has_subcommand(name)
    }
}
