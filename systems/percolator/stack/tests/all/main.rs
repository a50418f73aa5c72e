//! Checks that the sound stack passes at its expected costs, and that a mutant of each layer fails.

pinned::tests!(percolator_stack::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    for entry in percolator_stack::entries() {
        let (name, runs) = (entry.card.name, entry.runs().unwrap());
        assert!(runs.theory_sizes.contains(&entry.card.nodes), "{name} omits its default size");
        for &nodes in runs.theory_sizes {
            let measures = (runs.theory)(nodes);
            assert!(!measures.is_empty(), "{name} has no formula");
            assert!(measures.iter().all(|measure| measure.holds()), "{name}: {measures:#?}");
        }
    }
}
