//! Tests of the collector's core. They form one program, which is linked once.

mod clocks;
mod parts;
mod search;
mod store;
mod traces;

pinned::tests!(dapper::lab::entries());

#[test]
fn the_measured_costs_are_those_of_the_formulas() {
    let runs = dapper::lab::entries()[0].runs().unwrap();
    for nodes in runs.theory_sizes {
        let measures = (runs.theory)(*nodes);
        assert!(!measures.is_empty());
        measures.iter().for_each(|measure| assert!(measure.holds(), "{measure}"));
    }
}
