//! Commits, reads, the oracle and collections.

use bigtable_rows::{ByteRange, FamilyChange, GcRule, Read, Request, Response, Schema};
use percolator::commit::Commit;
use percolator::lab::Bigtable;
use percolator::oracle::Oracle;
use percolator::read::{Query, Reading};
use percolator::tables::{Creation, TableCheck};
use percolator::{Address, Call, Context, Error, Purpose, Replies, Step, Task, limits, oracle};

use crate::support::{CONTEXT, begin, bigtable, collect, commit, read, read_at, run_until};

/// Returns the family of each stored cell, without the table's stamp.
fn families(bigtable: &mut Bigtable, table: &str) -> Vec<String> {
    let all = Request::ReadRows(Read::new(table, ByteRange::default()));
    let Ok(Response::Page(page)) = bigtable.tables.execute(&all, 0) else { panic!() };
    let cells = page.rows.iter().filter(|row| row.key != "\0").flat_map(|row| &row.cells);
    cells.map(|cell| cell.family.to_string()).collect()
}

#[test]
fn a_transaction_that_writes_one_cell_makes_three_durable_requests_and_a_read() {
    let mut bigtable = bigtable();
    let transaction = begin(&mut bigtable, "t/a/x=1");
    // The first request has begun the transaction.
    let (sent, result) = run_until(&mut bigtable, Commit::new(transaction), 3);
    let purposes = Vec::from_iter(sent.iter().map(|it| it.purpose));
    assert_eq!(purposes, [Purpose::PrewritePrimary, Purpose::CommitPrimary]);
    assert_eq!(result.unwrap().unwrap().0, 2);
    // The commit has not changed the counter, and a snapshot at its timestamp sees it.
    let next = bigtable.timestamp();
    assert_eq!((next.0, read_at(&mut bigtable, next).unwrap()), (2, "t/a/x=1".into()));
}

#[test]
fn a_commit_that_dies_at_any_step_is_atomic_and_its_late_requests_change_nothing() {
    for calls in 0..8 {
        let mut bigtable = bigtable();
        commit(&mut bigtable, "t/a/x=0 t/b/x=0 u/c/x=0");
        let transaction = begin(&mut bigtable, "t/a/x=1 t/a/y=1 t/b/x u/c/x=1");
        let (sent, _) = run_until(&mut bigtable, Commit::new(transaction), calls);
        let has_committed = sent.iter().any(|it| it.purpose == Purpose::CommitPrimary);
        let expected =
            if has_committed { "t/a/x=1 t/a/y=1 u/c/x=1" } else { "t/a/x=0 t/b/x=0 u/c/x=0" };
        assert_eq!(read(&mut bigtable.clone()), expected, "{calls}");
        // The collection meets the locks first, and deletes the primary's record if there is one.
        commit(&mut bigtable, "t/a/x");
        collect(&mut bigtable);
        assert_eq!(read(&mut bigtable), expected[8..], "{calls}");
        commit(&mut bigtable, "t/a/y t/b/x u/c/x");
        collect(&mut bigtable);
        sent.iter().for_each(|late| _ = bigtable.execute(late));
        assert_eq!(families(&mut bigtable, "t"), ["collected"; 2], "{calls}");
        assert_eq!(families(&mut bigtable, "u"), ["collected"], "{calls}");
    }
}

#[test]
fn a_snapshot_does_not_see_a_transaction_that_began_before_it_and_commits_after_it() {
    let mut bigtable = bigtable();
    commit(&mut bigtable, "t/a/x=old");
    let (writer, snapshot) = (begin(&mut bigtable, "t/a/x=new"), bigtable.timestamp());
    let loser = begin(&mut bigtable, "t/0/x=lost t/a/x=lost");
    bigtable.run(Commit::new(writer)).unwrap();
    assert_eq!(read_at(&mut bigtable, snapshot).unwrap(), "t/a/x=old");
    let conflict = Error::Conflict(Address::new("t", "a", "x").into());
    assert_eq!(bigtable.run(Commit::new(loser)), Err(conflict));
    assert!(!families(&mut bigtable, "t").contains(&"lock".into()));
}

#[test]
fn many_columns_of_a_row_conflict_only_with_writes_of_the_same_ones() {
    for (column, conflicts) in [("a", false), ("b", true), ("c", false), ("d", true), ("f", true)] {
        let mut bigtable = bigtable();
        let wide = begin(&mut bigtable, "t/r/b=1 t/r/d=1 t/r/f=1");
        commit(&mut bigtable, &format!("t/r/{column}=2"));
        assert_eq!(bigtable.run(Commit::new(wide)).is_err(), conflicts, "{column}");
    }
}

