//! The port for ZooKeeper's clients, and the commands of `synod-zookeeper`. This crate turns bytes
//! into calls and back. Every decision is in the crate `zookeeper`.

mod access;
mod admin_tls;
mod apache;
mod audit;
mod backup;
mod browser;
mod client;
mod config;
mod connection;
mod flags;
mod formats;
mod frames;
mod front;
mod full_disk;
pub mod fuzzing;
mod jaas;
pub mod keystore;
mod launch;
mod login;
mod machine;
mod migrate;
mod monitor;
mod outbox;
mod peer_port;
mod ports;
mod reconfig;
mod records;
mod restart;
mod sasl;
mod survey;
mod system;
mod upkeep;
pub mod wire;

use std::process::ExitCode;

use commands::failure::Failure;
use migrate::Origin;

/// The commands that only this system has.
#[derive(clap::Subcommand)]
enum Command {
    /// Run one node from ZooKeeper's zoo.cfg and myid
    Start(config::Start),
    /// Save the state of a running cluster
    Backup(backup::Backup),
    /// Load the data of an Apache ZooKeeper into a new cluster
    #[command(after_help = migrate::MIGRATE_EXAMPLES)]
    Migrate(migrate::Migrate),
    /// Load a backup into a new cluster
    #[command(after_help = migrate::RESTORE_EXAMPLES)]
    Restore(migrate::Migrate),
}

impl commands::system::OwnCommand for Command {
    fn run(self) -> Result<(), Failure> {
        match self {
            Command::Start(start) => start.run(),
            Command::Backup(backup) => backup.run::<flags::ZooKeeper>(),
            Command::Migrate(migrate) => migrate.run::<flags::ZooKeeper>(Origin::Ensemble),
            Command::Restore(restore) => restore.run::<flags::ZooKeeper>(Origin::Backup),
        }
    }
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    let code = commands::system::main_with::<flags::ZooKeeper, Command>();
    restart::after_exit(code);
    code
}
