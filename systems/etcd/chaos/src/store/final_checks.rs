//! What the store must do once all faults have healed.

use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use faults::served::{Class, Violation};
use histories::models::{Found, KeyRequest, RevisionsInput};
use model::{NodeId, NodeSet};

use super::client::{Client, ClientError};
use super::config::WorkloadConfig;
use super::history::History;
use super::verdict::{AcknowledgedWrite, acknowledged_writes};
use super::workload::{KEYS, RETRY_DELAY, key, runtime, send_request};

/// How often a final read is tried: leadership may still change once or twice.
const ATTEMPTS: usize = 10;

/// How many reads one transaction has.
const READS_PER_TRANSACTION: usize = 100;

/// Writes through every node of the core at once, until each has acknowledged a write. `nodes` are
/// the client addresses of all nodes. Returns how long it took, or the nodes that did not
/// acknowledge a write in time.
///
/// # Errors
/// The system has no threads left.
pub(super) fn write_to_every_node(
    nodes: &[SocketAddr],
    core: NodeSet,
    history: &History,
    request_timeout: Duration,
    within: Duration,
) -> io::Result<Result<Duration, NodeSet>> {
    let runtime = runtime()?;
    let began = Instant::now();
    let probe = |node: NodeId| {
        let (address, history) = (nodes[node.index()], history.clone());
        let probe = async move {
            let mut connection = Client::new(address, request_timeout);
            // No other client writes negative values.
            for value in i64::MIN + (i64::from(node.0) << 32).. {
                let request = KeyRequest::Put { value };
                let input = RevisionsInput { key: key(u64::from(node.0)), request, seen: None };
                let client_and_node = (client_number(node), node);
                if send_request(&mut connection, &history, client_and_node, input).await.is_some() {
                    return;
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
        };
        (node, runtime.spawn(async move { tokio::time::timeout(within, probe).await.is_ok() }))
    };
    let probes: Vec<_> = core.iter().map(probe).collect();
    let mut missing = NodeSet::EMPTY;
    for (node, probe) in probes {
        if !runtime.block_on(probe).unwrap_or(false) {
            missing.insert(node);
        }
    }
    Ok(if missing.is_empty() { Ok(began.elapsed()) } else { Err(missing) })
}

/// Returns the number of the client that makes the final requests to a node. Clients of workloads
/// count up from 0.
fn client_number(node: NodeId) -> u64 {
    u64::from(u32::MAX) + u64::from(node.0)
}

/// Reads every key through every node of the core, adding to the history, and looks up every
/// acknowledged write at its revision. Returns the writes that are lost and the nodes that do not
/// respond. `nodes` are the client addresses of all nodes.
///
/// # Errors
/// The system has no threads left.
pub fn read_everything(
    nodes: &[SocketAddr],
    core: NodeSet,
    history: &History,
    config: &WorkloadConfig,
) -> io::Result<Vec<Violation>> {
    let runtime = runtime()?;
    let mut violations = Vec::new();
    for node in core.iter() {
        let lost = runtime.block_on(async {
            let mut connection = Client::new(nodes[node.index()], config.timeout);
            read_keys(&mut connection, history, node).await?;
            find_lost_write(&mut connection, &acknowledged_writes(&history.events())).await
        });
        let (class, text) = match lost {
            Ok(None) => continue,
            Ok(Some(lost)) => {
                (Class::Safety, format!("{node}: an acknowledged write is lost: {lost}"))
            }
            Err(ClientError::Failure(why) | ClientError::InvalidResponse(why)) => {
                (Class::Liveness, format!("{node} did not respond to a final read: {why}"))
            }
        };
        violations.push(Violation { class, text: vec![text] });
    }
    Ok(violations)
}

async fn read_keys(
    connection: &mut Client,
    history: &History,
    node: NodeId,
) -> Result<(), ClientError> {
    for number in 0..KEYS {
        let input = RevisionsInput { key: key(number), request: KeyRequest::Get, seen: None };
        let mut response = None;
        for _ in 0..ATTEMPTS {
            let client_and_node = (client_number(node), node);
            response = send_request(connection, history, client_and_node, input.clone()).await;
            if response.is_some() {
                break;
            }
        }
        response.ok_or_else(|| ClientError::Failure(format!("get {:?}", input.key)))?;
    }
    Ok(())
}

/// Returns the first acknowledged write that the store does not have at its revision, as a
/// sentence.
async fn find_lost_write(
    connection: &mut Client,
    writes: &[AcknowledgedWrite],
) -> Result<Option<String>, ClientError> {
    for batch in writes.chunks(READS_PER_TRANSACTION) {
        let reads: Vec<(&str, i64)> =
            batch.iter().map(|write| (&*write.key, write.revision)).collect();
        let found = match connection.read_past(&reads).await {
            Err(ClientError::InvalidResponse(why)) => {
                let newest = batch.iter().map(|write| write.revision).max().unwrap_or(0);
                return Ok(Some(format!(
                    "the store had returned revisions up to {newest}, and now rejects them: {why}"
                )));
            }
            found => found?,
        };
        for (AcknowledgedWrite { key, value, revision }, found) in batch.iter().zip(found) {
            if found != Some((*value, *revision)) {
                return Ok(Some(format!(
                    "{value} was written to {key:?} at revision {revision}, where the store now \
                     has {}",
                    describe(found)
                )));
            }
        }
    }
    Ok(None)
}

fn describe(found: Found) -> String {
    found.map_or("nothing".to_string(), |(value, at)| format!("{value}, written at revision {at}"))
}
