//! The program `synod-percolator`.

fn main() -> std::process::ExitCode {
    commands::version::set_commit(git_commit::hash!());
    synod_percolator::main()
}
