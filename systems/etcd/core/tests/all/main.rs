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

/// The crate `replica` implements the other exhibits, and gives them no formulas.
#[test]
fn measured_costs_agree_with_their_formulas() {
    for entry in store::lab::entries().iter().filter(|entry| entry.card.family == "watch") {
        let (name, runs) = (entry.card.name, entry.runs().unwrap());
        assert!(runs.theory_sizes.contains(&entry.card.nodes), "{name} omits its default size");
        for &nodes in runs.theory_sizes {
            let measures = (runs.theory)(nodes);
            assert!(!measures.is_empty(), "{name} has no formula");
            assert!(measures.iter().all(|measure| measure.holds()), "{name}: {measures:#?}");
        }
    }
}
