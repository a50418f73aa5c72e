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

/// The other entries are those of the crate `replica`, and cost what their orders do.
#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(store::lab::entries());
}
