//! Checks consistency levels other than linearizability.
//!
//! ```text
//! history -> check -> accesses: which read returned which write -> causality, client_views, ...
//!                  -> sequential: a search for one order
//!                  -> convergence: the last reads
//! ```

mod accesses;
mod causality;
mod check;
mod client_views;
mod conclusions;
mod convergence;
mod cycles;
mod precedence;
mod read_your_writes;
mod sequential;

pub use check::check_level;
pub(crate) use cycles::refuting_cycle;
pub use cycles::{Constraint, Reason};
