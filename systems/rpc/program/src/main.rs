//! Remote procedure calls: a generator of stubs, and a binder.

fn main() -> std::process::ExitCode {
    commands::version::set_commit(git_commit::hash!());
    synod_rpc::main()
}
