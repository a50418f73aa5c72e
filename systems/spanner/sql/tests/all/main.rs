//! Tests of SQL on a map in memory.

mod answers;
mod client;
mod transactions;
