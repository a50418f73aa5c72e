//! Commits whose writes arrive in parts.

use spanner::Settings;
use spanner_keys::{Part, Refusal, Request, Response, Transaction, View};

use crate::cluster::{Cluster, commit, exclusive, put};

fn part(transaction: Transaction, part: Part, keys: &[&str]) -> Request {
    let writes = keys.iter().map(|key| put(key, "new")).collect();
    let Request::Commit { known, writes, .. } = commit(transaction, writes) else { unreachable!() };
    Request::CommitPart { transaction, known, writes, part }
}

/// Returns a cluster in which a transaction has prepared two parts, on both sides of its anchor.
fn with_two_parts(settings: Settings) -> (Cluster, Transaction) {
    let mut cluster = Cluster::with(3, Settings { is_balancing: false, ..settings }, None, 1);
    cluster.split("m", 1);
    let transaction = cluster.begin();
    cluster.get(0, exclusive(transaction), "c");
    assert_eq!(cluster.call(0, part(transaction, Part::First, &["c", "n"])), Ok(Response::Done));
    let middle = part(transaction, Part::Middle, &["a", "d", "o"]);
    assert_eq!(cluster.call(0, middle), Ok(Response::Done));
    (cluster, transaction)
}

/// Returns the number of the transaction's keys that have a value, once all nodes are idle.
fn count_written(cluster: &mut Cluster) -> usize {
    cluster.settle();
    let keys = ["a", "c", "d", "n", "o", "z"];
    keys.iter().filter(|key| cluster.get(1, View::Strong, key).is_some()).count()
}

#[test]
fn all_parts_commit_although_ranges_split_and_move_between_them() {
    let (mut cluster, transaction) = with_two_parts(Settings::default());
    cluster.split("b", 2);
    cluster.split("o", 0);
    let outcome = cluster.call(0, part(transaction, Part::Last, &["z"]));
    assert!(matches!(outcome, Ok(Response::Committed(_))), "{outcome:?}");
    assert_eq!(count_written(&mut cluster), 6);
}

#[test]
fn no_part_commits_after_an_abort_or_a_crash_of_the_gateway() {
    for crashes in [false, true] {
        let (mut cluster, transaction) = with_two_parts(Settings::default());
        if crashes {
            cluster.crash(0);
            cluster.start(0);
        } else {
            cluster.call(0, Request::Abort(transaction.number)).unwrap();
        }
        let outcome = cluster.call(0, part(transaction, Part::Last, &["z"]));
        assert!(matches!(outcome, Err(Refusal::Aborted(_))), "{outcome:?}");
        assert_eq!(count_written(&mut cluster), 0);
    }
}

#[test]
fn the_limit_of_a_transaction_counts_all_parts() {
    // Each write has 20 bytes.
    let settings = Settings { max_transaction_bytes: 110, ..Settings::default() };
    let (mut cluster, transaction) = with_two_parts(settings);
    let outcome = cluster.call(0, part(transaction, Part::Last, &["z"]));
    assert!(matches!(outcome, Err(Refusal::TooLarge(_))), "{outcome:?}");
    assert_eq!(count_written(&mut cluster), 0);
}
