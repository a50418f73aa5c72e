//! Gives every program that has `backup` and `restore` a repository, a schedule and pipes.
//!
//! A system only writes and reads a file. These commands run its `backup` or `restore` as a child
//! process, on a file in a private temporary directory, and carry that file to its place. Only a
//! continuous backup needs more of the system: its [`Feed`] and its [`Replay`].

mod agent;
mod child;
mod flags;
mod list;
mod pipes;
mod probes;
mod progress;
mod scratch;
mod shipping;
mod source;
mod vault;

use std::io;
use std::path::{Path, PathBuf};

use clap::{ArgMatches, Command, FromArgMatches};

use self::agent::Agent;
use self::child::Child;
pub use self::flags::add_flags;
use self::flags::{Action, BACKUP, FetchFlags, Place, REPOSITORY, RESTORE, SaveFlags};
use self::scratch::Scratch;
use self::source::Source;
use self::vault::{Traits, Vault};
use crate::backup::{Feed, Replay, Summary};
use crate::failure::Failure;
use crate::file::{self, BackupFile};
use crate::print::print_notice;
use crate::program::asks_for_json;

/// A program with backups.
pub struct Host<'a> {
    /// The name of its system.
    pub system: &'static str,
    /// Its command line, which [`add_flags`] has extended.
    pub program: &'a Command,
    /// The replay of its continuous backups.
    pub replay: Option<Replay>,
    /// The switch of its second mode.
    pub second_mode: Option<&'static str>,
    /// Returns the feed that the arguments name, if it has a replay.
    pub feed: &'a dyn Fn() -> Result<Box<dyn Feed>, Failure>,
}

impl Host<'_> {
    /// Runs a command if it needs a repository or a pipe. Any other is left to the system.
    pub fn run(&self, name: &str, given: &ArgMatches) -> Option<Result<(), Failure>> {
        let backup = self.program.find_subcommand(BACKUP)?;
        let restore = self.program.find_subcommand(RESTORE)?;
        if name == REPOSITORY {
            Some(read(given).and_then(|action| self.act(action)))
        } else if name == backup.get_name() {
            self.back_up(backup, given).transpose()
        } else if name == restore.get_name() {
            self.restore(restore, given).transpose()
        } else {
            None
        }
    }

    fn back_up(&self, command: &Command, given: &ArgMatches) -> Result<Option<()>, Failure> {
        let flags: SaveFlags = read(given)?;
        let child = || Child::repeat(self.system, command, given);
        let Some(location) = flags.repository.clone() else {
            if !file::is_standard_input(file_of(command, given)) {
                return Ok(None);
            }
            return pipes::back_up(&child()?).map(Some);
        };
        let source = match (flags.continuous, self.replay) {
            (false, None) => Source::Command { child: child()?, feed: None },
            // `--data` and a leaderless cluster have no feed.
            (false, Some(_)) => Source::Command { child: child()?, feed: (self.feed)().ok() },
            (true, Some(_)) => Source::Feed((self.feed)()?),
            (true, None) => {
                let why = "this system has no continuous backups. --every takes one at intervals";
                return Err(Failure::new(why));
            }
        };
        let place = Place { location, key: flags.key.clone() };
        self.check_node_flags(&flags.node_flags)?;
        let open = || Vault::open(&place, self.traits());
        Agent::run(self.system, &open, &source, &flags).map(Some)
    }

    fn restore(&self, command: &Command, given: &ArgMatches) -> Result<Option<()>, Failure> {
        let flags: FetchFlags = read(given)?;
        let child = || Child::repeat(self.system, command, given);
        let Some(location) = flags.repository else {
            let file = file_of(command, given);
            if !pipes::must_prepare(command, file) {
                return Ok(None);
            }
            return pipes::restore(&child()?, file).map(Some);
        };
        let mut child = child()?;
        child.demand_exact_state(command);
        let vault = self.open(&Place { location, key: flags.key })?;
        let scratch = Scratch::new()?;
        let at = vault.fetch(flags.at, &scratch.backup()).map_err(|why| vault.fail(why))?;
        print_notice(format_args!("fetched the state of {at}"));
        child.restore(&scratch, &vault.name(), Some(at)).map(Some)
    }

    fn open(&self, place: &Place) -> Result<Vault, Failure> {
        Vault::open(place, self.traits()).map_err(|why| Failure::new(why.to_string()))
    }

    fn traits(&self) -> Traits {
        Traits { system: self.system, replay: self.replay, second_mode: self.second_mode }
    }

    /// Checks the flags of the temporary node, which `drill` starts.
    fn check_node_flags(&self, flags: &[String]) -> Result<(), Failure> {
        let Some(drill) = self.program.find_subcommand("drill") else { return Ok(()) };
        let parsed = drill.clone().no_binary_name(true).try_get_matches_from(flags);
        parsed.map(drop).map_err(|error| {
            let why = error.to_string();
            let why = why.lines().next().unwrap_or_default().trim_start_matches("error: ");
            Failure::new(format!("--node-flag takes the flags that `drill` has for nodes: {why}"))
        })
    }

    fn act(&self, action: Action) -> Result<(), Failure> {
        let open = |place| self.open(place);
        match &action {
            Action::Init { place, .. } => {
                let vault = Vault::init(place, self.traits());
                let name = vault.map_err(|why| Failure::new(why.to_string()))?.name();
                let text = format!("{name} is a new repository. `backup --repository` fills it.");
                Summary::new(text).print(self.system, Path::new(&name), asks_for_json())
            }
            Action::List { place, .. } => list::print(&open(place)?),
            Action::Verify { place, at, node_flags, .. } => {
                self.check_node_flags(node_flags)?;
                let vault = open(place)?;
                let summary = vault.verify(*at, node_flags).map_err(|why| vault.fail(why))?;
                summary.print(self.system, Path::new(&vault.name()), asks_for_json())
            }
            Action::Fetch { place, at, file, .. } => {
                let vault = open(place)?;
                if file::is_standard_input(file) {
                    return pipes::send(|scratch| {
                        let at = vault.fetch(*at, &scratch.backup())?;
                        Ok(Summary::new(format!("the state of {at}")))
                    });
                }
                let output = BackupFile::create(file).map_err(|why| file::fail(file, why))?;
                let scratch = Scratch::new()?;
                let at = vault.fetch(*at, &scratch.backup()).map_err(|why| vault.fail(why))?;
                let copied =
                    scratch.open().and_then(|mut it| io::copy(&mut it, &mut output.file()));
                copied.and_then(|_| output.finish()).map_err(|why| file::fail(file, why))?;
                let summary = Summary::new(format!("the state of {at}")).with("at", at.to_string());
                summary.saved_in(file).print(self.system, file, asks_for_json())
            }
        }
    }
}

fn read<A: FromArgMatches>(given: &ArgMatches) -> Result<A, Failure> {
    A::from_arg_matches(given).map_err(|error| Failure::new(error.to_string()))
}

/// Returns the file that `backup` or `restore` names.
fn file_of<'a>(command: &Command, given: &'a ArgMatches) -> &'a Path {
    let file = command.get_positionals().next().expect("Both commands name a file.");
    given.get_one::<PathBuf>(file.get_id().as_str()).expect("The parser demands it.")
}
