//! The state machine of etcd, and the replica that runs it.
//!
//! Invariant: no input makes this crate panic.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

#[cfg(feature = "byzantine")]
pub mod byzantine;
pub mod etcd;
#[cfg(feature = "lab")]
pub mod lab;
pub mod services;
pub mod watched;
