//! How a protocol serves as one register.

use bytes::Bytes;
use exhibit::linearizability::NoMonitor;
use exhibit::{Exhibit, Lab};
use model::{NodeId, Process};
use protocols::register::abd::Abd;
use protocols::register::{Indication, Request};
use replica::{Indication as StoreIndication, Operation, Request as StoreRequest};
use simulator::{AnySubject, AnyValue, Subject, SystemModel};
use store::etcd::{self, Keys, Put, Query, Range, Reply};
use store::lab::Store;

use super::local::LocalLab;

/// A protocol that can serve as one register.
pub trait Replicated: Subject {
    /// Whether a node ignores requests while it has a pending operation.
    const ONE_AT_A_TIME: bool;

    /// Returns a request to write this value, or to read. Its number is unique in a run.
    fn request_for(number: u64, write: Option<u64>) -> <Self::Process as Process>::Request;

    /// Returns the reply in an indication, if it is one.
    fn reply_in(indication: &<Self::Process as Process>::Indication) -> Option<RegisterReply>;
}

/// The reply to a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RegisterReply {
    /// The number of the request, if a node can have several.
    pub number: Option<u64>,
    /// The value that a read found.
    pub read: Option<u64>,
}

impl From<&Indication<u64>> for RegisterReply {
    fn from(indication: &Indication<u64>) -> RegisterReply {
        let read = match indication {
            Indication::ReadReturns(read) => *read,
            Indication::WriteReturns => None,
        };
        RegisterReply { number: None, read }
    }
}

impl Replicated for Lab<Abd<u64>> {
    const ONE_AT_A_TIME: bool = true;

    fn request_for(_: u64, write: Option<u64>) -> Request<u64> {
        write.map_or(Request::Read, Request::Write)
    }

    fn reply_in(indication: &Indication<u64>) -> Option<RegisterReply> {
        Some(indication.into())
    }
}

impl Replicated for LocalLab {
    const ONE_AT_A_TIME: bool = true;

    fn request_for(_: u64, write: Option<u64>) -> Request<u64> {
        write.map_or(Request::Read, Request::Write)
    }

    fn reply_in(indication: &Indication<u64>) -> Option<RegisterReply> {
        Some(indication.into())
    }
}

impl<P> Replicated for Unmonitored<P>
where
    P: Exhibit<Request = Request<u64>, Indication = Indication<u64>>,
{
    const ONE_AT_A_TIME: bool = true;

    fn request_for(number: u64, write: Option<u64>) -> Request<u64> {
        LocalLab::request_for(number, write)
    }

    fn reply_in(indication: &Indication<u64>) -> Option<RegisterReply> {
        Some(indication.into())
    }
}

impl Replicated for Lab<Store> {
    const ONE_AT_A_TIME: bool = false;

    fn request_for(id: u64, write: Option<u64>) -> StoreRequest<etcd::Command, Query> {
        let key = Bytes::from_static(b"register");
        let operation = match write {
            Some(value) => {
                let value = Bytes::copy_from_slice(&value.to_be_bytes());
                Operation::Update(etcd::Command::Put(Put::new(key, value)))
            }
            None => Operation::Read(Query::Range(Range::new(Keys::One(key)))),
        };
        StoreRequest::Execute { id, operation }
    }

    fn reply_in(indication: &StoreIndication<Reply>) -> Option<RegisterReply> {
        let StoreIndication::Reply { id, reply } = indication else {
            return None;
        };
        let read = match reply {
            Reply::Range(range) => range.kvs.first().map(|kv| {
                let value: Result<[u8; 8], _> = kv.value.as_ref().try_into();
                value.map_or(u64::MAX, u64::from_be_bytes)
            }),
            _ => None,
        };
        Some(RegisterReply { number: Some(*id), read })
    }
}

/// A replicated register without its type parameters.
pub(super) struct AnyRegister {
    pub subject: AnySubject,
    pub one_at_a_time: bool,
    /// Whether a node reports every change of its copy, and clients read the last report.
    pub reports_content: bool,
    pub request_for: fn(u64, Option<u64>) -> AnyValue,
    pub reply_in: fn(&AnyValue) -> Option<RegisterReply>,
}

impl<R: Replicated> From<R> for AnyRegister {
    fn from(register: R) -> AnyRegister {
        AnyRegister {
            subject: register.into(),
            one_at_a_time: R::ONE_AT_A_TIME,
            reports_content: false,
            request_for: |number, write| AnyValue::new(R::request_for(number, write)),
            reply_in: |indication| R::reply_in(indication.expect()),
        }
    }
}

/// A register without its monitor and invariants. They would end a run at the first inconsistency,
/// which a partition may well cause.
pub(super) struct Unmonitored<P: Exhibit>(pub Lab<P>);

impl<P: Exhibit> Subject for Unmonitored<P> {
    type Process = P;
    type Monitor = NoMonitor;

    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn nodes(&self) -> usize {
        self.0.nodes
    }

    fn process(&self, node: NodeId) -> P {
        self.0.process(node)
    }

    fn monitor(&self) -> NoMonitor {
        NoMonitor
    }

    fn model(&self) -> SystemModel {
        self.0.model()
    }
}
