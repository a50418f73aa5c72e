//! The served store while its nodes are killed and their logs are damaged: no acknowledged write is
//! lost, and the history of its clients stays linearizable.

use std::fs::{self, File, OpenOptions};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use chaos::store::{History, WorkloadConfig, check, read_everything};
use model::NodeSet;
use node::log::damage;
use testkit::DEADLINE;

use crate::cluster::{CLIENT_TIMEOUT, Cluster, run_until_exit};

/// How many writes are acknowledged between two faults: enough for every client to be busy.
const WRITES_BETWEEN_FAULTS: usize = 150;

const WORKLOAD: WorkloadConfig =
    WorkloadConfig { clients: 9, think_time: Duration::ZERO, timeout: CLIENT_TIMEOUT, seed: 1 };

#[test]
fn ten_leaders_are_killed_and_no_acknowledged_write_is_lost() {
    let mut cluster = Cluster::new(3);
    let history = History::default();
    let workload = Workload::start(&cluster, &history, 0);
    let mut term = 0;
    let mut outages = Vec::new();
    for _ in 0..10 {
        workload.wait_for_writes();
        cluster.catch_up();
        let leader = cluster.leader_after(term);
        term = leader.term;
        let killed = Instant::now();
        cluster.kill(leader.node);
        outages.push(workload.next_write_after(killed).as_millis());
        cluster.restart(leader.node).unwrap_or_else(|exit| panic!("{exit}"));
    }
    workload.wait_for_writes();
    println!("milliseconds from killing a leader to the next acknowledged write: {outages:?}");
    workload.0.finish();
    check_history(&cluster, &history);
}

/// Multi-Paxos passes the same test as Raft. Its members are fixed, and no other protocol can use
/// its logs.
#[test]
fn the_store_survives_the_same_with_multi_paxos() {
    let mut cluster = Cluster::prepared(3, "multi-paxos", |_| {});
    let refusal = tokio::runtime::Runtime::new()
        .unwrap()
        .block_on(async { cluster.client(1).await.member_add(["http://127.0.0.1:1"], None).await });
    let refusal = refusal.expect_err("The members are fixed.").to_string();
    assert!(refusal.contains("the members are fixed"), "{refusal}");
    let history = History::default();
    let workload = Workload::start(&cluster, &history, 0);
    let mut term = 0;
    for _ in 0..3 {
        workload.wait_for_writes();
        cluster.catch_up();
        let leader = cluster.leader_after(term);
        term = leader.term;
        cluster.kill(leader.node);
        workload.next_write_after(Instant::now());
        cluster.restart(leader.node).unwrap_or_else(|exit| panic!("{exit}"));
    }
    workload.wait_for_writes();
    workload.0.finish();
    check_history(&cluster, &history);
    cluster.stop();
    let mut arguments = cluster.serve_arguments(0);
    arguments.retain(|argument| !argument.starts_with("--order"));
    let exit = run_until_exit(&arguments);
    assert!(exit.stderr.contains("whose order is that of multi-paxos"), "{exit}");
}

#[test]
fn all_nodes_are_killed_at_once_and_a_log_loses_its_last_bytes() {
    let mut cluster = Cluster::new(3);
    let history = History::default();
    for (round, lost_bytes) in (0..).zip([1, 2, 31, 100, 200]) {
        let workload = Workload::start(&cluster, &history, round);
        workload.wait_for_writes();
        cluster.kill_all();
        workload.0.finish();
        let segment = cluster.newest_segment((round % 3) as u16);
        let file = OpenOptions::new().write(true).open(segment).unwrap();
        let size = file.metadata().unwrap().len();
        file.set_len(size - lost_bytes).unwrap();
        cluster.start().unwrap_or_else(|exit| panic!("without {lost_bytes} bytes: {exit}"));
    }
    check_history(&cluster, &history);
}

