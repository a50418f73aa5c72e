//! Paces clients and counts their latencies, whatever they call.
//!
//! The clients of a [`Round`] share one thread, so that they leave most of a machine to the servers
//! beside them.

mod histogram;
mod round;

pub use histogram::Histogram;
pub use round::{Measurement, Round, run_clients};
