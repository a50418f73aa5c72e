//! Faults that last, and that leave every node running: narrow links, cut links, slow disks and
//! busy processors.

use std::time::Duration;

use model::{Moment, NodeId};
use served::Served;
use spanner::{Call, Settings};
use spanner_keys::Request;

use crate::cluster::{Cluster, NarrowLink, put};

const KEYS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

/// Returns three nodes, each of which leads two of six ranges.
fn spread(settings: Settings) -> Cluster {
    let mut cluster = Cluster::with(3, Settings { merge_delay: 100_000, ..settings }, None, 1);
    for (index, key) in KEYS.iter().enumerate().skip(1) {
        cluster.split(key, index as u16 % 3);
    }
    cluster.run_for(2000);
    cluster
}

fn leaders(cluster: &mut Cluster, node: u16) -> Vec<u16> {
    cluster.routes(node).iter().map(|route| route.leader.0).collect()
}

fn size(cluster: &Cluster, node: u16) -> u64 {
    cluster.node(node).replicas().map(|(_, _, range)| range.bytes()).sum()
}

/// Writes 6 MB while n2 is down for so long, and lets n2 catch up over a link of 4 Mbit/s. Returns
/// the bytes on that link as a percentage of the data.
fn catch_up(downtime_millis: u64, settings: Settings) -> u64 {
    let mut cluster = spread(settings);
    cluster.crash(2);
    cluster.run_for(2000);
    for (row, key) in (0..10).flat_map(|row| KEYS.map(|key| (row, key))) {
        cluster.write(0, vec![put(&format!("{key}{row}"), &"x".repeat(100_000))]);
    }
    cluster.run_for(downtime_millis);
    let link =
        NarrowLink { node: 2, bytes_per_second: 500_000, bytes: 0, busy_until: Moment::ZERO };
    cluster.world().narrow = Some(link);
    cluster.start(2);
    let data = size(&cluster, 0);
    cluster.until("n2 has all data", |it| size(it, 2) >= data);
    100 * cluster.world().narrow.take().unwrap().bytes / data
}

#[test]
fn states_cross_a_narrow_link_about_once() {
    let percent = catch_up(15_000, Settings::default());
    assert!(percent <= 110, "{percent} %");
}

#[test]
fn entries_cross_a_narrow_link_about_once() {
    let mut settings = Settings::default();
    settings.groups.log_ticks = 100_000;
    let percent = catch_up(0, settings);
    assert!(percent <= 150, "{percent} %");
}

#[test]
fn all_nodes_serve_while_a_link_is_cut_in_one_direction_or_in_both() {
    for cut in [&["n0>n1 ", "n1>n0 "][..], &["n0>n1 "], &["n1>n0 "]] {
        let mut cluster = spread(Settings::default());
        cut.iter().for_each(|text| cluster.hold(text));
        cluster.run_for(6000);
        for node in 0..3 {
            assert_eq!(leaders(&mut cluster, node), [2; 6], "{cut:?}");
            assert_eq!(cluster.node(node).leader(), Some(NodeId(2)), "{cut:?}");
            cluster.write(node, KEYS.map(|key| put(key, "v")).into());
        }
        cluster.take_held();
        cluster.until("the leaders spread", |it| (0..3).all(|node| leaders(it, 2).contains(&node)));
    }
}

#[test]
fn a_crash_and_a_return_move_no_range_of_another_node() {
    let mut cluster = spread(Settings { is_balancing: false, ..Settings::default() });
    let terms = |cluster: &mut Cluster| {
        let routes = cluster.routes(0).into_iter().enumerate();
        Vec::from_iter(routes.filter(|(index, _)| index % 3 < 2).map(|(_, route)| route.term))
    };
    let before = terms(&mut cluster);
    cluster.crash(2);
    cluster.run_for(5000);
    cluster.start(2);
    cluster.run_for(5000);
    assert_eq!(terms(&mut cluster), before);
}

#[test]
fn a_node_leads_nothing_while_its_disk_is_slow() {
    let mut cluster = spread(Settings::default());
    cluster.submit(0, Call::SlowDisk(true));
    for _ in 0..2 {
        cluster.run_for(3000);
        assert!(!leaders(&mut cluster, 1).contains(&0));
    }
    cluster.submit(0, Call::SlowDisk(false));
    cluster.until("it leads again", |it| leaders(it, 1).contains(&0));
}

#[test]
fn an_unfinished_call_is_continued_in_time_although_ticks_are_late() {
    let mut cluster = Cluster::new(None);
    cluster.isolate(&[1]);
    cluster.world().lateness = Duration::from_millis(500);
    let mut ticket = cluster.submit(1, Request::Split("a".into()));
    for _ in 0..3 {
        let earlier = ticket;
        // The platform fails a call after 7 s.
        cluster.run_for(4000);
        assert_eq!(cluster.poll(&mut ticket), None);
        assert_ne!(ticket, earlier);
    }
}

#[test]
fn a_node_that_keeps_pausing_gets_ranges_only_once_it_is_steady() {
    let mut cluster = spread(Settings::default());
    for round in 0..8 {
        cluster.isolate(&[2]);
        cluster.run_for(3000);
        cluster.isolate(&[]);
        for _ in 0..15 {
            cluster.run_for(100);
            assert!(!leaders(&mut cluster, 0).contains(&2), "round {round}");
        }
    }
    cluster.until("n2 leads again", |it| leaders(it, 0).contains(&2));
}
