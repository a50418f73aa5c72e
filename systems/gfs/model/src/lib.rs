//! A model of GFS: its real namespace, and bytes in memory with its relaxed guarantees.
//!
//! A [`FileSystem`] makes no choice by itself. A simulation draws what becomes of each operation,
//! and calls the model accordingly:
//!
//! | operation | after a success | after a failure, at once or later |
//! |---|---|---|
//! | a command on names | one call | one call, or none |
//! | a write | one call with [`Reach::All`] | any parts of it, each with any reach |
//! | a record | failed attempts, then [`Reach::All`] | any number of attempts with any reach |
//! | a stream | all of its bytes | a prefix; the writer may stay for a while |
//!
//! Padding may precede any attempt of a record, and a failed attempt may lie in any later hole.
//! The test `contract` checks that the real nodes of GFS show nothing else.
#![no_std]
extern crate alloc;

mod change;
mod contents;
mod file_system;
mod paths;

pub use change::Change;
pub use contents::{File, MAX_PADDED_LENGTH, Reach, Replicas, VOLUME};
pub use file_system::{Error, FileSystem};
pub use gfs_names::FileId;
pub use paths::LAYOUT;
