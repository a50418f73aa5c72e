//! Generates the stubs of the example and of the tests.

fn main() {
    rpc_stubs::build("../example/counter.x");
    rpc_stubs::build("tests/all/kinds.x");
}
