//! The program `synod-tracing`.

/// Exports are allocated on one thread and freed on another, for which glibc is slower.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    commands::version::set_commit(git_commit::hash!());
    synod_tracing::main()
}
