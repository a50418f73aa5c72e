//! A system with two modes, whose nodes run different processes. A flag chooses the mode of a new
//! cluster. From then on the logs and the members decide.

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
    /// The long name of the switch that founds a cluster in this mode.
    const FLAG: &'static str;
}

/// A command line as both modes read it.
struct Modes<S: System, T: SecondMode, C: OwnCommand> {
    first: Command<S, C>,
    second: Command<T, C>,
    has_flag: bool,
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
        match existing {
            None => Ok(self.has_flag),
            Some(protocol) if protocol == T::Replication::PROTOCOL => Ok(true),
            Some(_) if self.has_flag => Err(Failure::new(format!(
                "this cluster was founded without --{0}, and keeps its mode. Leave the flag out, \
                 or restore a backup into a new cluster with --{0}",
                T::FLAG
            ))),
            Some(_) => Ok(false),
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
    const SECOND_MODE: Option<&'static str> = Some(T::FLAG);

    fn version() -> String {
        Command::<S, C>::version()
    }

    fn run(self, given: &ArgMatches) -> Result<(), Failure> {
        let existing = match (self.stored_protocol(), &self.first) {
            (None, Command::Serve(serve)) => serve.protocol_of_contacts()?,
            (stored, _) => stored,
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
        let flag = matches.subcommand().map(|(_, given)| given.try_get_one::<bool>(T::FLAG));
        Ok(Modes {
            first: Command::from_arg_matches(matches)?,
            second: Command::from_arg_matches(matches)?,
            has_flag: matches!(flag, Some(Ok(Some(true)))),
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
