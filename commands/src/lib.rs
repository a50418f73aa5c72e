//! What the programs of all systems share: their commands, and how they read, print and fail.
//!
//! | module | feature | content |
//! |---|---|---|
//! | [`program`], [`failure`], [`print`], [`file`] | | arguments, exit codes, output and files |
//! | `service` | `serve` | what a node needs as a service: its log, systemd, signals |
//! | `lab` | `lab` | `check`, `sim`, `trace` and the other commands that work on any protocol |

pub mod failure;
pub mod file;
mod former_names;
pub mod json;
#[cfg(feature = "lab")]
pub mod lab;
pub mod print;
pub mod program;
#[cfg(feature = "serve")]
pub mod service;
pub mod strict;
pub mod watch;
