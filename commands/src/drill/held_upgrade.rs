//! `held-upgrade`: an upgrade with `--hold-upgrade`, the way back, and the finalization.

use std::path::Path;
use std::time::Duration;

use super::cluster::{Cluster, FOUNDERS, Step};

/// The time in which the cluster's version would rise. The load of this time also fills the log
/// beyond a checkpoint.
const RISE_TIME: Duration = Duration::from_secs(5);

/// Upgrades a cluster that runs the older program to `program`.
pub fn perform(cluster: &mut Cluster<'_>, program: &Path) -> Step {
    let older = cluster.shell.program.clone();
    install(cluster, program, true);
    restart_in_turn(cluster)?;
    cluster.kill_all()?;
    cluster.start(&FOUNDERS)?;
    cluster.idle(RISE_TIME)?;

    // A bad release may crash, so the way back must not need an orderly stop.
    install(cluster, &older, false);
    cluster.kill(FOUNDERS[0])?;
    cluster.start(&FOUNDERS[..1])?;
    restart_in_turn(cluster)?;

    install(cluster, program, true);
    restart_in_turn(cluster)?;
    install(cluster, program, false);
    restart_in_turn(cluster)?;

    // The flag must do no harm to a cluster that has the newest version.
    install(cluster, program, true);
    cluster.stop(FOUNDERS[0])?;
    cluster.start(&FOUNDERS[..1])
}

fn install(cluster: &mut Cluster<'_>, program: &Path, holds_upgrade: bool) {
    cluster.shell.program = program.into();
    cluster.holds_upgrade = holds_upgrade;
}

/// Restarts all nodes, gives the version time to rise, and checks the data.
fn restart_in_turn(cluster: &mut Cluster<'_>) -> Step {
    for node in FOUNDERS {
        cluster.stop(node)?;
        cluster.start(&[node])?;
    }
    cluster.idle(RISE_TIME)?;
    cluster.await_writes()?;
    cluster.check()
}
