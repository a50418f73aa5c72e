//! The changes with which the commit of a transaction conflicts.

use std::time::Duration;

use bytes::Bytes;
use mesh::shared::{Answer, Call, Condition, Content, KeyOperation, MAX_OPERATIONS, Operation};
use mesh::shared::{Reply, Request, Row, Step, Value, Verb};

/// The revision at which the transactions read. All rows are older.
const SNAPSHOT: u64 = 9;

fn operation(verb: Verb, key: String) -> KeyOperation {
    KeyOperation { verb, key, value: Bytes::from_static(b"new"), flags: 0 }
}

/// Returns the step after all reads of a transaction, in a store with these rows.
fn decide(operations: Vec<KeyOperation>, rows: &[Row]) -> Step {
    let (mut operation, mut step) = Operation::begin(Request::Transact(operations), None);
    while let Step::Call(_, Call::Read { selects, .. }) = &step {
        let read = rows.iter().filter(|row| selects.iter().any(|it| it.span.contains(&row.key)));
        step = operation.advance(Answer::Rows(SNAPSHOT, read.cloned().collect()));
    }
    step
}

fn entry(key: &str, revision: u64) -> Row {
    Row { key: format!("key/{key}"), revision, value: Value::Entry(Content::default()) }
}

fn mark(key: &str, revision: u64) -> Row {
    Row { key: key.into(), revision, value: Value::Mark }
}

/// A transaction that has read some rows and is about to commit.
struct Commit {
    rows: Vec<Row>,
    conditions: Vec<Condition>,
}

impl Commit {
    fn new(operations: Vec<KeyOperation>, rows: Vec<Row>) -> Commit {
        let Step::Call(_, Call::Commit(conditions, _)) = decide(operations, &rows) else {
            panic!("there is no commit");
        };
        Commit { rows, conditions }
    }

    fn survives_write(&self, key: &str) -> bool {
        self.survives(key, entry(key, SNAPSHOT + 1))
    }

    fn survives_deletion(&self, key: &str) -> bool {
        self.survives(key, mark("deletion", SNAPSHOT + 1))
    }

    /// Returns whether the conditions hold after a row has taken the place of an entry.
    fn survives(&self, removed: &str, added: Row) -> bool {
        let removed = format!("key/{removed}");
        let others = self.rows.iter().filter(|row| row.key != removed);
        let rows = Vec::from_iter(others.chain([&added]));
        self.conditions.iter().all(|condition| match condition {
            Condition::Revision(key, revision) => {
                rows.iter().find(|row| row.key == *key).map_or(0, |row| row.revision) == *revision
            }
            Condition::NoneAfter(span, last) => {
                rows.iter().all(|row| !span.contains(&row.key) || row.revision <= *last)
            }
        })
    }
}

#[test]
fn the_largest_transaction_conflicts_only_with_changes_of_its_own_keys() {
    let keys = Vec::from_iter((0..MAX_OPERATIONS).map(|it| format!("app{}/{it}", it % 5)));
    let sets = keys.iter().map(|key| operation(Verb::Set, key.clone()));
    let rows = keys.iter().step_by(2).map(|key| entry(key, 3));
    let commit = Commit::new(sets.collect(), rows.collect());
    assert!(commit.survives_deletion("other"));
    for key in &keys {
        assert!(!commit.survives_write(key), "a write of {key}");
        assert!(commit.survives_write(&format!("{key}x")), "a write beside {key}");
    }
    assert!(keys.iter().step_by(2).all(|key| !commit.survives_deletion(key)));
}

#[test]
fn a_transaction_that_reads_a_tree_conflicts_with_other_deletions_only_if_the_tree_is_large() {
    for (count, length, is_small) in [(256, 1, true), (257, 1, false), (82, 2000, false)] {
        let keys = Vec::from_iter((0..count).map(|it| format!("app/{it:0length$}")));
        let operations = [(Verb::GetTree, "app/"), (Verb::Set, "sum")];
        let operations = operations.map(|(verb, key)| operation(verb, key.into()));
        let commit = Commit::new(operations.into(), keys.iter().map(|it| entry(it, 3)).collect());
        assert_eq!(commit.survives_deletion("other"), is_small, "{count} keys");
        assert!(!commit.survives_deletion(&keys[count - 1]));
        assert!(!commit.survives_write(&keys[0]) && !commit.survives_write("app/new"));
    }
}

#[test]
fn a_lock_conflicts_only_with_the_lock_delay_of_its_own_key() {
    let lock = operation(Verb::Lock("s".into()), "own".into());
    let commit = Commit::new(vec![lock], vec![mark("copied/alive/s", 3)]);
    let delay = |key: &str| Row {
        key: format!("copied/delay/{key}"),
        revision: SNAPSHOT + 1,
        value: Value::Delay(Duration::from_secs(15)),
    };
    assert!(commit.survives("", delay("other")));
    assert!(!commit.survives("", delay("own")));
}

#[test]
fn a_transaction_that_no_commit_can_hold_is_refused() {
    let long = (0..65).map(|it| operation(Verb::Set, format!("{it:02048}")));
    let Step::Reply(_, Reply::Failed(failures)) = decide(long.collect(), &[]) else {
        panic!("the keys are too long");
    };
    assert!(failures[0].index == 64 && failures[0].why.contains("131072 bytes"), "{failures:?}");
}
