//! The checks that RFC 8881 demands of clients, sessions and slots.

use bytes::Bytes;
use nfs::lab::Loopback;
use nfs::lab::compound::{compound, create_session, exchange_id, sequence};
use nfs::wire::v4::Operation::*;
use nfs::wire::v4::*;
use nfs::{Gateway, Settings, User};

use crate::v4::{SIZE, bitmap, open, unchecked, walk};

const ANONYMOUS: StateId = StateId { version: 0, client: 0, number: 0 };

fn with_session() -> (Loopback, SessionId) {
    let mut it = Loopback::new(Settings::default());
    let session = it.create_session("host", 1).unwrap();
    (it, session)
}

fn call(it: &mut Loopback, first: Operation, rest: &[Operation]) -> (Status, Bytes) {
    it.begin_compound(compound(&[&[first], rest].concat()));
    let reply = it.wait().unwrap();
    (xdr::decode(reply.clone()).unwrap(), reply)
}

fn write(data: impl Into<Bytes>) -> [Operation; 3] {
    let (state, stability) = (ANONYMOUS, Stability::FileSync);
    let write = WriteArguments { state, offset: 0, stability, data: data.into() };
    [Putrootfh, Lookup("f".into()), Write(write)]
}

#[test]
fn another_principal_cannot_take_or_use_a_client() {
    let (mut it, session) = with_session();
    let owner = it.user.replace(User { uid: 1000, ..User::default() });
    let ExchangeId(exchange) = exchange_id("host", 1) else { unreachable!() };
    let update = ExchangeId(ExchangeIdArguments { flags: UPDATES_CLIENT, ..exchange });
    assert_eq!(it.compound(&[update]).status, Status::NotOwner);
    for taking in
        [exchange_id("host", 1), exchange_id("host", 2), create_session(session.client, 2)]
    {
        assert_eq!(it.compound(&[taking]).status, Status::ClientInUse);
    }
    it.user = owner;
    assert_eq!(it.compound(&[sequence(session, 1)]).status, Status::Ok);

    it.user = Some(User { uid: 1000, ..User::default() });
    it.set_time(std::time::Duration::from_secs(200));
    assert!(it.create_session("host", 2).is_ok(), "The lease has ended.");
}

#[test]
fn the_id_of_a_session_follows_neither_from_its_client_nor_from_its_number() {
    let (mut it, session) = with_session();
    let guess = SessionId { client: session.client, number: 1, unused: 0 };
    for operation in [sequence(guess, 1), DestroySession(guess)] {
        assert_eq!(it.compound(&[operation]).status, Status::BadSession);
    }
    let rekeyed = || Settings { session_key: [1, 2], ..Settings::default() };
    assert_ne!(Loopback::new(rekeyed()).create_session("host", 1), Ok(session));
    it.gateway = Gateway::new(rekeyed().into(), 1, None);
    let again: CreatedSession = it.compound(&[create_session(session.client, 1)]).take().unwrap();
    assert_eq!(again.session, session, "A retry gets the same id at any gateway.");
}

#[test]
fn a_retry_gets_the_first_reply_and_no_other_call_may_take_its_number() {
    let (mut it, session) = with_session();
    call(&mut it, sequence(session, 1), &[Putrootfh, open("a", [3, 0], unchecked(0o666))]);
    let stat = [walk("f"), vec![Getattr(bitmap(SIZE))]].concat();
    let first = call(&mut it, sequence(session, 2), &stat);
    let other = it.create_session("other", 1).unwrap();
    assert_eq!(call(&mut it, sequence(other, 1), &write("longer")).0, Status::Ok);
    assert_eq!(call(&mut it, sequence(session, 2), &stat), first);
    assert_eq!(call(&mut it, sequence(session, 2), &write("x")).0, Status::FalseRetry);
    it.user = Some(User { uid: 1000, ..User::default() });
    assert_eq!(call(&mut it, sequence(session, 2), &stat).0, Status::FalseRetry);
}

#[test]
fn a_large_reply_is_not_cached() {
    let (mut it, session) = with_session();
    call(&mut it, sequence(session, 1), &[Putrootfh, open("a", [3, 0], unchecked(0o666))]);
    call(&mut it, sequence(session, 2), &write(vec![1; 9000]));
    let read = Read(ReadArguments { state: ANONYMOUS, offset: 0, count: 9000 });
    let read = [walk("f"), vec![read]].concat();
    assert_eq!(call(&mut it, sequence(session, 3), &read).0, Status::TooBigToCache);
    let Sequence(first) = sequence(session, 4) else { unreachable!() };
    for expected in [Status::Ok, Status::UncachedRetry] {
        let first = Sequence(SequenceArguments { is_cached: false, ..first });
        assert_eq!(call(&mut it, first, &read).0, expected);
    }
}

#[test]
fn a_gap_in_a_sequence_is_refused_unless_the_client_has_been_at_another_gateway() {
    let (mut it, session) = with_session();
    let status = |it: &mut Loopback, number| it.compound(&[sequence(session, number)]).status;
    let statuses = [0, 2, 1, 3, 2].map(|number| status(&mut it, number));
    let refused = Status::Misordered;
    assert_eq!(statuses, [refused, refused, Status::Ok, refused, Status::Ok]);
    let second = Gateway::new(Settings::default().into(), 1, None);
    let first = std::mem::replace(&mut it.gateway, second);
    assert_eq!(status(&mut it, 3), Status::Ok);
    it.gateway = first;
    assert_eq!(status(&mut it, 4), Status::Ok);
}

