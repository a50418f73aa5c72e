//! Gateways and GFS as real processes.

mod failures;
mod sharing;
mod stories;
mod support;
mod traces;
