//! ZooKeeper (Hunt, Konar, Junqueira, Reed, "ZooKeeper: Wait-free coordination for Internet-scale
//! systems", 2010): a tree of small files, with sessions and watches.
//!
//! [`Database`] is the replicated state: the znodes and the sessions. [`Server`] is what one node
//! runs. It adds what only that node knows: its connections, the order of their requests, and their
//! watches. Its client port drives a [`window`] for each connection, and a [`carrier`] for each
//! `reconfig`.
//!
//! Invariant: no input makes this crate panic.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

pub mod acl;
pub mod carrier;
pub mod database;
pub mod dynamic_file;
#[cfg(feature = "lab")]
pub mod lab;
pub mod path;
pub mod reconfiguration;
pub mod request;
pub mod response;
pub mod server;
pub mod server_list;
pub mod window;

pub use database::Database;
pub use server::Server;
