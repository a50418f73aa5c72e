//! Tests of the master's state, of the files of replicas, and of whole nodes. They form one
//! program, which is linked once.

mod arrays;
mod disks;
mod hosts;
mod late_messages;
mod marks;
mod metadata;
mod network;
mod removals;
mod replicas;
mod reserve;
mod roles;
mod upkeep;

pinned::tests!(gfs::lab::entries());

#[test]
fn measured_costs_agree_with_their_formulas() {
    for entry in gfs::lab::entries() {
        let (name, runs) = (entry.card.name, entry.runs().unwrap());
        assert!(runs.theory_sizes.contains(&entry.card.nodes), "{name} omits its default size");
        for &nodes in runs.theory_sizes {
            let measures = (runs.theory)(nodes);
            assert!(!measures.is_empty(), "{name} has no formula");
            assert!(measures.iter().all(|measure| measure.holds()), "{name}: {measures:#?}");
        }
    }
}
