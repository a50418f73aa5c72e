//! The tests of Spanner's core.

mod atomic_commit;
mod clocks;
mod cluster;
mod commits;
mod drive;
mod feed;
mod impairments;
mod map;
mod members;
mod parts;
mod ranges;
mod reads;
mod regions;
mod savepoints;
mod staging;
mod storage;
mod takeover;
mod waits;

pinned::tests!(&spanner::lab::entries()[..1]);
