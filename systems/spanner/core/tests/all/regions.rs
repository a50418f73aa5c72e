//! Replicas keep apart, leaders stay in the preferred region, and stale reads stay in their own.

use std::collections::BTreeSet;

use model::NodeId;
use served::Served;
use spanner::{Locality, Route, Settings};
use spanner_keys::View;

use crate::cluster::{Cluster, put};
use crate::ranges::{count, rows};

/// Returns nodes at places such as `east/a/1`. The region `east` is preferred.
fn cluster_at(places: &[&str], settings: Settings) -> Cluster {
    let mut cluster = Cluster::stopped(places.len(), settings, None, 1);
    for (node, place) in (0..).zip(places) {
        let mut locality = Locality::default();
        let mut names = place.split('/').map(String::from);
        locality.region = names.next().unwrap();
        locality.zone = names.next().unwrap_or_default();
        locality.host = names.next().unwrap_or_default();
        locality.is_preferred = locality.region == "east";
        cluster.localities.insert(node, locality);
        cluster.start(node);
    }
    cluster
}

fn small_ranges() -> Settings {
    Settings { merge_delay: 10_000, ..Settings::tiny() }
}

/// Waits until every range passes a test, and checks that nothing moves after that.
fn settle_on(cluster: &mut Cluster, node: u16, holds: impl Fn(&Route) -> bool) {
    let moves = |cluster: &Cluster| {
        cluster.running().into_iter().map(|it| cluster.node(it).counts().moves).sum::<u64>()
    };
    cluster.until("the ranges are placed and stay so", |it| {
        let before = moves(it);
        it.run_for(2000);
        let routes = it.routes(node);
        routes.len() > 2 && routes.iter().all(&holds) && moves(it) == before
    });
    for node in cluster.running() {
        let gauges = cluster.node(node).report().gauges;
        assert!(gauges.iter().any(|it| (it.0, it.2) == ("ranges_misplaced", 0)), "{gauges:?}");
    }
}

/// Returns the first parts of the places of a range's replicas, in order.
fn spread(route: &Route, places: &[&str], parts: usize) -> Vec<String> {
    let place =
        |node: &NodeId| Vec::from_iter(places[node.index()].split('/').take(parts)).join("/");
    let mut names = Vec::from_iter(route.replicas.iter().map(place));
    names.sort();
    names
}

#[test]
fn ranges_spread_over_regions_survive_the_loss_of_one_and_return_to_it() {
    let places = ["west", "west", "east", "east", "north", "north"];
    let mut cluster = cluster_at(&places, small_ranges());
    cluster.write(0, rows(60));
    let is_home = |route: &Route| {
        spread(route, &places, 1) == ["east", "north", "west"]
            && places[route.leader.index()] == "east"
    };
    settle_on(&mut cluster, 0, is_home);
    cluster.crash(2);
    cluster.crash(3);
    assert_eq!(count(&mut cluster, 4), 60);
    settle_on(&mut cluster, 0, |route| {
        let regions = spread(route, &places, 1);
        regions == ["north", "north", "west"] || regions == ["north", "west", "west"]
    });
    cluster.start(2);
    cluster.start(3);
    settle_on(&mut cluster, 0, is_home);
    assert_eq!(count(&mut cluster, 2), 60);
}

#[test]
fn replicas_share_no_zone_or_host_although_that_is_unbalanced() {
    let zones = ["r/a/1", "r/a/2", "r/a/3", "r/b/4", "r/c/5"];
    let hosts = ["r/a/1", "r/a/1", "r/a/1", "r/a/2", "r/a/3"];
    for (places, parts) in [(zones, 2), (hosts, 3)] {
        let mut cluster = cluster_at(&places, small_ranges());
        cluster.write(0, rows(60));
        settle_on(&mut cluster, 0, |route| {
            let distinct = BTreeSet::from_iter(spread(route, &places, parts));
            route.replicas.len() == 3 && distinct.len() == 3
        });
    }
}

#[test]
fn the_only_replica_moves_to_the_preferred_region() {
    let places = ["west", "north", "east"];
    let mut cluster = cluster_at(&places, Settings { replication: 1, ..small_ranges() });
    cluster.write(0, rows(60));
    settle_on(&mut cluster, 0, |route| route.replicas == [NodeId(2)]);
}

#[test]
fn a_stale_read_needs_no_leader_and_a_recent_one_goes_there() {
    let places = ["east", "west", "west", "north"];
    let mut cluster = cluster_at(&places, Settings::default());
    cluster.until("the range is placed", |it| {
        let is_placed = |route: &Route| route.leader == NodeId(0) && route.replicas.len() == 3;
        it.routes(0).first().is_some_and(is_placed)
    });
    let replicas = cluster.routes(0).remove(0).replicas;
    let [follower, gateway] = if replicas.contains(&NodeId(1)) { [1, 2] } else { [2, 1] };
    let first = cluster.write(0, vec![put("k", "old")]);
    cluster.run_for(100);
    cluster.hold(&format!("n0>n{follower} r1 "));
    let second = cluster.write(0, vec![put("k", "new")]);
    assert_eq!(cluster.get(gateway, View::At(second), "k").as_deref(), Some("new"));
    assert_eq!(cluster.node(follower).counts().local_reads, 0);
    cluster.hold(">n0 r1 Read");
    assert_eq!(cluster.get(gateway, View::At(first), "k").as_deref(), Some("old"));
    assert_eq!(cluster.node(follower).counts().local_reads, 1);
    cluster.take_held();
    cluster.hold("Stale Read");
    assert_eq!(cluster.get(gateway, View::At(first), "k").as_deref(), Some("old"));
}

#[test]
fn the_latencies_across_regions_are_those_of_their_round_trips() {
    let measures = spanner::lab::measure_regions();
    assert!(measures.iter().all(|it| it.holds()), "{measures:#?}");
}