#[test]
fn a_collection_keeps_one_version_and_refuses_older_transactions() {
    let mut bigtable = bigtable();
    commit(&mut bigtable, "t/a/x=1");
    let old = begin(&mut bigtable, "t/a/x=lost");
    commit(&mut bigtable, "t/a/x=2");
    commit(&mut bigtable, "t/a/x=3");
    collect(&mut bigtable);
    assert_eq!(families(&mut bigtable, "t"), ["collected", "data", "write"]);
    assert_eq!(read_at(&mut bigtable, old.start()), Err(Error::TooOld));
    commit(&mut bigtable, "t/a/x");
    collect(&mut bigtable);
    assert_eq!(bigtable.run(Commit::new(old)), Err(Error::TooOld));
}

#[test]
fn a_commit_without_a_response_is_resolved_or_reported_as_unknown() {
    for (is_executed, recovers) in [(true, true), (false, true), (true, false)] {
        let mut bigtable = bigtable();
        let mut task = Commit::new(begin(&mut bigtable, "t/a/x=1 u/b/x=1"));
        let (mut replies, mut is_down) = (Replies::default(), false);
        let result = loop {
            let call = match task.step(replies, CONTEXT) {
                Ok(Step::Calls(mut calls)) => calls.remove(0),
                result => break result,
            };
            let is_commit =
                matches!(&call, Call::Bigtable(it) if it.purpose == Purpose::CommitPrimary);
            is_down = is_commit || is_down && !recovers;
            let reply = (!is_down || is_commit && is_executed).then(|| bigtable.call(&call));
            let silence = || Err(bigtable_rows::Error::unknown_outcome("silence").into());
            replies = vec![reply.filter(|_| !is_down).unwrap_or_else(silence)].into();
        };
        match (is_executed, recovers) {
            (true, true) => assert!(result.is_ok()),
            (false, _) => assert_eq!(result, Err(Error::RolledBack)),
            (true, false) => assert!(matches!(result, Err(Error::Unknown(_)))),
        }
        assert_eq!(read(&mut bigtable), if is_executed { "t/a/x=1 u/b/x=1" } else { "" });
    }
}

#[test]
fn a_long_commit_renews_its_primary_lock() {
    let mut bigtable = bigtable();
    let mut task = Commit::new(begin(&mut bigtable, "t/a/x=1 t/b/x=1"));
    let (mut replies, mut renewals) = (Replies::default(), Vec::new());
    for now in (0..).step_by(600) {
        let Step::Calls(calls) = task.step(replies, Context { now, ..CONTEXT }).unwrap() else {
            break;
        };
        let is_renewal =
            |call: &Call| matches!(call, Call::Bigtable(it) if it.purpose == Purpose::Renew);
        renewals.extend(calls.iter().any(is_renewal).then_some(now));
        replies = Vec::from_iter(calls.iter().map(|call| bigtable.call(call))).into();
    }
    assert_eq!(renewals, [1_200]);
}

#[test]
fn the_lock_of_a_dead_client_expires_although_its_clock_was_far_ahead() {
    let mut bigtable = bigtable();
    let mut dead = Commit::new(begin(&mut bigtable, "t/a/x=1"));
    let step = dead.step(Replies::default(), Context { now: 1 << 40, ..CONTEXT });
    let Ok(Step::Calls(prewrite)) = step else { panic!("{step:?}") };
    bigtable.call(&prewrite[0]).unwrap();
    let next = Commit::new(begin(&mut bigtable, "t/a/x=2"));
    let (sent, result) = run_until(&mut bigtable, next, 200);
    assert!(matches!(result, Some(Ok(_))), "{result:?}");
    // It has waited for the lock's 3 s, in pauses of at most 100 ms.
    assert!(sent.iter().filter(|it| it.purpose == Purpose::CheckPrimary).count() > 30);
}

#[test]
fn requests_that_arrive_during_an_increment_form_the_next_batch() {
    let (mut bigtable, mut oracle) = (bigtable(), Oracle::new(None));
    oracle.push('a');
    let first = bigtable.call(&oracle.advance(None).operation.unwrap().into());
    assert_eq!(bigtable.timestamp().0, 2);
    "bc".chars().for_each(|waiter| oracle.push(waiter));
    assert!(oracle.advance(None).operation.is_none());
    let first = oracle.advance(Some(first));
    let second = oracle.advance(Some(bigtable.call(&first.operation.unwrap().into())));
    let all = first.granted.into_iter().chain(second.granted);
    let granted = Vec::from_iter(all.map(|(waiter, grant)| (waiter, grant.unwrap().timestamp.0)));
    assert_eq!((granted, second.operation), (vec![('a', 1), ('b', 3), ('c', 4)], None));
}

#[test]
fn a_commit_that_asks_during_a_read_of_the_counter_waits_for_the_next_read() {
    let (mut bigtable, mut oracle) = (bigtable(), Oracle::for_commits(None));
    bigtable.timestamp();
    "ab".chars().for_each(|waiter| oracle.push(waiter));
    let first = bigtable.call(&oracle.advance(None).operation.unwrap().into());
    // This snapshot may have read a cell before c has locked it.
    assert_eq!(bigtable.timestamp().0, 2);
    oracle.push('c');
    let first = oracle.advance(Some(first));
    let second = oracle.advance(Some(bigtable.call(&first.operation.unwrap().into())));
    let all = first.granted.into_iter().chain(second.granted);
    let granted = Vec::from_iter(all.map(|(waiter, grant)| (waiter, grant.unwrap().timestamp.0)));
    assert_eq!(granted, [('a', 2), ('b', 2), ('c', 3)]);
}

