//! Tests of the core. They form one program, which is linked once.

mod master;
mod streaming;

pinned::tests!(mapreduce::lab::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    for entry in mapreduce::lab::entries() {
        let (name, runs) = (entry.card.name, entry.runs().unwrap());
        assert!(runs.theory_sizes.contains(&entry.card.nodes), "{name} omits its default size");
        for &nodes in runs.theory_sizes {
            let measures = (runs.theory)(nodes);
            assert!(!measures.is_empty(), "{name} has no formula");
            assert!(measures.iter().all(|measure| measure.holds()), "{name}: {measures:#?}");
        }
    }
}
