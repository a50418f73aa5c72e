//! The collector of Dapper (Sigelman and others, 2010), without any I/O: the store of spans, the
//! tree of a trace with its critical path, and the map of services.
//!
//! Spans stay in OTLP's protobuf from the wire to the disk, and are read in place. A collector
//! stores whatever it receives, also twice. A reader asks all collectors, and drops the repeats.
//! So collectors need no consensus, and an exporter may retry at any of them.
//!
//! | module | content |
//! |---|---|
//! | [`wire`], [`schema`], [`otlp`] | protobuf, the messages of OTLP, and views of them |
//! | [`batch`], [`block`] | an export as compressed blocks, and their format |
//! | [`store`], [`index`] | segments with a bound, their recovery, and their Bloom filters |
//! | [`commit`] | group commit, and what readers see |
//! | [`copies`] | the peer that gets a second copy |
//! | [`question`], [`filter`] | what one collector answers |
//! | [`fan_out`] | the answers of all, and their warnings |
//! | [`trace`], [`critical_path`] | the tree of one trace |
//! | [`search`], [`amendments`] | the traces of one page of a search |
//! | [`operations`], [`mapping`] | the questions for a service's operations, and for a map |
//! | [`dependencies`] | the calls between services, counted over several maps |
//! | [`overview`] | the results of a search, and the map of services |
//!
//! Invariants: the index has only what is durable, and no input makes this crate panic.

#![cfg_attr(not(feature = "lab"), no_std)]

extern crate alloc;

pub mod amendments;
mod array_text;
pub mod batch;
pub mod block;
mod clocks;
pub mod commit;
pub mod copies;
pub mod critical_path;
pub mod dependencies;
pub mod draft;
pub mod fan_out;
pub mod filter;
mod id;
pub mod index;
#[cfg(feature = "lab")]
pub mod lab;
pub mod limits;
pub mod mapping;
mod mutant;
pub mod operations;
pub mod otlp;
pub mod overview;
mod parts;
pub mod question;
pub mod schema;
pub mod search;
pub mod store;
mod synced;
pub mod trace;

pub use grpc_codec::protobuf as wire;
pub use id::{SpanId, TraceId};
pub use mutant::Mutant;