#[test]
fn a_commit_fails_if_the_oracle_has_gone_back() {
    let mut restored = bigtable();
    restored.timestamp();
    let transaction = begin(&mut restored.clone(), "t/a/x=1");
    let error = restored.run(Commit::new(transaction)).unwrap_err();
    assert!(error.to_string().contains("has gone back"), "{error}");
    assert_eq!(families(&mut restored, "t"), ["rollback"]);
}

#[test]
fn a_table_without_the_families_or_with_a_rule_of_garbage_collection_is_refused() {
    let mut bigtable = bigtable();
    let (table, schema) = ("plain".into(), Schema::with_families(&["data"]).unwrap());
    bigtable.tables.execute(&Request::CreateTable { table, schema, splits: vec![] }, 0).unwrap();
    let (name, gc) = ("write".into(), GcRule::MaxVersions(1));
    let changes = vec![FamilyChange::Update { name, gc }];
    bigtable.tables.execute(&Request::ModifyFamilies { table: "u".into(), changes }, 0).unwrap();
    assert_eq!(bigtable.run(TableCheck::new("t")), Ok(()));
    for (table, why) in [("plain", "without"), ("u", "garbage"), (oracle::TABLE, "own table")] {
        assert!(bigtable.run(TableCheck::new(table)).unwrap_err().to_string().contains(why));
    }
}

#[test]
fn an_oracle_is_not_created_again_beside_tables_that_have_used_one() {
    let mut bigtable = bigtable();
    let table = bigtable_rows::Name::from(oracle::TABLE);
    let delete = Request::DeleteTable { table: table.clone() };
    assert!(bigtable.tables.execute(&delete, 0).is_err());
    bigtable.tables.execute(&Request::ProtectTable { table, is_protected: false }, 0).unwrap();
    bigtable.tables.execute(&delete, 0).unwrap();
    assert!(matches!(bigtable.run(Creation::new(&["v"]).unwrap()), Err(Error::Corrupt(_))));
}

#[test]
fn the_largest_names_and_wide_rows_commit_and_pages_show_own_writes() {
    let mut bigtable = bigtable();
    let (row, column) = ("r".repeat(limits::ROW_BYTES), "c".repeat(limits::COLUMN_BYTES));
    let wide = String::from_iter((0..200).map(|it| format!("u/wide/{it}=w u/{it:03}/x=n ")));
    commit(&mut bigtable, &format!("t/{row}/{column}=1 t/{row}/{}=2 {wide}", &column[..890]));
    let mut transaction = begin(&mut bigtable, "u/000/x u/0995/x=own u/zz/x=own t/a/x=other");
    for refused in
        [(&*format!("{row}r"), "c"), ("r", &format!("{column}c")), ("", "c"), ("r", "\0c")]
    {
        assert!(transaction.write(Address::new("t", refused.0, refused.1), None).is_err());
    }
    let mut query = Query::rows("u", ByteRange::default());
    query.page_rows = 100;
    let (mut next, mut sizes) = (Some(query), Vec::new());
    while let Some(query) = next {
        let page = transaction.overlay(&query, bigtable.run(transaction.read(&query)).unwrap());
        sizes.push(page.cells.len());
        next = page.rest;
    }
    assert_eq!(sizes, [99, 101, 201]);
}

#[test]
fn the_measured_costs_are_those_of_the_formulas() {
    let measures = (percolator::lab::entries()[0].runs().unwrap().theory)(2);
    assert!(!measures.is_empty());
    measures.iter().for_each(|measure| assert!(measure.holds(), "{measure}"));
}

#[test]
fn a_primary_lock_that_returns_after_its_decision_stops_no_reader() {
    for (calls, expected) in [(1, ""), (3, "t/a/x=1")] {
        let mut bigtable = bigtable();
        let transaction = begin(&mut bigtable, "t/a/x=1");
        let (sent, _) = run_until(&mut bigtable, Commit::new(transaction), calls);
        assert_eq!(read(&mut bigtable), expected);
        // A Bigtable that has lost deletions has the cells of the prewrite again.
        let mut prewrite = sent[0].request.clone();
        let bigtable_rows::Request::CheckAndMutateRow { predicate, .. } = &mut prewrite else {
            panic!()
        };
        *predicate = bigtable_rows::Filter::BlockAll;
        bigtable.tables.execute(&prewrite, 0).unwrap();
        let reading = Reading::new(Query::rows("t", ByteRange::default()), bigtable.timestamp());
        let (_, result) = run_until(&mut bigtable, reading, 100);
        assert!(result.is_some(), "The reader does not end.");
        assert_eq!(read(&mut bigtable), expected);
    }
}
