//! Coda (Kistler and Satyanarayanan, 1992), without any I/O.
//!
//! The servers replicate one [`Volume`]: the names and attributes of all files. Contents are
//! immutable [blobs](object::Blob) in GFS, which [share](layout) the bytes that a write has not
//! changed. Each client runs [`Venus`], the cache manager, which serves every call from the local
//! disk and logs what it changes. Whenever it reaches the servers, it reintegrates: the volume
//! merges the log in one step, and keeps both sides of each conflict. A callback tells a client
//! that the volume has changed, and the client then pulls the changes. A [`server::Server`] decides
//! on callbacks, and on what GFS stores and deletes.
//!
//! A *piece* is 4 MiB of a file's version, as one file in GFS. A client *seals* its log to turn it
//! into a transaction, and *stages* its parts at the servers before the commit.
//!
//! Invariants: a merge never fails, and destroys no contents that its author has not seen. A
//! transaction is on the client's disk before it leaves.

#![cfg_attr(not(feature = "lab"), no_std)]

extern crate alloc;

mod checksum;
pub mod claim;
pub mod conflict;
pub mod interface;
#[cfg(feature = "lab")]
pub mod lab;
pub mod layout;
pub mod listing;
mod merge;
mod mutant;
mod namespace;
pub mod object;
mod rows;
pub mod server;
mod spans;
pub mod transaction;
pub mod trash;
pub mod venus;
pub mod version;
pub mod volume;

pub use mutant::Mutant;
pub use namespace::{Namespace, Totals};
pub use venus::Venus;
pub use volume::Volume;
