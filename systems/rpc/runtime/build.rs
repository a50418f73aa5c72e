//! Generates the binder's stubs.

fn main() {
    rpc_stubs::build("binder.x");
}
