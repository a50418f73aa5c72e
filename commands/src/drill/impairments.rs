//! The procedures whose faults leave a majority healthy. Its clients must hardly notice them.
//!
//! Each fault takes every node or link in turn, so that a leader is likely among them.

use std::time::{Duration, Instant};

use model::NodeId;

use super::alerts::Alert;
use super::catalog::Procedure;
use super::cluster::{Cluster, FOUNDERS, Step, at_gate, others};
use super::links::Condition;
use super::runbook::{Design, Runbook};

/// The time that a slow disk adds to each sync, as a throttled volume does.
pub const SYNC_DELAY: Duration = Duration::from_millis(300);

/// The time that a cluster has to work around a slow disk.
const ADAPTATION: Duration = Duration::from_secs(30);

/// The rise of a latency that counts as noise, besides a half of it.
const NOISE: Duration = Duration::from_millis(10);

/// Returns why a procedure does not apply to a system's design or client, if it does not.
pub fn exemption(procedure: Procedure, runbook: &dyn Runbook) -> Option<&'static str> {
    let design = runbook.design();
    match procedure {
        Procedure::CutLink | Procedure::SlowDisk if design == Design::Stateless => {
            Some("another system replicates its data")
        }
        Procedure::CutLink | Procedure::SlowDisk if !design.has_quorums() => {
            Some("a write waits for no other node")
        }
        Procedure::FailingReads if runbook.uncached_flags().is_none() => {
            Some("the drill knows no data files from which it serves")
        }
        Procedure::NarrowLink | Procedure::FailingReads | Procedure::Soak
            if runbook.slots().is_none() =>
        {
            Some("the drill has no client for its large values")
        }
        Procedure::Restore => runbook.exemption(Procedure::Backup),
        Procedure::Undo if runbook.bank().is_none() => Some("it has no continuous backups"),
        _ => None,
    }
}

pub fn handover(cluster: &mut Cluster<'_>) -> Step {
    for node in FOUNDERS {
        let others = others(node);
        let failures = others.map(|other| cluster.progress(other).failures);
        // The stop should meet writes in flight.
        others.iter().for_each(|other| cluster.demand_writes(*other));
        cluster.stop(node)?;
        cluster.await_writes()?;
        cluster.start(&[node])?;
        for (other, before) in others.into_iter().zip(failures) {
            let progress = cluster.progress(other);
            if progress.failures > before {
                let why = progress.last_error.as_deref().unwrap_or_default();
                return Err(format!("the restart of {node} has failed a write at {other}: {why}"));
            }
        }
    }
    Ok(())
}

pub fn cut_link(cluster: &mut Cluster<'_>) -> Step {
    for third in FOUNDERS {
        let ends @ [near, far] = others(third);
        cluster.shell.note(format_args!("the link between {near} and {far} is cut"));
        cluster.set_link(ends, &Condition::Silent);
        await_majority(cluster, third)?;
        cluster.shell.note("the connections over that link end");
        cluster.set_link(ends, &Condition::Closed);
        cluster.await_alert(near, &[Alert::MemberUnreachable])?;
        cluster.await_alert(far, &[Alert::MemberUnreachable])?;
        await_majority(cluster, third)?;
        cluster.shell.note("the link is repaired");
        cluster.set_link(ends, &Condition::Sound);
        cluster.await_ready()?;
        cluster.await_writes()?;
    }
    Ok(())
}

/// Waits until a node and one of the others take writes, and the last is ready only if it does too.
fn await_majority(cluster: &Cluster<'_>, third: NodeId) -> Step {
    let ends @ [near, far] = others(third);
    FOUNDERS.iter().for_each(|node| cluster.demand_writes(*node));
    cluster.wait(|| {
        let serves = |node| cluster.progress(node).due == 0;
        if !serves(third) || !ends.into_iter().any(serves) {
            return Err(format!("no majority serves without the link of {near} and {far}"));
        }
        let lies = |node: &NodeId| !serves(*node) && cluster.probe(*node, "/readyz").is_ok();
        match ends.into_iter().find(lies) {
            Some(node) => Err(format!("{node} is ready, and takes no writes")),
            None => Ok(()),
        }
    })
}

pub fn slow_disk(cluster: &mut Cluster<'_>) -> Step {
    for node in FOUNDERS {
        let gate = cluster.gate(node)?;
        let before = measure_latency(cluster, &others(node))?;
        cluster.shell.note(format_args!("each sync of {node} takes {SYNC_DELAY:?} longer"));
        gate.set_sync_delay(SYNC_DELAY).map_err(at_gate)?;
        let began = Instant::now();
        loop {
            let is_last = began.elapsed() >= ADAPTATION;
            let now = measure_latency(cluster, &others(node))?;
            let is_fast = now <= before * 3 / 2 + NOISE;
            let is_reported = cluster.probe(node, "/health").is_err();
            if is_fast && is_reported {
                cluster.shell.note(format_args!("writes take {now:.1?}, and took {before:.1?}"));
                break;
            } else if is_last && is_fast {
                return Err(format!("{node} passes /health with a slow disk"));
            } else if is_last {
                return Err(format!(
                    "the slow disk of {node} raises the latency at the others from {before:.1?} \
                     to {now:.1?}"
                ));
            }
        }
        cluster.await_alert(node, &[Alert::Unhealthy])?;
        gate.set_sync_delay(Duration::ZERO).map_err(at_gate)?;
        cluster.await_health()?;
    }
    Ok(())
}

/// Returns the mean latency of a step's writes at some nodes.
fn measure_latency(cluster: &Cluster<'_>, nodes: &[NodeId]) -> Step<Duration> {
    let totals = || {
        let all = nodes.iter().map(|node| cluster.progress(*node));
        all.fold((0, Duration::ZERO), |(count, time), it| (count + it.writes, time + it.time))
    };
    let (count_before, time_before) = totals();
    cluster.await_writes_at(nodes)?;
    let (count, time) = totals();
    Ok((time - time_before) / (count - count_before))
}
