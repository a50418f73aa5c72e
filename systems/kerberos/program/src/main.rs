//! The program `synod-kerberos`.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    commands::version::set_commit(git_commit::hash!());
    synod_kerberos::main()
}
