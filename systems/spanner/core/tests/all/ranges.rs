//! Splits, merges and moves, the cost of idle ranges, and the records on disk.

use model::NodeId;
use replica::MemberChange;
use spanner::{Record, Settings};
use spanner_keys::{Refusal, Request, Response, Transaction, View, Write};

use crate::cluster::{Cluster, Ticket, bytes, commit, forwards, get, put, shared, span, value};

fn rows(count: usize) -> Vec<Write> {
    (0..count).map(|row| put(&format!("k{row:03}"), "100")).collect()
}

fn count(cluster: &mut Cluster, node: u16) -> usize {
    cluster.scan(node, View::Strong, forwards(span("", ""))).len()
}

#[test]
fn ranges_split_by_size_and_merge_when_they_are_empty() {
    let mut cluster = Cluster::with(3, Settings::tiny(), None, 1);
    cluster.write(0, rows(100));
    cluster.until("they split", |it| it.routes(1).len() >= 6);
    assert_eq!(count(&mut cluster, 2), 100);
    cluster.write(1, vec![Write::Clear(span("k001", "k099"))]);
    cluster.until("they merge", |it| (0..3).all(|node| it.node(node).replicas().count() == 1));
    assert_eq!(count(&mut cluster, 2), 2);
}

#[test]
fn a_range_splits_by_load_but_not_for_one_hot_key() {
    let mut cluster = Cluster::with(3, Settings::tiny(), None, 1);
    for keys in [1, 4] {
        for round in 0..400 {
            cluster.get(0, View::Strong, &format!("k{}", round % keys));
            cluster.run_for(if round % 10 == 0 { 40 } else { 0 });
        }
        assert_eq!(cluster.routes(0).len() > 1, keys > 1);
    }
}

#[test]
fn replicas_and_leaders_spread_to_new_nodes_and_leave_removed_ones() {
    let mut cluster =
        Cluster::with(1, Settings { merge_delay: 10_000, ..Settings::tiny() }, None, 1);
    cluster.write(0, rows(150));
    let nodes = [0, cluster.join(), cluster.join(), cluster.join()];
    cluster.until("they are spread", |it| {
        let routes = it.routes(0);
        let share = |node| routes.iter().filter(|it| it.leader == NodeId(node)).count();
        routes.iter().all(|route| route.replicas.len() == 3)
            && nodes
                .iter()
                .all(|node| share(*node) > 0 && it.node(*node).replicas().count() < routes.len())
    });
    cluster.crash(3);
    cluster.until("they are repaired", |it| {
        it.routes(0).iter().all(|it| it.replicas == [0, 1, 2].map(NodeId))
    });
    for node in [3, 0, 1] {
        cluster.change(2, MemberChange::Remove(NodeId(node)));
        cluster.run_for(500);
        cluster.running().contains(&node).then(|| cluster.crash(node));
    }
    assert_eq!(count(&mut cluster, 2), 150);
}

#[test]
fn a_node_that_has_slept_through_splits_catches_up_and_completes_a_majority() {
    let mut cluster =
        Cluster::with(3, Settings { merge_delay: 10_000, ..Settings::tiny() }, None, 1);
    cluster.crash(2);
    cluster.write(0, rows(100));
    cluster.run_for(2500);
    cluster.start(2);
    cluster.until("it has all", |it| it.node(2).replicas().count() == it.routes(0).len());
    cluster.crash(0);
    cluster.write(2, vec![put("a", ""), put("z", "")]);
    cluster.checkpoint(1);
    (1..3).for_each(|node| cluster.crash(node));
    (1..3).for_each(|node| cluster.start(node));
    assert_eq!(count(&mut cluster, 2), 102);
}

#[test]
fn idle_ranges_send_and_save_nothing() {
    let mut cluster = Cluster::with(3, Settings::default(), None, 1);
    for row in 0..60 {
        assert_eq!(
            cluster.call(0, Request::Split(bytes(&format!("k{row:03}")))),
            Ok(Response::Done)
        );
    }
    cluster.run_for(5000);
    let saved = |it: &Cluster| {
        it.disks.values().flatten().filter(|it| matches!(it, Record::Ranges(_))).count()
    };
    let before = (cluster.world().sent_by_ranges, saved(&cluster));
    cluster.run_for(5000);
    assert_eq!((cluster.world().sent_by_ranges, saved(&cluster)), before);
    let led = cluster.routes(1).iter().filter(|route| route.leader == NodeId(1)).count();
    assert!(led.abs_diff(20) <= 3, "n1 leads {led} of 61 ranges");
}

