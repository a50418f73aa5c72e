//! The program `synod-coda`: it carries out what the crate `coda` decides.
//!
//! | module | content |
//! |---|---|
//! | `wire`, `remote` | the protocol between clients and servers, and its client |
//! | `node` | a server: the volume under Raft, and the blobs in GFS |
//! | `mount` | a client: FUSE, the disk and the threads around the cache manager |
//! | `cli` | `status`, `hoard`, `repair` and the other commands |
//!
//! Invariant: no thread waits for the network while it holds the cache manager.

mod cli;
pub mod fuzzing;
mod mount;
mod node;
mod remote;
mod wire;

use std::process::ExitCode;

#[cfg(feature = "lab")]
pub use node::simulation;

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    #[cfg(feature = "lab")]
    commands::lab::built_in::STORIES.register(&[
        ("coda/merge", include_str!("../../stories/merge.story")),
        ("coda/conflict", include_str!("../../stories/conflict.story")),
        ("coda/last-writer-wins", include_str!("../../stories/last-writer-wins.story")),
        ("coda/cycle", include_str!("../../stories/cycle.story")),
    ]);
    commands::system::main_with::<node::Coda, cli::Command>()
}
