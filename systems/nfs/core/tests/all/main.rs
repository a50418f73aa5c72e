//! The gateway in front of a GFS in memory. `cargo xtask conformance nfs` compares the results of
//! its procedures with nfs-ganesha's, so these tests are about what that comparison cannot see.

mod acls;
mod costs;
mod exports;
mod fuzz;
mod locks;
mod names;
mod router;
mod support;
mod transfers;
mod v4;

pinned::tests!(nfs::lab::entries());
