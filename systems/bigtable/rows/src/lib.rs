//! Bigtable's data model: cells, mutations, filters and rules of garbage collection.
//!
//! A table maps a row key, a column and a timestamp to a value (Chang et al. 2006, §2). This crate
//! says what each [`Request`] of Google's API means, and knows nothing of tablets or files.
//!
//! A store needs three functions. [`Schema::resolve`] turns mutations into [`Change`]s, which it
//! can log without a read. [`Schema::assemble`] turns the cells that it holds into a [`Row`].
//! [`Scan`] filters rows and collects them in a [`Page`]. [`Tables`] is the simplest such store,
//! and the reference for all others. With a [`Selection`], a store can skip cells of a wide row.
//!
//! Invariant: no input makes this crate panic.
#![no_std]
extern crate alloc;

mod administration;
mod error;
mod filter;
mod gc;
pub mod limits;
mod matcher;
mod mutation;
mod pattern;
mod range;
mod read;
mod request;
mod row;
mod schema;
mod sketch;
mod tables;

pub use administration::{
    Administration, Backup, Instance, InstanceState, is_staging_name, staging_name,
};
pub use error::{Code, Error};
pub use filter::Filter;
pub use gc::GcRule;
pub use matcher::{Matcher, Position, Selection};
pub use mutation::{Change, Mutation, RowMutation, Rule, WriteTime};
pub use range::{ByteRange, RowSet, TimeRange, successor};
pub use read::{Page, Read, Scan};
pub use request::{Request, Response, Sample};
pub use row::{Cell, Name, Row, StoredCell, TRANSIENT_PREFIX};
pub use schema::{Aggregator, Family, FamilyChange, FamilyId, Granularity, Schema};
pub use sketch::Sketch;
pub use tables::Tables;
