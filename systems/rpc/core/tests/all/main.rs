//! Tests of the core. They form one program, which is linked once.

mod binder;
mod calls;

pinned::tests!(&[rpc::lab::CALLS]);

#[test]
fn measured_costs_agree_with_their_formulas() {
    pinned::compare_costs(&[rpc::lab::CALLS]);
}
