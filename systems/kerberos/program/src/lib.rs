//! The program `synod-kerberos`: it carries out what the crate `kerberos` decides.
//!
//! | module | content |
//! |---|---|
//! | `node` | the database as a system of the platform, and its ports for UDP and TCP |
//! | `secrets` | the master key's file, random bytes and the clock |
//! | `remote` | a client over the network |
//! | `cli` | the commands of administrators, and `load` |

mod backup_format;
mod cli;
mod dates;
mod node;
mod remote;
mod secrets;

use std::process::ExitCode;

#[cfg(feature = "lab")]
pub use node::simulation;

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    #[cfg(feature = "lab")]
    commands::lab::built_in::STORIES.register(&[
        ("kerberos/tickets", include_str!("../../stories/tickets.story")),
        ("kerberos/stolen-ticket", include_str!("../../stories/stolen-ticket.story")),
        ("kerberos/late-replay", include_str!("../../stories/late-replay.story")),
    ]);
    cli::list_principals()
        .unwrap_or_else(commands::system::main_with::<node::Kerberos, cli::Command>)
}
