//! Backups through standard output and input. A pipe gets a backup only once that is whole, because
//! a failover begins it again.

use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::path::Path;

use clap::Command;

use super::child::Child;
use super::scratch::{Scratch, is_packed};
use crate::backup::{MeteredFile, Summary};
use crate::failure::Failure;
use crate::file;
use crate::print::print_notice;
use crate::program::asks_for_json;

/// The name that clap gives to the arguments of a `restore` which reads streams itself.
const READS_STREAMS: &str = "RestoreFlags";

pub fn back_up(child: &Child) -> Result<(), Failure> {
    send(|scratch| child.back_up(scratch))
}

/// Copies the backup that `write` makes to standard output.
pub fn send(write: impl FnOnce(&Scratch) -> io::Result<Summary>) -> Result<(), Failure> {
    if asks_for_json() {
        return Err(Failure::new("standard output cannot have both JSON and a backup"));
    }
    if io::stdout().is_terminal() {
        return Err(Failure::new("standard output is a terminal. Add a pipe, or name a file"));
    }
    let scratch = Scratch::new()?;
    let sent = write(&scratch).and_then(|summary| {
        io::copy(&mut MeteredFile::new(scratch.open()?, "sent")?, &mut io::stdout())?;
        io::stdout().flush().map(|()| summary)
    });
    let summary =
        sent.map_err(|it| Failure::new(format!("cannot save to standard output: {it}")))?;
    print_notice(format_args!("the backup is sent ({})", summary.text));
    summary.omission.map_or(Ok(()), |why| Err(Failure::new(why)))
}

/// Returns whether a `restore` cannot read its file as it is.
pub fn must_prepare(restore: &Command, file: &Path) -> bool {
    if restore.get_groups().any(|group| group.get_id() == READS_STREAMS) {
        return false;
    }
    let is_stream = file.metadata().is_ok_and(|it| !it.is_file() && !it.is_dir());
    file::is_standard_input(file) || is_stream || is_packed(file)
}

pub fn restore(child: &Child, file: &Path) -> Result<(), Failure> {
    let scratch = Scratch::new()?;
    let receive = || {
        let mut copy = MeteredFile::new(File::create_new(scratch.backup())?, "received")?;
        if file::is_standard_input(file) {
            return io::copy(&mut io::stdin(), &mut copy);
        }
        io::copy(&mut File::open(file)?, &mut copy)
    };
    receive().map_err(|why| file::fail(file, why))?;
    child.restore(&scratch, &file::name(file), None)
}
