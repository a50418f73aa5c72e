//! A node of the store, with a port that takes the requests of tablet servers.

use std::collections::BTreeMap;

use bigtable::database::{
    self, Comparison, Error, ErrorKind, LockRequest, Request, Response, StoredKey, Ticket,
    Transacted, Transaction,
};
use model::{Choices, Effect, NodeId, Out, Process, Random};
use replica::{Membership, Operation, Replica, ReplicaMutant};
use served::{Input, Output};
use store::etcd::{
    self, Command, Compare, Etcd, KeyValue, Keys, LeaseCommand, Operand, OperationReply, Put,
    Query, Range, Relation, Reply, Txn,
};

use crate::computer::Computer;
use crate::layout::{self, LOCKS};
use crate::mutant::Mutant;
use crate::wire::{Message, Record, StoreNode, Timer};

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LockServer {
    pub node: StoreNode,
    /// The asker of each call, and whether it revokes a lease.
    waiting: BTreeMap<u64, (NodeId, Ticket, bool)>,
    last_call: u64,
    /// The last term with a leader that it knows of.
    pub term: u64,
}

impl LockServer {
    pub fn new(me: NodeId, mutant: Option<Mutant>) -> LockServer {
        let mutant = if let Some(Mutant::Store(it)) = mutant { it } else { ReplicaMutant::None };
        let order = layout::raft::<Etcd>(seat(me));
        let replica = Replica::new(seat(me), layout::founders(), order).with_mutant(mutant);
        let node = Membership::new(layout::setup(seat(me)), replica);
        LockServer { node, waiting: BTreeMap::new(), last_call: 0, term: 0 }
    }

    pub fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Computer>) {
        match message {
            Message::Store(it) => {
                self.with_node(out, |node, out| node.message(seat(from), it, out))
            }
            Message::Ask(ticket, _) if !self.node.is_ready() => {
                let error = Error::new(ErrorKind::Unavailable, "the node is starting");
                out.send(from, Message::Answer(ticket, Err(error)));
            }
            Message::Ask(ticket, Request::Locks(request)) => {
                self.last_call += 1;
                let id = self.last_call;
                self.waiting.insert(id, (from, ticket, matches!(request, LockRequest::Revoke(_))));
                let call = encode(request, out);
                self.with_node(out, |node, out| node.request(Input::Call { id, call }, out));
            }
            other => unreachable!("The store takes no `{other}`."),
        }
    }

    /// Runs a handler of the node. Its members count from 0, so their numbers are translated.
    pub fn with_node(
        &mut self,
        out: &mut Out<Computer>,
        run: impl FnOnce(&mut StoreNode, &mut Out<StoreNode>),
    ) {
        let mut child = Out::new(Choices::Seeded(Random::new(0)));
        child.set_now(out.now());
        std::mem::swap(child.choices(), out.choices());
        run(&mut self.node, &mut child);
        std::mem::swap(child.choices(), out.choices());
        self.carry_out(child, out);
    }

    fn carry_out(&mut self, mut child: Out<StoreNode>, out: &mut Out<Computer>) {
        let node = |NodeId(seat)| NodeId(LOCKS.start + seat);
        for effect in child.drain() {
            match effect {
                Effect::Send(to, it) => out.send(node(to), Message::Store(it)),
                Effect::SendDurable(to, it) => out.send_durable(node(to), Message::Store(it)),
                Effect::Save(record) => out.save(Record::Store(record)),
                Effect::Set(timer, range) => out.set(Timer::Store(timer), range),
                Effect::Cancel(timer) => out.cancel(Timer::Store(timer)),
                Effect::Indicate(Output::Reply { id, reply }) => {
                    if let Some((to, ticket, revokes)) = self.waiting.remove(&id) {
                        // A reply says only what a quorum has durably.
                        out.send(to, Message::Answer(ticket, decode(reply, revokes)));
                    }
                }
                Effect::Indicate(Output::Leader { term, leader: Some(_) }) => self.term = term,
                Effect::Indicate(Output::Exit(reason)) => panic!("The store exits: {reason:?}."),
                Effect::Indicate(_) => {}
            }
        }
    }
}

fn seat(NodeId(number): NodeId) -> NodeId {
    NodeId(number - LOCKS.start)
}

fn encode(request: LockRequest, out: &mut Out<Computer>) -> Operation<Command, Query> {
    let command = match request {
        LockRequest::Grant(seconds) => {
            LeaseCommand::Grant { id: 1 + i64::from(out.choose(u32::MAX)), ttl: seconds as i64 }
        }
        LockRequest::KeepAlive(id) => LeaseCommand::KeepAlive { id },
        LockRequest::Revoke(id) => LeaseCommand::Revoke { id },
        LockRequest::Transact(transaction) => {
            let txn = encode_transaction(transaction);
            if txn.is_read_only() {
                return Operation::Read(Query::Txn(txn));
            }
            return Operation::Update(Command::Txn(txn));
        }
    };
    Operation::Update(Command::Lease(command))
}

fn encode_transaction(transaction: Transaction) -> Txn {
    let compare = transaction.comparisons.into_iter().map(|comparison| {
        let (key, operand) = match comparison {
            Comparison::Revision(key, revision) => (key, Operand::Mod(revision as i64)),
            Comparison::Value(key, value) => (key, Operand::Value(value)),
        };
        Compare { keys: Keys::One(key.into()), relation: Relation::Equal, operand }
    });
    let success = transaction.operations.into_iter().map(|operation| match operation {
        database::Operation::Get(key) => etcd::Operation::Range(Range::new(Keys::One(key.into()))),
        database::Operation::GetPrefix(prefix) => {
            let end = [prefix.as_bytes(), &[u8::MAX]].concat();
            etcd::Operation::Range(Range::new(Keys::Between(prefix.into(), end.into())))
        }
        database::Operation::Put(key, value, lease) => {
            etcd::Operation::Put(Put { lease: lease.unwrap_or(0), ..Put::new(key.into(), value) })
        }
        database::Operation::Nested(inner) => etcd::Operation::Txn(encode_transaction(inner)),
    });
    Txn { compare: compare.collect(), success: success.collect(), failure: Vec::new() }
}

fn decode(reply: Reply, revokes: bool) -> Result<Response, Error> {
    match reply {
        Reply::Lease(_) if revokes => Ok(Response::Nothing),
        Reply::Lease(lease) if lease.ttl > 0 => Ok(Response::Lease(lease.id)),
        Reply::Lease(_) | Reply::Refused(etcd::Error::LeaseNotFound) => {
            Err(Error::new(ErrorKind::NotFound, "the lease has ended"))
        }
        Reply::Txn(mut reply) => {
            let keys = match reply.responses.pop() {
                Some(OperationReply::Range(range)) => {
                    range.kvs.into_iter().map(decode_key).collect()
                }
                _ => Vec::new(),
            };
            let (has_succeeded, revision) = (reply.succeeded, reply.revision as u64);
            Ok(Response::Transacted(Transacted { has_succeeded, revision, keys }))
        }
        other => panic!("The store answers a tablet server with `{other}`."),
    }
}

fn decode_key(key: KeyValue) -> StoredKey {
    StoredKey {
        name: String::from_utf8_lossy(&key.key).into(),
        value: key.value,
        revision: key.mod_revision as u64,
        version: key.version as u64,
        lease: (key.lease != 0).then_some(key.lease),
    }
}
