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

/// The crate `replica` implements the other exhibits, and gives them no formulas.
#[test]
fn measured_costs_agree_with_their_formulas() {
    for entry in entries().iter().filter(|entry| entry.card.name == "zookeeper") {
        let (name, runs) = (entry.card.name, entry.runs().unwrap());
        assert!(runs.theory_sizes.contains(&entry.card.nodes), "{name} omits its default size");
        for &nodes in runs.theory_sizes {
            let measures = (runs.theory)(nodes);
            assert!(!measures.is_empty(), "{name} has no formula");
            assert!(measures.iter().all(|measure| measure.holds()), "{name}: {measures:#?}");
        }
    }
}
