//! Checks the metrics of running systems, and the alert rules, with `promtool`.

use std::fs::{self, File};
use std::path::{Path, absolute};
use std::process::Stdio;

use anyhow::{Context, Result, ensure};

use crate::install;
use crate::process::{Run, command};
use crate::systems::spanner::cluster::{TIMEOUT, get_from};
use crate::workspace::{in_root, read, write};

/// The ending of a file with one scrape.
pub const EXTENSION: &str = "metrics";

const RULES: &str = "deploy/alerts.yaml";
const TESTS: &str = "tools/xtask/src/deployment/alert_tests.yaml";

/// The prefixes of our own names. The store also has etcd's, which break the conventions.
const PREFIXES: [&str; 2] = ["synod_", "process_"];

/// Metrics that every server has.
const COMMON: [&str; 5] = [
    "synod_build_info",
    "synod_ready",
    "synod_healthy",
    "synod_responses_total",
    "process_open_fds",
];

/// Checks the scrapes in a directory, and that they have every metric that a rule reads.
pub fn check(directory: &Path, prefix: &Path) -> Result<()> {
    let promtool = install::unpacked("promtool", "prometheus")?;
    in_root(&promtool, "test rules").arg(TESTS).run()?;
    let mut all = scrape_backup(directory, prefix)?;
    all += &scrape_leaderless(directory, prefix)?;
    for entry in fs::read_dir(directory)? {
        let file = entry?.path();
        if file.extension().is_some_and(|it| it == EXTENSION) {
            all += &lint(&promtool, &file).with_context(|| file.display().to_string())?;
        }
    }
    for name in own_names(&read(RULES)?) {
        ensure!(own_names(&all).any(|it| it == name), "no system has {name}, which {RULES} reads");
    }
    Ok(())
}

/// Returns the metrics of a continuous backup, which needs no cluster for them.
fn scrape_backup(directory: &Path, prefix: &Path) -> Result<String> {
    let [admin, absent] = [ports::reserve(1), ports::reserve(1)];
    let words = format!(
        "backup --continuous --repository=repository --admin=127.0.0.1:{admin} \
         --endpoints=127.0.0.1:{absent}"
    );
    let program = absolute(prefix)?.join("bin/synod-etcd");
    let place = tempfile::tempdir_in(directory)?;
    command(&program, "repository init repository").current_dir(&place).read()?;
    let mut backup = command(&program, &words);
    let mut backup = backup.current_dir(&place).stderr(Stdio::null()).start()?;
    backup.wait_for(TIMEOUT, || get_from(admin, "/metrics"))
}

/// Returns the metrics of a leaderless node of Dynamo. The manifest has the other mode.
fn scrape_leaderless(directory: &Path, prefix: &Path) -> Result<String> {
    let [clients, peers, admin] = [(); 3].map(|()| ports::reserve(1));
    let words = format!(
        "serve --leaderless --data=node --listen=127.0.0.1:{clients}/127.0.0.1:{peers} \
         --admin=127.0.0.1:{admin}"
    );
    let place = tempfile::tempdir_in(directory)?;
    let mut node = command(absolute(prefix)?.join("bin/synod-dynamo"), &words);
    let mut node = node.current_dir(&place).stderr(Stdio::null()).start()?;
    node.wait_for(TIMEOUT, || {
        let scrape = get_from(admin, "/metrics")?;
        ensure!(scrape.contains("\nsynod_ready 1"), "the leaderless node is not ready");
        Ok(scrape)
    })
}

/// Checks our own metrics in a scrape, and returns them.
fn lint(promtool: &Path, file: &Path) -> Result<String> {
    let scrape = read(file)?;
    let lines = scrape.split_inclusive('\n').filter(|line| own_names(line).next().is_some());
    let own = String::from_iter(lines);
    for name in COMMON {
        ensure!(own_names(&own).any(|it| it == name), "{name} is missing");
    }
    write(file, &own)?;
    command(promtool, "check metrics").stdin(File::open(file)?).run()?;
    Ok(own)
}

fn own_names(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    words.filter(|word| PREFIXES.iter().any(|prefix| word.starts_with(prefix)))
}
