//! A survivor goes on alone, with all of each transaction or none of it.

use spanner::{Record, Settings};
use spanner_keys::{Request, Response, View, Write};

use crate::cluster::{Cluster, bytes, commit, put, shared, span};
use crate::commits::{two_phases, two_ranges};
use crate::ranges::{count, rows};

fn both(cluster: &mut Cluster, node: u16) -> [String; 2] {
    ["a", "z"].map(|key| cluster.get(node, View::Strong, key).unwrap())
}

#[test]
fn a_survivor_keeps_all_rows_and_takes_new_members() {
    let mut cluster = Cluster::with(3, Settings::tiny(), None, 1);
    let before = cluster.write(0, rows(60));
    cluster.run_for(3000);
    assert!(!cluster.take_over(2).unwrap().contains("undone"));
    assert_eq!(count(&mut cluster, 2), 60);
    assert!(cluster.write(2, rows(70)) > before);
    let [new, _] = [cluster.join(), cluster.join()];
    cluster.run_for(15_000);
    cluster.crash(2);
    assert_eq!(count(&mut cluster, new), 70);
}

#[test]
fn commits_that_one_replica_has_missed_are_undone_in_the_other() {
    for (lagging, has_checkpoint) in [(0, false), (1, false), (0, true), (1, true)] {
        let mut cluster = two_ranges(None);
        cluster.run_for(600);
        let range = cluster.routes(0)[lagging].range;
        cluster.hold(&format!(">n2 {range} "));
        for value in ["1", "2"] {
            cluster.write(0, vec![put("a", value), put("z", value)]);
        }
        cluster.run_for(1000);
        if has_checkpoint {
            cluster.checkpoint(2);
        }
        assert!(cluster.take_over(2).unwrap().contains("undone"));
        assert_eq!(both(&mut cluster, 2), ["0", "0"]);
    }
}

#[test]
fn no_moment_of_the_loss_tears_a_transaction() {
    let mut kept = 0;
    for run in 0..budget::quick_or_long(45, 600) {
        let mut cluster = if run % 4 == 0 { two_phases(None) } else { two_ranges(None) };
        cluster.run_for(100 + run);
        cluster.world().faults = 15;
        for value in 1..=3 {
            let writes = ["a", "z"].map(|key| put(key, &value.to_string()));
            let request = commit(cluster.begin(), writes.into());
            cluster.submit(value % 3, request);
            cluster.run_for(1 + run % 15 * (run % 15));
        }
        cluster.world().faults = 0;
        let survivor = cluster.draw(3) as u16;
        cluster.take_over(survivor).unwrap();
        let [first, second] = both(&mut cluster, survivor);
        assert_eq!(first, second, "run {run}");
        kept += u32::from(first != "0");
        cluster.write(survivor, vec![put("a", "9"), put("z", "9")]);
    }
    assert!(kept > 0, "Some survivor has a whole commit.");
}

#[test]
fn a_node_that_lacks_a_range_refuses() {
    let mut cluster = Cluster::with(5, Settings::tiny(), None, 1);
    cluster.write(0, rows(60));
    cluster.run_for(10_000);
    let why = cluster.take_over(0).unwrap_err();
    assert!(why.contains("no replica of the range"), "{why}");
}

#[test]
fn all_ranges_go_back_to_the_end_of_one_that_lags() {
    // As with a value of a sequence and its row, no log shows that the second needs the first.
    let mut cluster = with_missed_write();
    cluster.write(0, vec![put("a", "1")]);
    cluster.write(0, vec![put("b", "2"), put("y", "2")]);
    cluster.run_for(100);
    assert!(cluster.take_over(2).unwrap().contains("undone"));
    assert_eq!(both(&mut cluster, 2), ["0", "0"]);
}

#[test]
fn an_acknowledged_commit_survives_without_its_second_phase() {
    let mut cluster = two_phases(None);
    let range = cluster.routes(0)[1].range;
    cluster.hold(&format!("n0>n1 {range} "));
    cluster.write(2, vec![put("a", "1"), put("z", "1")]);
    cluster.run_for(20);
    assert!(!cluster.take_over(2).unwrap().contains("undone"));
    assert_eq!(both(&mut cluster, 2), ["1", "1"]);
}

/// Returns a cluster in which n2 has missed a write of `z`, and gets no more of that range.
fn with_missed_write() -> Cluster {
    let mut cluster = two_ranges(None);
    cluster.run_for(600);
    let range = cluster.routes(0)[1].range;
    cluster.hold(&format!(">n2 {range} "));
    cluster.write(0, vec![put("z", "1")]);
    cluster
}

#[test]
fn a_range_that_lags_is_noticed_without_a_commit_in_two_ranges() {
    let mut cluster = with_missed_write();
    for _ in 0..3 {
        cluster.write(0, vec![put("a", "1")]);
        cluster.run_for(3000);
    }
    cluster.checkpoint(2);
    assert!(cluster.take_over(2).unwrap().contains("undone"));
    assert_eq!(both(&mut cluster, 2), ["0", "0"]);
}

#[test]
fn a_commit_is_undone_with_the_write_that_it_has_read() {
    let mut cluster = with_missed_write();
    let transaction = cluster.begin();
    for key in ["z", "a"] {
        cluster.get(0, shared(transaction), key);
    }
    cluster.call(0, commit(transaction, vec![put("a", "1")])).unwrap();
    cluster.run_for(200);
    cluster.checkpoint(2);
    cluster.take_over(2).unwrap();
    assert_eq!(both(&mut cluster, 2), ["0", "0"]);
}

