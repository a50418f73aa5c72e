//! Tests of the checks before a command is proposed, and of commands that were not checked.

use bytes::Bytes;
use replica::Machine;
use store::etcd::*;

fn bytes(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

fn put(key: &'static str) -> Operation {
    Operation::Put(Put::new(bytes(key), bytes("")))
}

fn delete(key: &'static str, end: &'static str) -> Operation {
    let keys = Keys::new(bytes(key), bytes(end));
    Operation::DeleteRange(DeleteRange { keys, prev_kv: false })
}

fn read(key: &'static str) -> Operation {
    Operation::Range(Range::new(Keys::One(bytes(key))))
}

fn txn(success: &[Operation], failure: &[Operation]) -> Operation {
    let (success, failure) = (success.into(), failure.into());
    Operation::Txn(Txn { compare: [].into(), success, failure })
}

fn check(success: &[Operation]) -> Result<(), Error> {
    let txn = Txn { success: success.into(), ..Txn::default() };
    let swapped = Txn { failure: success.into(), ..Txn::default() };
    let result = Command::Txn(txn).check();
    assert_eq!(Command::Txn(swapped).check(), result, "Both branches are checked the same way.");
    result
}

fn nested(depth: usize, innermost: Operation) -> Txn {
    let mut txn = Txn { success: [innermost].into(), ..Txn::default() };
    for _ in 1..depth {
        txn = Txn { success: [Operation::Txn(txn)].into(), ..Txn::default() };
    }
    txn
}

#[test]
fn an_empty_key_is_refused_everywhere() {
    let empty_key = || Keys::One(Bytes::new());
    assert_eq!(Query::Range(Range::new(empty_key())).check(), Err(Error::EmptyKey));
    let compare =
        Compare { keys: empty_key(), relation: Relation::Equal, operand: Operand::Version(0) };
    let commands = [
        Command::Put(Put::new(Bytes::new(), bytes("1"))),
        Command::DeleteRange(DeleteRange { keys: empty_key(), prev_kv: false }),
        Command::Txn(Txn { compare: [compare].into(), ..Txn::default() }),
        Command::Txn(nested(3, put(""))),
        Command::Txn(nested(3, read(""))),
        Command::Txn(nested(3, delete("", "a"))),
    ];
    for command in commands {
        assert_eq!(command.check(), Err(Error::EmptyKey), "{command}");
        let mut etcd = Etcd::default();
        assert_eq!(etcd.apply(command, 0), Reply::Refused(Error::EmptyKey));
        assert_eq!(etcd, Etcd::default());
    }
}

#[test]
fn a_put_cannot_both_set_and_keep_a_value_or_lease() {
    let put = || Put::new(bytes("a"), bytes("1"));
    let value = Put { ignore_value: true, ..put() };
    assert_eq!(Command::Put(value).check(), Err(Error::ValueProvided));
    let lease = Put { ignore_lease: true, lease: 5, ..put() };
    assert_eq!(Command::Put(lease).check(), Err(Error::LeaseProvided));
    let lease = Put { ignore_lease: true, ..put() };
    assert_eq!(Command::Put(lease).check(), Ok(()));
}

#[test]
fn the_operations_of_a_transaction_are_limited_including_nested_ones() {
    let reads = |n| vec![read("a"); n];
    assert_eq!(check(&reads(MAX_TXN_OPERATIONS)), Ok(()));
    assert_eq!(check(&reads(MAX_TXN_OPERATIONS + 1)), Err(Error::TooManyOperations));
    let mut branch = reads(MAX_TXN_OPERATIONS - 29);
    branch.push(txn(&reads(28), &reads(28)));
    assert_eq!(check(&branch), Ok(()));
    branch.push(txn(&[], &reads(28)));
    assert_eq!(check(&branch), Err(Error::TooManyOperations));
}

#[test]
fn nesting_is_limited_and_deeper_commands_are_refused() {
    for (depth, expected) in
        [(128, Ok(())), (129, Err(Error::TooManyOperations)), (2000, Err(Error::TooManyOperations))]
    {
        let write = Command::Txn(nested(depth, put("a")));
        assert_eq!(write.check(), expected);
        let read = Query::Txn(nested(depth, read("a")));
        assert_eq!(read.check(), expected);
        let mut etcd = Etcd::default();
        let refused = matches!(etcd.apply(write, 0), Reply::Refused(Error::TooManyOperations));
        assert_eq!(refused, expected.is_err());
        let refused = matches!(etcd.query(&read), Reply::Refused(Error::TooManyOperations));
        assert_eq!(refused, expected.is_err());
    }
}

#[test]
fn a_key_cannot_be_put_twice_or_put_and_deleted() {
    let duplicate = Err(Error::DuplicateKey);
    assert_eq!(check(&[put("a"), put("b"), read("a")]), Ok(()));
    assert_eq!(check(&[put("a"), put("a")]), duplicate);
    assert_eq!(check(&[put("a"), delete("a", "")]), duplicate);
    assert_eq!(check(&[delete("a", "c"), put("b")]), duplicate);
    assert_eq!(check(&[delete("a", "c"), put("c")]), Ok(()), "The end is exclusive.");
    assert_eq!(check(&[delete("a", "c"), delete("a", ""), delete("b", "d")]), Ok(()));
}

#[test]
fn overlapping_deletes_are_merged() {
    let deletes =
        [delete("f", "j"), delete("fa", "g"), delete("a", "c"), delete("d", "e"), delete("b", "d")];
    for (key, duplicate) in [
        ("0", false),
        ("a", true),
        ("c", true),
        ("d", true),
        ("e", false),
        ("h", true),
        ("j", false),
    ] {
        let mut branch = deletes.to_vec();
        branch.push(put(key));
        assert_eq!(check(&branch).is_err(), duplicate, "{key}");
    }
}

#[test]
fn writes_of_nested_transactions_conflict_with_outer_ones() {
    let duplicate = Err(Error::DuplicateKey);
    let put_in_both = || txn(&[put("a")], &[put("a")]);
    assert_eq!(check(&[put_in_both()]), Ok(()), "Only one branch is executed.");
    assert_eq!(check(&[put_in_both(), put("a")]), duplicate);
    assert_eq!(check(&[put_in_both(), put_in_both()]), duplicate);
    assert_eq!(check(&[txn(&[], &[put("a")]), txn(&[put("a")], &[])]), duplicate);
    assert_eq!(check(&[put_in_both(), delete("a", "")]), duplicate);
    assert_eq!(check(&[txn(&[delete("a", "b")], &[]), put("a")]), duplicate);
    assert_eq!(check(&[txn(&[delete("a", "")], &[put("a")])]), Ok(()));
    assert_eq!(check(&[txn(&[put("a"), put("a")], &[])]), duplicate);
}

/// etcd does not detect these conflicts. The operations are executed in order.
#[test]
fn conflicts_that_etcd_does_not_detect_are_executed_in_order() {
    let run = |operations: &[Operation]| {
        assert_eq!(check(operations), Ok(()));
        let mut etcd = Etcd::default();
        etcd.apply(Command::Put(Put::new(bytes("b"), bytes("old"))), 0);
        etcd.apply(Command::Txn(Txn { success: operations.into(), ..Txn::default() }), 0);
        let Reply::Range(reply) = etcd.query(&Query::Range(Range::new(Keys::One(bytes("b")))))
        else {
            panic!("expected a range");
        };
        (etcd.revision(), reply.kvs.first().map(|kv| (kv.create_revision, kv.version)))
    };
    assert_eq!(run(&[put("b"), delete("a", "\0")]), (3, None));
    assert_eq!(run(&[delete("a", "\0"), put("b")]), (3, Some((3, 1))));
    assert_eq!(run(&[txn(&[put("b")], &[]), txn(&[delete("b", "")], &[])]), (3, None));
}

#[test]
fn unchecked_duplicates_are_executed_in_order() {
    let mut etcd = Etcd::default();
    let branch = [put("a"), put("a"), delete("a", ""), put("a"), put("a")];
    etcd.apply(Command::Txn(Txn { success: branch.into(), ..Txn::default() }), 0);
    let Reply::Range(reply) = etcd.query(&Query::Range(Range::new(Keys::One(bytes("a"))))) else {
        panic!("expected a range");
    };
    assert_eq!((reply.kvs[0].create_revision, reply.kvs[0].version), (2, 2));
}

/// Returns the bytes of `inner` after `levels` times the same wrapper.
fn nested_bytes(wrap: fn(Command) -> Command, inner: Command, levels: usize) -> Vec<u8> {
    let encode = |command: &Command| postcard::to_vec(command).unwrap();
    let (plain, wrapped) = (encode(&inner), encode(&wrap(inner)));
    [wrapped[..wrapped.len() - plain.len()].repeat(levels), plain].concat()
}

#[test]
fn commands_that_are_nested_too_deeply_are_not_decoded() {
    let wrappers: [fn(Command) -> Command; 3] = [
        |command| Command::Authorized { revision: 1, command: command.into() },
        |command| Command::OfUser { user: "a".into(), command: command.into() },
        |command| Command::Once { key: bytes("k"), command: command.into() },
    ];
    let inner = [
        Command::Put(Put::new(bytes("a"), bytes("b"))),
        Command::DeleteRange(DeleteRange { keys: Keys::One(bytes("a")), prev_kv: true }),
        Command::Txn(Txn { success: vec![put("a")], ..Txn::default() }),
        Command::Compact(Compact { revision: 1 }),
        Command::Lease(LeaseCommand::Revoke { id: 1 }),
        Command::Expire,
        Command::Member(replica::MemberChange::ClearCorrupt(None)),
        Command::Auth(AuthChange::Disable),
    ];
    for (wrap, inner) in wrappers.into_iter().flat_map(|it| inner.clone().map(|inner| (it, inner)))
    {
        let decode = |levels| postcard::from_bytes(&nested_bytes(wrap, inner.clone(), levels));
        assert_eq!(decode(3), Ok(wrap(wrap(wrap(inner.clone())))));
        assert!(decode(4).is_err() && decode(100_000).is_err());
    }
}

#[test]
fn transactions_that_are_nested_too_deeply_are_not_decoded() {
    let leaf = Txn {
        success: vec![read("a"), put("b")],
        failure: vec![delete("c", "d")],
        compare: vec![],
    };
    let wrap = |inner, _| Txn { failure: vec![Operation::Txn(inner)], ..Txn::default() };
    let deepest = (0..128).fold(leaf.clone(), wrap);
    assert_eq!(postcard::from_bytes(&postcard::to_vec(&deepest).unwrap()), Ok(deepest));
    // A level has no comparison, no operation for success, and one transaction for failure.
    let decode = |levels| {
        let bytes = [[0, 0, 1, 3].repeat(levels), postcard::to_vec(&leaf).unwrap()].concat();
        postcard::from_bytes::<Txn>(&bytes).is_ok()
    };
    assert_eq!([128, 129, 100_000].map(decode), [true, false, false]);
}

#[test]
fn users_and_roles_at_their_limit_can_only_shrink() {
    let mut auth = store::etcd::Auth::default();
    let add = |number: usize| AuthChange::AddRole { name: number.to_string().repeat(1 << 20) };
    auth.apply(add(1)).unwrap();
    assert!(!auth.is_too_full_for(&add(2)));
    (10..26).for_each(|number| auth.apply(add(number)).unwrap());
    assert!(auth.is_too_full_for(&add(2)));
    assert!(!auth.is_too_full_for(&AuthChange::DeleteRole { name: "any".into() }));
}
