//! The checks with psql and pgbench, which CI runs.

use std::fs::{self, File};
use std::path::Path;
use std::thread;

use anyhow::{Result, ensure};

use super::clients::{figure, pgbench, psql, query};
use super::cluster::{Cluster, TIMEOUT};
use crate::install;
use crate::process::{Background, Run, command};
use crate::system::Check;
use crate::workspace::{read, root};

/// The checks that CI runs.
pub const CHECKS: &[Check] = &[
    Check { name: "psql", about: "a session of psql, with a password and TLS", run: session },
    Check { name: "pgbench", about: "balances add up while nodes are killed", run: balances },
];

/// A script for psql. The file with the extension `out` has what PostgreSQL prints for it.
pub const SESSION: &str = "systems/spanner/conformance/drivers/session.sql";

/// The clients of one run of pgbench.
const CLIENTS: u8 = 3;

const PROCESSED: &str = "number of transactions actually processed:";

/// Every transaction adds the same amount to all four sums.
const SUMS: &str = "SELECT (SELECT sum(abalance) FROM pgbench_accounts), \
    (SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(bbalance) FROM pgbench_branches), \
    (SELECT sum(delta) FROM pgbench_history)";

fn session(program: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=synod \
                   -addext subjectAltName=IP:127.0.0.1 -keyout key -out certificate";
    command(install::debian("openssl", "openssl")?, request).current_dir(&folder).read()?;
    fs::write(folder.path().join("password"), "open sesame\n")?;
    let mut user = command(program, "user postgres --users-file users");
    user.current_dir(&folder).stdin(File::open(folder.path().join("password"))?).read()?;
    let cluster = Cluster::start(program, |node| {
        node.current_dir(&folder);
        node.args(["--users-file=users", "--cert-file=certificate", "--key-file=key"]);
    })?;
    let connect = |password, mode| {
        let mut psql = psql(cluster.ports[1])?;
        psql.env("PGPASSWORD", password).env("PGSSLMODE", mode);
        psql.env("PGSSLROOTCERT", folder.path().join("certificate"));
        psql.arg("-f").arg(root().join(SESSION)).capture()
    };
    for (password, mode, expected) in [
        ("open barley", "verify-full", "password authentication failed"),
        ("open sesame", "disable", "needs TLS"),
    ] {
        let refused = connect(password, mode)?;
        ensure!(refused.err.contains(expected), "expected `{expected}`, not: {}", refused.err);
    }
    let accepted = connect("open sesame", "verify-full")?;
    compare_session(&accepted.out).map_err(|error| error.context(accepted.err))
}

/// Checks what psql has printed for [`SESSION`].
pub fn compare_session(printed: &str) -> Result<()> {
    let expected = read(Path::new(SESSION).with_extension("out"))?;
    let trimmed = |text: &str| Vec::from_iter(text.lines().map(str::trim_end)).join("\n");
    ensure!(trimmed(printed).trim() == expected.trim(), "psql has printed:\n{printed}");
    Ok(())
}

fn balances(program: &Path) -> Result<()> {
    let mut cluster = Cluster::start(program, |_| {})?;
    pgbench(cluster.ports[0], "--initialize --quiet")?.read()?;
    query(cluster.ports[0], "ALTER TABLE pgbench_accounts SPLIT AT VALUES (30000), (60000)")?;
    let mut acknowledged = 0.0;
    for (victim, protocol) in ["simple", "extended", "prepared"].into_iter().enumerate() {
        acknowledged += run_and_kill(&mut cluster, victim, protocol)?;
        cluster.restart(&[victim])?;
    }
    cluster.nodes.iter_mut().for_each(|node| node.kill());
    cluster.restart(&[0, 1, 2])?;
    let (sums, committed) = (query(cluster.ports[1], SUMS)?, count_history(cluster.ports[2])?);
    println!("{acknowledged} acknowledged, {committed} committed, and the sums are {sums}");
    let sums = Vec::from_iter(sums.split('|'));
    ensure!(sums == [sums[0]; 4], "the balances do not add up");
    // The last transaction of each client of a killed node may have committed.
    let possible = acknowledged..=acknowledged + f64::from(3 * CLIENTS);
    ensure!(possible.contains(&committed), "a transaction is lost or has run twice");
    Ok(())
}

/// Runs pgbench at two nodes, and kills one of them. Returns the acknowledged transactions.
fn run_and_kill(cluster: &mut Cluster, victim: usize, protocol: &str) -> Result<f64> {
    let (lost, kept) = (cluster.ports[victim], cluster.ports[(victim + 1) % 3]);
    let words = format!("--no-vacuum --client={CLIENTS} --max-tries=1000 --protocol={protocol}");
    let mut of_victim = pgbench(lost, &format!("{words} --time={}", TIMEOUT.as_secs()))?;
    let mut of_survivor = pgbench(kept, &format!("{words} --transactions=30"))?;
    let wait_for_commits = |node: &mut Background| {
        let before = count_history(kept)?;
        node.wait_for(TIMEOUT, || {
            ensure!(count_history(kept)? >= before + 10.0, "no transactions commit");
            Ok(())
        })
    };
    thread::scope(|scope| {
        let node = &mut cluster.nodes[victim];
        let of_victim = scope.spawn(move || of_victim.capture());
        let has_begun = wait_for_commits(node);
        let of_survivor = scope.spawn(move || of_survivor.read());
        let is_running = has_begun.and_then(|()| wait_for_commits(node));
        node.kill();
        is_running?;
        // The clients of a node that lives must see no error but 40001.
        let survived = of_survivor.join().expect("A command does not panic.")?;
        let aborted = of_victim.join().expect("A command does not panic.")?;
        Ok(figure(&survived, PROCESSED)? + figure(&aborted.out, PROCESSED)?)
    })
}

fn count_history(port: u16) -> Result<f64> {
    Ok(query(port, "SELECT count(*) FROM pgbench_history")?.parse()?)
}
