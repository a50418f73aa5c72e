//! Generates the types of NFS and MOUNT.

fn main() {
    rpc_stubs::build("nfs3.x");
}
