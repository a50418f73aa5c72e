//! Tests of real processes. They need `synod-gfs` and `synod-tracing` beside the program or on the
//! PATH. Those that mount need FUSE: without it they say so and pass, except where the variable
//! `CI` is set.

mod attachments;
mod contents;
mod git;
mod locks;
mod mounts;
mod saves;
mod servers;
mod stored;
mod support;

pinned::tests!(&[synod_coda::simulation::entry()]);
