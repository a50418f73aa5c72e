//! The feed and the replay of continuous backups.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use archive::{Change, Format, Mark, Moment, Reader};
use commands::backup::{Feed, FeedError, Recording};
use testkit::Cluster;

use crate::connection::Connection;
use crate::interchange::{CONSISTENT, restore};
use crate::{PROGRAM, Single};

/// An agent that keeps its changes in memory.
struct Agent {
    feed: Box<dyn Feed>,
    base: File,
    mark: Mark,
    changes: Vec<Change>,
}

fn feed(endpoints: impl Iterator<Item = String>, flags: &[&str]) -> Result<Box<dyn Feed>, String> {
    let endpoints = format!("--endpoints={}", Vec::from_iter(endpoints).join(","));
    synod_dynamo::open_feed(&[&["backup", "unused", &endpoints], flags].concat())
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
        synod_dynamo::replay(Recording::new(&self.base, &mut changes.cloned().map(Ok), at), file)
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
    synod_dynamo::replay(Recording::new(&open("base"), &mut changes, Moment::default()), file)
        .unwrap();
}

fn cluster(nodes: u16) -> Cluster {
    Cluster::prepared(PROGRAM, nodes, CONSISTENT, |_| {})
}

#[test]
fn a_late_agent_restores_each_moment_across_a_failover_and_a_restart_of_all() {
    let mut cluster = cluster(3);
    let leader = cluster.leader_after(0);
    let mut client = Connection::new(&cluster, (leader.node + 1) % 3);
    client.expect(&[("set count 1", "OK"), ("set gone x", "OK")]);
    let mut agent = Agent::begin(&cluster, leader.node, &[]).unwrap();
    let mut moments = vec![(moment(), "[1 x nil]")];
    client.expect(&[("eval \"return redis.call('incr', 'count')\" 0", "2")]);
    moments.push((moment(), "[2 x nil]"));
    cluster.kill(leader.node);
    cluster.leader_after(leader.term);
    client.expect(&[("set brief y exat 9000000000", "OK"), ("acl setuser zoe on >own", "OK")]);
    moments.push((moment(), "[2 x y]"));
    client.expect(&[("del gone", "1")]);
    moments.push((moment(), "[2 nil y]"));
    agent.follow().unwrap();
    client.expect(&[("incr count", "3")]);
    moments.push((moment(), "[3 nil y]"));
    cluster.kill_all();
    cluster.nodes().for_each(|node| cluster.restart(node).unwrap());
    Connection::new(&cluster, 0).wait_for("get count", "3");
    Connection::new(&cluster, 0).expect(&[("incr count", "4")]);
    moments.push((moment(), "[4 nil y]"));
    agent.follow().unwrap();

    let top = tempfile::tempdir().unwrap();
    let node = Single::with_usual_timers(&top.path().join("data"), CONSISTENT);
    for (at, expected) in moments {
        let file = top.path().join(at.to_string());
        agent.replay(at, &file);
        restore(&file, &node);
        assert_eq!(node.connect().ask("mget count gone brief"), expected);
    }
    node.connect().expect(&[("expiretime brief", "9000000000"), ("auth zoe own", "OK")]);
}

#[test]
fn a_base_and_changes_of_many_pages_arrive_whole() {
    let cluster = cluster(1);
    let mut client = Connection::new(&cluster, 0);
    let mut fill = |prefix: &str| {
        let value = "x".repeat(60_000);
        (0..40).for_each(|key| client.expect(&[(&format!("set {prefix}{key} {value}"), "OK")]));
    };
    fill("old");
    let mut agent = Agent::begin(&cluster, 0, &[]).unwrap();
    fill("new");
    agent.follow().unwrap();
    let top = tempfile::tempdir().unwrap();
    let file = top.path().join("backup");
    agent.replay(agent.mark.time, &file);
    let (_, text) = crate::run(&["restore", file.to_str().unwrap(), "--check"]);
    assert!(text.contains("80 keys"), "{text}");
}

#[test]
fn a_survivor_has_another_history_although_the_other_endpoints_stay_silent() {
    let mut cluster = cluster(3);
    let mut agent = Agent::begin(&cluster, 0, &[]).unwrap();
    cluster.kill_all();
    cluster.restart_with(0, &["--force-new-cluster".into()]).unwrap();
    assert!(agent.follow().unwrap_err().contains("another history"));
    assert_ne!(Agent::begin(&cluster, 0, &[]).unwrap().mark.history, agent.mark.history);
}

#[test]
fn the_log_needs_the_rights_to_all_keys_users_and_channels() {
    let cluster = cluster(1);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("dynamo.log", "ERR"), ("dynamo.log x", "ERR"), ("dynamo.log x y", "ERR")]);
    let mut begin = |rules: &str| {
        client.expect(&[(&format!("acl setuser ann reset on >own {rules}"), "OK")]);
        Agent::begin(&cluster, 0, &["--user=ann", "--password=own"]).err()
    };
    for lack in ["~a* &* +@all", "~* &a* +@all", "~* &* +@all -acl", "~* &* +@all -@admin"] {
        assert!(begin(lack).unwrap().contains("NOPERM"), "{lack}");
    }
    assert_eq!(begin("%R~* &* +dynamo.log +dynamo.snapshot +dynamo.users +acl|list"), None);
}

#[test]
fn a_feed_refuses_a_leaderless_cluster_and_unsuitable_flags() {
    let mut cluster = crate::cluster(1, &[]);
    let open = |cluster: &Cluster, flags| feed([cluster.endpoint(0)].into_iter(), flags);
    assert!(open(&cluster, &[]).err().unwrap().contains("leaderless"));
    assert!(open(&cluster, &["--format=rdb"]).err().unwrap().contains("--format rdb"));
    let of_directory = synod_dynamo::open_feed(&["backup", "unused", "--data=unused"]);
    assert!(of_directory.err().unwrap().to_string().contains("--data"));
    cluster.kill(0);
    let feed = open(&cluster, &[]).unwrap();
    cluster.restart(0).unwrap();
    let refusal = feed.save_base(&tempfile::tempfile().unwrap(), &mut |_| {}).unwrap_err();
    assert!(refusal.to_string().contains("leaderless"), "{refusal}");
}

#[test]
fn a_base_and_changes_of_format_1_are_replayed() {
    let top = tempfile::tempdir().unwrap();
    let file = top.path().join("backup");
    replay_sample("tests/samples/log-v1", &file);
    let node = Single::with_usual_timers(&top.path().join("data"), CONSISTENT);
    restore(&file, &node);
    node.connect().expect(&[("mget count gone brief", "[4 nil y]"), ("auth zoe own", "OK")]);
}
