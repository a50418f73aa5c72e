//! The tests of Spanner's core.

mod clocks;
mod cluster;
mod commits;
mod feed;
mod map;
mod members;
mod parts;
mod ranges;
mod reads;
mod savepoints;
mod takeover;
mod waits;

pinned::tests!(&spanner::lab::entries()[..1]);
