//! The measured costs of the exhibits, and their formulas.

#[test]
fn the_measured_costs_are_those_of_the_formulas() {
    for entry in [mesh::lab::MESH, mesh::lab::LOCKS] {
        let runs = entry.runs().unwrap();
        for &nodes in runs.theory_sizes {
            let measures = (runs.theory)(nodes);
            assert!(!measures.is_empty());
            measures.iter().for_each(|measure| assert!(measure.holds(), "{measure}"));
        }
    }
}
