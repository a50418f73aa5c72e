//! The program `synod-etcd`.

/// A put needs several allocations on every node. glibc is slower for their sizes.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    commands::version::set_commit(git_commit::hash!());
    synod_etcd::main()
}
