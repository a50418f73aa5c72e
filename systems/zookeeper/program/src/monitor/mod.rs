//! What monitoring tools read: the four-letter words, the AdminServer, and Prometheus' metrics.
//! Those tools parse the responses, so the wording is ZooKeeper's.

pub mod admin_server;
pub mod checkpoints;
mod commands;
mod followers;
pub mod meter;
pub mod metered;
mod metrics;
pub mod responses;
pub mod statistics;
mod unmeasured;
mod view;
pub mod words;
