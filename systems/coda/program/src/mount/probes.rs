//! The probes and metrics of a mount.

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread;

use commands::failure::Failure;
use commands::program::runtime;
use net::LimitedPort;
use node::admin;
use node::health::Problem;
use node::metrics::Metrics;

use super::client::Client;

/// Opens the admin port. Its thread ends with the process.
pub fn listen(address: SocketAddr, client: &Arc<Client>) -> Result<(), Failure> {
    let runtime = runtime()?;
    let port = runtime
        .block_on(async { LimitedPort::open(address, admin::MAX_CONNECTIONS) })
        .map_err(|why| Failure::new(format!("cannot open the admin port {address}: {why}")))?;
    let judged = client.clone();
    let measured = client.clone();
    let serving = admin::serve_probes(port, move || problem(&judged), move || metrics(&measured));
    thread::spawn(move || runtime.block_on(serving));
    Ok(())
}

/// Returns the worst problem. A mount without servers stays ready, because its cache serves.
fn problem(client: &Client) -> Option<Problem> {
    if client.kernel.get().is_none() {
        return Some(Problem::Unready("the volume is not mounted yet".into()));
    }
    let shared = client.lock();
    if shared.venus.is_disconnected() {
        return Some(Problem::Impaired("the mount is disconnected: run `reconnect`".into()));
    }
    let outage = shared.outage.as_ref()?;
    Some(Problem::Impaired(format!("the mount is offline: {}", outage.why)))
}

fn metrics(client: &Client) -> Metrics {
    let (usage, totals) = client.with(|venus| (venus.usage(), venus.names().totals()));
    let mut metrics = Metrics::new("coda");
    for (name, help, value) in [
        ("unsent_changes", "The objects whose changes the servers lack.", usage.changes as u64),
        ("cached_bytes", "The bytes of the cached files.", usage.bytes),
        ("known_conflicts", "The conflicts that this mount knows of.", totals.conflicts),
    ] {
        metrics.gauge(&format!("coda_{name}"), help, value as i64);
    }
    metrics
}
