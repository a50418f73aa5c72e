//! The steps of each procedure.
//!
//! No node may exit unasked, and a removed one must exit with 0. Two nodes must serve while the
//! third restarts or has a wrong clock, and a moved node must count for a quorum. On full disks,
//! writes and `/health` must fail while reads continue. Each of these faults must raise its alert.
//! A node with wrong flags or an old directory must refuse to start, or do no harm.
//!
//! In Bigtable's `full-disks`, GFS has only its reserve left.

use std::path::Path;
use std::time::Duration;

use model::NodeId;
use node::{DiskState, Gate};

use super::alerts::Alert;
use super::catalog::Procedure;
use super::cluster::{Cluster, FOUNDERS, Step, at_gate, others};
use super::runbook::{Design, Machine, Start};
use super::shell::at;
use super::soak::SoakFlags;
use super::{held_upgrade, impairments, restoration, shortages, soak};

const FIRST: NodeId = FOUNDERS[0];
const SECOND: NodeId = FOUNDERS[1];
const THIRD: NodeId = FOUNDERS[2];

/// The time for which a mistake lasts if the node neither exits nor serves: several elections.
const MISTAKE: Duration = Duration::from_secs(3);

/// The error of a wrong clock: beyond every lease, and twice the skew that Kerberos allows.
const CLOCK_ERROR: Duration = Duration::from_secs(600);

/// Founds a cluster, performs a procedure, and checks the data. An upgrade installs `program`.
pub fn perform(
    procedure: Procedure,
    cluster: &mut Cluster<'_>,
    program: &Path,
    soak_flags: &SoakFlags,
    backup: Option<&Path>,
) -> Step {
    match (procedure, backup) {
        (Procedure::Restore, Some(file)) => return restoration::restore(cluster, file),
        (Procedure::Undo, _) => return restoration::undo(cluster),
        _ => {}
    }
    use Procedure::{CutLink, FullDisks, NarrowLink, PassingErrors, SlowDisk, Soak, WrongClock};
    cluster.has_gates =
        matches!(procedure, FullDisks | WrongClock | SlowDisk | PassingErrors | Soak);
    cluster.has_proxies = matches!(procedure, CutLink | NarrowLink | Soak);
    cluster.found(None)?;
    match procedure {
        Procedure::Restart => restart(cluster),
        Procedure::ReplaceVolumes => replace_volumes(cluster),
        Procedure::Resize => resize(cluster),
        Procedure::WrongMembers => wrong_members(cluster),
        Procedure::NewAddresses => new_addresses(cluster),
        Procedure::WrongDirectory => foreign_directory(cluster).and_then(|()| older_copy(cluster)),
        Procedure::FullDisks => full_disks(cluster),
        Procedure::WrongClock => wrong_clock(cluster),
        Procedure::LostMajority => lost_majority(cluster),
        Procedure::Backup => back_up_and_restore(cluster),
        Procedure::Upgrade => {
            cluster.shell.program = program.into();
            restart(cluster)
        }
        Procedure::HeldUpgrade => held_upgrade::perform(cluster, program),
        Procedure::Handover => impairments::handover(cluster),
        Procedure::CutLink => impairments::cut_link(cluster),
        Procedure::SlowDisk => impairments::slow_disk(cluster),
        Procedure::NarrowLink => shortages::narrow_link(cluster),
        Procedure::SlowProcessor => shortages::slow_processor(cluster),
        Procedure::PassingErrors => shortages::passing_errors(cluster),
        Procedure::FailingReads => shortages::failing_reads(cluster),
        Procedure::Soak => soak::perform(cluster, soak_flags),
        Procedure::Restore | Procedure::Undo => unreachable!("They found their own clusters."),
    }?;
    cluster.finish()
}

fn restart(cluster: &mut Cluster<'_>) -> Step {
    for node in FOUNDERS {
        cluster.stop(node)?;
        cluster.await_writes()?;
        cluster.start(&[node])?;
    }
    cluster.check()?;
    cluster.kill_all()?;
    cluster.start(&FOUNDERS)
}

/// Goes on as soon as the probes allow it, as Kubernetes does. Nothing is read in between, because
/// a read can repair a replica.
fn replace_volumes(cluster: &mut Cluster<'_>) -> Step {
    for &node in replaceable(cluster) {
        hand_over_single_copies(cluster, node)?;
        cluster.stop(node)?;
        cluster.wipe(node)?;
        cluster.launch(node, &[])?;
        cluster.await_ready()?;
    }
    Ok(())
}

