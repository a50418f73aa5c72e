//! What the simulation leaves out: records, connections, and calls without a session.

use std::time::Duration;

use model::{Moment, Random};
use rpc::client::{CallError, Cause, Client, Semantics, Step, Transmission};
use rpc::message::{AuthError, Call, Refusal, Session};
use rpc::record::{self, Reader, TooLarge};
use rpc::server::{Admission, CallId, Fingerprint, Limits, Server};

#[test]
fn records_survive_any_fragments_and_any_reads() {
    let mut random = Random::new(1);
    let sizes = [0, 1, 100, 16_384, 16_385, 300_000, 3];
    let records = sizes.map(|size| Vec::from_iter((0..size).map(|_| random.bits() as u8)));
    for most in [5, 3_000, 40_000, 1 << 20] {
        let mut stream = Vec::new();
        for mut rest in records.iter().map(Vec::as_slice) {
            while random.chance(2, 3) {
                let fragment = rest.split_off(..random.below(rest.len() as u64 + 1) as usize);
                stream.extend((fragment.unwrap().len() as u32).to_be_bytes());
                stream.extend(fragment.unwrap());
            }
            stream.extend([&record::mark(rest.len()), rest].concat());
        }
        let (mut reader, mut rest, mut read) = (Reader::new(300_000), &stream[..], Vec::new());
        while !rest.is_empty() {
            let space = reader.space();
            let count = space.len().min(rest.len()).min(1 + random.below(most) as usize);
            space[..count].copy_from_slice(rest.split_off(..count).unwrap());
            reader.filled(count);
            read.extend(std::iter::from_fn(|| reader.next_record().unwrap()));
        }
        assert!(read == records);
    }
}

#[test]
fn fragments_that_add_up_to_too_much_are_refused_at_their_mark() {
    let mut reader = Reader::new(7);
    reader.space()[..12].copy_from_slice(&[0, 0, 0, 4, 1, 2, 3, 4, 0, 0, 0, 4]);
    reader.filled(12);
    assert_eq!(reader.next_record(), Err(TooLarge(7)));
}

#[test]
fn a_plain_call_is_remembered_longer_than_its_reply() {
    let limits = Limits { plain_calls: 3, reply_bytes: 1, ..Limits::default() };
    let mut server = Server::new(1, limits, None);
    let mut call = |xid, arguments: &[u8], seconds| {
        let id = Fingerprint::new(([127, 0, 0, 1], 1).into(), &Call::open(xid), arguments);
        let (id, now) = (CallId::Plain(id), Moment::ZERO + Duration::from_secs(seconds));
        let admission = server.admit(id, now, Duration::ZERO, true);
        server.finish(id, xid, 1, now);
        assert!(server.usage().1 <= 4 && server.usage().2 <= 1);
        admission
    };
    assert_eq!(call(1, b"a", 0), Admission::Execute);
    assert_eq!(call(1, b"a", 0), Admission::Repeat(1));
    assert_eq!(call(1, b"b", 0), Admission::Execute);
    // The call stays in memory for as long as its client repeats it.
    for seconds in [0, 100, 200, 300] {
        assert_eq!(call(1, b"a", seconds), Admission::Forgotten);
    }
    assert_eq!(call(1, b"a", 500), Admission::Execute);
    (2..20).for_each(|xid| assert_eq!(call(xid, b"", 500), Admission::Execute));
}

#[test]
fn only_a_single_copy_on_a_connection_moves_to_a_new_session() {
    let unknown = Step::Finish(Err(CallError::Unknown(Cause::SessionLost)));
    for (is_datagram, copies, step) in
        [(false, 1, Step::Transmit), (false, 2, unknown), (true, 1, unknown)]
    {
        let mut client = Client::new(0, is_datagram, None);
        client.begin(Semantics::AtMostOnce);
        client.receive(1, Ok(Some(Session { incarnation: 1, number: 1 })));
        (0..copies).for_each(|_| _ = client.transmit(0));
        assert_eq!(client.receive(2, Err(Refusal::Auth(AuthError::RejectedCredential))), step);
    }
}

#[test]
fn a_server_without_sessions_gets_one_copy() {
    let mut client = Client::new(0, true, None);
    client.begin(Semantics::AtMostOnce);
    client.receive(1, Err(Refusal::ProgramUnavailable));
    assert_eq!(client.transmit(0), Some(Transmission::Call { xid: 2, stamp: None }));
    assert_eq!(client.transmit(0), None);
}