#[test]
fn a_retry_does_not_run_beside_its_call_but_after_its_failure() {
    let (mut it, session) = with_session();
    call(&mut it, sequence(session, 1), &[Putrootfh]);
    let create = [Putrootfh, open("a", [3, 0], unchecked(0o666))];
    it.begin_compound(compound(&[&[sequence(session, 2)], &create[..]].concat()));
    let (ticket, ..) = it.requests.pop_front().unwrap();
    assert_eq!(call(&mut it, sequence(session, 2), &create).0, Status::Delay);
    it.respond(ticket, nfs::Response::Failed);
    assert_eq!(it.wait(), Err(nfs::Rejection::Unknown));
    assert_eq!(call(&mut it, sequence(session, 2), &create).0, Status::Ok);
}

#[test]
fn a_client_whose_address_has_changed_gets_a_new_session() {
    let (mut it, session) = with_session();
    it.client = "127.0.0.2:700".parse().unwrap();
    assert_eq!(it.compound(&[create_session(session.client, 2)]).status, Status::Ok);
}

#[test]
fn a_session_that_is_silent_for_leases_loses_its_replies_but_not_its_numbers() {
    let (mut it, session) = with_session();
    call(&mut it, sequence(session, 1), &[Putrootfh, open("a", [3, 0], unchecked(0o666))]);
    let stat = [walk("f"), vec![Getattr(bitmap(SIZE))]].concat();
    let first = call(&mut it, sequence(session, 2), &stat);
    let other = it.create_session("other", 1).unwrap();
    for (number, seconds, is_cached) in [(1, 200, true), (2, 1000, false)] {
        it.set_time(std::time::Duration::from_secs(seconds));
        assert_eq!(call(&mut it, sequence(other, number), &write("longer")).0, Status::Ok);
        let again = call(&mut it, sequence(session, 2), &stat);
        assert_eq!((again.0, again == first), (Status::Ok, is_cached));
    }
    assert_eq!(call(&mut it, sequence(session, 4), &stat).0, Status::Misordered);
}

#[test]
fn a_connection_is_bound_by_a_call_of_its_own() {
    const BACK: u32 = 2;
    const FORE_OR_BOTH: u32 = 3;
    const BACK_OR_BOTH: u32 = 7;
    let (mut it, session) = with_session();
    let bind = |channels| BindConnToSession(Binding { session, channels, uses_rdma: false });
    for (wanted, expected) in [
        (FORE_CHANNEL, Ok(FORE_CHANNEL)),
        (FORE_OR_BOTH, Ok(FORE_CHANNEL)),
        (BACK, Ok(BACK)),
        (BACK_OR_BOTH, Ok(FORE_CHANNEL | BACK)),
        (4, Err(Status::Invalid)),
    ] {
        let bound = it.compound(&[bind(wanted)]).take::<Binding>();
        assert_eq!(bound.map(|it| it.channels), expected, "{wanted}");
    }
    let second = [sequence(session, 1), bind(FORE_CHANNEL)];
    assert_eq!(it.compound(&second).status, Status::NotOnlyOperation);
}

#[test]
fn no_operation_follows_the_end_of_its_own_session() {
    let (mut it, session) = with_session();
    let early = [sequence(session, 1), DestroySession(session), Putrootfh];
    assert_eq!(it.compound(&early).status, Status::NotOnlyOperation);
    assert_eq!(it.compound(&[sequence(session, 2), DestroySession(session)]).status, Status::Ok);
    assert_eq!(it.compound(&[sequence(session, 3)]).status, Status::BadSession);
}

#[test]
fn a_client_with_an_open_is_busy_until_its_lease_ends() {
    for is_deferred in [false, true] {
        let (mut it, writer) = with_session();
        call(&mut it, sequence(writer, 1), &[Putrootfh, open("a", [3, 0], unchecked(0o666))]);
        let reader = it.create_session("reader", 1).unwrap();
        call(&mut it, sequence(reader, 1), &[ReclaimComplete(false)]);
        call(&mut it, sequence(reader, 2), &[Putrootfh, open("a", [1, 0], None)]);
        let session = if is_deferred { reader } else { writer };
        assert_eq!(it.compound(&[DestroySession(session)]).status, Status::Ok);
        assert_eq!(it.compound(&[DestroyClientid(session.client)]).status, Status::ClientBusy);
        it.set_time(std::time::Duration::from_secs(200));
        assert_eq!(it.compound(&[DestroyClientid(session.client)]).status, Status::Ok);
    }
}

#[test]
fn a_client_that_has_closed_its_files_is_destroyed() {
    let (mut it, session) = with_session();
    let close = Close(CloseArguments { unused: 0, state: StateId { version: 1, ..ANONYMOUS } });
    call(&mut it, sequence(session, 1), &[ReclaimComplete(false)]);
    for (number, open) in [(2, open("a", [3, 0], unchecked(0o666))), (3, open("a", [1, 0], None))] {
        let all = [Putrootfh, open, close.clone()];
        assert_eq!(call(&mut it, sequence(session, number), &all).0, Status::Ok);
    }
    assert_eq!(it.compound(&[DestroySession(session)]).status, Status::Ok);
    assert_eq!(it.compound(&[DestroyClientid(session.client)]).status, Status::Ok);
}
