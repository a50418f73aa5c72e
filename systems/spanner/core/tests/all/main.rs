//! The tests of Spanner's core.

mod atomic_commit;
mod changes;
mod clocks;
mod cluster;
mod commits;
mod drive;
mod early_commit;
mod early_release;
mod feed;
mod impairments;
mod imports;
mod map;
mod members;
mod one_round;
mod packed;
mod parts;
mod present;
mod ranges;
mod reads;
mod regions;
mod savepoints;
mod staging;
mod storage;
mod takeover;
mod waits;

pinned::tests!(&spanner::lab::entries()[..1]);

#[test]
fn a_connected_majority_serves_while_a_fault_lasts() {
    for fault in ["cut-link", "deaf-link", "slow-disk", "slow-processor"] {
        pinned::outlast(&spanner::lab::entries()[0], fault, &[1]);
    }
}
