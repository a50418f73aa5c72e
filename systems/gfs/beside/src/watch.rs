//! Asks GFS whether it takes writes, for the probes of a node that stands on it.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use gfs_client::{Client, Config, Room};
use node::health::{Health, Problem};

/// The time between two questions.
const INTERVAL: Duration = Duration::from_secs(1);

/// The time for which GFS may be silent: several of its elections.
const PATIENCE: Duration = Duration::from_secs(3);

/// Says that GFS takes no further bytes.
pub const FULL: &str = "GFS is full: delete data, or add disks";

/// Reports the state of GFS to `health`, as long as that exists. `outage` says what it means for
/// the node that GFS does not answer. `is_full` gets every answer.
pub fn watch(
    gfs: &Client,
    health: &Arc<Health>,
    outage: fn(String) -> Problem,
    is_full: impl Fn(Room) -> bool + Send + 'static,
) {
    let config = Config { timeout: PATIENCE, patience: PATIENCE, ..gfs.config().clone() };
    let client = match gfs.with_config(config) {
        Ok(client) => client,
        Err(why) => return health.set("gfs", Some(outage(why.to_string()))),
    };
    let health = Arc::downgrade(health);
    thread::spawn(move || {
        loop {
            let problem = match client.room() {
                Ok(Some(room)) if is_full(room) => Some(Problem::Impaired(FULL.into())),
                Ok(Some(_)) => None,
                Ok(None) => Some(Problem::Impaired("GFS has too few live chunkservers".into())),
                Err(why) => Some(outage(format!("GFS fails: {why}"))),
            };
            let Some(health) = health.upgrade() else { return };
            health.set("gfs", problem);
            thread::park_timeout(INTERVAL);
        }
    });
}
