//! Marks the calls that a node makes for itself or for its console. They pass through the same
//! queue as the requests of clients, but appear in no count or latency of requests.

tokio::task_local! {
    static HOUSEKEEPING: ();
}

/// Runs a future without counting its calls as requests. Those of tasks that it spawns do count.
pub async fn housekeeping<T>(work: impl Future<Output = T>) -> T {
    HOUSEKEEPING.scope((), work).await
}

/// Runs a function without counting its calls as requests.
pub fn housekeeping_now<T>(work: impl FnOnce() -> T) -> T {
    HOUSEKEEPING.sync_scope((), work)
}

/// Returns whether the caller runs inside [`housekeeping`] or [`housekeeping_now`].
pub(crate) fn is_housekeeping() -> bool {
    HOUSEKEEPING.try_with(|()| ()).is_ok()
}
