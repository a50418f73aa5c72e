//! The state that all services share, and their way to the event loop.

pub mod call_metrics;
mod pacing;
pub mod random;
mod request_counts;
pub mod service;
pub mod tasks;
mod workers;

pub use service::EtcdService;
