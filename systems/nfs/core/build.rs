//! Generates the types of both versions of NFS, and of the protocols that accompany version 3.

fn main() {
    for interface in ["nfs3.x", "nfs4.x", "nlm4.x"] {
        rpc_stubs::build(interface);
    }
}
