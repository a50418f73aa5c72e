//! Generates the stubs of `rpc.rs`.

fn main() {
    rpc_stubs::build("counter.x");
}
