//! The commands that only this system has.

mod access;
mod backups;
mod keytab_file;
mod load;
mod migration;
mod principals;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use commands::failure::Failure;
use commands::program::{asks_for_json, finish, introduce, parse};
use commands::system::OwnCommand;

pub use access::Credentials;

/// The commands.
#[derive(Subcommand)]
pub enum Command {
    /// Add a user or a service
    Add(principals::Add),
    /// Give a principal a new password or new random keys, and unlock it
    Rekey(principals::Rekey),
    /// Disable a principal, or change its expiry, its policy or its rights
    Modify(principals::Modify),
    /// Add the current keys of a principal to a keytab
    Keytab(principals::Keytab),
    /// Remove a principal
    Remove(principals::Named),
    /// Let a principal log in again after too many wrong passwords
    Unlock(principals::Named),
    /// Write all principals to a file, encrypted with the master key
    Backup(backups::Backup),
    /// Add the principals of such a file
    Restore(backups::Restore),
    /// Add the principals and policies of a dump of MIT's KDC
    Import(migration::Import),
    /// Write all principals and policies to a dump for MIT's KDC
    Export(migration::Export),
    /// Measure the logins and tickets of any KDC over UDP
    Load(load::Load),
    /// List the principals. `list` does the same, unless the name of a protocol follows
    #[command(name = "principals")]
    List(principals::List),
}

impl OwnCommand for Command {
    fn run(self) -> Result<(), Failure> {
        match self {
            Command::Add(add) => add.run(),
            Command::Rekey(rekey) => rekey.run(),
            Command::Modify(modify) => modify.run(),
            Command::Keytab(keytab) => keytab.run(),
            Command::Remove(named) => named.remove(),
            Command::Unlock(named) => named.unlock(),
            Command::Backup(backup) => backup.run(),
            Command::Restore(restore) => restore.run(),
            Command::Import(import) => import.run(),
            Command::Export(export) => export.run(),
            Command::Load(load) => load.run(),
            Command::List(list) => list.run(),
        }
    }
}

#[derive(Parser)]
#[command(name = "synod-kerberos")]
enum Listing {
    /// List the principals. With the name of a protocol or --markdown, describe the lab's instead
    List(principals::List),
}

/// Runs `list` for principals, if the arguments ask for that. The lab has a command of this name.
pub fn list_principals() -> Option<ExitCode> {
    let arguments = Vec::from_iter(std::env::args_os());
    let is_for_lab = arguments.windows(2).any(|pair| {
        let follows_switch = pair[0] == "list" || pair[0] == "--json";
        pair[1] == "--markdown" || follows_switch && !pair[1].as_encoded_bytes().starts_with(b"-")
    });
    (arguments.get(1)? == "list" && !is_for_lab).then(|| {
        introduce::<Listing>();
        let Listing::List(list) = parse(arguments);
        finish(list.run(), asks_for_json())
    })
}
