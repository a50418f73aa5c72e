//! A log-structured merge tree (O'Neil et al. 1996) for deterministic processes.
//!
//! - [`table`] has the format of SSTables, and the cache of their blocks.
//! - [`tree`] keeps versions of keys in a memtable above such files.
//! - [`engine`] decides when the trees of a node are flushed, merged and scrubbed.
//! - [`drive`] has files with faults, for the tests and simulations of an engine's owner.
//!
//! Nothing here waits for a disk while a process handles an event. **A read names the blocks that
//! it lacks, and runs again when they have arrived.** Whatever touches files is a value that the
//! process gives to another thread, or to the simulator, together with some [`files::Files`].
//!
//! The tree has no log. Its owner logs each write, each seal and the result of each flush, and
//! replays them without reading a file.
//!
//! Spanner and Dynamo use all three parts. Bigtable uses only the tables and their cache.
#![no_std]
extern crate alloc;

pub mod drive;
pub mod engine;
pub mod table;
pub mod tree;
