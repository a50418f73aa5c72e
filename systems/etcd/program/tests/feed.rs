//! The feed and the replay of continuous backups.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use archive::{Change, Format, Mark, Moment, Reader};
use commands::backup::{Feed, FeedError, Recording};
use etcd_client::{Client, PutOptions};
use rustix::process::{Pid, Signal, kill_process};
use server::{Backup, HashCheck};
use tokio::runtime::Runtime;

use crate::cluster::{Cluster, eventually};

/// An agent that keeps its changes in memory.
struct Agent {
    feed: Box<dyn Feed>,
    base: File,
    mark: Mark,
    changes: Vec<Change>,
}

fn feed(endpoints: impl Iterator<Item = String>, flags: &[&str]) -> Result<Box<dyn Feed>, String> {
    let endpoints = format!("--endpoints={}", Vec::from_iter(endpoints).join(","));
    synod_etcd::open_feed(&[&["backup", "unused", &endpoints], flags].concat())
        .map_err(|why| why.to_string())
}

impl Agent {
    fn begin(cluster: &Cluster, first: u16, flags: &[&str]) -> Result<Agent, String> {
        let nodes = cluster.nodes().map(|step| (first + step) % cluster.nodes().end);
        let feed = feed(nodes.map(|node| cluster.endpoint(node)), flags)?;
        let base = tempfile::tempfile().unwrap();
        let mut mark = None;
        feed.save_base(&base, &mut |began| mark = Some(began)).map_err(|why| why.to_string())?;
        Ok(Agent { feed, base, mark: mark.unwrap(), changes: Vec::new() })
    }

    /// Reads up to the present. Returns the reason for a gap.
    fn follow(&mut self) -> Result<(), String> {
        testkit::wait_for("changes", || {
            let mut taken = Vec::new();
            let mut take = |change| {
                taken.push(change);
                Ok(())
            };
            match self.feed.read_changes(self.mark, &mut take) {
                Ok(mark) => self.mark = mark,
                Err(FeedError::Gap(why)) => return Some(Err(why)),
                Err(_) => return None,
            }
            self.changes.append(&mut taken);
            Some(Ok(()))
        })
    }

    fn replay(&self, at: Moment, file: &Path) {
        assert!(at <= self.mark.time);
        let changes = self.changes.iter().take_while(|change| change.time <= at);
        synod_etcd::replay(Recording::new(&self.base, &mut changes.cloned().map(Ok), at), file)
            .unwrap();
    }
}

/// Returns a moment that is apart from earlier and later writes by more than the error of a time.
fn moment() -> Moment {
    const MARGIN: Duration = Duration::from_millis(100);
    let after = |earlier| {
        let look = || Some(Moment::now()).filter(|now| now.since(earlier) >= MARGIN);
        testkit::wait_for("a later time of day", look)
    };
    let moment = after(Moment::now());
    after(moment);
    moment
}

/// Replays a stored base, and an archive whose records have a position and a change.
fn replay_sample(name: &str, file: &Path) {
    let open = |ending| File::open(format!("{name}.{ending}")).unwrap();
    let mut stored = Reader::new(open("changes"), &Format::new("changes", 1, 1 << 20)).unwrap();
    let mut changes = std::iter::from_fn(|| {
        let record = stored.next_record().unwrap()?;
        let (position, bytes) = record.split_first_chunk().unwrap();
        Some(Ok(Change::new(u64::from_be_bytes(*position), Moment::default(), bytes.into())))
    });
    synod_etcd::replay(Recording::new(&open("base"), &mut changes, Moment::default()), file)
        .unwrap();
}

/// A client for tests that are not `async`, because a feed has runtimes of its own.
struct Writer(Client, Runtime);

impl Writer {
    fn new(cluster: &Cluster, node: u16) -> Writer {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        Writer(runtime.block_on(cluster.client(node)), runtime)
    }

    /// Returns the revision of a put.
    fn put(&mut self, key: &str, lease: i64) -> i64 {
        let Writer(client, runtime) = self;
        let options = Some(PutOptions::new().with_lease(lease));
        let put = async || client.put(key, "1", options.clone()).await.ok();
        runtime.block_on(eventually("a put", put)).header().unwrap().revision()
    }
}

fn read(write: impl FnOnce(&Path)) -> Backup {
    let top = tempfile::tempdir().unwrap();
    write(&top.path().join("backup"));
    Backup::read(&top.path().join("backup"), HashCheck::Required).unwrap()
}

