//! Tests of the formats, and of whole nodes. They form one program, which is linked once.

mod backups;
mod cluster;
mod crashes;
mod database;
mod formats;
mod limits;
mod locks;
mod partitions;
mod reference;
mod servers;
mod wide_rows;

pinned::tests!(bigtable::lab::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    for entry in bigtable::lab::entries() {
        let (name, runs) = (entry.card.name, entry.runs().unwrap());
        assert!(runs.theory_sizes.contains(&entry.card.nodes), "{name} omits its default size");
        for &nodes in runs.theory_sizes {
            let measures = (runs.theory)(nodes);
            assert!(!measures.is_empty(), "{name} has no formula");
            assert!(measures.iter().all(|measure| measure.holds()), "{name}: {measures:#?}");
        }
    }
}