/// The sample has a checkpoint, and a log with commits in two phases, splits and merges.
#[test]
fn the_records_of_format_1_are_served_and_a_later_format_is_refused() {
    let records: Vec<Record> = postcard::from_bytes(include_bytes!("../samples/format-1")).unwrap();
    let mut cluster = Cluster::stopped(1, Settings::default(), None, 1);
    cluster.disks.insert(0, records.clone());
    cluster.start(0);
    assert_eq!(count(&mut cluster, 0), 42);
    assert_eq!(cluster.get(0, View::Strong, "z").as_deref(), Some("last"));
    cluster.crash(0);
    let later = [vec![Record::Start { format: spanner::FORMAT + 1, boot: 1 }], records].concat();
    cluster.disks.insert(0, later.clone());
    cluster.start(0);
    assert!(cluster.disks[&0] == later && cluster.node(0).replicas().count() == 0);
}

/// A client that moves a unit between two accounts, with the balances that it has read.
struct Transfer {
    transaction: Transaction,
    accounts: [String; 2],
    balances: Vec<i64>,
    ticket: Ticket,
}

impl Transfer {
    fn begin(cluster: &mut Cluster) -> Transfer {
        let (running, from) = (cluster.running(), cluster.draw(30));
        let node = running[cluster.draw(running.len())];
        let accounts = [from, (from + 1 + cluster.draw(29)) % 30].map(|it| format!("k{it:03}"));
        let transaction = cluster.begin();
        let ticket = cluster.submit(node, get(shared(transaction), &accounts[0]));
        Transfer { transaction, accounts, balances: Vec::new(), ticket }
    }

    /// Takes the next step, and returns whether the transfer has committed once it has ended.
    fn advance(&mut self, cluster: &mut Cluster) -> Option<bool> {
        let request = match cluster.poll(&mut self.ticket)? {
            Ok(Response::Committed(_)) => return Some(true),
            Err(Refusal::Aborted(_) | Refusal::Unavailable(_) | Refusal::Unknown(_)) => {
                cluster.submit(self.ticket.0, Request::Abort(self.transaction.number));
                return Some(false);
            }
            read => {
                self.balances.push(value(read).unwrap().parse().unwrap());
                let [from, to] = &self.accounts;
                match self.balances[..] {
                    [one, other] => {
                        let writes = vec![
                            put(from, &(one - 1).to_string()),
                            put(to, &(other + 1).to_string()),
                        ];
                        commit(self.transaction, writes)
                    }
                    _ => get(shared(self.transaction), to),
                }
            }
        };
        self.ticket = cluster.submit(self.ticket.0, request);
        None
    }
}

#[test]
fn balances_add_up_under_lost_packets_crashes_splits_merges_and_moves() {
    for seed in 0..budget::quick_or_long(3, 200) {
        let mut cluster = Cluster::with(4, Settings::tiny(), None, seed);
        cluster.write(0, rows(30));
        cluster.world().faults = 2;
        let mut clients = Vec::from_iter((0..5).map(|_| Transfer::begin(&mut cluster)));
        let (mut commits, mut down) = (0, None);
        for round in 1..=3000 {
            cluster.run_for(3);
            for client in &mut clients {
                let is_orphan = down == Some(client.ticket.0);
                if let Some(has_committed) =
                    if is_orphan { Some(false) } else { client.advance(&mut cluster) }
                {
                    commits += u32::from(has_committed);
                    *client = Transfer::begin(&mut cluster);
                }
            }
            let (node, key) = (cluster.draw(4) as u16, bytes(&format!("k{:03}", cluster.draw(30))));
            let advice =
                [spanner::Advice::Merge, spanner::Advice::MoveTo(NodeId(node))][round / 50 % 2];
            match down {
                None if round % 600 == 200 => cluster.crash(*down.insert(node)),
                None if round % 50 == 0 => {
                    cluster.checkpoint(node);
                    cluster.submit(node, spanner::Call::Advise(key, advice));
                }
                Some(node) if round % 600 == 450 => cluster.start(down.take().unwrap_or(node)),
                _ => {}
            }
        }
        cluster.world().faults = 0;
        for client in clients {
            cluster.submit(client.ticket.0, Request::Abort(client.transaction.number));
        }
        cluster.settle();
        let rows = cluster.scan(0, View::Strong, forwards(span("", "")));
        let sum: i64 =
            rows.iter().map(|(_, it)| str::from_utf8(it).unwrap().parse::<i64>().unwrap()).sum();
        assert!(sum == 3000 && commits > 30, "seed {seed}: sum {sum} after {commits} commits");
    }
}
