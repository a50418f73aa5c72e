//! The parts of GFS's client that need a program around it: its flags, and its health probe.

mod flags;
mod watch;

// These paths are released.
pub use commands::cluster::beside::{NODES, addresses, faults, start, start_with};
pub use flags::{GfsAccount, GfsFlags, address};
pub use watch::{FULL, watch};