#[test]
fn a_damaged_log_is_repaired_or_refused_and_the_others_serve() {
    let mut cluster = Cluster::new(3);
    let history = History::default();
    let workload = Workload::start(&cluster, &history, 0);
    workload.wait_for_writes();
    let node = cluster.leader_after(0).node;
    cluster.kill(node);
    let segment = cluster.newest_segment(node);
    let intact = fs::read(&segment).unwrap();
    let frames = damage::locate_frames(&cluster.node_data(node)).unwrap();
    let last = frames.last().expect("The log has many frames.").clone();

    let damaged = damage::flip_bit(&cluster.node_data(node), frames.len() as u64 / 2).unwrap();
    damage::flip_last_bit(&cluster.node_data(node)).unwrap();
    let offset = refused_offset(&mut cluster, node);
    assert_eq!(damaged.map(|frame| frame.offset), Some(offset));
    fs::write(&segment, &intact).unwrap();

    let end = last.offset + last.size;
    File::options().write(true).open(&segment).unwrap().set_len(end as u64 - 1).unwrap();
    let offset = refused_offset(&mut cluster, node);
    assert!((last.offset..=end).contains(&offset), "{last:?} {offset}");

    // The other nodes serve meanwhile. The third does again once its log is restored.
    let running = cluster.nodes().filter(|node| cluster.pids().contains_key(node)).count();
    assert_eq!(running, 2);
    let pause = workload.next_write_after(Instant::now());
    println!("the other nodes acknowledge a write within {pause:?}");
    fs::write(&segment, &intact).unwrap();
    cluster.restart(node).unwrap_or_else(|exit| panic!("The log is intact again: {exit}"));
    workload.wait_for_writes();

    // With an intact summary, the node repairs its log.
    cluster.kill(node);
    damage::flip_bit(&cluster.node_data(node), 2).unwrap();
    cluster.restart(node).unwrap_or_else(|exit| panic!("The log can be repaired: {exit}"));
    workload.wait_for_writes();

    // With --rejoin, a node without a summary or without a log fetches everything from the others.
    let others: Vec<String> = cluster.nodes().map(|other| cluster.endpoint(other)).collect();
    let rejoin = [format!("--rejoin={}", others.join(","))];
    cluster.kill(node);
    damage::flip_last_bit(&cluster.node_data(node)).unwrap();
    cluster.restart_with(node, &rejoin).unwrap_or_else(|exit| panic!("it joins again: {exit}"));
    workload.wait_for_writes();
    cluster.wait_until_ready(node);
    let other = (node + 1) % 3;
    cluster.kill(other);
    fs::remove_dir_all(cluster.node_data(other)).unwrap();
    cluster.restart_with(other, &rejoin).unwrap_or_else(|exit| panic!("it joins again: {exit}"));
    workload.wait_for_writes();
    workload.0.finish();
    check_history(&cluster, &history);
}

/// Clients that use all nodes of a cluster.
struct Workload(chaos::store::Workload);

impl Workload {
    fn start(cluster: &Cluster, history: &History, number: u64) -> Workload {
        let nodes = endpoints(cluster);
        let workload = chaos::store::Workload::start(&nodes, history, &WORKLOAD, number);
        Workload(workload.expect("The system has threads left."))
    }

    fn wait_for_writes(&self) {
        let written = self.0.wait_for_writes(NodeSet::first(3), WRITES_BETWEEN_FAULTS, DEADLINE);
        written.unwrap_or_else(|why| panic!("{why}"));
    }

    fn next_write_after(&self, after: Instant) -> Duration {
        self.0.next_write_after(after, DEADLINE).unwrap_or_else(|why| panic!("{why}"))
    }
}

fn endpoints(cluster: &Cluster) -> Vec<SocketAddr> {
    cluster.nodes().map(|node| cluster.endpoint(node).parse().unwrap()).collect()
}

/// Reads everything through every node, then checks the whole history.
fn check_history(cluster: &Cluster, history: &History) {
    let nodes = endpoints(cluster);
    let all = NodeSet::first(nodes.len());
    let violations = read_everything(&nodes, all, history, &WORKLOAD).unwrap();
    assert_eq!(violations, []);
    let verdict = check(&history.events());
    println!("{}", verdict.summary);
    assert_eq!(verdict.violation, None);
}

/// Returns where a node finds its newest segment damaged, from its message when it refuses to
/// start.
fn refused_offset(cluster: &mut Cluster, node: u16) -> usize {
    let segment = cluster.newest_segment(node);
    let exit = cluster.restart(node).expect_err("A node must not start from a damaged log.");
    assert_eq!(exit.code, Some(3), "{exit}");
    let message = format!("{} is damaged at byte ", segment.display());
    let (_, rest) = exit.stderr.split_once(&message).unwrap_or_else(|| panic!("{message}: {exit}"));
    let digits = rest.split(|c: char| !c.is_ascii_digit()).next().unwrap_or_default();
    digits.parse().unwrap_or_else(|_| panic!("There is no offset: {exit}"))
}
