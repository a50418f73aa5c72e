//! Crashes after every change of a file in a split, a merge, a move and a recovery, and the stories
//! in which other table stores have lost or revived cells.

use bigtable::{Call, Settings};
use bigtable_rows::{
    Aggregator, FamilyChange, GcRule, Mutation, Read, Request, RowSet, Schema, TimeRange,
};
use model::NodeId;

use crate::cluster::{Cluster, tiny};

const ROWS: [&str; 4] = ["a", "b", "y", "z"];

/// Returns a cluster whose table also has the sum `s`, and the family `two` with two versions.
fn start() -> Cluster {
    let mut cluster = Cluster::with_table(2, tiny());
    let create =
        |name: &str, gc, aggregator| FamilyChange::Create { name: name.into(), gc, aggregator };
    let changes = vec![
        create("s", GcRule::Never, Some(Aggregator::Sum)),
        create("two", GcRule::MaxVersions(2), None),
    ];
    cluster.request(Request::ModifyFamilies { table: "t".into(), changes }).unwrap();
    cluster.pass(1);
    cluster.move_row("a", NodeId(0));
    cluster
}

/// Adds 1 to the sum of each row. A lost write shows in it, and so does one that is replayed twice.
fn add(cluster: &mut Cluster) {
    let add =
        Mutation::AddToCell { family: "s".into(), qualifier: "".into(), timestamp: 0, input: 1 };
    ROWS.iter().for_each(|row| cluster.mutate(row, add.clone()).unwrap());
}

fn last_bytes(cluster: &mut Cluster) -> Vec<u8> {
    let rows = cluster.read(Read::new("t", RowSet::all())).unwrap();
    rows.iter().flat_map(|row| &row.cells).map(|cell| *cell.value.last().unwrap()).collect()
}

/// Runs a story once for each node and each change of a file after `prepare`, with a crash there.
/// The story starts with sums in an SSTable and in the log. Returns the number of crashes.
fn crash_everywhere(prepare: fn(&mut Cluster), begin: fn(&mut Cluster)) -> usize {
    let run = |victim: NodeId, changes: usize| {
        let mut cluster = start();
        add(&mut cluster);
        cluster.compact();
        prepare(&mut cluster);
        add(&mut cluster);
        begin(&mut cluster);
        cluster.crash = Some((victim, changes));
        cluster.pass(4);
        let has_crashed = cluster.crash.take().is_none();
        cluster.pass(3);
        add(&mut cluster);
        assert_eq!(last_bytes(&mut cluster), [3; 4], "{victim} after {changes} changes");
        has_crashed
    };
    NodeId::first(2).map(|victim| (1..).take_while(|changes| run(victim, *changes)).count()).sum()
}

#[test]
fn a_crash_in_a_split_or_in_the_compaction_of_a_half_loses_nothing() {
    let begin = |cluster: &mut Cluster| {
        cluster.send(NodeId(1), Call::Split { table: "t".into(), row: "m".into() });
        cluster.send(NodeId(1), Call::Compact { table: "t".into() });
    };
    assert!(crash_everywhere(|_| {}, begin) >= 10);
}

#[test]
fn a_crash_in_a_move_loses_nothing() {
    let begin = |cluster: &mut Cluster| {
        cluster.send(NodeId(1), Call::Move { table: "t".into(), row: "a".into(), to: NodeId(1) });
    };
    assert!(crash_everywhere(|_| {}, begin) >= 8);
}

#[test]
fn a_crash_in_a_merge_loses_nothing() {
    let prepare = |cluster: &mut Cluster| {
        let mut random = model::Random::new(1);
        for row in 0..12 {
            let value = Vec::from_iter((0..50).flat_map(|_| random.bits().to_le_bytes()));
            cluster.put(&format!("m{row:02}"), &value);
        }
        cluster.compact();
        assert!(cluster.overview().tablets.len() > 2);
        cluster.request(Request::DropRowRange { table: "t".into(), prefix: "m".into() }).unwrap();
        cluster.call(Call::Compact { table: "t".into() });
    };
    assert!(crash_everywhere(prepare, |_| {}) >= 8);
}

#[test]
fn a_crash_in_a_recovery_loses_nothing() {
    assert!(crash_everywhere(|_| {}, |cluster| cluster.restart(NodeId(0))) >= 6);
}

#[test]
fn the_log_of_a_former_server_is_not_replayed() {
    for path in [&[1][..], &[1, 0]] {
        let mut cluster = start();
        add(&mut cluster);
        cluster.put("deleted", b"x");
        path.iter().for_each(|node| cluster.move_row("a", NodeId(*node)));
        cluster.mutate("deleted", Mutation::DeleteFromRow).unwrap();
        cluster.restart(NodeId(0));
        assert_eq!(last_bytes(&mut cluster), [1; 4]);
    }
}

#[test]
fn a_recovery_does_not_revive_a_table_that_was_deleted() {
    let mut cluster = Cluster::with_table(1, Settings::default());
    cluster.put("a", b"x");
    cluster.request(Request::DeleteTable { table: "t".into() }).unwrap();
    let schema = Schema::with_families(&["f"]).unwrap();
    cluster.request(Request::CreateTable { table: "t".into(), schema, splits: vec![] }).unwrap();
    cluster.restart(NodeId(0));
    assert!(last_bytes(&mut cluster).is_empty());
    assert_eq!(cluster.count_files("sstables/"), 0);
}

#[test]
fn a_deletion_does_not_hide_a_later_write_with_an_older_timestamp() {
    let mut cluster = start();
    cluster.mutate("a", Mutation::set("f", "", 9_000, [1].as_slice())).unwrap();
    cluster.compact();
    cluster.mutate("a", Mutation::delete("f", "", TimeRange::default())).unwrap();
    cluster.move_row("a", NodeId(1));
    cluster.put("a", &[2]);
    assert_eq!(last_bytes(&mut cluster), [2]);
    cluster.compact();
    assert_eq!(last_bytes(&mut cluster), [2]);
}

#[test]
fn garbage_returns_after_a_deletion_unless_it_was_compacted() {
    for (is_compacted, expected) in [(false, &[2, 1][..]), (true, &[2])] {
        let mut cluster = start();
        for version in 1..=3 {
            let set = Mutation::set("two", "", i64::from(version) * 1_000, vec![version]);
            cluster.mutate("a", set).unwrap();
        }
        if is_compacted {
            cluster.compact();
        }
        cluster.mutate("a", Mutation::delete("two", "", TimeRange::new(3_000, 4_000))).unwrap();
        assert_eq!(last_bytes(&mut cluster), expected);
    }
}
