//! The program `synod-spanner`.

use std::process::ExitCode;

/// A statement makes many small allocations, and another thread frees some of them.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    commands::version::set_commit(git_commit::hash!());
    // Sessions run on this thread, and the deepest statements need more than the usual stack.
    let thread = std::thread::Builder::new().name("clients".into());
    let thread = thread.stack_size(spanner_sql::STACK_BYTES).spawn(synod_spanner::main);
    let ended = thread.expect("A program can start a thread.").join();
    ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
