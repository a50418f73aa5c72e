//! The gossip, the queries, the definitions and the stored values of an agent of the mesh, and the
//! file of a proxy.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    _ = synod_mesh::fuzzing::read(input);
    _ = synod_mesh::proxy::is_config(input);
});
