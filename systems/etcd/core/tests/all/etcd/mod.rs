//! Tests of the store's behaviour: one for each rule of etcd's API.

mod events;
mod upgrade;

use bytes::Bytes;
use replica::Machine;
use store::etcd::*;

fn bytes(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

fn one(key: &'static str) -> Keys {
    Keys::One(bytes(key))
}

fn keys(key: &'static str, range_end: &'static str) -> Keys {
    Keys::new(bytes(key), bytes(range_end))
}

fn put(key: &'static str, value: &'static str) -> Put {
    Put::new(bytes(key), bytes(value))
}

fn delete(keys: Keys) -> DeleteRange {
    DeleteRange { keys, prev_kv: false }
}

fn read(key: &'static str) -> Operation {
    Operation::Range(Range::new(one(key)))
}

fn compare(keys: Keys, relation: Relation, operand: Operand) -> Compare {
    Compare { keys, relation, operand }
}

/// Creates a store and writes these entries in order, from revision 2 on.
fn store(entries: &[(&'static str, &'static str)]) -> Etcd {
    let mut etcd = Etcd::default();
    for (key, value) in entries {
        etcd.apply(Command::Put(put(key, value)), 0);
    }
    etcd
}

fn range(etcd: &Etcd, range: Range) -> RangeReply {
    match etcd.query(&Query::Range(range)) {
        Reply::Range(reply) => reply,
        other => panic!("unexpected reply to a range: {other}"),
    }
}

fn range_error(etcd: &Etcd, range: Range) -> Error {
    match etcd.query(&Query::Range(range)) {
        Reply::Refused(error) => error,
        other => panic!("expected a refusal, not {other}"),
    }
}

fn get(etcd: &Etcd, key: &'static str) -> Option<KeyValue> {
    range(etcd, Range::new(one(key))).kvs.pop()
}

fn txn(etcd: &mut Etcd, txn: Txn) -> TxnReply {
    match etcd.apply(Command::Txn(txn), 0) {
        Reply::Txn(reply) => reply,
        other => panic!("unexpected reply to a transaction: {other}"),
    }
}

fn then<const N: usize>(operations: [Operation; N]) -> Txn {
    Txn { success: operations.into(), ..Txn::default() }
}

fn names(reply: &RangeReply) -> Vec<&str> {
    reply.kvs.iter().map(|kv| str::from_utf8(&kv.key).unwrap()).collect()
}

#[test]
fn a_new_store_has_revision_1() {
    assert_eq!(Etcd::default().revision(), 1);
    assert_eq!(range(&Etcd::default(), Range::new(one("a"))).revision, 1);
}

#[test]
fn all_writes_of_a_transaction_share_one_revision() {
    let mut etcd = store(&[("old", "")]);
    let operations = [
        Operation::Put(put("a", "1")),
        Operation::Put(put("b", "1")),
        Operation::DeleteRange(delete(one("old"))),
    ];
    assert_eq!(txn(&mut etcd, then(operations)).revision, 3);
    assert_eq!(etcd.revision(), 3);
    assert_eq!(get(&etcd, "a").unwrap().mod_revision, 3);
    assert_eq!(get(&etcd, "b").unwrap().mod_revision, 3);
}

#[test]
fn a_request_without_writes_creates_no_revision() {
    let mut etcd = store(&[("a", "1")]);
    let never = compare(one("a"), Relation::Equal, Operand::Version(9));
    let write = [Operation::Put(put("a", "2"))].into();
    let failed = Txn { compare: [never].into(), success: write, failure: [].into() };
    let nothing = then([Operation::DeleteRange(delete(one("b")))]);
    for request in [Txn::default(), failed, nothing] {
        assert_eq!(txn(&mut etcd, request).revision, 2);
    }
    let reply = etcd.apply(Command::DeleteRange(delete(keys("b", "z"))), 0);
    let expected = DeleteRangeReply { revision: 2, deleted: 0, prev_kvs: [].into() };
    assert_eq!(reply, Reply::DeleteRange(expected));
    assert_eq!(etcd.revision(), 2);
}

#[test]
fn a_recreated_key_has_new_revisions_and_version_1() {
    let numbers =
        |etcd: &Etcd| get(etcd, "a").map(|kv| (kv.create_revision, kv.mod_revision, kv.version));
    let mut etcd = store(&[("a", "1")]);
    assert_eq!(numbers(&etcd), Some((2, 2, 1)));
    etcd.apply(Command::Put(put("a", "2")), 0);
    assert_eq!(numbers(&etcd), Some((2, 3, 2)));
    etcd.apply(Command::DeleteRange(delete(one("a"))), 0);
    assert_eq!(numbers(&etcd), None);
    etcd.apply(Command::Put(put("a", "3")), 0);
    assert_eq!(numbers(&etcd), Some((5, 5, 1)));
}

#[test]
fn a_range_returns_the_current_revision_even_if_it_reads_an_older_one() {
    let etcd = store(&[("a", "1"), ("a", "2"), ("a", "3")]);
    let old = range(&etcd, Range { revision: 2, ..Range::new(one("a")) });
    assert_eq!((old.revision, &old.kvs[0].value[..]), (4, &b"1"[..]));
}

#[test]
fn a_range_end_selects_one_key_a_prefix_the_rest_or_all() {
    let etcd = store(&[("\0", ""), ("a", ""), ("aa", ""), ("ab", ""), ("b", "")]);
    let found = |key, end| range(&etcd, Range::new(keys(key, end))).count;
    assert_eq!(found("a", ""), 1);
    assert_eq!(found("a", "b"), 3);
    assert_eq!(found("ab", "\0"), 2);
    assert_eq!(found("\0", "\0"), 5);
    assert_eq!(found("b", "a"), 0, "An end before the key is an empty range, not an error.");
    assert_eq!(found("a", "a"), 0);
}

#[test]
fn the_count_ignores_limit_and_filters() {
    let etcd = store(&[("a", ""), ("b", ""), ("c", "")]);
    let all = || Range::new(keys("a", "z"));
    let some = range(&etcd, Range { limit: 2, ..all() });
    assert_eq!((names(&some), some.more, some.count), (vec!["a", "b"], true, 3));
    let exact = range(&etcd, Range { limit: 3, ..all() });
    assert_eq!((exact.kvs.len(), exact.more, exact.count), (3, false, 3));
    let late = range(&etcd, Range { min_mod_revision: 4, ..all() });
    assert_eq!((names(&late), late.more, late.count), (vec!["c"], false, 3));
    let count = range(&etcd, Range { count_only: true, limit: 1, ..all() });
    assert_eq!((count.kvs.len(), count.more, count.count), (0, false, 3));
}

#[test]
fn the_bounds_of_filters_are_inclusive() {
    let etcd = store(&[("a", ""), ("b", ""), ("c", ""), ("a", "")]);
    let all = || Range::new(keys("a", "z"));
    let modified = Range { min_mod_revision: 3, max_mod_revision: 4, ..all() };
    assert_eq!(names(&range(&etcd, modified)), ["b", "c"]);
    let created = Range { min_create_revision: 2, max_create_revision: 3, ..all() };
    assert_eq!(names(&range(&etcd, created)), ["a", "b"]);
}

#[test]
fn a_range_can_be_sorted_by_any_field() {
    use SortOrder::*;
    let etcd = store(&[("c", "1"), ("a", "3"), ("b", "2"), ("b", "2"), ("c", "1"), ("c", "1")]);
    let sorted = |order, target, limit| {
        names(&range(&etcd, Range { order, target, limit, ..Range::new(keys("a", "z")) })).join("")
    };
    assert_eq!(sorted(Descend, SortTarget::Key, 0), "cba");
    assert_eq!(sorted(Ascend, SortTarget::Version, 0), "abc");
    assert_eq!(sorted(Ascend, SortTarget::Create, 0), "cab");
    assert_eq!(sorted(Descend, SortTarget::Mod, 0), "cba");
    assert_eq!(sorted(Ascend, SortTarget::Value, 0), "cba");
    assert_eq!(
        sorted(None, SortTarget::Value, 0),
        "cba",
        "Without an order, sorting is ascending."
    );
    assert_eq!(sorted(Ascend, SortTarget::Value, 1), "c", "The limit applies after sorting.");
    assert_eq!(
        sorted(None, SortTarget::Value, 1),
        "b",
        "Without an order, the limit applies before sorting, as in etcd."
    );
}

#[test]
fn a_range_of_keys_only_can_be_sorted_by_value() {
    let etcd = store(&[("a", "2"), ("b", "1")]);
    let (order, target) = (SortOrder::Ascend, SortTarget::Value);
    let reply =
        range(&etcd, Range { keys_only: true, order, target, ..Range::new(keys("a", "z")) });
    assert_eq!(names(&reply), ["b", "a"]);
    assert!(reply.kvs.iter().all(|kv| kv.value.is_empty()));
}

#[test]
fn a_range_before_the_compaction_or_in_the_future_is_refused() {
    let mut etcd = store(&[("a", "1"), ("a", "2"), ("a", "3")]);
    etcd.apply(Command::Compact(Compact { revision: 3 }), 0);
    let at = |revision| Range { revision, ..Range::new(one("a")) };
    assert_eq!(range_error(&etcd, at(2)), Error::Compacted);
    assert_eq!(range_error(&etcd, at(5)), Error::FutureRevision);
    assert_eq!(range(&etcd, at(3)).kvs[0].value, "2");
    assert_eq!(
        range(&etcd, at(-1)).kvs[0].value,
        "3",
        "A negative revision means the current one."
    );
}

#[test]
fn a_put_can_return_the_previous_value() {
    let mut etcd = store(&[("a", "1")]);
    let previous = get(&etcd, "a");
    let put_and_return = |key| Command::Put(Put { prev_kv: true, ..put(key, "2") });
    let reply = etcd.apply(put_and_return("a"), 0);
    assert_eq!(reply, Reply::Put(PutReply { revision: 3, prev_kv: previous }));
    let reply = etcd.apply(put_and_return("b"), 0);
    assert_eq!(reply, Reply::Put(PutReply { revision: 4, prev_kv: None }));
}

#[test]
fn a_put_can_keep_the_value_of_an_existing_key() {
    let mut etcd = store(&[("a", "1")]);
    let keep = |key| Command::Put(Put { ignore_value: true, ..put(key, "") });
    etcd.apply(keep("a"), 0);
    assert_eq!(get(&etcd, "a").map(|kv| (kv.value, kv.version)), Some((bytes("1"), 2)));
    assert_eq!(etcd.apply(keep("b"), 0), Reply::Refused(Error::KeyNotFound));
    let keep_lease = Command::Put(Put { ignore_lease: true, ..put("b", "1") });
    assert_eq!(etcd.apply(keep_lease, 0), Reply::Refused(Error::KeyNotFound));
    assert_eq!(etcd.revision(), 3);
}

#[test]
fn a_put_with_an_unknown_lease_is_refused() {
    let mut etcd = store(&[]);
    let leased = Put { lease: 7, ..put("a", "1") };
    assert_eq!(etcd.apply(Command::Put(leased.clone()), 0), Reply::Refused(Error::LeaseNotFound));
    let reply = etcd.apply(Command::Txn(then([Operation::Put(leased)])), 0);
    assert_eq!(reply, Reply::Refused(Error::LeaseNotFound));
}

/// Executes a request about lease 7, and returns the time that it has left.
fn lease(etcd: &mut Etcd, command: LeaseCommand, time: u64) -> i64 {
    match etcd.apply(Command::Lease(command), time) {
        Reply::Lease(reply) => reply.ttl,
        other => panic!("{other}"),
    }
}

#[test]
fn the_keys_of_a_lease_are_deleted_when_it_expires() {
    let mut etcd = store(&[("z", "1")]);
    assert_eq!(lease(&mut etcd, LeaseCommand::Grant { id: 7, ttl: 10 }, 1_000), 10);
    for key in ["a", "b", "c"] {
        etcd.apply(Command::Put(Put { lease: 7, ..put(key, "1") }), 1_000);
    }
    // The lease no longer has this key.
    etcd.apply(Command::Put(put("c", "2")), 1_000);
    assert_eq!(lease(&mut etcd, LeaseCommand::KeepAlive { id: 7 }, 5_000), 10);
    assert_eq!(lease(&mut etcd, LeaseCommand::TimeToLive { id: 7, keys: false }, 8_500), 6);
    assert_eq!(etcd.due(), Some((15_000, Command::Expire)));
    etcd.apply(Command::Expire, 14_999);
    assert!(get(&etcd, "a").is_some());

    let revision = etcd.revision();
    etcd.apply(Command::Expire, 15_000);
    let left: Vec<_> = range(&etcd, Range::new(keys("a", "zz"))).kvs;
    assert_eq!(left.into_iter().map(|kv| kv.key).collect::<Vec<_>>(), [bytes("c"), bytes("z")]);
    assert_eq!(etcd.revision(), revision + 1, "Both keys are deleted at the same revision.");
    assert_eq!(lease(&mut etcd, LeaseCommand::KeepAlive { id: 7 }, 15_000), 0);
    assert_eq!(etcd.due(), None);
}

#[test]
fn many_leases_expire_in_several_steps() {
    let mut etcd = Etcd::default();
    for id in 1..=1_000 {
        etcd.apply(Command::Lease(LeaseCommand::Grant { id, ttl: 5 }), 0);
        etcd.apply(
            Command::Put(Put { lease: id, ..Put::new(id.to_string().into(), bytes("")) }),
            0,
        );
    }
    let mut steps = 0;
    while let Some((at, command)) = etcd.due() {
        etcd.apply(command, at);
        steps += 1;
    }
    assert!(steps > 10, "Other commands are executed in between.");
    assert_eq!(range(&etcd, Range::new(keys("0", "z"))).count, 0);
}

#[test]
fn a_delete_returns_the_number_of_keys_and_their_values() {
    let mut etcd = store(&[("a", "1"), ("b", "2"), ("c", "3")]);
    let deleted: Vec<_> = range(&etcd, Range::new(keys("a", "c"))).kvs;
    let reply =
        etcd.apply(Command::DeleteRange(DeleteRange { keys: keys("a", "c"), prev_kv: true }), 0);
    let expected = DeleteRangeReply { revision: 5, deleted: 2, prev_kvs: deleted };
    assert_eq!(reply, Reply::DeleteRange(expected));
    assert_eq!(range(&etcd, Range::new(keys("\0", "\0"))).count, 1);
}

#[test]
fn a_comparison_can_use_any_field_and_relation() {
    use Operand::*;
    use Relation::*;
    let mut etcd = store(&[("x", ""), ("a", "1"), ("a", "2")]);
    let cases = [
        (Version(2), [true, false, false, false]),
        (Create(4), [false, false, true, true]),
        (Mod(3), [false, true, false, true]),
        (Value(bytes("2")), [true, false, false, false]),
        (Value(bytes("10")), [false, true, false, true]),
        (Lease(0), [true, false, false, false]),
    ];
    for (operand, expected) in cases {
        for (relation, expected) in [Equal, Greater, Less, NotEqual].into_iter().zip(expected) {
            let compare = [compare(one("a"), relation, operand.clone())].into();
            let shown = format!("{:?}", (&operand, relation));
            let reply = txn(&mut etcd, Txn { compare, ..Txn::default() });
            assert_eq!(reply.succeeded, expected, "{shown}");
        }
    }
}

#[test]
fn numbers_of_a_missing_key_are_0_and_value_comparisons_fail() {
    use Operand::*;
    use Relation::*;
    let mut etcd = store(&[]);
    let mut holds = |relation, operand| {
        let compare = [compare(one("a"), relation, operand)].into();
        txn(&mut etcd, Txn { compare, ..Txn::default() }).succeeded
    };
    assert!(holds(Equal, Version(0)));
    assert!(holds(Equal, Create(0)));
    assert!(holds(Less, Mod(1)));
    assert!(holds(Equal, Lease(0)));
    assert!(!holds(Equal, Value(bytes(""))));
    assert!(!holds(NotEqual, Value(bytes("1"))));
}

#[test]
fn a_comparison_of_a_range_must_hold_for_every_key() {
    let mut etcd = store(&[("a", "1"), ("b", "1"), ("c", "2")]);
    let mut holds = |keys| {
        let compare = [compare(keys, Relation::Equal, Operand::Value(bytes("1")))].into();
        txn(&mut etcd, Txn { compare, ..Txn::default() }).succeeded
    };
    assert!(holds(keys("a", "c")));
    assert!(!holds(keys("a", "\0")));
    assert!(!holds(keys("x", "y")), "A missing key has no value.");
}

#[test]
fn a_transaction_executes_in_order_and_sees_its_own_writes() {
    let mut etcd = store(&[("a", "1")]);
    let absent = || [compare(one("a"), Relation::Equal, Operand::Create(0))].into();
    let failure = [
        read("a"),
        Operation::Put(put("a", "2")),
        read("a"),
        Operation::DeleteRange(delete(keys("b", "\0"))),
    ];
    let reply = txn(
        &mut etcd,
        Txn { compare: absent(), success: [read("b")].into(), failure: failure.into() },
    );
    assert!(!reply.succeeded);
    let values: Vec<_> = reply.responses.iter().map(ToString::to_string).collect();
    let expected = [
        "Read rev=2 count=1 [a=1@2]",
        "Written rev=3",
        "Read rev=3 count=1 [a=2@3]",
        "Deleted rev=3 count=0",
    ];
    assert_eq!(values, expected);
}

#[test]
fn nested_comparisons_see_the_state_before_the_transaction() {
    let mut etcd = store(&[]);
    let absent = compare(one("a"), Relation::Equal, Operand::Create(0));
    let nested = |value| Txn {
        compare: [absent.clone()].into(),
        success: [Operation::Put(put(value, "absent"))].into(),
        failure: [Operation::Put(put(value, "present"))].into(),
    };
    let operations = [
        Operation::Put(put("a", "1")),
        Operation::Txn(nested("b")),
        Operation::Txn(then([Operation::Txn(nested("c"))])),
    ];
    let reply = txn(&mut etcd, then(operations));
    assert_eq!(get(&etcd, "b").unwrap().value, "absent");
    assert_eq!(get(&etcd, "c").unwrap().value, "absent");
    let OperationReply::Txn(nested) = &reply.responses[1] else {
        panic!("expected a nested transaction")
    };
    assert_eq!(
        (reply.revision, nested.revision),
        (2, 0),
        "Only the outer transaction returns the revision."
    );
}

#[test]
fn a_failed_transaction_changes_nothing() {
    let mut etcd = store(&[("a", "1"), ("a", "2")]);
    etcd.apply(Command::Compact(Compact { revision: 3 }), 0);
    let before = etcd.clone();
    let at = |revision| Operation::Range(Range { revision, ..Range::new(one("a")) });
    let keep = Put { ignore_value: true, ..put("none", "") };
    // As in etcd, the lease is checked first.
    let keep_with_lease = Operation::Put(Put { lease: 9, ..keep.clone() });
    let keep = Operation::Put(keep);
    let cases = [
        (at(2), Error::Compacted),
        (at(-2), Error::Compacted),
        (at(4), Error::FutureRevision),
        (keep, Error::KeyNotFound),
        (keep_with_lease, Error::LeaseNotFound),
    ];
    for (operation, error) in cases {
        let nested = Operation::Txn(then([operation]));
        let reply = etcd.apply(Command::Txn(then([Operation::Put(put("a", "3")), nested])), 0);
        assert_eq!(reply, Reply::Refused(error));
        assert_eq!(etcd, before);
    }
}

#[test]
fn a_transaction_that_only_reads_is_a_query() {
    let etcd = store(&[("a", "1")]);
    let nested = Txn { failure: [read("b")].into(), ..Txn::default() };
    let reads = then([read("a"), Operation::Txn(nested)]);
    assert!(reads.is_read_only());
    let Reply::Txn(reply) = etcd.query(&Query::Txn(reads)) else {
        panic!("expected a transaction")
    };
    assert_eq!((reply.revision, reply.succeeded, reply.responses.len()), (2, true, 2));
    let write = then([Operation::Put(put("a", "2"))]);
    assert!(!write.is_read_only());
    assert_eq!(etcd.query(&Query::Txn(write)), Reply::Refused(Error::WriteInQuery));
}

#[test]
fn a_query_is_serializable_if_all_its_reads_are() {
    let stale = || Operation::Range(Range { serializable: true, ..Range::new(one("a")) });
    let is_serializable = |txn| Query::Txn(txn).serializable();
    assert!(is_serializable(then([stale(), stale()])));
    assert!(!is_serializable(then([stale(), read("a")])));
    assert!(!is_serializable(Txn { failure: [read("a")].into(), ..then([stale()]) }));
    assert!(!is_serializable(then([stale(), Operation::Txn(then([read("a")]))])));
    assert!(!is_serializable(Txn::default()), "A transaction without reads is not serializable.");
}

#[test]
fn a_compaction_keeps_the_state_at_its_revision() {
    let mut etcd = store(&[("a", "1"), ("a", "2"), ("b", "1"), ("a", "3")]);
    etcd.apply(Command::DeleteRange(delete(one("b"))), 0);
    let at = |etcd: &Etcd, revision| {
        let kvs = range(etcd, Range { revision, ..Range::new(keys("a", "z")) }).kvs;
        kvs.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
    };
    let compact = |etcd: &mut Etcd, revision| etcd.apply(Command::Compact(Compact { revision }), 0);
    assert_eq!(compact(&mut etcd, 4), Reply::Compact(6));
    assert_eq!(at(&etcd, 4), "a=2@3 b=1@4");
    assert_eq!(at(&etcd, 5), "a=3@5 b=1@4");
    assert_eq!(compact(&mut etcd, 6), Reply::Compact(6));
    assert_eq!(at(&etcd, 6), "a=3@5");
    assert_eq!(etcd.compacted(), 6);
}

#[test]
fn a_compaction_needs_a_newer_revision_that_exists() {
    let mut etcd = store(&[("a", "1"), ("a", "2")]);
    let mut compact = |revision| etcd.apply(Command::Compact(Compact { revision }), 0);
    assert_eq!(compact(-1), Reply::Refused(Error::Compacted));
    assert_eq!(compact(2), Reply::Compact(3));
    assert_eq!(compact(2), Reply::Refused(Error::Compacted));
    assert_eq!(compact(1), Reply::Refused(Error::Compacted));
    assert_eq!(compact(4), Reply::Refused(Error::FutureRevision));
    assert_eq!(compact(3), Reply::Compact(3));
}

#[test]
fn the_size_grows_with_writes_and_shrinks_with_compaction() {
    let mut etcd = store(&[]);
    assert_eq!(etcd.size(), 0);
    for _ in 0..100 {
        etcd.apply(Command::Put(Put::new(bytes("a"), vec![0; 1000].into())), 0);
    }
    let (full, revision) = (etcd.size(), etcd.revision());
    assert!((100_000..120_000).contains(&full), "{full}");
    etcd.apply(Command::Compact(Compact { revision }), 0);
    // The previous value stays, too, for a watch that begins at the compacted revision.
    assert!((2000..2500).contains(&etcd.size()), "{}", etcd.size());
    etcd.apply(Command::DeleteRange(delete(one("a"))), 0);
    etcd.apply(Command::Put(put("b", "")), 0);
    etcd.apply(Command::Compact(Compact { revision: revision + 2 }), 0);
    assert!(etcd.size() < 100, "Only the last key is left: {}", etcd.size());
}

#[test]
fn a_line_shortens_values_but_shows_every_operation() {
    let long: Bytes = vec![b'\n'; 1_000_000].into();
    let put = Put { lease: 5, prev_kv: true, ..Put::new(bytes("k\u{e9}y"), long) };
    let shown = Command::Put(put.clone()).to_string();
    let newlines = r"\n".repeat(24);
    assert_eq!(shown, format!(r"Put k\xc3\xa9y={newlines}..+999976 lease=5 prev"));
    let compare = compare(keys("a", "b"), Relation::NotEqual, Operand::Mod(3));
    let nested = vec![Operation::Txn(then([Operation::Put(put)])); 5];
    let txn = Txn { compare: [compare].into(), success: nested, failure: [].into() };
    let nested = vec![format!("Txn if [] then [{shown}] else []"); 5].join(" ");
    assert_eq!(
        Query::Txn(txn).to_string(),
        format!("Txn if [[a..b).mod!=3] then [{nested}] else []")
    );
}

#[test]
fn a_story_executes_a_nested_transaction_as_written_or_refuses_it() {
    let runs = crate::find("store").and_then(|entry| entry.runs()).unwrap();
    let replay = |inner: &str| {
        let story = format!(
            "nodes store 1 auto-flush\nfire n0 election\nsettle\n\
             request n0 #5 Txn if [] then [{inner}] else []\nsettle\n\
             request n0 #6 Range pears\nsettle\n"
        );
        runs.story(&exhibit::Settings::default(), &story)
    };
    let effects = replay("Txn if [] then [Put pears=8] else []").unwrap();
    assert!(effects.contains("count=1 [pears=8"), "{effects}");
    assert!(replay("Txn if 0 then 1 else 0").unwrap_err().contains("is not a request"));
}

#[test]
fn the_line_of_a_permission_says_what_it_permits() {
    for (read, write, verb) in [(true, true, "use"), (true, false, "read"), (false, true, "write")]
    {
        let permission = Permission { keys: one("a"), read, write };
        let change = AuthChange::GrantPermission { role: "staff".into(), permission };
        assert_eq!(change.to_string(), format!("Permit staff to {verb} a"));
    }
}

#[test]
fn a_story_names_the_urls_and_roles_of_its_members() {
    let runs = crate::find("store").and_then(|entry| entry.runs()).unwrap();
    let refusals = |requests: &[&str]| {
        let mut story = String::from("nodes store 1 auto-flush\nfire n0 election\nsettle\n");
        for (id, request) in (5..).zip(requests) {
            story += &format!("request n0 #{id} {request}\nsettle\n");
        }
        let effects = runs.story(&exhibit::Settings::default(), &story).unwrap();
        ["can only promote", "already exists"].map(|refusal| effects.contains(refusal))
    };
    let found = "found a cluster of 2 [voter x] [learner y]";
    assert_eq!(refusals(&[found, "promote learner n1", "add member z"]), [false; 2]);
    assert_eq!(refusals(&[found, "promote learner n0", "add member y"]), [true; 2]);
    let member =
        replica::Member { name: "a".into(), peers: vec!["z".into()], ..Default::default() };
    let publish = Command::Member(replica::MemberChange::Publish(model::NodeId(1), member));
    assert_eq!(publish.to_string(), "publish n1 as a at z");
}
