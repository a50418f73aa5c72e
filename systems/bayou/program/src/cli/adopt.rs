//! `adopt`: founds a database with the tables of an SQLite file or dump.
//!
//! The tables become the state before the first commit. That commit is truncated at once, so every
//! other replica gets them as a snapshot, and no write has to carry them.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use bayou::{ReplicaId, View};
use clap::{Args, ValueEnum};
use commands::file;
use commands::print::{print_notice, visible};
use commands::watch::ProgressLine;
use rusqlite::{Connection, OpenFlags};

use super::flags::{Target, path};
use crate::api;
use crate::error::{Error, Result, invalid};
use crate::files::{self, database_file};
use crate::folder::{Folder, MAX_STEPS, new_identity};
use crate::sql::operation::Document;
use crate::sql::{adoption, connection, dump};

/// The first bytes of an SQLite file.
const SQLITE_MAGIC: &[u8] = b"SQLite format 3\0";

#[derive(Args)]
pub struct Adopt {
    /// An SQLite file, which is only read, or SQL such as the output of .dump; - is standard input
    #[arg(value_parser = path)]
    file: PathBuf,
    /// How a new row gets its INTEGER PRIMARY KEY at a replica other than the primary
    #[arg(long, value_enum, default_value_t = KeyChoice::Fixed)]
    keys: KeyChoice,
    /// The steps of SQLite's virtual machine that one later write may take, on every replica
    #[arg(long, default_value_t = MAX_STEPS,
        value_parser = clap::value_parser!(u32).range(1_000..=2_000_000_000))]
    max_steps: u32,
    #[command(flatten)]
    target: Target,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum KeyChoice {
    /// A number of up to 53 bits, which is final at once
    Fixed,
    /// The next number, which can change until the write is committed
    Sequential,
}

impl Adopt {
    pub fn run(self) -> Result<()> {
        found(&self.target.data, self.max_steps, self.keys, Some(&self.file))?;
        api::status(&self.target.open()?).map(|status| self.target.print(&status, &status))
    }
}

/// Founds a database with the tables of a file, or with none.
pub fn found(data: &Path, max_steps: u32, keys: KeyChoice, source: Option<&Path>) -> Result<()> {
    let mut progress = ProgressLine::new();
    let warnings = Folder::assemble(data, |partial| {
        let committed = database_file(partial, View::Committed);
        node::private::create(&committed)?;
        if let Some(source) = source {
            copy_tables(source, &committed, &mut progress).map_err(|why| match why {
                Error::Invalid(why) | Error::Damaged(why) => file::fail(source, why).into(),
                other => other,
            })?;
        }
        adoption::add_tables(&committed, keys == KeyChoice::Fixed)?;
        let tentative = database_file(partial, View::Tentative);
        fs::copy(&committed, &tentative)?;
        for path in [committed, tentative] {
            File::open(path)?.sync_all()?;
        }
        let folder = Folder::create_log(partial, &new_identity(max_steps)?, ReplicaId::PRIMARY)?;
        api::write(&folder, Document::from_sql("SELECT 'founded'"), &mut None)?;
        folder.with(|replica| {
            replica.truncate(0)?;
            adoption::warnings(&mut replica.storage_mut().tentative)
        })
    });
    progress.clear();
    warnings?.into_iter().map(visible).for_each(print_notice);
    Ok(())
}

/// Fills an empty file with the tables of an SQLite file or dump, and checks them.
fn copy_tables(source: &Path, target: &Path, progress: &mut ProgressLine) -> Result<()> {
    let unreadable = |why: io::Error| invalid(format!("cannot be read: {why}"));
    let mut input: Box<dyn Read> = match file::is_standard_input(source) {
        true => Box::new(io::stdin()),
        false => Box::new(File::open(source).map_err(unreadable)?),
    };
    let mut bytes = Vec::new();
    (&mut input).take(SQLITE_MAGIC.len() as u64).read_to_end(&mut bytes).map_err(unreadable)?;
    let scratch = files::temporary_file(files::parent(target))?;
    let original: Connection = if bytes != SQLITE_MAGIC {
        input.read_to_end(&mut bytes).map_err(unreadable)?;
        let on_progress = |percent| progress.show(format_args!("loading the dump: {percent} %"));
        dump::load(bytes, scratch.path(), on_progress)?;
        connection::open_existing(scratch.path(), OpenFlags::SQLITE_OPEN_READ_ONLY)?
    } else if file::is_standard_input(source) {
        return Err(invalid("an SQLite file cannot come through a pipe: give its name"));
    } else {
        drop(input);
        connection::open_existing(source, OpenFlags::SQLITE_OPEN_READ_ONLY)?
    };
    progress.show(format_args!("copying the tables"));
    adoption::copy(&original, target)?;
    progress.show(format_args!("checking the tables"));
    adoption::check(target)?.into_iter().map(visible).for_each(print_notice);
    Ok(())
}
