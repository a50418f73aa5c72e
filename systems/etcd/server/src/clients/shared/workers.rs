//! Runs work that takes long on other threads than that of the connections, and on few of them.

use std::sync::Arc;

use api::etcd::Error;
use tokio::sync::Semaphore;

use super::tasks::spawn_blocking;

/// The number of threads for one response each. Four encode faster than 10 Gbit/s carry.
const THREADS: usize = 4;

/// The number of threads for work on the whole store. Responses do not wait for it.
const LONG_THREADS: usize = 2;

/// The size in bytes from which another thread compresses a message or converts it to JSON. That
/// takes about a millisecond.
const LARGE: usize = 64 << 10;

/// The threads that work for the clients of a node. Callers are served in order.
#[derive(Clone, Debug)]
pub struct Workers {
    short: Arc<Semaphore>,
    long: Arc<Semaphore>,
}

impl Default for Workers {
    fn default() -> Workers {
        let [short, long] = [THREADS, LONG_THREADS].map(Semaphore::new).map(Arc::new);
        Workers { short, long }
    }
}

impl Workers {
    /// Works on one response. The work must not wait for a client.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Error> {
        run_on(&self.short, work).await
    }

    /// Converts a message of this many bytes, on this thread if it is small.
    pub async fn convert<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Error> {
        if bytes < LARGE { Ok(work()) } else { self.run(work).await }
    }

    /// Works on the whole store.
    pub async fn run_long<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Error> {
        run_on(&self.long, work).await
    }
}

async fn run_on<T: Send + 'static>(
    threads: &Arc<Semaphore>,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Error> {
    let thread = threads.clone().acquire_owned().await;
    // The work goes on if its caller gives up, so it owns the permit.
    spawn_blocking(move || (work(), drop(thread)).0).await.ok_or(Error::Stopped)
}
