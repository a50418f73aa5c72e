//! The program `synod-coda`.

fn main() -> std::process::ExitCode {
    commands::version::set_commit(git_commit::hash!());
    synod_coda::main()
}
