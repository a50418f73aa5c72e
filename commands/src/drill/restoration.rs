//! The procedures that prove backups: `restore` and `undo`.
//!
//! In `undo`, a restored moment must have every transfer that was acknowledged before it, none that
//! began after it, and balances that fit its transfers. No fault may leave a gap.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use archive::Moment;
use children::free_ports;

use super::alerts::Alert;
use super::bank::BankConnector;
use super::cluster::{Cluster, FOUNDERS, Step, others};
use super::ledger::Ledger;
use super::records::{block_on, scrape};
use super::shell::{Job, path_flag};

/// How far the time of a change may be from the clock of its client, on the same machine.
const RESOLUTION: Duration = Duration::from_millis(10);

/// The time between the restored moment and the mistake.
const SECOND: Duration = Duration::from_secs(1);

/// The time for which a node hangs: longer than an election takes.
const HANG: Duration = Duration::from_secs(3);

/// The names of the repository, and of its key.
const REPOSITORY: &str = "repository";
const KEY: &str = "repository-key";

/// A moment with what its state must have.
struct Witness {
    at: Moment,
    before: Ledger,
    /// The first record that was sent after it.
    first_later: usize,
}

/// Restores a backup into a single node. Its data may need logins, so no client reads it.
pub fn restore(cluster: &mut Cluster<'_>, file: &Path) -> Step {
    cluster.found_alone(&file.to_string_lossy())
}

pub fn undo(cluster: &mut Cluster<'_>) -> Step {
    let bank = cluster.runbook.bank().expect("A system without this client is exempt.");
    cluster.use_client(bank.records);
    cluster.found(None)?;
    cluster.shell.write(&cluster.shell.path(KEY), &"0123456789abcdef".repeat(2))?;
    let place = cluster.shell.path(REPOSITORY).display().to_string();
    let key = path_flag("--encryption-key-file", &cluster.shell.path(KEY));
    cluster.shell.run(&["repository", "init", &place, &key])?;
    let admin = SocketAddr::from((Ipv4Addr::LOCALHOST, free_ports(1)));
    let mut agent = start_agent(cluster, admin)?;
    cluster.wait(|| fetch(cluster, None).map(drop))?;

    // One of these nodes leads, and one is the agent's.
    let mut witnesses = Vec::new();
    for node in FOUNDERS {
        cluster.kill(node)?;
        cluster.await_writes()?;
        witnesses.push(Witness::now(cluster)?);
        cluster.start(&[node])?;
        cluster.job(node).pause(true);
        cluster.idle(HANG)?;
        cluster.await_writes_at(&others(node))?;
        cluster.job(node).pause(false);
    }
    lose_repository(cluster, admin)?;
    drop(agent);
    cluster.await_writes()?;
    agent = start_agent(cluster, admin)?;

    let last = Witness::now(cluster)?;
    cluster.idle(SECOND)?;
    cluster.await_writes()?;
    FOUNDERS.into_iter().for_each(|node| cluster.stop_writing(node));
    cluster.shell.note("the operator drops the accounts");
    cluster.wait(|| {
        (bank.ruin)(cluster.machine(FOUNDERS[0]).clients()).map_err(|it| it.to_string())
    })?;
    let ruined = Moment::now();
    cluster.wait(|| fetch(cluster, Some(ruined)).map(drop))?;
    drop(agent);
    [&last, &witnesses[0]].into_iter().try_for_each(|witness| return_to(cluster, bank, witness))
}

impl Witness {
    fn now(cluster: &Cluster<'_>) -> Step<Witness> {
        let before = cluster.ledger().clone();
        cluster.idle(RESOLUTION)?;
        let at = Moment::now();
        cluster.idle(RESOLUTION)?;
        let first_later = cluster.ledger().numbers().len();
        Ok(Witness { at, before, first_later })
    }
}

fn start_agent(cluster: &Cluster<'_>, admin: SocketAddr) -> Step<Job> {
    let mut arguments = vec![
        "backup".into(),
        "--continuous".into(),
        path_flag("--repository", &cluster.shell.path(REPOSITORY)),
        path_flag("--encryption-key-file", &cluster.shell.path(KEY)),
        format!("--admin={admin}"),
    ];
    arguments.extend(cluster.runbook.feed_flags(&FOUNDERS.map(|node| cluster.machine(node))));
    cluster.shell.spawn(&arguments, "backup.log")
}

/// Takes the repository away until that raises an alert. Clients must go on meanwhile.
fn lose_repository(cluster: &Cluster<'_>, admin: SocketAddr) -> Step {
    let [place, away] = [REPOSITORY, "unreachable"].map(|name| cluster.shell.path(name));
    cluster.shell.rename(&place, &away)?;
    cluster.wait(|| {
        let scrape = block_on(scrape(admin)).map_err(|why| format!("the backup: {why}"))?;
        match Alert::Unhealthy.is_raised(&scrape) {
            Some(true) => Ok(()),
            _ => Err("the backup raises no alert without its repository".into()),
        }
    })?;
    cluster.await_writes()?;
    cluster.shell.rename(&away, &place)
}

/// Writes the state of a moment to a file, and returns that.
fn fetch(cluster: &Cluster<'_>, at: Option<Moment>) -> Step<String> {
    let shell = &cluster.shell;
    let [place, file] = [REPOSITORY, "fetched"].map(|it| shell.path(it).display().to_string());
    _ = std::fs::remove_file(&file);
    let mut arguments = vec!["repository".into(), "fetch".into(), place, file.clone()];
    arguments.push(path_flag("--encryption-key-file", &shell.path(KEY)));
    arguments.extend(at.map(|at| format!("--at={at}")));
    shell.run(&arguments).map(|()| file)
}

/// Destroys all nodes, restores a moment into new ones, and checks it.
fn return_to(cluster: &mut Cluster<'_>, bank: BankConnector, witness: &Witness) -> Step {
    cluster.destroy()?;
    let file = fetch(cluster, Some(witness.at))?;
    cluster.ledger().go_back_to(&witness.before);
    cluster.ledger().disown_from(witness.first_later);
    cluster.found(Some(&file))?;
    FOUNDERS.into_iter().for_each(|node| cluster.stop_writing(node));
    cluster.check()?;
    let numbers = cluster.ledger().numbers();
    let node = cluster.machine(FOUNDERS[0]).clients();
    // The last transfer of a stopped client may commit during one attempt.
    cluster.wait(|| (bank.audit)(node, &numbers).map_err(|why| why.to_string()))
}
