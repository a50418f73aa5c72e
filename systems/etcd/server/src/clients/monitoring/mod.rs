//! What operators and their tools ask: health, metrics and the console.

pub mod console;
mod health;
mod metrics;
pub mod probes;
