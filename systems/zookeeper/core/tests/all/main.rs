//! Tests of the database and the server. They form one program, which is linked once.

mod database;
mod order;
mod reconfig;
mod server_list;
mod sessions;
mod silence;
mod stepped;

use exhibit::{Entry, Pinned, Settings};
use pinned::KnownSeeds;
use zookeeper::lab::entries;

pinned::tests!(&Vec::from_iter(entries().iter().copied().map(without_needs)));

/// Leaves the assumptions to the test below, which need not search hundreds of runs.
fn without_needs(mut entry: Entry) -> Entry {
    entry.needs = &[];
    entry
}

#[test]
fn every_mutant_of_the_system_model_is_caught() {
    for entry in entries() {
        let name = format!("{}-without", entry.card.name);
        let mut seeds = KnownSeeds::open(env!("CARGO_MANIFEST_DIR"), &name);
        for need in entry.needs {
            let settings = Settings { without: Some(need.to_string()), ..Settings::default() };
            if !seeds.catch(need, entry, &settings, entry.pinned.needs) {
                let mut search = *entry;
                search.pinned.sizes = &[];
                Pinned::simulate(&search);
            }
        }
    }
}

/// The other entries are those of the crate `replica`, and cost what their orders do.
#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(entries());
}

#[test]
fn a_connected_majority_serves_while_a_fault_lasts() {
    // The first run leaves two voters, which cannot spare their link.
    for fault in ["cut-link", "deaf-link", "slow-processor"] {
        pinned::outlast(&entries()[0], fault, &[5, 1]);
    }
}
