//! Tests of the state machines. They form one program, which is linked once.

mod etcd;
mod etcd_check;
mod servers;
mod simulated;

pinned::tests!(store::lab::entries());

/// Returns the entry of this crate with this name.
fn find(name: &str) -> Result<&'static exhibit::Entry, String> {
    exhibit::register(store::lab::entries().iter().copied());
    exhibit::find(name)
}

/// The other entries are those of the crate `replica`, and cost what their orders do.
#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(store::lab::entries());
}

#[test]
fn a_connected_majority_serves_while_a_fault_lasts() {
    let entries = store::lab::entries();
    let entry = |name| entries.iter().find(|entry| entry.card.name == name).unwrap();
    // In the run of seed 101, members change.
    for (name, seeds) in [("store", [7, 101]), ("store-members", [1, 2])] {
        for fault in ["cut-link", "deaf-link", "slow-disk", "slow-processor"] {
            pinned::outlast(entry(name), fault, &seeds);
        }
    }
}
