//! `failed` and `retry`: the commands for the writes that have failed after they were accepted.

use std::path::PathBuf;

use bayou::WriteId;
use clap::{ArgGroup, Args};
use commands::print::visible;

use super::application::read_document;
use super::flags::Target;
use crate::api::{self, Fate};
use crate::error::{Error, Result, invalid};
use crate::folder::Folder;
use crate::sql::operation::Document;

/// The write that takes the place of a discarded one.
const NOTHING: &str = "SELECT 'discarded'";

#[derive(Args)]
pub struct Failed {
    #[command(flatten)]
    target: Target,
}

#[derive(Args)]
#[command(group(ArgGroup::new("writes").required(true)))]
pub struct Retry {
    /// The name of a failed write, such as 12@r0.7
    #[arg(group = "writes")]
    write: Option<WriteId>,
    /// Statements that run instead of the failed ones
    #[arg(conflicts_with_all = ["file", "discard", "all"])]
    sql: Option<String>,
    /// All failed writes, in order, up to the first one that is refused
    #[arg(long, group = "writes")]
    all: bool,
    /// A file with a corrected write, in SQL or JSON; - is standard input
    #[arg(long, short, conflicts_with_all = ["all", "discard"])]
    file: Option<PathBuf>,
    /// Let the keys in the write name the rows that have them now
    #[arg(long)]
    force: bool,
    /// Run nothing, and only take the write off the list
    #[arg(long)]
    discard: bool,
    #[command(flatten)]
    target: Target,
}

impl Failed {
    pub fn run(self) -> Result<()> {
        for fate in api::failed(&self.target.open()?)? {
            let content = fate.content.as_ref().map(|it| format!("\n  {it}")).unwrap_or_default();
            self.target.print(&fate, format_args!("{}{content}", visible(fate.to_string())));
        }
        Ok(())
    }
}

impl Retry {
    pub fn run(self) -> Result<()> {
        let folder = self.target.open()?;
        if let Some(original) = &self.write {
            return self.retry(&folder, original.clone());
        }
        // A later write may rely on an earlier one, so a refusal stops all.
        for Fate { write, .. } in api::failed(&folder)? {
            match self.retry(&folder, write.parse().map_err(Error::Damaged)?) {
                Err(Error::Invalid(why)) => {
                    return Err(invalid(format!("the retry of {write} is refused: {why}")));
                }
                result => result?,
            }
        }
        Ok(())
    }

    fn retry(&self, folder: &Folder, original: WriteId) -> Result<()> {
        let correction = match (&self.sql, &self.file) {
            (Some(sql), _) => Some(Document::from_sql(sql)),
            (None, Some(path)) => Some(read_document(path)?),
            (None, None) => self.discard.then(|| Document::from_sql(NOTHING)),
        };
        let retry = api::Retry { original, has_checked_keys: self.force || correction.is_some() };
        let fate = api::retry(folder, &retry, correction, &mut None)?;
        self.target.print(&fate, format_args!("in place of {}, {fate}", retry.original));
        Ok(())
    }
}
