//! Generates the stubs of NFS and MOUNT.

fn main() {
    rpc_stubs::build("../core/nfs3.x");
}
