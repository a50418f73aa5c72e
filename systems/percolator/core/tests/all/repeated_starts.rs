//! Transactions that begin at the same timestamp as one whose cells were restored.

use bigtable_rows::{ByteRange, Request};
use percolator::commit::Commit;
use percolator::lab::Bigtable;
use percolator::read::{Query, Reading};
use percolator::{Call, Context, Error, Purpose, Replies, Step, Task, Timestamp};

use crate::support::{CONTEXT, begin, bigtable, commit, read, run_until};
use crate::tables::restore;

/// The calls of a commit of two rows, up to its commit point.
const COMMITTED: usize = 4;

/// Returns a new database with the cells of a first transaction whose client has died.
fn with_unfinished(writes: &str, calls: usize) -> Bigtable {
    let mut source = bigtable();
    let transaction = begin(&mut source, writes);
    run_until(&mut source, Commit::new(transaction), calls);
    restore(&mut source)
}

/// Commits at a later time of day. If `is_cut_off`, no prewrite gets its response.
fn commit_later(it: &mut Bigtable, writes: &str, is_cut_off: bool) -> Result<Timestamp, Error> {
    let mut task = Commit::new(begin(it, writes));
    let mut replies = Replies::default();
    loop {
        let calls = match task.step(replies, Context { now: 1, ..CONTEXT })? {
            Step::Calls(calls) => calls,
            Step::Done(commit) => return Ok(commit),
        };
        let reply = |call: &Call| match (call, it.call(call)) {
            (Call::Bigtable(sent), _) if is_cut_off && sent.purpose == Purpose::PrewritePrimary => {
                Err(bigtable_rows::Error::unknown_outcome("it is silent").into())
            }
            (_, reply) => reply,
        };
        replies = Vec::from_iter(calls.iter().map(reply)).into();
    }
}

#[test]
fn a_transaction_takes_effect_whole_or_not_at_all_and_so_does_the_restored_one() {
    let subsets = |value: &'static str| {
        (1..8).map(move |set: usize| {
            let rows = ["a", "b", "c"].into_iter().enumerate().filter(|it| set >> it.0 & 1 == 1);
            Vec::from_iter(rows.map(|(_, row)| format!("t/{row}/x={value}"))).join(" ")
        })
    };
    for (old, new) in subsets("old").flat_map(|old| subsets("new").map(move |it| (old.clone(), it)))
    {
        for (calls, is_cut_off) in (1..7).flat_map(|calls| [(calls, false), (calls, true)]) {
            let mut expected = with_unfinished(&old, calls);
            let mut target = expected.clone();
            (0..2).for_each(|_| _ = expected.timestamp());
            read(&mut expected);
            if commit_later(&mut target, &new, is_cut_off).is_ok() {
                commit(&mut expected, &new);
            }
            assert_eq!(read(&mut target), read(&mut expected), "{old} for {calls} calls; {new}");
        }
    }
}

#[test]
fn a_restored_lock_with_the_same_primary_is_not_taken_for_an_own_one() {
    let mut target = with_unfinished("t/a/x=old", 1);
    assert_eq!(commit_later(&mut target, "t/a/x=new t/a/y=new", false), Err(Error::TooOld));
    commit(&mut target, "t/a/x=new t/a/y=new");
    assert_eq!(read(&mut target), "t/a/x=new t/a/y=new");
}

#[test]
fn an_abort_spares_a_restored_lock_whose_transaction_has_committed() {
    let mut target = with_unfinished("t/b/x=old t/c/x=old", COMMITTED);
    assert!(commit_later(&mut target, "t/a/x=new t/b/x=new t/c/x=new", false).is_err());
    assert_eq!(read(&mut target), "t/b/x=old t/c/x=old");
}

#[test]
fn a_commit_does_not_revive_a_restored_transaction_that_was_rolled_back() {
    let mut source = bigtable();
    let transaction = begin(&mut source, "t/b/x=old t/c/x=old");
    run_until(&mut source, Commit::new(transaction), 2);
    let primary = Reading::new(Query::rows("t", ByteRange::single(b"b")), source.timestamp());
    source.run(primary).unwrap();
    let mut target = restore(&mut source);
    let has_committed = commit_later(&mut target, "t/a/x=new t/b/x=new", false).is_ok();
    assert_eq!(read(&mut target), if has_committed { "t/a/x=new t/b/x=new" } else { "" });
}

#[test]
fn a_late_clean_up_of_a_restored_lock_spares_a_new_one() {
    let mut target = with_unfinished("t/b/x=old t/c/x=old", 2);
    let transaction = begin(&mut target, "t/a/x=new t/c/x=new");
    let reading = Reading::new(Query::rows("t", ByteRange::default()), target.timestamp());
    let (mut clean_up, _) = run_until(&mut target, reading, usize::MAX);
    let (sent, _) = run_until(&mut target, Commit::new(transaction), COMMITTED);
    assert_eq!(sent.last().unwrap().purpose, Purpose::CommitPrimary);
    clean_up.retain(|it| matches!(it.request, Request::CheckAndMutateRow { .. }));
    assert!(!clean_up.is_empty());
    for late in &clean_up {
        target.tables.execute(&late.request, 0).unwrap();
    }
    assert_eq!(read(&mut target), "t/a/x=new t/c/x=new");
}