fn resize(cluster: &mut Cluster<'_>) -> Step {
    cluster.grow()?;
    cluster.grow()?;
    for &node in &replaceable(cluster)[..2] {
        cluster.remove(node)?;
        cluster.await_ready()?;
        cluster.await_writes()?;
    }
    // The flags of the last founder still name the removed ones.
    let last = if replaceable(cluster).contains(&FIRST) { THIRD } else { FIRST };
    cluster.stop(last)?;
    cluster.start(&[last])
}

/// Edits one node's list during an outage. If that node took writes alone, they would conflict with
/// those that the other two take next.
fn wrong_members(cluster: &mut Cluster<'_>) -> Step {
    let [first, second, third] = FOUNDERS.map(|node| cluster.machine(node));
    let stranger = Machine { first_port: children::free_ports(1), ..third.clone() };
    let try_list = |cluster: &Cluster<'_>, list: &[&Machine]| {
        let founders = list.iter().copied().cloned().collect();
        cluster.try_start(FIRST, &Start { founders, ..cluster.usual_start(FIRST) }, MISTAKE)
    };
    cluster.kill_all()?;
    try_list(cluster, &[&first])?;
    cluster.launch(SECOND, &[])?;
    cluster.launch(THIRD, &[])?;
    cluster.await_writes()?;
    try_list(cluster, &[&first, &second, &third, &stranger])?;
    try_list(cluster, &[&first, &third, &second])?;
    cluster.start(&[FIRST])
}

fn new_addresses(cluster: &mut Cluster<'_>) -> Step {
    for node in FOUNDERS {
        cluster.stop(node)?;
        cluster.readdress(node);
    }
    cluster.start(&FOUNDERS)?;

    let joined = cluster.grow()?;
    let before = cluster.machine(joined);
    cluster.stop(joined)?;
    cluster.readdress(joined);
    let contact = cluster.machine(FIRST);
    cluster.runbook.announce_move(&cluster.shell, &before, &cluster.machine(joined), &contact)?;
    cluster.start(&[joined])?;

    // A majority of the four members now needs the one that has moved.
    cluster.stop(SECOND)?;
    cluster.await_writes()?;
    cluster.start(&[SECOND])
}

/// Mounts the volume of an earlier cluster. None of that cluster's records may appear.
fn foreign_directory(cluster: &mut Cluster<'_>) -> Step {
    let foreign = cluster.shell.path("foreign");
    cluster.stop(THIRD)?;
    cluster.shell.rename(&cluster.machine(THIRD).data, &foreign)?;
    cluster.destroy()?;
    cluster.ledger().disown();
    cluster.found(None)?;

    let data = cluster.machine(THIRD).data;
    let own = cluster.shell.path("own");
    cluster.stop(THIRD)?;
    cluster.shell.rename(&data, &own)?;
    cluster.shell.rename(&foreign, &data)?;
    cluster.try_start(THIRD, &cluster.usual_start(THIRD), MISTAKE)?;
    cluster.shell.rename(&data, &foreign)?;
    cluster.shell.rename(&own, &data)?;
    cluster.start(&[THIRD])
}

/// Rolls a volume back to a snapshot. The node must catch up, or exit so that it is replaced.
fn older_copy(cluster: &mut Cluster<'_>) -> Step {
    let data = cluster.machine(THIRD).data;
    let older = cluster.shell.path("older");
    cluster.stop(THIRD)?;
    cluster.shell.copy(&data, &older)?;
    cluster.start(&[THIRD])?;
    hand_over_single_copies(cluster, THIRD)?;
    cluster.stop(THIRD)?;
    cluster.shell.delete(&data)?;
    cluster.shell.rename(&older, &data)?;
    if cluster.try_start(THIRD, &cluster.usual_start(THIRD), cluster.shell.timeout)? {
        cluster.wipe(THIRD)?;
    }
    cluster.start(&[THIRD])
}

fn full_disks(cluster: &mut Cluster<'_>) -> Step {
    set_disks(cluster, DiskState::Full)?;
    cluster.await_refusals()?;
    cluster.check()?;
    cluster.stop(FIRST)?;
    cluster.launch(FIRST, &[])?;
    cluster.await_refusals()?;
    cluster.check()?;
    set_disks(cluster, DiskState::Healthy)
}

