//! The measured costs of the exhibit, and their formulas.

#[test]
fn the_measured_costs_are_those_of_the_formulas() {
    let entry = mesh_policy::lab::SIDECAR;
    let runs = entry.runs().unwrap();
    for &nodes in runs.theory_sizes {
        let measures = (runs.theory)(nodes);
        assert!(!measures.is_empty());
        measures.iter().for_each(|measure| assert!(measure.holds(), "{measure}"));
    }
}
