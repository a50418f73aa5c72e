//! Tests of the formats, and of whole nodes. They form one program, which is linked once.

mod backups;
mod cluster;
mod crashes;
mod database;
mod formats;
mod limits;
mod locks;
mod partitions;
mod reference;
mod scans;
mod servers;
mod watermarks;
mod wide_rows;

pinned::tests!(bigtable::lab::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(bigtable::lab::entries());
}
