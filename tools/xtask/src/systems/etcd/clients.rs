//! Checks with etcd's own clients, and comparisons with the newest etcd.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, thread};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use super::cluster::{Cluster, Endpoint, list, up};
use crate::install;
use crate::process::{Run, command};
use crate::system::Check;
use crate::workspace::{in_root, kept_folder, read, root};

/// The directory of the foreign clients.
pub const FOLDER: &str = "systems/etcd/conformance";

pub const CHECKS: &[Check] = &[
    Check {
        name: "etcdctl",
        about: "Debian's etcdctl, `synod top` and `synod bench`",
        run: etcdctl,
    },
    Check { name: "go-client", about: "etcd's Go client and its packages", run: go_client },
    Check {
        name: "tour",
        about: "docs/systems/etcd/tour.md, on every engine, and with the newest etcdctl",
        run: tour,
    },
    Check {
        name: "flags",
        about: "every flag in the help of the newest etcd is known",
        run: |synod| script("flags.py")?.arg(synod).arg(newest_etcd()?.join("etcd")).run(),
    },
    Check {
        name: "backups",
        about: "backups in both directions, with etcd's own programs",
        run: |synod| {
            script("backups.py --synod")?.arg(synod).arg("--etcd").arg(newest_etcd()?).run()
        },
    },
    Check {
        name: "differential",
        about: "etcd and Synod respond alike to random requests",
        run: |synod| compare("differential.py --operations 2000", synod),
    },
    Check {
        name: "users",
        about: "the same for root, users and strangers",
        run: |synod| compare("users.py", synod),
    },
    Check { name: "long-txns", about: "long transactions cause no election", run: long_txns },
    crate::systems::backups::s3::CHECK,
];

/// Commands of etcdctl with their outputs in one line, after `key0` to `key2` are written.
const SESSION: &[(&str, &str)] = &[
    ("get key --prefix", "key0 value0 key1 value1 key2 value2"),
    ("del key0", "1"),
    ("txn", "SUCCESS OK"),
    ("get key1", "key1 changed"),
    ("compaction 3", "compacted revision 3"),
];

/// The standard input of `etcdctl txn`.
const TRANSACTION: &str = "value(\"key1\") = \"value1\"\n\nput key1 changed\n\nput key1 wrong\n\n";

/// Builds `etcd`, `etcdctl` and `etcdutl` of the version in the Go client's `go.mod`, and returns
/// their directory. Go leaves a program alone if it is current.
pub fn newest_etcd() -> Result<PathBuf> {
    let folder = kept_folder("etcd")?;
    for (program, module) in [("etcd", "server"), ("etcdctl", "etcdctl"), ("etcdutl", "etcdutl")] {
        let package = format!("go.etcd.io/etcd/{module}/v3");
        go("build -o")?.arg(folder.join(program)).arg(package).read()?;
    }
    Ok(folder)
}

fn etcdctl(synod: &Path) -> Result<()> {
    let program = install::debian("etcdctl", "etcd-client")?;
    let (all, folder) = (Endpoint::free(3)?, tempfile::tempdir()?);
    let mut cluster = up(command(synod, ""), &all, &folder.path().join("data"))?;
    let etcdctl = |endpoints: &[Endpoint], words: &str| {
        let mut etcdctl = command(&program, &format!("--endpoints={} {words}", list(endpoints)));
        etcdctl.env("ETCDCTL_API", "3").args(["--dial-timeout=60s", "--command-timeout=60s"]);
        etcdctl
    };
    let input = folder.path().join("input");
    fs::write(&input, TRANSACTION)?;
    let expect = |endpoints: &[Endpoint], words: &str, expected: &str| {
        compare_output(
            words,
            &etcdctl(endpoints, words).stdin(File::open(&input)?).read()?,
            expected,
        )
    };
    for (node, one) in all.chunks(1).enumerate() {
        expect(one, &format!("put key{node} value{node}"), "OK")?;
        expect(one, &format!("get key{node}"), &format!("key{node} value{node}"))?;
    }
    for (words, expected) in SESSION {
        expect(&all, words, expected)?;
    }
    // A watch never ends by itself. `timeout` ends it if the event does not come.
    let watch = format!("--endpoints={} watch key1 --rev=3", list(&all));
    let mut timeout = command("timeout", "30");
    timeout.arg(&program).args(watch.split(' ')).env("ETCDCTL_API", "3").stdout(Stdio::piped());
    let mut watcher = timeout.start()?;
    let events = BufReader::new(watcher.child.stdout.take().context("the output is piped")?);
    let event = events.lines().take(3).collect::<Result<Vec<_>, _>>()?;
    compare_output("watch key1 --rev=3", &event.join(" "), "PUT key1 value1")?;
    drop(watcher);

    etcdctl(&all, "endpoint status --write-out=table").run()?;
    etcdctl(&all, "member list").run()?;
    command(synod, "top").arg(list(&all[..1])).run()?;
    let mut bench = command(synod, "bench --clients 8 --seconds 1 --keys 1000 --chart chart.html");
    bench.args(["--endpoints", &list(&all)]).current_dir(&folder).run()?;
    ensure!(read(folder.path().join("chart.html"))?.contains("<svg"), "the chart has no picture");
    cluster.stop()
}

