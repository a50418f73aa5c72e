//! Starts clusters and nodes of any system's program, for tests and measurements.
//!
//! A [`Cluster`] runs `PROGRAM up` on free ports and in a temporary folder, and can kill and
//! restart its nodes. [`Running`] is a single process with any arguments. An [`Installation`]
//! decides which other programs a program finds. A [`Collector`] receives spans.
//!
//! Every wait is for an event. It panics after [`DEADLINE`], and shows what the processes have
//! printed. All processes end with their owner.

mod backups;
mod cluster;
mod collector;
mod console;
mod event;
mod http;
mod installation;
mod running;

use std::time::{Duration, Instant};

pub use backups::{
    back_up_directory, check_kept_backups, check_pipe_and_repository, check_repository_refuses,
};
pub use children::{Exit, PORTS_PER_NODE, free_ports, kill};
pub use cluster::{Cluster, Leader};
pub use collector::Collector;
pub use console::{check_counts_only_clients, wait_for_console};
pub use event::{Event, Source};
pub use http::{request_json, request_text};
pub use installation::Installation;
pub use running::Running;

/// How long a test waits for an event: a hundred times what it takes on an idle machine.
pub const DEADLINE: Duration = Duration::from_secs(60);

/// Asks again and again for something that no process announces, such as a repaired replica.
///
/// # Panics
/// Panics if it has not come after [`DEADLINE`].
#[track_caller]
pub fn wait_for<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(began.elapsed() < DEADLINE, "waited in vain for {what}");
        std::thread::park_timeout(Duration::from_millis(10));
    }
}
