//! `stranded`: the writes that cannot spread, because two copies of a replica have used one name.
//!
//! They are not repeated automatically. Their premises name rows by the writes that made them, and
//! those names mean other writes in the other history.

use std::collections::HashSet;
use std::path::PathBuf;

use bayou::{Action, Storage, VersionVector, Write};
use clap::Args;
use commands::print::{print_notice, visible};
use serde_json::json;

use super::flags::{Target, path};
use crate::api;
use crate::error::Result;
use crate::folder::{Folder, Replica};
use crate::sql::operation::Operation;

#[derive(Args)]
pub struct Stranded {
    /// The directory of a replica that stays. Synchronise it first. Each write that it lacks is
    /// printed in the form that `write --file` takes
    #[arg(value_name = "CURRENT", value_parser = path)]
    current: PathBuf,
    #[command(flatten)]
    target: Target,
}

/// The writes of the replica that stays.
struct Known {
    vector: VersionVector,
    digests: HashSet<u64>,
    /// The last commit whose digest it lacks, or 0.
    forgotten: u64,
}

impl Stranded {
    pub fn run(self) -> Result<()> {
        let known = Folder::open(&self.current)?.with(|replica| Known::of(replica))?;
        self.target.open()?.with(|replica| {
            let omitted = replica.state().omitted;
            let last = replica.state().known.commit;
            let mut truncated = replica.storage().log.digests(omitted)?;
            truncated
                .retain(|(number, it)| *number > known.forgotten && !known.digests.contains(it));
            if !truncated.is_empty() {
                print_notice(format!(
                    "stranded commits that have left the log: {}. Compare the tables with `read`",
                    truncated.len()
                ));
            }
            for number in omitted + 1..=last {
                let write = replica.storage().committed_write(number)?;
                self.report(replica, &known, &write, number)?;
            }
            for id in replica.storage().tentative_writes()? {
                let write = replica.storage().write(&id)?;
                self.report(replica, &known, &write, last + 1)?;
            }
            Ok(())
        })
    }

    /// Prints an update unless it is known. `number` is the lowest commit number that it can have.
    fn report(
        &self,
        replica: &mut Replica,
        known: &Known,
        write: &Write<Operation>,
        number: u64,
    ) -> Result<()> {
        let Action::Update(operation) = &write.action else { return Ok(()) };
        if known.digests.contains(&write.digest) {
            return Ok(());
        }
        let is_certain = number > known.forgotten || !known.vector.contains(&write.id);
        let doubt = if is_certain { "" } else { " (too old to compare: check before retrying)" };
        let fate = api::look_up(replica, &write.id)?;
        let content = operation.to_json();
        let text = format!("{}{doubt}\n  {content}", visible(fate.to_string()));
        let mut json = json!(fate);
        json["content"] = content;
        json["certain"] = is_certain.into();
        self.target.print(json, text);
        Ok(())
    }
}

impl Known {
    fn of(replica: &Replica) -> Result<Known> {
        let summary = &replica.state().known;
        let files = replica.storage();
        let (numbers, mut digests): (HashSet<_>, HashSet<_>) =
            files.log.digests(summary.commit)?.into_iter().unzip();
        for id in files.tentative_writes()? {
            digests.insert(files.write(&id)?.digest);
        }
        let forgotten = (1..=summary.commit).rfind(|it| !numbers.contains(it)).unwrap_or(0);
        Ok(Known { vector: summary.vector.clone(), digests, forgotten })
    }
}