/// Takes each node in turn, so that a leader is likely among them. The others must go on serving.
fn wrong_clock(cluster: &mut Cluster<'_>) -> Step {
    let error = CLOCK_ERROR.as_nanos() as i64;
    for node in FOUNDERS {
        let gate = cluster.gate(node)?;
        cluster.shell.note(format_args!("the clock of {node} jumps {CLOCK_ERROR:?} ahead"));
        gate.move_clock(error).map_err(at_gate)?;
        cluster.await_writes_at(&others(node))?;
        if cluster.runbook.design().has_quorums() {
            cluster.await_alert(node, &[Alert::Unhealthy, Alert::NotReady])?;
        }
        // The gate also moves the time since boot, which never goes back under a running process.
        cluster.stop(node)?;
        cluster.shell.note(format_args!("the clock of {node} is corrected"));
        gate.move_clock(-error).map_err(at_gate)?;
        cluster.start(&[node])?;
    }
    Ok(())
}

/// Loses two nodes one after the other. In between, every quorum includes the survivor, so it has
/// all acknowledged writes, and the recovery may lose none.
fn lost_majority(cluster: &mut Cluster<'_>) -> Step {
    // A node that is ready has its share of the data.
    cluster.await_ready()?;
    hand_over_single_copies(cluster, FIRST)?;
    cluster.kill(FIRST)?;
    cluster.await_writes()?;
    if cluster.runbook.design().has_quorums() {
        cluster.await_alert(THIRD, &[Alert::MemberUnreachable])?;
    }
    if cluster.runbook.design() == Design::Consensus {
        // The writes may have missed an idle shard, whose quorum must include the survivor too.
        cluster.check()?;
    }
    hand_over_single_copies(cluster, SECOND)?;
    cluster.kill(SECOND)?;
    match cluster.runbook.design() {
        Design::Consensus => force_new_cluster(cluster),
        Design::FixedPrimary => {
            cluster.stop_writing(THIRD);
            back_up_and_restore(cluster)
        }
        Design::Leaderless | Design::Stateless | Design::Unreplicated => {
            cluster.wipe(FIRST)?;
            cluster.wipe(SECOND)?;
            cluster.start(&[FIRST, SECOND])
        }
    }
}

fn force_new_cluster(cluster: &mut Cluster<'_>) -> Step {
    cluster.stop(THIRD)?;
    cluster.give_up(FIRST);
    cluster.give_up(SECOND);
    cluster.launch(THIRD, &["--force-new-cluster"])?;
    cluster.await_writes()?;
    cluster.check()?;
    cluster.stop(THIRD)?;
    cluster.start(&[THIRD])?;
    // A machine that was given up comes back, and must do no harm.
    cluster.try_start(SECOND, &cluster.usual_start(SECOND), MISTAKE)?;
    cluster.grow()?;
    cluster.grow().map(drop)
}

/// Demands every write that was acknowledged before the backup began.
fn back_up_and_restore(cluster: &mut Cluster<'_>) -> Step {
    let file = cluster.shell.path("backup").display().to_string();
    let before = cluster.ledger().clone();
    if cluster.runbook.design() == Design::FixedPrimary {
        // The backup has what its replica knows.
        cluster.check()?;
    }
    cluster.runbook.back_up(&cluster.shell, &cluster.machine(THIRD), &file)?;
    cluster.destroy()?;
    cluster.ledger().go_back_to(&before);
    cluster.found(Some(&file))
}

fn replaceable(cluster: &Cluster<'_>) -> &'static [NodeId] {
    if cluster.runbook.design() == Design::FixedPrimary { &[SECOND, THIRD] } else { &FOUNDERS }
}

/// Waits until the others have a node's writes, in a system that acknowledges them before that.
fn hand_over_single_copies(cluster: &mut Cluster<'_>, node: NodeId) -> Step {
    if cluster.runbook.design() != Design::FixedPrimary {
        return Ok(());
    }
    cluster.stop_writing(node);
    cluster.check()
}

fn set_disks(cluster: &Cluster<'_>, state: DiskState) -> Step {
    let mut gates = cluster.runbook.foreign_disks();
    if gates.is_empty() {
        gates = FOUNDERS.map(|node| cluster.machine(node).gate()).into();
    }
    for path in gates {
        cluster.shell.note(format_args!("the disk of {} is {state:?}", path.display()));
        let gate = Gate::open(&path).map_err(at(&path))?;
        let changed = match cluster.runbook.foreign_reserve() {
            Some(reserve) if state == DiskState::Full => gate.set_free_bytes(Some(reserve)),
            Some(_) => gate.set_free_bytes(None),
            None => gate.set_disk(state),
        };
        changed.map_err(at(&path))?;
    }
    Ok(())
}
