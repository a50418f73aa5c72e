//! The commands that work on any protocol of the registry, each in a file of its own.

pub mod built_in;
mod check;
mod cut;
pub mod explore;
pub mod external;
mod history_picture;
pub mod http;
mod json;
mod legacy;
mod list;
pub mod plan;
mod reports;
mod run;
mod sharding;
mod sim;
mod spelling;
mod story;
mod strict;
mod theory;
pub mod trace;
pub mod variant;
pub mod verify;

use clap::Subcommand;

use crate::failure::Failure;
use external::ExternalProtocol;

/// The commands that work on any protocol.
#[derive(Subcommand)]
pub enum LabCommand {
    /// Check every run of a protocol within small bounds
    Check(check::Check),
    /// Simulate many long random runs of a protocol under faults
    Sim(sim::Sim),
    /// Show one run, event by event or as a diagram
    Trace(trace::Show),
    /// Replay a story: a run written step by step, with its expected effects
    Story(story::Story),
    /// Check whether a cut of a run is consistent, or whether two events are concurrent
    #[command(after_help = cut::HELP)]
    Cut(cut::Cut),
    /// Choose each next event of a run by hand, in the browser
    Explore(explore::Explore),
    /// Run a protocol as real processes over TCP, optionally under real faults
    Run(run::Run),
    /// Measure costs and compare them with the textbook's formulas
    Theory(theory::Theory),
    /// List the protocols
    List(list::List),
}

impl LabCommand {
    /// Returns the protocol that the arguments name.
    pub fn protocol(&self) -> Option<&str> {
        match self {
            LabCommand::Check(check) => check.protocol.as_deref(),
            LabCommand::Sim(sim) => sim.protocol.as_deref(),
            LabCommand::Trace(show) => Some(&show.protocol),
            LabCommand::Story(_) | LabCommand::Cut(_) => None,
            LabCommand::Explore(explore) => Some(&explore.protocol),
            LabCommand::Run(run) => Some(&run.protocol),
            LabCommand::Theory(theory) => theory.protocol.as_deref(),
            LabCommand::List(list) => list.protocol.as_deref(),
        }
    }

    /// Returns whether the command lists all protocols for people to read.
    pub fn is_overview(&self) -> bool {
        matches!(self, LabCommand::List(list) if list.is_overview())
    }

    /// Runs the command, in another program if its protocol is [`external`].
    pub fn run(self) -> Result<(), Failure> {
        if let Some(protocol) = self.protocol().and_then(external::find) {
            return self.pass_on(protocol);
        }
        match self {
            LabCommand::Check(check) => check.run(),
            LabCommand::Sim(sim) => sim.run(),
            LabCommand::Trace(show) => show.run(),
            LabCommand::Story(story) => story.run(),
            LabCommand::Cut(cut) => cut.run(),
            LabCommand::Explore(explore) => explore.run(),
            LabCommand::Run(run) => run.run(),
            LabCommand::Theory(theory) => theory.run(),
            LabCommand::List(list) => list.run(),
        }
    }

    /// Passes the command on, with the built-in story that it names.
    fn pass_on(&self, protocol: &ExternalProtocol) -> Result<(), Failure> {
        let story = match self {
            LabCommand::Trace(show) => show.story.as_deref(),
            LabCommand::Explore(explore) => explore.story.as_deref(),
            _ => None,
        };
        if let Some(path) = story.filter(|path| !path.exists())
            && let Some(text) = built_in::story_of(protocol.name, path)
        {
            return protocol.execute_story(path, text);
        }
        protocol.execute()
    }
}
