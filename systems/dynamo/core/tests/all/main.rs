//! Tests of the ring and the node. They form one program, which is linked once.

mod abandoned;
mod amendments;
mod audit;
mod backlogs;
mod bundles;
mod bursts;
mod channels;
mod clocks;
mod cluster;
mod costs;
mod counters;
mod damage;
mod doubt;
mod eviction;
mod expiries;
mod fences;
mod lab_monitors;
mod large;
mod limits;
mod listings;
mod members;
mod memory;
mod moves;
mod mutants;
mod narrow_links;
mod operator;
mod order;
mod outages;
mod oversized;
mod partitions;
mod previous_release;
mod pulls;
mod reference;
mod ring;
mod rivals;
mod scripts;
mod sharing;
mod slow_disks;
mod stops;
mod stored;
mod windows;

pinned::tests!(dynamo::lab::entries());

#[test]
fn a_connected_majority_serves_while_a_fault_lasts() {
    pinned::outlast(&dynamo::lab::entries()[0], "deaf-link", &[2]);
}
