//! Rules that try what could have happened instead of a step, or after it. Few runs lose a disk or
//! transfer a state, and fewer do so while requests wait. These rules let such events meet the
//! states that runs do reach, and judge them by the rules of `rules.rs`.

use alloc::vec::Vec;

use bytes::Bytes;
use model::order::Order;
use model::{Event, NodeId, NodeSet, Process, Transition};

use super::rules::scratch;
use super::{Command, Indication, Message, Operation, Record, Replica, Request, Timer};
use crate::Machine;

/// A transfer costs as much as dozens of steps, so an idle node tries only every fourth slot.
const TRIED_SLOTS: u64 = 4;

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// A founder may be known by any other identity. It then stays out, whoever else welcomes it.
    pub(super) fn refusal_is_final(step: &Transition<Self>) -> bool {
        let Some((by, &Message::KnownAs { identity })) = step.received() else { return true };
        [identity.wrapping_sub(1), identity.wrapping_add(1)].into_iter().all(|identity| {
            let event = Event::Message(by, Message::KnownAs { identity });
            let refusal = Transition::new(step.before, event, step.now);
            Self::awaits_welcome(&refusal)
                && refusal.then(step.event.clone()).is_ignored()
                && refusal.then(Event::Timer(Timer::Introduce)).is_ignored()
        })
    }

    /// All nodes of a run are founders. This rule starts each as a node that joins later, too.
    pub(super) fn joiner_awaits_state(step: &Transition<Self>) -> bool {
        if step.event != Event::Start {
            return true;
        }
        let mut joiner = step.before.clone();
        joiner.introducing.founders = NodeSet::EMPTY;
        let start = Transition::new(&joiner, Event::Start, step.now);
        Self::awaits_welcome(&start) && Self::reads_wait(&start)
    }

    /// A batch of equal reads gets replies until they have visited enough items.
    pub(super) fn reads_are_paced(step: &Transition<Self>) -> bool {
        const READS: usize = 3;
        let (
            Event::Request(Request::Execute { operation: Operation::LocalRead(query), .. }),
            Some(Indication::Reply { id, reply }),
        ) = (&step.event, step.indications().next())
        else {
            return true;
        };
        let (mut node, mut out) = (step.after.clone(), scratch());
        node.reply_to_reads(alloc::vec![(*id, query.clone()); READS], &mut out);
        let has_room = |earlier: &usize| earlier * M::items(reply) < node.limits.items_at_once;
        out.drain().count() == (0..READS).filter(has_room).count()
    }

    /// A follower that learns of committed commands could have received their state instead. Its
    /// copy with the commands plays the sender.
    pub(super) fn state_replaces_commands(step: &Transition<Self>) -> bool {
        let (before, after, slot) = (step.before, &step.after, step.after.delivered());
        let Some((peer, Message::Order(_))) = step.received() else { return true };
        let is_follower =
            peer != before.me && before.leader() == (after.leadership.term, Some(peer));
        let is_tried = slot.is_multiple_of(TRIED_SLOTS) || before.execution.is_busy();
        if !is_follower
            || !is_tried
            || slot == before.delivered()
            || before.transfers.incoming.is_some()
        {
            return true;
        }
        let offer = |slot| {
            Transition::new(before, Event::Message(peer, Message::OfferState { slot }), step.now)
        };
        let Some(sender) = Self::try_sending(step, peer) else { return false };
        let mut offers = [before.delivered(), slot, slot + 1].into_iter().map(offer);
        offers.all(|offer| {
            Self::transfers_in_order(&offer)
                && Self::transfers_in_order(&offer.then(step.event.clone()))
        }) && Self::try_receiving(&offer(slot), peer, &sender)
    }

    /// Lets a node serve its state while it executes its commands. Returns it afterwards, or `None`
    /// if it breaks a rule.
    fn try_sending(step: &Transition<Self>, peer: NodeId) -> Option<Self> {
        let (mut node, mut out) = (step.after.clone(), scratch());
        node.offer_state(peer, &mut out);
        let slot = node.transfers.offered.as_ref().filter(|_| node.is_retry_set)?.state.slot;
        for slot in [slot.wrapping_sub(1), slot + 1, slot] {
            let event = Event::Message(peer, Message::FetchState { slot, from: Bytes::new() });
            let fetch = Transition::new(&node, event, step.now);
            node = Self::transfers_in_order(&fetch).then_some(fetch.after)?;
        }
        let serving = node.clone();
        for _ in 0..node.execution.commands.len() {
            node.resume_execution(&mut out);
        }
        let is_counted = node.counts_weight_since(&serving);
        node.offer_state(peer, &mut out);
        let is_same = node.transfers.offered.as_ref()?.state.slot == slot;
        (is_counted && is_same == node.order.base_at(slot).is_some()).then_some(node)
    }

    /// Delivers the sender's state after its offer. Duplicates and other offers arrive before the
    /// last part.
    fn try_receiving(offer: &Transition<Self>, peer: NodeId, sender: &Self) -> bool {
        let parts = sender.checkpoint().records().filter_map(|record| match record {
            Record::State(part) => Some(Message::State(part)),
            _ => None,
        });
        let mut parts: Vec<_> = parts.collect();
        let (Some(last), slot) = (parts.pop(), sender.state.slot) else { return false };
        let (mut node, mut out) = (offer.after.clone(), scratch());
        let duplicate = parts.last().cloned();
        parts.into_iter().for_each(|part| node.message(peer, part, &mut out));
        let receive = |message| Transition::new(&node, Event::Message(peer, message), offer.now);
        let offers = [slot - 1, slot, slot + 1].map(|slot| Message::OfferState { slot });
        let mut others = offers.into_iter().chain(duplicate).map(receive);
        let end = receive(last);
        others.all(|other| Self::transfers_in_order(&other))
            && Self::transfers_in_order(&end)
            && Self::requests_are_answered(&end)
            && Self::reads_wait(&end)
            && Self::threads_agree(&end)
            && end.after.delivered() == slot
    }
}
