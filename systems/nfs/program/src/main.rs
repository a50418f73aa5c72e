//! The program `synod-nfs`.

/// It keeps the memory of a piece for the next one, which glibc would return to the kernel.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    commands::version::set_commit(git_commit::hash!());
    synod_nfs::main()
}
