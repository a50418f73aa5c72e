//! What operators and their tools see of a node: `INFO`, `CONFIG`, `SLOWLOG`, `LATENCY`, and a
//! page of the console.

pub mod config;
pub mod info;
pub mod latency;
pub mod monitors;
pub mod page;
mod process;
pub mod settings;
pub mod slowlog;
pub mod statistics;