fn compare_output(words: &str, output: &str, expected: &str) -> Result<()> {
    let output = output.split_whitespace().collect::<Vec<_>>().join(" ");
    ensure!(output == expected, "`etcdctl {words}` prints `{output}`, not `{expected}`");
    println!("ok: etcdctl {words}");
    Ok(())
}

fn go_client(synod: &Path) -> Result<()> {
    let mut test = go("test -count=1 -timeout=3m -vet=off -v .")?;
    let (all, folder) = (Endpoint::free(3)?, tempfile::tempdir()?);
    let mut cluster = up(command(synod, ""), &all, &folder.path().join("data"))?;
    test.env("ENDPOINTS", list(&all)).run()?;
    cluster.stop()
}

fn tour(synod: &Path) -> Result<()> {
    install::debian("etcdctl", "etcd-client")?;
    for order in ["raft", "zab", "multi-paxos", "viewstamped", "pbft", "hotstuff"] {
        script("tour.py --synod")?.arg(synod).args(["--order", order]).run()?;
    }
    let path = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths([newest_etcd()?].into_iter().chain(env::split_paths(&path)))?;
    script("tour.py --synod")?.arg(synod).env("PATH", path).run()
}

/// This needs the machine for itself, so it is no test of `cargo test`.
fn long_txns(synod: &Path) -> Result<()> {
    let mut cluster = Cluster::new(synod, false, 3)?;
    cluster.start_all()?;
    // Any eight digits are a key in Base64.
    for first in (0..10_000).step_by(125) {
        let puts =
            (first..first + 125).map(|key| json!({ "requestPut": { "key": format!("{key:08}") } }));
        cluster.endpoints[0].call("kv/txn", &json!({ "success": Vec::from_iter(puts) }))?;
    }
    let count =
        json!({ "requestRange": { "key": "AA==", "range_end": "AA==", "count_only": true } });
    let txn = json!({ "success": vec![count; 128] });
    let leader = cluster.leader()?;
    let leader = cluster.endpoints[leader];
    let term = leader.header("raft_term")?;
    let served = thread::scope(|scope| {
        let call = || leader.call("kv/txn", &txn).is_ok();
        let clients: Vec<_> = (0..150).map(|_| scope.spawn(call)).collect();
        clients.into_iter().filter_map(|client| client.join().ok()).filter(|is_ok| *is_ok).count()
    });
    // A slow machine may not serve all of them in time.
    ensure!(served > 0, "no transaction was served");
    for endpoint in &cluster.endpoints {
        let status = endpoint.call("maintenance/status", &json!({}))?;
        let now = status["raftTerm"].as_str().context("the status has no term")?;
        ensure!(now.parse() == Ok(term), "the term has risen from {term} to {now}");
    }
    println!("{served} of 150 transactions were served, all in term {term}.");
    Ok(())
}

fn compare(words: &str, synod: &Path) -> Result<()> {
    script(words)?.arg("--synod").arg(synod).arg("--etcd").arg(newest_etcd()?.join("etcd")).run()
}

/// Returns a command that runs a script in a private network. The scripts have fixed ports, at
/// which another run or the user's own cluster may listen.
fn script(words: &str) -> Result<Command> {
    let ip = install::debian("ip", "iproute2")?;
    let user = if install::is_root()? { "" } else { "--map-root-user" };
    let mut script = in_root("unshare", &format!("{user} --net sh -c"));
    script.arg(r#""$0" link set lo up && exec python3 "$@""#).arg(ip);
    script.args(format!("{FOLDER}/{words}").split(' '));
    Ok(script)
}

fn go(words: &str) -> Result<Command> {
    let mut go = command(install::go()?, words);
    go.current_dir(root().join(FOLDER).join("client"));
    Ok(go)
}
