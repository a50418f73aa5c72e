//! What the programs of all systems share: their commands, and how they read, print and fail.
//!
//! | module | feature | content |
//! |---|---|---|
//! | [`program`], [`failure`], [`print`], [`file`] | | arguments, exit codes, output and files |
//! | [`name`], [`installed`] | | the name of this program, and the programs of other systems |
//! | `backup` | `serve` | what `backup` and `restore` do for every system |
//! | `log_feed` | `serve` | continuous backups of a system with one replicated log |
//! | `service` | `serve` | the frame of every program: settings, log, systemd, signals |
//! | `version` | `serve` | the text of `--version` |
//! | `cluster` | `serve` | what `up`, `top`, `bench` and `chaos` do for every system |
//! | `drill` | `serve` | the procedures of operators, on real processes of any system |
//! | `lab` | `lab` | `check`, `sim`, `trace` and the other commands that work on any protocol |
//! | `completions`, `manual` | `completions` | the scripts for shells, and the pages for `man` |
//! | `system` | `served-system` | a service whose nodes have a log and peers |
//!
//! Invariant: without the feature `lab`, this crate compiles no simulator.

#[cfg(feature = "serve")]
pub mod backup;
#[cfg(feature = "serve")]
pub mod cluster;
#[cfg(feature = "completions")]
pub mod completions;
#[cfg(feature = "serve")]
pub mod drill;
pub mod failure;
pub mod file;
pub mod installed;
#[cfg(feature = "lab")]
pub mod lab;
#[cfg(feature = "serve")]
pub mod log_feed;
#[cfg(feature = "completions")]
pub mod manual;
pub mod name;
pub mod print;
pub mod program;
pub mod report;
#[cfg(feature = "serve")]
pub mod service;
#[cfg(feature = "served-system")]
pub mod system;
#[cfg(feature = "serve")]
pub mod version;
pub mod watch;
