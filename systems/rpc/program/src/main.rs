//! Remote procedure calls: a generator of stubs, and a binder.

fn main() -> std::process::ExitCode {
    synod_rpc::main()
}
