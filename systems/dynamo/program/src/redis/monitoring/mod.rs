//! What operators and their tools see of a node: `INFO`, `CONFIG`, `SLOWLOG` and `LATENCY`.

pub mod config;
pub mod hazards;
pub mod info;
pub mod latency;
mod process;
pub mod settings;
pub mod slowlog;
pub mod statistics;
