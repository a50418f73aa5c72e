//! The commands that only this system has.

mod access;
mod backups;
mod load;
mod principals;

use clap::Subcommand;
use commands::failure::Failure;
use commands::system::OwnCommand;

pub use access::Credentials;

/// The commands.
#[derive(Subcommand)]
pub enum Command {
    /// Add a user or a service
    Add(principals::Add),
    /// Give a principal a new password or new random keys, and unlock it
    Rekey(principals::Rekey),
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
    /// Measure the logins and tickets of any KDC over UDP
    Load(load::Load),
    /// List the principals
    #[command(name = "principals")]
    List(principals::List),
}

impl OwnCommand for Command {
    fn run(self) -> Result<(), Failure> {
        match self {
            Command::Add(add) => add.run(),
            Command::Rekey(rekey) => rekey.run(),
            Command::Keytab(keytab) => keytab.run(),
            Command::Remove(named) => named.remove(),
            Command::Unlock(named) => named.unlock(),
            Command::Backup(backup) => backup.run(),
            Command::Restore(restore) => restore.run(),
            Command::Load(load) => load.run(),
            Command::List(list) => list.run(),
        }
    }
}
