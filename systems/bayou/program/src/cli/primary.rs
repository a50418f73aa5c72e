//! `resign` and `promote`: the commands that move the primary.

use std::path::Path;

use clap::Args;

use super::failures::Failures;
use super::flags::Target;
use crate::api;
use crate::error::Result;
use crate::folder::Folder;
use crate::room;
use crate::sql::environment;

/// The terms among which a primary chooses if its clock is behind the known one. As a time, that is
/// a minute, and one in so many pairs of rivals choose the same.
const TERM_SPREAD: u64 = 60_000;

#[derive(Args)]
pub struct Resign {
    #[command(flatten)]
    target: Target,
}

#[derive(Args)]
pub struct Promote {
    /// Do it although the primary has not resigned, because it is lost. Synchronise with as many
    /// replicas as you can first: the commits that this one lacks become tentative again
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    target: Target,
}

impl Resign {
    pub fn run(self) -> Result<()> {
        let folder = self.target.open()?;
        folder.check_is_current()?;
        folder.with(|replica| Ok(replica.resign()?))?;
        let status = api::status(&folder)?;
        let text = format!(
            "The primary has resigned, and goes on as {}. Synchronise one replica with it, and \
             promote that one",
            status.replica
        );
        self.target.print(&status, text);
        Ok(())
    }
}

impl Promote {
    pub fn run(self) -> Result<()> {
        let folder = self.target.open()?;
        folder.check_is_current()?;
        let mut failures = Failures::of(&folder)?;
        promote(&folder, environment::now(), self.force)?;
        let status = api::status(&folder)?;
        self.target.print(&status, &status);
        failures.announce(&folder)
    }
}

/// Makes a replica the primary, at a time in milliseconds since 1970.
pub fn promote(folder: &Folder, now: u64, is_forced: bool) -> Result<()> {
    folder.with(|replica| {
        let met_term = folder.met_term()?;
        if let Some(free_bytes) = folder.free_bytes() {
            room::check_promotion(replica.storage(), free_bytes)?;
        }
        // A primary that cannot follow its rival needs a higher term, and so a new name.
        let state = replica.state();
        if is_forced && state.is_primary() && state.id.term() < Some(met_term) {
            replica.resign()?;
        }
        let term = next_term(replica.state().known.term().max(met_term), now);
        Ok(replica.promote(term, is_forced)?)
    })
}

/// Returns the term of a new primary: the time in milliseconds, which also exceeds the terms that
/// it has missed. After a wrong clock, rivals must still differ, because a term names its primary.
pub fn next_term(known: u64, now: u64) -> u64 {
    if now > known { now } else { known + 1 + now % TERM_SPREAD }
}

/// Returns the warning for a restored primary.
pub fn succession_warning(data: &Path) -> String {
    format!(
        "{} replaces the primary of its backup's database as soon as it meets one of those \
         replicas. For an independent copy, restore with --new-database",
        data.display()
    )
}
