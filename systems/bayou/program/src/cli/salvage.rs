//! `salvage`: takes over the writes of a replica that has revoked commits only as data.

use std::path::PathBuf;

use bayou::View;
use clap::Args;
use commands::watch::ProgressLine;
use serde_json::json;

use super::flags::{Target, path};
use crate::error::Result;
use crate::files::database_file;
use crate::folder::Folder;
use crate::salvage::salvage;

#[derive(Args)]
pub struct Salvage {
    /// The directory of that replica, which keeps its content. Each of its writes that --data
    /// lacks becomes a failed write there, for the command retry
    #[arg(value_name = "OLD", value_parser = path)]
    old: PathBuf,
    #[command(flatten)]
    target: Target,
}

impl Salvage {
    pub fn run(self) -> Result<()> {
        let folder = self.target.open()?;
        let mut progress = ProgressLine::new();
        let show = |number, all| progress.show(format_args!("salvaging write {number} of {all}"));
        let salvaged = salvage(&folder, &Folder::open(&self.old)?, show)?;
        progress.clear();
        let text = format!(
            "salvaged writes: {salvaged}. See the commands failed and retry. Only {} has the data \
             of the lost commits",
            database_file(&self.old, View::Committed).display()
        );
        self.target.print(json!({ "salvaged": salvaged }), text);
        Ok(())
    }
}
