//! Gives a copy of a node what few runs deliver: parts of other transfers, answers to an earlier
//! start, old routes, commits just above its limit, and stale reads that it can serve only in part.

use std::sync::Arc;

use groups::{Groups, StatePart};
use model::{Choices, Effect, Moment, NodeId, Out, Process, Random};
use served::Input;
use spanner_keys::{Read, Timestamp};

use super::answers;
use super::audit::{Verdict, require};
use super::disk::Drive;
use super::draws::draw_keys;
use super::script::{encode, keys_in};
use super::session::Session;
use crate::message::{RangeRequest, Reads, RequestId};
use crate::range::{RangeCommand, RangePart};
use crate::{Message, Node, Range, Record};

/// The period in ticks of a node's rehearsals of stale reads.
const STALE_READ_TICKS: u64 = 16;

/// The answers to one call in this many are rehearsed.
const ANSWERED_CALLS: u64 = 32;

/// The first parts of a transfer that are rehearsed, besides its last one.
const FIRST_PARTS: usize = 2;

type GroupMessage = groups::Message<RangeCommand, RangePart>;

/// Returns a buffer for effects that nobody carries out.
pub(super) fn scratch_out() -> Out<Node> {
    Out::new(Choices::Seeded(Random::new(0)))
}

/// Checks that a node would tell a message from similar ones that are late.
pub(super) fn rehearse_message(node: &Node, from: NodeId, message: &Message) -> Verdict {
    match message {
        Message::Ranges(message) => rehearse_transfer(node, from, message),
        Message::Answer(RequestId(boot @ 1.., call, count), answer)
            if *boot == node.local.boot && call.is_multiple_of(ANSWERED_CALLS) =>
        {
            let late = Message::Answer(RequestId(boot - 1, *call, *count), answer.clone());
            let mut copy = node.clone();
            copy.message(from, late, &mut scratch_out());
            require(copy.gateway == node.gateway, "it would take an answer to an earlier start")
        }
        _ => Ok(()),
    }
}

/// Checks that a node would tell a message of a transfer from those of other transfers.
fn rehearse_transfer(node: &Node, from: NodeId, message: &GroupMessage) -> Verdict {
    match *message {
        groups::Message::Part(ref part) if part.index() < FIRST_PARTS || part.is_last() => {
            rehearse_part(node.groups.clone(), from, part)
        }
        groups::Message::Stored { group, slot, parts: parts @ (None | Some(1)) } => {
            let mut copy = node.groups.clone();
            let mut out = scratch_out();
            let sending = copy.outgoing_states().count();
            while copy.take_part_request().is_some() {}
            copy.message(from, groups::Message::Stored { group, slot: !slot, parts }, &mut out);
            let has_sent = out.drain().any(|effect| {
                matches!(effect, Effect::Send(_, Message::Ranges(groups::Message::Part(_))))
            });
            let has_effect = has_sent
                || copy.take_part_request().is_some()
                || copy.outgoing_states().count() != sending;
            require(!has_effect, "it would take the answer to another transfer")
        }
        _ => Ok(()),
    }
}

/// Checks that a node keeps each replica that is later than the route which omits it.
pub(super) fn rehearse_old_routes(node: &Node) -> Verdict {
    for (id, _, range) in node.replicas() {
        let Some(route) = node.local.routes.find(&range.span().start) else { continue };
        let is_outdated = if route.range == id {
            let last = node.groups.get(id).expect("It is a replica.").last();
            !route.replicas.contains(&node.local.me) && (route.term, route.slot) < last
        } else {
            route.generation <= range.head.generation
        };
        if is_outdated {
            let mut copy = node.clone();
            copy.leave_if_unneeded(id, &mut scratch_out());
            require(copy.groups.get(id).is_some(), "an old route would delete a replica")?;
        }
    }
    Ok(())
}

/// Checks that a node would refuse a later part of a commit if its limit were one byte too low.
pub(super) fn rehearse_part_of_commit(node: &Node, session: &Session, now: Moment) -> Verdict {
    let Some(limit) = session.least_weight_so_far().checked_sub(1) else { return Ok(()) };
    let mut copy = node.clone();
    copy.local.settings.max_transaction_bytes = limit;
    let mut out = scratch_out();
    out.set_now(now);
    copy.request(Input::Call { id: u64::MAX, call: session.call().into() }, &mut out);
    let has_sent = out.drain().any(|effect| {
        matches!(effect, Effect::Send(_, Message::Request(_, _, RangeRequest::Piece(_))))
    });
    require(!has_sent, "the size limit would not count all its parts")
}

/// Asks a replica for some of its own keys, with keys between them that it may not have.
pub(super) fn rehearse_stale_read(node: &Node, drive: &Drive) -> Verdict {
    if !node.local.now.is_multiple_of(STALE_READ_TICKS) {
        return Ok(());
    }
    let mut random = Random::new(node.local.now + node.groups.intake());
    let place = random.below(node.groups.count().max(1) as u64) as usize;
    let Some((id, _, range)) = node.replicas().nth(place) else { return Ok(()) };
    let mut reads = Vec::new();
    for key in keys_in(range.span()).take(3) {
        reads.push(Read::Get(key.clone()));
        reads.push(Read::Get(encode(draw_keys(0, &mut random).start)));
    }
    let head = &range.head;
    let at = match random.below(4) {
        0 => Timestamp(head.horizon.0.saturating_sub(1)),
        1 => Timestamp(head.closed.0 + 1),
        _ => head.closed,
    };
    let known = if random.chance(1, 2) { at } else { Timestamp(0) };
    let reads = Arc::new(Reads { locker: None, at, now: at, known, reads });
    let mut out = scratch_out();
    let message = Message::StaleRead(id, RequestId(0, 0, 0), reads.clone());
    node.clone().message(node.local.me, message, &mut out);
    out.drain().try_for_each(|effect| match effect {
        Effect::Send(_, Message::Answer(_, answer)) => {
            answers::check((range, None), drive, (&reads, None), &answer)
        }
        _ => Ok(()),
    })
}

/// Surrounds a part that the node needs with parts that it must refuse.
fn rehearse_part(mut groups: Groups<Range>, from: NodeId, part: &StatePart<RangePart>) -> Verdict {
    let (id, slot, index) = (part.group(), part.slot(), part.index());
    let mut before = groups.clone();
    if !stores(&mut groups, from, part.clone()) {
        return Ok(());
    }
    if index > 0 {
        let other = NodeId(from.0 + 1);
        let is_mixed = stores(&mut before, from, part.clone().moved(slot + 1, index))
            || stores(&mut before, other, part.clone());
        require(!is_mixed, "it would mix the parts of two states")?;
        require(
            !stores(&mut before, from, part.clone().moved(slot, index + 1)),
            "it skips a part",
        )?;
    }
    require(!stores(&mut groups, from, part.clone()), "it would store that part twice")?;
    if !part.is_last() {
        return Ok(());
    }
    let older = part.clone().moved(slot - 1, 0);
    groups.repair(id, 0, &mut scratch_out());
    require(!stores(&mut groups, from, older.clone()), "a repair would take an older state")?;
    groups.leave(id, &mut scratch_out());
    require(!stores(&mut groups, from, older), "it would return with an older state")
}

/// Delivers a part, and returns whether the groups have saved it.
fn stores(groups: &mut Groups<Range>, from: NodeId, part: StatePart<RangePart>) -> bool {
    let mut out = scratch_out();
    groups.message(from, groups::Message::Part(Box::new(part)), &mut out);
    out.drain().any(|it| matches!(it, Effect::Save(Record::Ranges(groups::Record::Part(..)))))
}
