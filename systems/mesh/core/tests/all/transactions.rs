//! The commits of the largest transactions.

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

fn holds(conditions: &[Condition], rows: &[Row]) -> bool {
    conditions.iter().all(|condition| match condition {
        Condition::Revision(key, revision) => {
            rows.iter().find(|row| row.key == *key).map_or(0, |row| row.revision) == *revision
        }
        Condition::NoneAfter(span, last) => {
            rows.iter().all(|row| !span.contains(&row.key) || row.revision <= *last)
        }
    })
}

#[test]
fn a_commit_with_fewer_conditions_than_keys_notices_a_change_of_each_key() {
    let keys = Vec::from_iter((0..MAX_OPERATIONS).map(|it| format!("app{}/{it}", it % 5)));
    let entry = |key: &str, revision| Row {
        key: format!("key/{key}"),
        revision,
        value: Value::Entry(Content::default()),
    };
    let rows = Vec::from_iter(keys.iter().step_by(2).map(|key| entry(key, 3)));
    let sets = keys.iter().map(|key| operation(Verb::Set, key.clone()));
    let Step::Call(_, Call::Commit(conditions, _)) = decide(sets.collect(), &rows) else {
        panic!("there is no commit");
    };
    assert!(conditions.len() < keys.len());
    let holds_after = |removed: &str, added: Row| {
        let others = rows.iter().filter(|row| row.key != format!("key/{removed}"));
        holds(&conditions, &Vec::from_iter(others.cloned().chain([added])))
    };
    assert!(holds_after("", entry("app2x", SNAPSHOT + 1)), "another directory is no conflict");
    for key in &keys {
        assert!(!holds_after(key, entry(key, SNAPSHOT + 1)), "a write of {key}");
    }
    let deletion = Row { key: "deletion".into(), revision: SNAPSHOT + 1, value: Value::Mark };
    assert!(!holds_after(&keys[0], deletion));
}

#[test]
fn a_transaction_that_no_commit_can_hold_is_refused() {
    let locks = (0..65).map(|it| operation(Verb::Lock(it.to_string()), it.to_string()));
    let long = (0..65).map(|it| operation(Verb::Set, format!("{it:02048}")));
    for (operations, limit) in [(locks.collect(), "64 sessions"), (long.collect(), "131072 bytes")]
    {
        let Step::Reply(_, Reply::Failed(failures)) = decide(operations, &[]) else {
            panic!("{limit} are exceeded");
        };
        assert!(failures[0].index == 64 && failures[0].why.contains(limit), "{failures:?}");
    }
}
