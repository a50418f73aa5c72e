//! Splits, merges and moves, the cost of idle ranges, and the records on disk.

use model::NodeId;
use replica::MemberChange;
use served::Served;
use spanner::{Advice, Call, Record, Settings};
use spanner_keys::{Refusal, Request, Response, Transaction, View, Write};

use crate::cluster::{Cluster, Ticket, bytes, commit, forwards, get, put, shared, span, value};

pub fn rows(count: usize) -> Vec<Write> {
    (0..count).map(|row| put(&format!("k{row:03}"), "100")).collect()
}

pub fn count(cluster: &mut Cluster, node: u16) -> usize {
    cluster.scan(node, View::Strong, forwards(span("", ""))).len()
}

/// Returns the greatest gauge `ranges_short` of all nodes.
fn short(cluster: &Cluster) -> i64 {
    short_by_node(cluster).into_iter().max().unwrap()
}

fn short_by_node(cluster: &Cluster) -> Vec<i64> {
    let gauges = cluster.running().into_iter().flat_map(|node| cluster.node(node).report().gauges);
    gauges.filter(|(name, ..)| *name == "ranges_short").map(|(.., value)| value).collect()
}

pub fn has_member(cluster: &Cluster, node: u16, member: NodeId) -> bool {
    cluster.node(node).report().members.iter().any(|it| it.number == member)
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

/// Reads a key of each of four ranges some hundred times a second, for a few seconds.
fn read_through(cluster: &mut Cluster, gateways: &[u16]) {
    for _ in 0..60 {
        let mut reads = Vec::new();
        for gateway in gateways.iter().cycle().take(8) {
            for key in ["a", "b", "c", "d"] {
                reads.push(cluster.submit(*gateway, get(View::Strong, key)));
            }
        }
        cluster.run_for(40);
        reads.into_iter().for_each(|read| assert_eq!(value(cluster.finish(read)), None));
    }
}

#[test]
fn leaders_follow_the_only_busy_gateway_and_spread_again_afterwards() {
    let mut cluster = Cluster::with(3, Settings::default(), None, 1);
    for key in ["b", "c", "d"] {
        assert_eq!(cluster.call(0, Request::Split(bytes(key))), Ok(Response::Done));
    }
    let led_by = |it: &mut Cluster, node| {
        it.routes(0).iter().filter(|route| route.leader == NodeId(node)).count()
    };
    let terms = |it: &mut Cluster| Vec::from_iter(it.routes(0).iter().map(|route| route.term));
    read_through(&mut cluster, &[2]);
    assert_eq!(led_by(&mut cluster, 2), 4);
    let settled = terms(&mut cluster);
    read_through(&mut cluster, &[2]);
    read_through(&mut cluster, &[0, 1]);
    assert_eq!(terms(&mut cluster), settled, "Neither the balance nor shared use moves them.");
    cluster.run_for(30_000);
    cluster.until("they spread", |it| led_by(it, 2) <= 2);
}

#[test]
fn a_node_names_the_starts_of_the_ranges_within_a_span() {
    let mut cluster = Cluster::new(None);
    ["b", "c", "d"].into_iter().for_each(|key| cluster.split(key, 0));
    let starts = cluster.call(0, Request::RangeStarts(span("b", "d")));
    assert_eq!(starts, Ok(Response::RangeStarts(vec![bytes("c")])));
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
    let routes = cluster.routes(1);
    let mut led = [0, 1, 2].map(|node| routes.iter().filter(|it| it.leader.0 == node).count());
    led.sort_unstable();
    assert_eq!(led, [20, 20, 21]);
}

#[test]
fn a_node_without_the_time_refuses_its_clients_but_its_leaders_serve_and_collect() {
    let settings = Settings { is_balancing: false, split_bytes: 100_000, ..Settings::tiny() };
    let mut cluster = Cluster::with(3, settings, None, 1);
    cluster.lead("", 0);
    cluster.hold(">n0 Time T1");
    cluster.until("n0 has no time", |it| it.node(0).counts().epsilon_micros.is_none());
    assert!(matches!(cluster.call(0, get(View::Strong, "a")), Err(Refusal::Unavailable(_))));
    let first = cluster.write(1, vec![put("a", "first")]);
    for _ in 0..10 {
        cluster.run_for(500);
        cluster.write(1, vec![put("a", "later")]);
    }
    assert_eq!(cluster.get(2, View::Strong, "a").as_deref(), Some("later"));
    assert_eq!(cluster.routes(1)[0].leader, NodeId(0));
    let outcome = cluster.call(1, get(View::At(first), "a"));
    assert!(matches!(outcome, Err(Refusal::TooOld(_))), "{outcome:?}");
}

#[test]
fn members_are_removed_although_the_leader_of_their_log_has_no_time() {
    let mut cluster = Cluster::with(5, Settings::tiny(), None, 1);
    let leader = cluster.node(0).leader().unwrap().0;
    cluster.hold(&format!(">n{leader} Time T1"));
    for node in [(leader + 1) % 5, leader] {
        cluster.change((leader + 2) % 5, MemberChange::Remove(NodeId(node)));
        cluster.until("it is removed", |it| !has_member(it, (leader + 2) % 5, NodeId(node)));
    }
}

#[test]
fn a_slow_removal_is_answered_and_goes_on_while_a_gauge_counts_its_ranges() {
    let mut cluster = Cluster::with(4, Settings::tiny(), None, 1);
    cluster.until("it has three replicas", |it| it.routes(0)[0].replicas.len() == 3);
    cluster.run_for(500);
    assert_eq!(short(&cluster), 0);
    let node = cluster.routes(0)[0].replicas[1];
    cluster.hold("Part 0");
    cluster.change(0, MemberChange::Remove(node));
    assert!(short(&cluster) == 1 && has_member(&cluster, 0, node));
    // A restart of the member must not end its removal while it has a replica.
    cluster.crash(node.0);
    cluster.run_for(2000);
    cluster.start(node.0);
    cluster.run_for(500);
    assert!(has_member(&cluster, 0, node));
    cluster.take_held();
    cluster.until("it is removed", |it| !has_member(it, 0, node));
    cluster.until("no range is short", |it| short(it) == 0);
}

#[test]
fn a_range_is_short_while_its_third_replica_does_not_vote() {
    let mut cluster = Cluster::with(2, Settings::tiny(), None, 1);
    cluster.hold("Part 0");
    cluster.join();
    cluster.until("it has a learner", |it| it.routes(0)[0].replicas.len() == 3);
    // An operator asks one node after the other, and the leader may move in between.
    assert_eq!(short_by_node(&cluster), [1, 1, 0]);
    cluster.take_held();
    cluster.until("no range is short", |it| short(it) == 0);
    let leader = cluster.routes(0)[0].leader.0;
    cluster.hold("Vote");
    cluster.crash(leader);
    cluster.until("both others miss the leader", |it| short_by_node(it) == [1, 1]);
}

#[test]
fn the_last_size_of_a_dead_node_does_not_stop_writes() {
    let retention = Settings::tiny().retention;
    let settings = Settings { max_bytes: 3 << 19, retention, ..Settings::default() };
    let mut cluster = Cluster::with(3, settings, None, 1);
    let large = |key| put(key, &"x".repeat(600_000));
    cluster.write(0, vec![large("a"), large("b")]);
    cluster.run_for(200);
    let request = commit(cluster.begin(), vec![large("c")]);
    assert!(matches!(cluster.call(0, request), Err(Refusal::TooLarge(_))));
    cluster.crash(2);
    cluster.write(0, vec![Write::Clear(span("", ""))]);
    cluster.until("the rows are collected", |it| {
        it.node(0).replicas().all(|(_, _, range)| range.bytes() < 1000)
    });
    cluster.run_for(200);
    cluster.write(0, vec![large("c")]);
}

/// Begins a change, and cuts the power after each number of the ranges' messages in turn, until the
/// change has ended before the cut. Then it checks the cluster.
fn cut_power_inside(
    begin: impl Fn(&mut Cluster),
    has_ended: impl Fn(&mut Cluster) -> bool,
    check: impl Fn(&mut Cluster),
) {
    for messages in (1..).step_by(budget::quick_or_long(2, 1) as usize) {
        let settings = Settings { is_balancing: false, merge_bytes: 600, ..Settings::tiny() };
        let mut cluster = Cluster::with(3, Settings { merge_delay: 10_000, ..settings }, None, 1);
        cluster.lead("", 0);
        cluster.split("k003", 1);
        cluster.write(2, rows(6));
        cluster.settle();
        cluster.run_for(200);
        let cut = cluster.world().sent_by_ranges + messages;
        begin(&mut cluster);
        cluster.until("the cut", |it| it.world().sent_by_ranges >= cut || has_ended(it));
        if has_ended(&mut cluster) {
            return assert!(messages > 4, "The change has no steps.");
        }
        cluster.checkpoint(messages as u16 % 3);
        (0..3).for_each(|node| cluster.crash(node));
        (0..3).for_each(|node| cluster.start(node));
        check(&mut cluster);
        cluster.write(1, vec![put("a", ""), put("z", "")]);
        cluster.settle();
        cluster.until("each range has its replicas", |it| {
            let ranges = it.routes(0).len();
            (0..3).all(|node| it.node(node).replicas().count() == ranges)
        });
    }
}

#[test]
fn a_power_cut_inside_a_commit_leaves_all_of_it_or_nothing() {
    let begin = |cluster: &mut Cluster| {
        let request = commit(cluster.begin(), vec![Write::Clear(span("k001", "k005"))]);
        cluster.submit(2, request);
    };
    let has_ended = |it: &mut Cluster| (0..3).all(|node| it.node(node).is_idle());
    cut_power_inside(begin, has_ended, |it| assert!([2, 6].contains(&count(it, 0))));
}

#[test]
fn a_power_cut_inside_a_split_loses_no_row() {
    let begin = |it: &mut Cluster| _ = it.submit(0, Request::Split(bytes("k005")));
    cut_power_inside(begin, |it| it.routes(0).len() == 3, |it| assert_eq!(count(it, 0), 6));
}

#[test]
fn a_power_cut_inside_a_merge_loses_no_row() {
    let begin = |it: &mut Cluster| _ = it.submit(0, Call::Advise(bytes("k003"), Advice::Merge));
    let has_ended = |it: &mut Cluster| (0..3).all(|node| it.node(node).replicas().count() == 1);
    cut_power_inside(begin, has_ended, |it| assert_eq!(count(it, 0), 6));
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
            let advice = [Advice::Merge, Advice::MoveTo(NodeId(node))][round / 50 % 2];
            match down {
                None if round % 600 == 200 => cluster.crash(*down.insert(node)),
                None if round % 50 == 0 => {
                    cluster.checkpoint(node);
                    cluster.submit(node, Call::Advise(key, advice));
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

#[test]
fn a_small_database_keeps_one_range_and_a_larger_one_gets_the_usual_ranges() {
    let settings = Settings { first_split_bytes: 5_000, ..Settings::tiny() };
    let mut cluster = Cluster::with(3, settings.clone(), None, 1);
    cluster.write(0, rows(50));
    cluster.run_for(2000);
    let routes = cluster.routes(0);
    assert!(routes.len() == 1 && routes[0].bytes > 2 * settings.split_bytes, "{routes:?}");
    cluster.write(0, rows(300));
    cluster.until("all ranges are small", |it| {
        it.routes(0).iter().all(|route| route.bytes <= settings.split_bytes)
    });
    assert_eq!(count(&mut cluster, 1), 300);
}

#[test]
fn only_a_load_from_several_nodes_splits_a_small_database() {
    for (first_split_bytes, gateways, splits) in [(0, 1, true), (5000, 1, false), (5000, 3, true)] {
        let settings = Settings { first_split_bytes, ..Settings::tiny() };
        let mut cluster = Cluster::with(3, settings, None, 1);
        cluster.lead("", 0);
        for _ in 0..200 {
            for key in 0..10 {
                cluster.get(key % gateways, View::Strong, &format!("k{key}"));
            }
            cluster.run_for(10);
        }
        assert_eq!(cluster.routes(0).len() > 1, splits, "{first_split_bytes}, {gateways}");
    }
}
