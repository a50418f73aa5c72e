//! The procedures in which nodes lack bandwidth, time, file descriptors or a working disk. They may
//! be slow or refuse requests, but must lose nothing, and must recover without an operator.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use model::{NodeId, Random};
use node::DiskState;

use super::cluster::{Cluster, FOUNDERS, Step, at_gate, others};
use super::links::{Bottleneck, Condition};
use super::records::{RecordError, block_on};
use super::shell::POLL_INTERVAL;
use super::slots::{SlotClient, draw_value};

/// The bytes a second of a narrow link: 16 Mbit/s.
const BANDWIDTH: u64 = 2_000_000;

/// The data that a node misses: three times what a peer queues for it, and 12 s of that link.
const VALUES: u64 = 96;
const VALUE_BYTES: u64 = 256 << 10;
const DATA_BYTES: u64 = VALUES * VALUE_BYTES;

/// The time in which a link that carries less than a second's bytes counts as idle.
const IDLE_PERIOD: Duration = Duration::from_secs(5);

/// The turns of a slow processor. A container with a quota of a tenth of a core gets the same.
const RUNNING: Duration = Duration::from_millis(10);
const THROTTLED: Duration = Duration::from_millis(90);

/// The time for which an error lasts: several election timeouts and checkpoints.
const ERROR_TIME: Duration = Duration::from_secs(8);

/// The number of files that each founder may open, unless it has no limit.
type FileLimits = [Option<u64>; FOUNDERS.len()];

const NO_FILES: FileLimits = [Some(0); FOUNDERS.len()];

pub fn narrow_link(cluster: &mut Cluster<'_>) -> Step {
    let [first, _, late] = FOUNDERS;
    cluster.stop(late)?;
    cluster.await_writes()?;
    write_values(cluster, first)?;

    cluster.shell.note(format_args!("{late} has a link of {BANDWIDTH} bytes a second"));
    let bottleneck = Arc::new(Bottleneck::new(BANDWIDTH));
    for other in others(late) {
        cluster.set_link([late, other], &Condition::Narrow(bottleneck.clone()));
    }
    cluster.launch(late, &[])?;
    let mut progress_at = Instant::now();
    loop {
        let before = bottleneck.bytes();
        cluster.idle(IDLE_PERIOD)?;
        let sent = bottleneck.bytes();
        if sent > DATA_BYTES * 3 / 2 {
            return Err(format!("{sent} bytes have crossed the link, for {DATA_BYTES} of data"));
        } else if sent - before >= BANDWIDTH {
            progress_at = Instant::now();
        } else if sent >= DATA_BYTES && cluster.probe(late, "/readyz").is_ok() {
            cluster.shell.note(format_args!("{sent} bytes have crossed, for {DATA_BYTES} of data"));
            break;
        } else if progress_at.elapsed() > cluster.shell.timeout {
            return Err(format!("{late} does not catch up, and has got {sent} bytes"));
        }
    }
    for other in others(late) {
        cluster.set_link([late, other], &Condition::Sound);
    }

    // A quorum now needs the node that has caught up.
    cluster.stop(first)?;
    cluster.await_writes()?;
    check_values(cluster, late)?;
    cluster.start(&[first])
}

pub fn slow_processor(cluster: &mut Cluster<'_>) -> Step {
    cluster.shell.note(format_args!("each node runs for {RUNNING:?}, and waits for {THROTTLED:?}"));
    let failures = FOUNDERS.map(|node| cluster.progress(node).failures);
    FOUNDERS.iter().for_each(|node| cluster.demand_writes(*node));
    while FOUNDERS.iter().any(|node| cluster.progress(*node).due > 0) {
        FOUNDERS.iter().for_each(|node| cluster.job(*node).pause(true));
        thread::park_timeout(THROTTLED);
        FOUNDERS.iter().for_each(|node| cluster.job(*node).pause(false));
        cluster.idle(RUNNING)?;
        // A write without a response fails too, so this loop ends.
        for (node, before) in FOUNDERS.into_iter().zip(failures) {
            let progress = cluster.progress(node);
            if progress.failures > before {
                let why = progress.last_error.as_deref().unwrap_or_default();
                return Err(format!("a write at {node} has failed on a slow processor: {why}"));
            }
        }
    }
    Ok(())
}

