//! Reads what earlier releases have stored. Nothing writes these formats.

pub mod backup_1;
pub mod founders_in_log;
pub mod log_1;
