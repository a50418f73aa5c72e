//! What the programs that stand on GFS share: the flags with which they reach it, and the way in
//! which `up` and `chaos` start it beside their own nodes.

pub mod faults;
mod flags;
mod start;
mod watch;

pub use flags::{GfsAccount, GfsFlags, address};
pub use start::{NODES, addresses, start, start_with};
pub use watch::{FULL, watch};
