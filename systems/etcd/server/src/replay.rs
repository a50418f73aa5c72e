//! Passes the records of a log to a replica. A record can be intact and still contradict those
//! before it, if a faulty program has written it. The protocols assert that none does.

use std::any::Any;

use model::order::Order;
use model::{NodeId, Process};
use protocols_order::multi_paxos;
use protocols_order::raft::{self, Entry, Log, Raft};
use protocols_order::zab::{self, Zab};
use replica::{Command, Machine, Membership, Record, Replica};

/// Applies a record.
///
/// # Errors
/// Returns why it cannot be applied.
pub fn apply<M: Machine, O: Order<Command = Command<M::Command>>>(
    member: &mut Membership<O, M>,
    record: <Replica<O, M> as Process>::Record,
) -> Result<(), String> {
    if admits(member.replica(), &record)? {
        member.recover(record);
    }
    Ok(())
}

/// Returns whether a replica is to get a record. Otherwise it can do without it.
///
/// # Errors
/// Returns why the record cannot be applied.
pub fn admits<M: Machine, O: Order<Command = Command<M::Command>>>(
    replica: &Replica<O, M>,
    record: &<Replica<O, M> as Process>::Record,
) -> Result<bool, String> {
    let Record::Order(record) = record else { return Ok(true) };
    let order = replica.order();
    let Err(reason) = check::<O::Command>(order, record, replica.applied()) else {
        return Ok(true);
    };
    if !is_dispensable::<O::Command>(order, record, replica.id()) {
        return Err(reason);
    }
    tracing::warn!(event = "recovered", "ignores a record of its log: {reason}");
    Ok(false)
}

/// Checks a record of an order whose commands are applied up to a slot.
fn check<V: model::Value>(order: &dyn Any, record: &dyn Any, applied: u64) -> Result<(), String> {
    let check_base = |slot: u64| match slot <= applied {
        true => Ok(()),
        false => {
            Err(format!("it begins the log after slot {slot}, but the state ends at {applied}"))
        }
    };
    if let Some(multi_paxos::Record::<V>::Base(slot)) = record.downcast_ref() {
        return check_base(*slot);
    }
    #[cfg(feature = "all-engines")]
    if let Some(protocols_viewstamped::Record::<V>::Base(base)) = record.downcast_ref() {
        return check_base(base.op);
    }
    match (order.downcast_ref::<Zab<V>>(), record.downcast_ref()) {
        (_, Some(zab::Record::<V>::Base(base))) => return check_base(base.position.index),
        (Some(zab), Some(zab::Record::Transactions { after, entries })) => {
            return check_entries(zab.log(), *after, entries);
        }
        _ => {}
    }
    match (order.downcast_ref::<Raft<V>>(), record.downcast_ref()) {
        (_, Some(raft::Record::<V>::Base(base))) => check_base(base.position.index),
        (Some(raft), Some(raft::Record::Entries { after, entries })) => {
            check_entries(raft.log(), *after, entries)
        }
        _ => Ok(()),
    }
}

/// Checks that entries can follow the one at the index `after`.
fn check_entries<V: Clone>(log: &Log<V>, after: u64, entries: &[Entry<V>]) -> Result<(), String> {
    let term = log.term_at(after);
    let term = term.ok_or_else(|| format!("its entries follow {after}, which is missing"))?;
    let terms = [term].into_iter().chain(entries.iter().map(|entry| entry.term));
    if terms.is_sorted() { Ok(()) } else { Err("the terms of its entries decrease".into()) }
}

/// Returns whether the record is a base that would only discard entries of the only member. No
/// other node has a state to replace them, or counts on the base.
fn is_dispensable<V: model::Value>(order: &dyn Any, record: &dyn Any, me: NodeId) -> bool {
    let (Some(raft), Some(raft::Record::<V>::Base(base))) =
        (order.downcast_ref::<Raft<V>>(), record.downcast_ref())
    else {
        return false;
    };
    let is_alone = |members: raft::Members| members.all().iter().eq([me]);
    let has_entries = base.position.index <= raft.log().last().index;
    has_entries && is_alone(base.members) && is_alone(raft.log().members())
}