#[test]
fn a_survivor_of_every_quorum_loses_nothing_although_a_range_is_idle() {
    for has_checkpoint in [false, true] {
        let mut cluster = two_ranges(None);
        cluster.split("zz", 1);
        cluster.crash(1);
        for value in ["1", "2", "3"] {
            cluster.run_for(3300);
            cluster.write(0, vec![put("a", "alone")]);
            cluster.write(0, vec![put("a", value), put("z", value)]);
        }
        if has_checkpoint {
            cluster.checkpoint(2);
        }
        assert!(!cluster.take_over(2).unwrap().contains("undone"));
        assert_eq!(both(&mut cluster, 2), ["3", "3"]);
    }
}

#[test]
fn a_survivor_of_every_quorum_keeps_the_commits_around_recent_splits() {
    for seed in 0..budget::quick_or_long(20, 400) {
        let mut cluster = Cluster::with(3, Settings::default(), None, seed);
        let mut tickets = Vec::new();
        cluster.world().faults = 15;
        for number in 0..12 {
            if number == 9 {
                cluster.world().faults = 0;
                cluster.crash(0);
            }
            let node = 1 + cluster.draw(2) as u16;
            if number < 4 {
                cluster.submit(node, Request::Split(bytes(&format!("k{number:02}"))));
            }
            let keys = [format!("a{number:02}"), format!("k{number:02}")];
            let request = commit(cluster.begin(), keys.iter().map(|key| put(key, "1")).collect());
            tickets.push((keys, cluster.submit(node, request)));
            let pause = cluster.draw(20);
            cluster.run_for(pause as u64);
        }
        let mut acknowledged = Vec::new();
        for (keys, ticket) in tickets {
            if let Ok(Response::Committed(_)) = cluster.finish(ticket) {
                acknowledged.extend(keys);
            }
        }
        assert!(!acknowledged.is_empty());
        // The leaders of idle ranges must bring the survivor up to date, too.
        for key in &acknowledged {
            cluster.get(2, View::Strong, key);
        }
        if seed % 2 == 0 {
            cluster.checkpoint(2);
        }
        let loss = cluster.take_over(2).unwrap();
        assert!(!loss.contains("undone"), "seed {seed}: {loss}");
        assert!(acknowledged.iter().all(|key| cluster.get(2, View::Strong, key).is_some()));
    }
}

#[test]
fn an_idle_range_in_a_log_of_format_1_undoes_nothing() {
    let mut cluster = with_missed_write();
    cluster.write(0, vec![put("a", "1")]);
    cluster.run_for(200);
    cluster.checkpoint(2);
    let disk = cluster.disks.get_mut(&2).unwrap();
    disk.retain(|record| !matches!(record, Record::Aligned | Record::Trace(..)));
    assert!(cluster.take_over(2).unwrap().contains("an earlier version"));
    assert_eq!(both(&mut cluster, 2), ["1", "0"]);
}

/// Returns two ranges whose old versions are soon collected.
fn with_short_retention() -> Cluster {
    let retention = Settings::tiny().retention;
    let settings = Settings { is_balancing: false, retention, ..Settings::default() };
    let mut cluster = Cluster::with(3, settings, None, 1);
    cluster.lead("", 0);
    cluster.split("m", 1);
    cluster.write(2, vec![put("a", "0"), put("z", "0")]);
    cluster.run_for(10_000);
    cluster
}

#[test]
fn a_torn_removal_is_noticed_after_its_collection() {
    let deletes = ["a", "z"].map(|key| Write::Delete(bytes(key)));
    for removal in [deletes.to_vec(), vec![Write::Clear(span("a", "zz"))]] {
        for (lagging, other_key) in [(0, "y"), (1, "b")] {
            let mut cluster = with_short_retention();
            let range = cluster.routes(0)[lagging].range;
            cluster.hold(&format!(">n2 {range} "));
            cluster.write(0, removal.clone());
            cluster.run_for(8000);
            cluster.checkpoint(2);
            // It hides the time of the range's last change.
            cluster.write(0, vec![put(other_key, "1")]);
            cluster.run_for(100);
            let why = cluster.take_over(2).unwrap_err();
            assert!(why.contains("has discarded the versions"), "{why}");
        }
    }
}

#[test]
fn a_range_that_was_idle_for_longer_than_the_retention_does_not_lag() {
    for millis in (0..3000).step_by(150) {
        let mut cluster = with_short_retention();
        cluster.write(2, vec![put("a", "1")]);
        cluster.run_for(20 + millis);
        assert!(!cluster.take_over(2).unwrap().contains("undone"), "{millis}");
        assert_eq!(both(&mut cluster, 2), ["1", "0"]);
    }
}

/// The sample is a checkpoint of n2 right after a commit in two of three ranges.
#[test]
fn a_checkpoint_of_format_2_shows_that_its_last_commit_is_whole() {
    let mut cluster = Cluster::stopped(3, Settings::default(), None, 1);
    cluster.disks.insert(2, postcard::from_bytes(include_bytes!("../samples/format-2")).unwrap());
    assert!(cluster.take_over(2).unwrap().contains("kept whole"));
    assert_eq!(both(&mut cluster, 2), ["1", "1"]);
}

#[test]
fn a_review_learns_which_keys_may_lag() {
    let mut cluster = with_missed_write();
    cluster.write(0, vec![put("a", "1")]);
    cluster.run_for(100);
    let outcome = cluster.take_over_reviewed(2, |rows| {
        let note = |key: &str| (bytes(key), bytes(&rows.may_lag(key.as_bytes()).to_string()));
        Some(vec![note("a"), note("z")])
    });
    outcome.unwrap();
    assert_eq!(both(&mut cluster, 2), ["false", "true"]);
}
