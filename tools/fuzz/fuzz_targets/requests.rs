//! Requests of clients, which the store then executes one after the other.
#![no_main]

use api::etcd::{Header, Limits, Method};
use bytes::Bytes;
use replica::{Machine, Operation};
use store::etcd::Etcd;

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let mut store = Etcd::default();
    let (mut rest, mut time) = (input, 0);
    // Each request begins with its method and its length.
    while let [method, length, following @ ..] = rest {
        let (message, later) = following.split_at(usize::from(*length).min(following.len()));
        (rest, time) = (later, time + 1000);
        let method = Method::ALL[usize::from(*method) % Method::ALL.len()];
        let operation = method.operation(Bytes::copy_from_slice(message), &Limits::USUAL);
        let reply = match operation {
            Ok(Operation::Update(command)) => store.apply(command, time),
            Ok(Operation::Read(query) | Operation::LocalRead(query)) => store.query(&query),
            Err(_) => continue,
        };
        let header = Header { cluster_id: 1, member_id: 1, raft_term: 1 };
        let _ = method.response(header, reply);
    }
    let _ = store.checksum(store.revision());
});
