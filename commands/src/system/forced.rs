//! `serve --force-new-cluster`: the flags of a [takeover](startup::take_over).

use std::path::Path;

use clap::Args;
use model::{NodeId, Process};
use node::forced::{LastUse, refusal};
use node::{Config, Error, log};
use replica::joiner::Place;
use replica::{Member, TakeoverReport};
use startup::Force;

use super::definition::Replication;
use super::place;
use crate::failure::Failure;

/// The flags with which a node goes on without the other members.
#[derive(Args)]
pub struct ForceFlags {
    /// After a majority is lost for good: make this node the only member. Writes that it has not
    /// received are lost. Stop the other members first, and let them join with empty directories
    #[arg(long)]
    force_new_cluster: bool,
    /// The directory is a copy: ask no other member, and ignore an earlier use of the flag
    #[arg(long, hide = true, requires = "force_new_cluster")]
    isolated: bool,
}

impl ForceFlags {
    /// Returns the place in which the node is to go on alone, if the flags ask for that. It comes
    /// from the log, because the other flags may already describe this node alone.
    pub fn place<R: Replication>(
        &self,
        data: &Path,
        own: &Member,
    ) -> Result<Option<Place>, Failure> {
        if !self.force_new_cluster {
            LastUse::note_usual_start(data).map_err(fail)?;
            return Ok(None);
        }
        if let Some(advice) = R::NO_TAKEOVER {
            return Err(fail(refusal(advice)));
        }
        let Some(owner) = log::owner(data) else {
            let why = format!("{} has no data. Check --data, or remove the flag", data.display());
            return Err(fail(refusal(&why)));
        };
        Ok(Some(Place::survivor(owner.cluster, NodeId(owner.node), own.clone())))
    }

    /// Removes all other members from the log, unless the flag is left over from an earlier start.
    pub fn take_over<R: Replication>(
        &self,
        replication: &R,
        place: &Place,
        config: &Config,
    ) -> Result<TakeoverReport, Failure> {
        let force = Force {
            new: &|| replication.process(place, &place.members[&place.node], config),
            apply: |process: &mut R::Process, record| {
                process.recover(record);
                Ok(())
            },
            decide: &R::take_over,
            save: &|| place::save(&config.data, place),
            is_isolated: self.isolated,
        };
        startup::take_over(config, &force).map_err(|error| match error {
            Error::Log(error) => fail(refusal(&error.to_string())),
            error => fail(error),
        })
    }
}

fn fail(error: Error) -> Failure {
    Failure::new(error.to_string())
}