#[test]
fn a_late_agent_restores_each_moment_across_a_failover_and_a_restart_of_all() {
    for order in ["zab", "raft"] {
        let mut cluster = Cluster::prepared(3, order, |_| {});
        let leader = cluster.leader_after(0);
        let follower = (leader.node + 1) % 3;
        let mut writer = Writer::new(&cluster, follower);
        let first = writer.put("base", 0);
        let mut agent = Agent::begin(&cluster, leader.node, &[]).unwrap();
        let mut moments = vec![(moment(), first)];
        let mut write = |writer: &mut Writer, key, lease| {
            let revision = writer.put(key, lease);
            moments.push((moment(), revision));
        };
        let lease = writer.1.block_on(writer.0.lease_grant(600, None)).unwrap().id();
        writer.1.block_on(writer.0.role_add("reader")).unwrap();
        write(&mut writer, "leased", lease);
        cluster.kill(leader.node);
        cluster.leader_after(leader.term);
        write(&mut writer, "after the failover", 0);
        agent.follow().unwrap();
        write(&mut writer, "before the restart", 0);
        cluster.kill_all();
        cluster.nodes().for_each(|node| cluster.restart(node).unwrap());
        let mut writer = Writer::new(&cluster, follower);
        write(&mut writer, "after the restart", 0);
        agent.follow().unwrap();
        for (at, revision) in moments {
            assert_eq!(read(|file| agent.replay(at, file)).state().revision(), revision, "{order}");
        }
        let replayed = read(|file| agent.replay(agent.mark.time, file));
        let url = cluster.endpoint(follower);
        let saved = read(|file| _ = server::fetch_backup(&url, &Default::default(), file).unwrap());
        assert_eq!(replayed.state(), saved.state());
    }
}

#[test]
fn an_agent_leaves_a_node_that_hangs_and_a_node_without_a_majority_claims_nothing() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader_after(0).node;
    let follower = (leader + 1) % 3;
    let mut agent = Agent::begin(&cluster, follower, &[]).unwrap();
    agent.follow().unwrap();
    let pid = Pid::from_raw(cluster.pids()[&follower] as i32).unwrap();
    kill_process(pid, Signal::STOP).unwrap();
    let revision = Writer::new(&cluster, leader).put("key", 0);
    agent.follow().unwrap();
    assert_eq!(read(|file| agent.replay(agent.mark.time, file)).state().revision(), revision);
    cluster.kill(follower);
    cluster.kill(leader);
    let alone = agent.feed.read_changes(agent.mark, &mut |_| Ok(()));
    assert!(matches!(alone, Err(FeedError::Failed(_))), "{alone:?}");
}

#[test]
fn another_cluster_and_a_survivor_have_other_histories() {
    let mut cluster = Cluster::new(3);
    let mut agent = Agent::begin(&cluster, 0, &[]).unwrap();
    let other = Cluster::new(1);
    agent.feed = Agent::begin(&other, 0, &[]).unwrap().feed;
    assert!(agent.follow().unwrap_err().contains("another history"));
    cluster.kill_all();
    cluster.restart_with(0, &["--force-new-cluster".into()]).unwrap();
    agent.feed = feed([cluster.endpoint(0)].into_iter(), &[]).unwrap();
    assert!(agent.follow().unwrap_err().contains("another history"));
    assert_ne!(Agent::begin(&cluster, 0, &[]).unwrap().mark.history, agent.mark.history);
}

#[test]
fn only_root_reads_the_log() {
    let cluster = Cluster::prepared(1, "raft", |data| {
        let backup = "../server/tests/backups/etcd-3.7.4.db";
        let mut restore = std::process::Command::new(crate::PROGRAM);
        restore.args(["restore", backup, "--nodes=1", "--data"]).arg(data);
        assert!(restore.output().unwrap().status.success());
    });
    let refusal = |flags| Agent::begin(&cluster, 0, flags).err().unwrap();
    assert!(refusal(&[]).contains("add --user"));
    assert!(refusal(&["--user=alice:wonder"]).contains("the role root"));
    let mut agent = Agent::begin(&cluster, 0, &["--user=root:secret"]).unwrap();
    agent.follow().unwrap();
    assert!(read(|file| agent.replay(agent.mark.time, file)).auth().is_enabled);
}

#[test]
fn every_order_that_tolerates_only_crashes_has_a_feed() {
    for order in ["multi-paxos", "viewstamped"] {
        let cluster = Cluster::prepared(3, order, |_| {});
        let mut writer = Writer::new(&cluster, 1);
        let mut agent = Agent::begin(&cluster, 0, &[]).unwrap();
        let moments = ["a", "b"].map(|key| (writer.put(key, 0), moment()));
        agent.follow().unwrap();
        for (revision, at) in moments {
            assert_eq!(read(|file| agent.replay(at, file)).state().revision(), revision, "{order}");
        }
    }
    let refusal = Agent::begin(&Cluster::prepared(4, "pbft", |_| {}), 0, &[]).err().unwrap();
    assert!(refusal.contains("--order pbft has no continuous backups"), "{refusal}");
}

#[test]
fn a_base_and_changes_of_format_1_are_replayed() {
    let backup = read(|file| replay_sample("../server/tests/backups/log-v1", file));
    assert_eq!(backup.state().revision(), 6);
    assert_eq!(backup.state().granted_leases().count(), 1);
    assert_eq!(backup.auth().roles.len(), 1);
}
