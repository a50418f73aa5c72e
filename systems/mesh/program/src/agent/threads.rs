//! The threads beside the main one, which keeps only the timers, gossip, DNS and the catalogue.
//! So neither large answers nor probes, with their handshakes and lookups, delay those.

use commands::failure::Failure;
use tokio::runtime::{Builder, Handle, Runtime};

/// The threads of the API. While one draws a large answer, the other renews sessions.
const API_THREADS: usize = 2;

/// The places where tasks are spawned.
#[derive(Clone)]
pub struct Threads {
    pub api: Handle,
    pub probes: Handle,
}

impl Threads {
    /// Starts the threads. They run until the runtimes are shut down.
    pub fn start() -> Result<(Threads, [Runtime; 2]), Failure> {
        let start = |name: &str, count| {
            let mut builder = Builder::new_multi_thread();
            let built = builder.thread_name(name).worker_threads(count).enable_all().build();
            built.map_err(|error| Failure::new(format!("cannot start a thread: {error}")))
        };
        let api = start("api", API_THREADS)?;
        let probes = start("probes", 1)?;
        Ok((Threads { api: api.handle().clone(), probes: probes.handle().clone() }, [api, probes]))
    }
}
