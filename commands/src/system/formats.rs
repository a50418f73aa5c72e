//! Raises the format of a replicated state that an earlier release has written.
//!
//! A system keeps its format in that state, and has a command that *raises* it. Every node reads
//! the formats of the previous release, so they need no wait. The command of a later format must
//! wait for its [version](served::Version).

use std::time::Duration;

use node::Handle;
use served::Served;

/// The pause before a retry.
const INTERVAL: Duration = Duration::from_secs(1);

/// Returns once the state has the current format. `raise` reads the format, and executes the
/// system's command if that is an earlier one.
pub async fn raise_format<P: Served, E, R: Future<Output = Result<(), E>>>(
    node: &Handle<P>,
    format: u64,
    raise: impl Fn() -> R,
) {
    node.ready().await;
    while raise().await.is_err() {
        tokio::time::sleep(INTERVAL).await;
    }
    tracing::info!(event = "format", "the members have format {format}");
}
