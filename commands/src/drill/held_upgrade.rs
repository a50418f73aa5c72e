//! `held-upgrade`: an upgrade with `--hold-upgrade`, the way back, and the finalization.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use super::cluster::{Cluster, FOUNDERS, Step};
use super::shell::at;

/// The time in which an open gate raises the format: it tries once a second. The load of this time
/// also fills the log beyond a checkpoint.
const GATE_TIME: Duration = Duration::from_secs(5);

/// The words with which a node refuses the flag.
const REFUSAL: &str = "the upgrade cannot be held";

/// Upgrades a cluster that runs the older program to `program`.
pub fn perform(cluster: &mut Cluster<'_>, program: &Path) -> Step {
    let older = cluster.shell.program.clone();
    if cluster.runbook.can_hold_upgrade() {
        install(cluster, program, true);
        restart_in_turn(cluster)?;
        cluster.kill_all()?;
        cluster.start(&FOUNDERS)?;
        cluster.idle(GATE_TIME)?;

        // A bad release may crash, so the way back must not need an orderly stop.
        install(cluster, &older, false);
        cluster.kill(FOUNDERS[0])?;
        cluster.start(&FOUNDERS[..1])?;
        restart_in_turn(cluster)?;

        install(cluster, program, true);
        restart_in_turn(cluster)?;
    } else {
        expect_refusal(cluster, program)?;
        install(cluster, &older, false);
        cluster.start(&FOUNDERS[..1])?;
        cluster.check()?;
    }
    install(cluster, program, false);
    restart_in_turn(cluster)?;

    // The flag must do no harm to a cluster that has the newest formats.
    install(cluster, program, true);
    cluster.stop(FOUNDERS[0])?;
    cluster.start(&FOUNDERS[..1])
}

fn install(cluster: &mut Cluster<'_>, program: &Path, holds_upgrade: bool) {
    cluster.shell.program = program.into();
    cluster.holds_upgrade = holds_upgrade;
}

/// Restarts all nodes, gives their gates time to open, and checks the data.
fn restart_in_turn(cluster: &mut Cluster<'_>) -> Step {
    for node in FOUNDERS {
        cluster.stop(node)?;
        cluster.start(&[node])?;
    }
    cluster.idle(GATE_TIME)?;
    cluster.await_writes()?;
    cluster.check()
}

/// Stops the first node. The new program must refuse its directory, and also an empty one.
fn expect_refusal(cluster: &mut Cluster<'_>, program: &Path) -> Step {
    let node = FOUNDERS[0];
    let data = cluster.machine(node).data;
    let log = cluster.shell.path(&format!("{node}.log"));
    let expect_refusal_number = |cluster: &Cluster<'_>, number| {
        let has_refused = cluster.try_start(node, &cluster.usual_start(node), GATE_TIME)?;
        let refusals = fs::read_to_string(&log).map_err(at(&log))?.matches(REFUSAL).count();
        if !has_refused || refusals != number {
            return Err(format!("{node} does not say that {REFUSAL}"));
        }
        Ok(())
    };
    cluster.stop(node)?;
    install(cluster, program, true);
    let before = digests(&data).map_err(at(&data))?;
    expect_refusal_number(cluster, 1)?;
    if digests(&data).map_err(at(&data))? != before {
        return Err(format!("{node} has refused to start, but has changed its directory"));
    }
    let own = cluster.shell.path("own");
    cluster.shell.rename(&data, &own)?;
    expect_refusal_number(cluster, 2)?;
    cluster.shell.rename(&own, &data)
}

/// Returns a hash of each file below a directory.
fn digests(directory: &Path) -> io::Result<BTreeMap<PathBuf, u64>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let mut hasher = DefaultHasher::new();
        if path.is_dir() {
            all.append(&mut digests(&path)?);
        } else {
            fs::read(&path)?.hash(&mut hasher);
        }
        all.insert(path, hasher.finish());
    }
    Ok(all)
}
