//! Tests of real processes. They need `synod-gfs`, `synod-etcd` and `synod-tracing` beside the
//! program, where a build of the workspace puts them, or on the `PATH`.

mod access;
mod backups;
mod failures;
mod full_disk;
mod large_rows;
mod recovery;
mod services;
mod stored;
mod stories;
mod support;
mod traces;
