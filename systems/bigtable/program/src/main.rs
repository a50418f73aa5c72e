//! The program `synod-bigtable`.

/// Rows are allocated on one thread and freed on another, for which glibc is slower. mimalloc
/// returns freed memory after a delay. `MIMALLOC_PURGE_DELAY=0` removes that delay, at the cost of
/// processor time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    commands::version::set_commit(git_commit::hash!());
    synod_bigtable::main()
}
