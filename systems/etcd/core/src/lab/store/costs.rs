//! The latencies of a put and of a linearizable get.

use bytes::Bytes;
use exhibit::theory::Measure;
use replica::lab::Delays;
use replica::{Operation, Request};
use simulator::{AnySubject, AnyValue};

use crate::etcd::{Command, Keys, Put, Query, Range};

const KEY: Bytes = Bytes::from_static(b"a");

/// Measures a store whose order has a leader and majorities.
pub(super) fn with_majorities(store: &AnySubject) -> Vec<Measure> {
    let get = |id| request(id, Operation::Read(Query::Range(Range::new(Keys::One(KEY)))));
    [of_puts(store, &Delays::MAJORITY_UPDATE), Delays::MAJORITY_READ.measure(store, &get)].concat()
}

pub(super) fn of_puts(store: &AnySubject, formulas: &Delays) -> Vec<Measure> {
    let put = |id| request(id, Operation::Update(Command::Put(Put::new(KEY, Bytes::new()))));
    formulas.measure(store, &put)
}

fn request(id: u64, operation: Operation<Command, Query>) -> AnyValue {
    AnyValue::new(Request::Execute { id, operation })
}
