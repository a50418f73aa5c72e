//! The costs that `theory` measures.

#[test]
fn every_exhibit_has_costs_that_agree_with_their_formulas() {
    for entry in [rpc::lab::CALLS] {
        let (runs, name) = (entry.runs().unwrap(), entry.card.name);
        // `list` measures at the default size.
        assert!(runs.theory_sizes.contains(&entry.card.nodes), "{name}");
        for &nodes in runs.theory_sizes {
            let measures = (runs.theory)(nodes);
            assert!(!measures.is_empty(), "{name} has no formula");
            for measure in measures {
                assert!(measure.holds(), "{name}: {measure}");
            }
        }
    }
}
