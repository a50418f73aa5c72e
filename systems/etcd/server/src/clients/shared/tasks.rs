//! Starts tasks of one type. tokio compiles its whole machinery again for every type of task, which
//! costs a release build more than an allocation costs these calls.

use std::pin::Pin;

use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// Starts a task on the runtime of this thread.
pub fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    tokio::spawn(Box::pin(task) as Pin<Box<dyn Future<Output = ()> + Send>>)
}

/// Runs work on a thread that may block. Returns `None` if the work panics or the runtime ends.
pub async fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let (sender, result) = oneshot::channel();
    let work = move || _ = sender.send(work()); // The caller may have given up.
    tokio::task::spawn_blocking(Box::new(work) as Box<dyn FnOnce() + Send>);
    result.await.ok()
}