pub fn passing_errors(cluster: &mut Cluster<'_>) -> Step {
    cluster.shell.note("no node can open a file or a socket");
    let limits = limit_files(cluster, NO_FILES)?;
    endure_errors(cluster);
    // A scrape that fails raises the alert `SynodDown`.
    if cluster.scrape(FOUNDERS[0]).is_ok() {
        return Err("the limit of open files has had no effect".into());
    }
    cluster.shell.note("they can again");
    limit_files(cluster, limits)?;
    await_recovery(cluster)?;
    cluster.check()?;

    cluster.shell.note("every sync fails");
    for node in FOUNDERS {
        cluster.gate(node)?.set_disk(DiskState::Failing).map_err(at_gate)?;
    }
    endure_errors(cluster);
    if cluster.runbook.design().has_quorums() && cluster.probe(FOUNDERS[0], "/health").is_ok() {
        return Err(format!("{} passes /health while every sync fails", FOUNDERS[0]));
    }
    cluster.shell.note("the disks work again");
    for node in FOUNDERS {
        cluster.gate(node)?.set_disk(DiskState::Healthy).map_err(at_gate)?;
    }
    await_recovery(cluster)
}

/// A node opens a data file for each read, and treats `EMFILE` there as it treats `EIO`.
pub fn failing_reads(cluster: &mut Cluster<'_>) -> Step {
    let [first, reader, _] = FOUNDERS;
    let flags = cluster.runbook.uncached_flags().expect("A system without files is exempt.");
    for node in FOUNDERS {
        cluster.stop(node)?;
        cluster.launch(node, flags)?;
        cluster.await_ready()?;
    }
    cluster.await_writes()?;
    write_values(cluster, first)?;

    let mut limits = NO_FILES;
    let failures = block_on(async {
        let connected = cluster.slots().connect(cluster.machine(reader).clients()).await;
        let client = connected.map_err(|why| format!("{reader} takes no client: {why}"))?;
        cluster.shell.note("no node can open a data file");
        limits = limit_files(cluster, NO_FILES)?;
        count_failed_reads(client).await
    })?;
    if failures == 0 {
        return Err(format!("{reader} has served all values without a file"));
    }
    // Repairs, merges and the scrub meet the errors too.
    endure_errors(cluster);
    cluster.shell.note(format_args!("{failures} reads have failed, and files open again"));
    limit_files(cluster, limits)?;
    await_recovery(cluster)?;
    FOUNDERS.into_iter().try_for_each(|node| check_values(cluster, node))
}

/// Reads the values until the time of an error is over, or the connection is useless.
async fn count_failed_reads(mut client: SlotClient) -> Step<u64> {
    let began = Instant::now();
    let mut failures = 0;
    for slot in (0..VALUES).take_while(|_| began.elapsed() < ERROR_TIME) {
        match client.get(slot).await {
            Ok(found) if found == Some(value(slot)) => {}
            Ok(_) => return Err(format!("slot {slot} has lost its value while reads fail")),
            Err(RecordError::Refused(_)) => failures += 1,
            Err(RecordError::Unanswered(_)) => return Ok(failures + 1),
            Err(why @ RecordError::Invalid(_)) => return Err(format!("slot {slot}: {why}")),
        }
    }
    Ok(failures)
}

/// Sets the limits of open files, and returns the earlier ones.
fn limit_files(cluster: &Cluster<'_>, mut limits: FileLimits) -> Step<FileLimits> {
    for (node, limit) in FOUNDERS.into_iter().zip(&mut limits) {
        let earlier = cluster.job(node).limit_files(*limit);
        *limit = earlier.map_err(|why| format!("cannot limit the files of {node}: {why}"))?;
    }
    Ok(limits)
}

/// Lets all clients write without pauses while an error lasts. A node may exit meanwhile.
fn endure_errors(cluster: &Cluster<'_>) {
    let began = Instant::now();
    while began.elapsed() < ERROR_TIME {
        FOUNDERS.iter().for_each(|node| cluster.demand_writes(*node));
        thread::park_timeout(POLL_INTERVAL);
    }
}

fn await_recovery(cluster: &mut Cluster<'_>) -> Step {
    cluster.restart_failed()?;
    cluster.await_ready()?;
    cluster.await_writes()?;
    cluster.await_health()
}

fn value(slot: u64) -> String {
    draw_value(VALUE_BYTES, &mut Random::new(slot))
}

fn write_values(cluster: &Cluster<'_>, node: NodeId) -> Step {
    cluster.shell.note(format_args!("writing {DATA_BYTES} bytes"));
    let write = async {
        let mut client = cluster.slots().connect(cluster.machine(node).clients()).await?;
        for slot in 0..VALUES {
            client.set(slot, Some(&value(slot))).await?;
        }
        Ok(())
    };
    block_on(write).map_err(|why: RecordError| format!("{node} takes no large value: {why}"))
}

fn check_values(cluster: &Cluster<'_>, node: NodeId) -> Step {
    let read = async {
        let mut client = cluster.slots().connect(cluster.machine(node).clients()).await?;
        for slot in 0..VALUES {
            if client.get(slot).await? != Some(value(slot)) {
                return Err(RecordError::Invalid(format!("another value in slot {slot}")));
            }
        }
        Ok(())
    };
    block_on(read).map_err(|why| format!("{node} cannot read the large values: {why}"))
}
