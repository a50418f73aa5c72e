//! The program `synod`.

/// A put needs several allocations on every node, and simulations allocate all the time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    commands::version::set_commit(git_commit::hash!());
    synod::main()
}
